//! KMS v2: a plugin encrypts a random seed once, and each value is stored with that encrypted seed. So writes
//! never call the plugin, and reads only for a seed that they see for the first time.
//!
//! Upstream: kmsv2.envelopeTransformer

mod client;
mod dek_cache;
mod messages;
mod probe;
mod validation;

use crate::configuration::KmsSettings;
use crate::measure::{KmsMetrics, code_name};
use crate::output::Output;
use crate::retries::Retries;
use bytes::Bytes;
use client::Client;
use dek_cache::{Dek, DekCache};
use messages::{DekSource, EncryptedData, SEED};
use parking_lot::RwLock;
use probe::Probe;
use prost::Message;
use std::sync::Arc;
use tokio::sync::Notify;
use tokio::task::JoinSet;
use tokio::time::Instant;
use tonic::Code;

/// Failure of a KMS provider.
#[derive(Clone, Debug, thiserror::Error)]
pub(crate) enum KmsError {
    #[error("rpc error: code = {} desc = {message}", code_name(*.code))]
    Call { code: Code, message: String },
    /// A response or a stored value breaks a rule of the API.
    #[error("{0}")]
    Invalid(String),
    #[error("the value is damaged, or was stored under another key")]
    Damaged,
    #[error("the plugin has not been healthy for 3 minutes or since the start: {0}")]
    NoSeed(String),
    #[error("the system gives no random numbers")]
    NoRandomness,
}

/// KMS provider. It probes its plugin until it is dropped.
pub(crate) struct Kms {
    plugin: Arc<Plugin>,
    _probe: JoinSet<()>,
}

struct Plugin {
    settings: KmsSettings,
    client: Client,
    deks: DekCache,
    state: RwLock<State>,
    /// Lets the probe run earlier.
    health_asked: Notify,
    metrics: KmsMetrics,
}

/// What the probe has found.
struct State {
    health: Result<(), String>,
    seed: Option<WriteSeed>,
}

/// The seed that encrypts.
#[derive(Clone)]
struct WriteSeed {
    key_id: Arc<str>,
    /// The encoded [`DekSource`].
    encoded_source: Bytes,
    dek: Arc<Dek>,
    expires: Instant,
}

impl Kms {
    /// Probes the plugin once. It need not be healthy: it may start after the server.
    pub(crate) async fn start(settings: KmsSettings, server_id_hash: &str, retries: Arc<Retries>) -> Kms {
        let metrics = KmsMetrics::new(&settings.name, server_id_hash);
        let plugin = Arc::new(Plugin {
            client: Client::new(&settings, metrics.clone()),
            deks: DekCache::new(metrics.clone()),
            state: RwLock::new(State { health: Ok(()), seed: None }),
            health_asked: Notify::new(),
            settings,
            metrics,
        });

        let mut probe = Probe::new(Arc::clone(&plugin), retries);
        probe.check().await;

        let mut tasks = JoinSet::new();
        tasks.spawn(probe.run());
        Kms { plugin, _probe: tasks }
    }

    pub(crate) fn settings(&self) -> &KmsSettings {
        &self.plugin.settings
    }

    pub(crate) fn metrics(&self) -> &KmsMetrics {
        &self.plugin.metrics
    }

    /// Result of the last probe.
    pub(crate) fn health(&self) -> Result<(), String> {
        self.plugin.health_asked.notify_one();

        let health = self.plugin.state.read().health.clone();
        health.map_err(|error| {
            format!("kmsv2 Provider {} is not healthy, error: {error}", self.settings().name)
        })
    }

    /// `prefix`, followed by the encrypted value of the storage key `key`.
    pub(crate) fn encrypt(&self, prefix: &[u8], key: &[u8], value: &[u8]) -> Result<Output, KmsError> {
        let seed = self.write_seed()?;
        let data = seed.dek.cipher.encrypt(b"", key, value).map_err(|_| KmsError::NoRandomness)?;
        let data = EncryptedData { data: data.into() }.encode_to_vec();

        let bytes = [prefix, data.as_slice(), &seed.encoded_source[..]].concat();
        Ok(seed.dek.output(bytes, false))
    }

    /// The value of the storage key `key`. `stored` is what follows the prefix.
    pub(crate) async fn decrypt(&self, key: &[u8], stored: Bytes) -> Result<Output, KmsError> {
        let source = DekSource::decode(stored.clone()).map_err(|_| KmsError::Damaged)?;
        let EncryptedData { data } = EncryptedData::decode(stored).map_err(|_| KmsError::Damaged)?;

        let dek = self.plugin.deks.get(&source, &self.plugin.client).await?;
        let bytes = dek.cipher.decrypt(key, &data).map_err(|_| KmsError::Damaged)?;

        let state = self.plugin.state.read();
        let has_old_key_id = state.seed.as_ref().is_some_and(|seed| *seed.key_id != *source.key_id);
        let stale = has_old_key_id || source.source_type != SEED;
        Ok(dek.output(bytes, stale))
    }

    fn write_seed(&self) -> Result<WriteSeed, KmsError> {
        let state = self.plugin.state.read();
        match &state.seed {
            Some(seed) if Instant::now() < seed.expires => Ok(seed.clone()),
            _ => Err(KmsError::NoSeed(state.health.clone().err().unwrap_or_default())),
        }
    }
}

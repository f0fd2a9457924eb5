//! KMS v2: a plugin encrypts a random seed once, and each value is stored with that encrypted seed. So writes
//! never call the plugin, and reads only for a seed that they see for the first time.
//!
//! Upstream: kmsv2.envelopeTransformer

mod client;
mod dek_cache;
mod probe;

use crate::configuration::KmsSettings;
use crate::encryption::Retries;
use crate::measure::KmsMetrics;
use crate::provider::Output;
use bytes::Bytes;
use client::{Client, DekSource, EncryptedData, SEED};
use dek_cache::{Dek, DekCache};
use parking_lot::RwLock;
use pintle_transport::code_name;
use probe::{Probe, WRITE_SEED_TTL};
use prost::Message;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::sync::Mutex;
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
    #[error("the plugin returned a key of {0} bytes")]
    KeyLength(usize),
    #[error("the value is damaged, or was stored under another key")]
    Damaged,
    #[error("the plugin has not been healthy for 3 minutes or since the start: {0}")]
    NoSeed(String),
    #[error("the system gives no random numbers")]
    NoRandomness,
}

impl KmsError {
    /// Whether the plugin is known to be down or overloaded.
    pub(crate) fn is_outage(&self) -> bool {
        let KmsError::Call { code, .. } = self else { return false };
        matches!(
            code,
            Code::Unavailable
                | Code::DeadlineExceeded
                | Code::ResourceExhausted
                | Code::Cancelled
                | Code::Aborted
        )
    }
}

/// KMS provider. It probes its plugin until it is dropped.
pub(crate) struct Kms {
    plugin: Arc<Plugin>,
    /// Locked during its calls, so that an earlier response never replaces a later one.
    probe: Arc<Mutex<Probe>>,
    _probing: JoinSet<()>,
}

struct Plugin {
    settings: KmsSettings,
    client: Client,
    deks: DekCache,
    state: RwLock<State>,
    /// Lets the probe run earlier.
    health_asked: AtomicBool,
    metrics: KmsMetrics,
}

/// What the probe has found.
struct State {
    health: Result<(), String>,
    seed: Option<WriteSeed>,
    /// Key ID in the last Status; `None` if that has failed. The seed has an older one until Encrypt succeeds.
    reported_key_id: Option<String>,
    /// When the seed last replaced one of another key ID.
    rotated: Option<Instant>,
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
            state: RwLock::new(State { health: Ok(()), seed: None, reported_key_id: None, rotated: None }),
            health_asked: AtomicBool::new(false),
            settings,
            metrics,
        });

        let mut probe = Probe::new(Arc::clone(&plugin), retries);
        probe.check().await;

        let probe = Arc::new(Mutex::new(probe));
        let mut tasks = JoinSet::new();
        tasks.spawn(probe::run(Arc::clone(&plugin), Arc::clone(&probe)));
        Kms { plugin, probe, _probing: tasks }
    }

    /// Probes the plugin, unless the last probe ended less than `max_age` ago.
    pub(crate) async fn refresh(&self, max_age: Duration) {
        let mut probe = self.probe.lock().await;
        if probe.ended.elapsed() >= max_age {
            probe.check().await;
        }
    }

    /// The key ID that the plugin calls current; `None` if it did not say in the last probe.
    pub(crate) fn reported_key_id(&self) -> Option<String> {
        self.plugin.state.read().reported_key_id.clone()
    }

    /// Whether the key ID is so new that other API servers may still write with the previous one.
    pub(crate) fn is_rotating(&self) -> bool {
        self.plugin.state.read().rotated.is_some_and(|rotated| rotated.elapsed() < WRITE_SEED_TTL)
    }

    /// Key ID of a stored value without its prefix; `None` if it is damaged.
    pub(crate) fn key_id(stored: Bytes) -> Option<String> {
        let source = DekSource::decode(stored).ok()?;
        client::check_source(&source).ok()?;
        Some(source.key_id)
    }

    /// Whether a failure of [`decrypt`](Self::decrypt) is certainly one of the value, and not of the plugin.
    pub(crate) async fn is_fault_of_value(&self, error: &KmsError) -> bool {
        match error {
            KmsError::Damaged | KmsError::Invalid(_) => true,
            KmsError::Call { code: Code::InvalidArgument | Code::NotFound | Code::DataLoss, .. } => {
                self.decrypts_write_seed().await
            }
            // That includes the code Unknown, which many plugins return for every error.
            _ => false,
        }
    }

    /// Whether Decrypt works now. Status does not tell.
    async fn decrypts_write_seed(&self) -> bool {
        let Ok(seed) = self.write_seed() else { return false };
        let Ok(source) = DekSource::decode(seed.encoded_source) else { return false };
        self.plugin.client.decrypt(&source).await.is_ok()
    }

    pub(crate) fn settings(&self) -> &KmsSettings {
        &self.plugin.settings
    }

    pub(crate) fn metrics(&self) -> &KmsMetrics {
        &self.plugin.metrics
    }

    /// Result of the last probe.
    pub(crate) fn health(&self) -> Result<(), String> {
        self.plugin.health_asked.store(true, Ordering::Relaxed);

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

        // Not the reported key ID: without a seed for it, each update would write and leave the value stale.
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

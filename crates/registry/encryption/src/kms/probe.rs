//! Calls of Status: the health of a plugin, and a new seed when its key ID changes.
//!
//! Upstream: encryptionconfig.kmsv2PluginProbe

use super::client::{DekSource, SEED, check_key_id, check_source};
use super::dek_cache::Dek;
use super::{KmsError, Plugin, WriteSeed};
use crate::cipher::SEED_LEN;
use crate::encryption::Retries;
use metrics::{counter, histogram};
use pintle_meta::field::aggregate;
use pintle_retry::{Outage, OutageChange};
use prost::Message;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;
use tokio::sync::Mutex;
use tokio::time::{Instant, sleep};
use zeroize::Zeroizing;

/// Time after the last valid Status for which the seed encrypts. So 3 minutes after a change of the key ID,
/// no server writes with the old one.
pub(super) const WRITE_SEED_TTL: Duration = Duration::from_secs(3 * 60);

/// Time between two calls: the shortest while health checks ask for the result, and the longest.
struct Intervals {
    min: Duration,
    max: Duration,
}

const HEALTHY: Intervals = Intervals { min: Duration::from_secs(20), max: Duration::from_secs(60) };
const FAILING: Intervals = Intervals { min: Duration::from_secs(3), max: Duration::from_secs(10) };

/// Precision of these intervals.
const STEP: Duration = Duration::from_secs(1);

pub(super) struct Probe {
    plugin: Arc<Plugin>,
    retries: Arc<Retries>,
    /// Version of the API in the first response.
    version: Option<String>,
    outage: Outage,
    /// End of the last check.
    pub(super) ended: Instant,
}

/// Repeats [`Probe::check`] until the future is dropped.
pub(super) async fn run(plugin: Arc<Plugin>, probe: Arc<Mutex<Probe>>) {
    loop {
        // In short steps, because the check of a scan may find the plugin unhealthy meanwhile.
        let begun = Instant::now();
        let mut was_asked = false;
        loop {
            sleep(STEP).await;
            was_asked |= plugin.health_asked.swap(false, Ordering::Relaxed);

            let is_healthy = plugin.state.read().health.is_ok();
            let Intervals { min, max } = if is_healthy { HEALTHY } else { FAILING };
            let interval = if was_asked { min } else { max };
            if begun.elapsed() >= interval {
                break;
            }
        }

        probe.lock().await.check().await;
    }
}

impl Probe {
    pub(super) fn new(plugin: Arc<Plugin>, retries: Arc<Retries>) -> Probe {
        Probe { plugin, retries, version: None, outage: Outage::default(), ended: Instant::now() }
    }

    /// Calls Status, and publishes the health.
    pub(super) async fn check(&mut self) {
        let health = self.health().await;

        let provider = self.plugin.settings.name.as_str();
        match self.outage.record(&health) {
            Some(OutageChange::Began(error)) => {
                tracing::warn!(provider, %error, "KMS plugin is not healthy; retrying");
            }
            Some(OutageChange::Ended(outage)) => {
                tracing::info!(provider, ?outage, "KMS plugin is healthy again");
                self.plugin.deks.forget_failures();
                // Before the health, so that the server is not ready in between.
                self.retries.plugin_recovered();
            }
            None => {}
        }
        self.plugin.state.write().health = health;
        self.ended = Instant::now();
    }

    /// Upstream: kmsv2PluginProbe.isKMSv2ProviderHealthyAndMaybeRotateDEK
    async fn health(&mut self) -> Result<(), String> {
        // Before the call, because the limit is an upper bound.
        let expires = Instant::now() + WRITE_SEED_TTL;
        let status = self.plugin.client.status().await;

        let valid = status
            .as_ref()
            .ok()
            .filter(|status| status.healthz == "ok" && check_key_id(&status.key_id).is_ok());
        self.plugin.state.write().reported_key_id = valid.map(|status| status.key_id.clone());
        let status = status.map_err(|error| format!("Status failed: {error}"))?;

        let mut problems = Vec::new();
        if status.healthz != "ok" {
            problems.push(format!("got unexpected healthz status: {}", status.healthz));
        }
        if let Err(problem) = self.check_version(&status.version) {
            problems.push(problem);
        }
        if let Err(error) = self.plugin.renew_seed(&status.key_id, expires).await {
            problems.push(format!("no seed for the current key ID: {error}"));
        }

        if problems.is_empty() { Ok(()) } else { Err(aggregate(problems)) }
    }

    fn check_version(&mut self, version: &str) -> Result<(), String> {
        if !matches!(version, "v2" | "v2beta1") {
            return Err(format!("expected KMSv2 API version v2, got {version}"));
        }

        let first = self.version.get_or_insert_with(|| version.to_owned());
        if first.as_str() != version {
            return Err(format!("the KMSv2 API version has changed from {first} to {version}"));
        }
        Ok(())
    }
}

impl Plugin {
    /// Extends the life of the seed if it has this key ID, and otherwise makes a new one. After an error the
    /// old seed serves until it expires.
    ///
    /// Upstream: kmsv2PluginProbe.rotateDEKOnKeyIDChange
    async fn renew_seed(&self, key_id: &str, expires: Instant) -> Result<(), KmsError> {
        check_key_id(key_id).inspect_err(|_| self.metrics.invalid_key_id_in_status(key_id))?;
        self.metrics.key_id_in_status(key_id);

        let current = self.state.read().seed.clone();
        let seed = match current {
            Some(seed) if *seed.key_id == *key_id => WriteSeed { expires, ..seed },
            _ => self.new_seed(key_id, expires).await?,
        };

        let mut state = self.state.write();
        let previous = state.seed.replace(seed);
        if previous.is_some_and(|previous| *previous.key_id != *key_id) {
            state.rotated = Some(Instant::now());
        }
        Ok(())
    }

    /// Upstream: kmsv2.GenerateTransformer
    async fn new_seed(&self, key_id: &str, expires: Instant) -> Result<WriteSeed, KmsError> {
        let secret = random_seed()?;
        let encrypted = self.client.encrypt(secret.clone()).await?;
        let source = DekSource {
            key_id: encrypted.key_id,
            ciphertext: encrypted.ciphertext,
            annotations: encrypted.annotations,
            source_type: SEED,
        };
        check_source(&source)?;
        if source.key_id != key_id {
            return Err(KmsError::Invalid("Encrypt returned another key ID than Status".to_owned()));
        }

        let dek = Dek::new(&source, &secret)?;
        let encoded_source = source.encode_to_vec().into();
        self.deks.insert(source, Arc::clone(&dek));

        let provider = self.settings.name.as_str();
        tracing::info!(provider, key_id_hash = &*dek.key_id_hash, "KMS plugin has encrypted a new seed");
        Ok(WriteSeed { key_id: key_id.into(), encoded_source, dek, expires })
    }
}

fn random_seed() -> Result<Zeroizing<Vec<u8>>, KmsError> {
    let begun = Instant::now();
    let mut seed = Zeroizing::new(vec![0; SEED_LEN]);
    if aws_lc_rs::rand::fill(&mut seed).is_err() {
        counter!("apiserver_storage_data_key_generation_failures_total").increment(1);
        return Err(KmsError::NoRandomness);
    }

    histogram!("apiserver_storage_data_key_generation_duration_seconds").record(begun.elapsed());
    Ok(seed)
}

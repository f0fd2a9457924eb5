//! Cache of decrypted seeds, so that the plugin is called once for each, however many values and readers need it.

use super::KmsError;
use super::client::{Client, DekSource, SEED, check_source};
use crate::cipher::Cipher;
use crate::measure::{KmsMetrics, sha256};
use crate::provider::Output;
use lru::LruCache;
use metrics::counter;
use parking_lot::Mutex;
use std::num::NonZeroUsize;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::OnceCell;
use tokio::time::Instant;

/// Most seeds. Each start of an API server makes one, and so does each new key ID.
const CAPACITY: NonZeroUsize = NonZeroUsize::new(10_000).expect("it is not zero");

/// Time for which a failure is kept, so that a list does not call the plugin for each value.
const FAILURE_TTL: Duration = Duration::from_secs(1);

/// Decrypted seed or data encryption key.
pub(super) struct Dek {
    pub(super) cipher: Cipher,
    pub(super) key_id_hash: Arc<str>,
}

impl Dek {
    pub(super) fn new(source: &DekSource, secret: &[u8]) -> Result<Arc<Dek>, KmsError> {
        let cipher = if source.source_type == SEED { Cipher::seed(secret) } else { Cipher::gcm(secret) };
        let invalid = |_| KmsError::KeyLength(secret.len());

        let key_id_hash = sha256(source.key_id.as_bytes()).into();
        Ok(Arc::new(Dek { cipher: cipher.map_err(invalid)?, key_id_hash }))
    }

    pub(super) fn output(&self, bytes: Vec<u8>, stale: bool) -> Output {
        Output { bytes: bytes.into(), key_id_hash: Some(Arc::clone(&self.key_id_hash)), stale }
    }
}

struct Outcome {
    dek: Result<Arc<Dek>, KmsError>,
    ended: Instant,
}

/// Empty while the plugin is called.
type Slot = Arc<OnceCell<Outcome>>;

pub(super) struct DekCache {
    slots: Mutex<LruCache<DekSource, Slot>>,
    metrics: KmsMetrics,
}

impl DekCache {
    pub(super) fn new(metrics: KmsMetrics) -> DekCache {
        DekCache { slots: Mutex::new(LruCache::new(CAPACITY)), metrics }
    }

    /// The DEK of a stored value, from the cache or from the plugin.
    pub(super) async fn get(&self, source: &DekSource, client: &Client) -> Result<Arc<Dek>, KmsError> {
        let slot = self.slot(source)?;
        let outcome = slot.get_or_init(|| Box::pin(decrypt(source, client))).await;
        outcome.dek.clone()
    }

    /// Adds a seed that this server has made.
    pub(super) fn insert(&self, source: DekSource, dek: Arc<Dek>) {
        let outcome = Outcome { dek: Ok(dek), ended: Instant::now() };
        self.put(&mut self.slots.lock(), source, Arc::new(OnceCell::from(outcome)));
    }

    /// Lets the next readers call the plugin again, after it has recovered.
    pub(super) fn forget_failures(&self) {
        for (_, slot) in self.slots.lock().iter_mut() {
            if slot.get().is_some_and(|outcome| outcome.dek.is_err()) {
                *slot = Slot::default();
            }
        }
    }

    fn slot(&self, source: &DekSource) -> Result<Slot, KmsError> {
        let has_expired = |outcome: &Outcome| outcome.dek.is_err() && outcome.ended.elapsed() > FAILURE_TTL;

        let mut slots = self.slots.lock();
        if let Some(slot) = slots.get(source)
            && !slot.get().is_some_and(has_expired)
        {
            return Ok(Arc::clone(slot));
        }

        check_source(source)?;
        let slot = Slot::default();
        self.put(&mut slots, source.clone(), Arc::clone(&slot));
        Ok(slot)
    }

    fn put(&self, slots: &mut LruCache<DekSource, Slot>, source: DekSource, slot: Slot) {
        slots.put(source, slot);
        self.metrics.cache_size(slots.len());
    }
}

async fn decrypt(source: &DekSource, client: &Client) -> Outcome {
    counter!("apiserver_storage_envelope_transformation_cache_misses_total").increment(1);

    let secret = client.decrypt(source).await;
    Outcome { dek: secret.and_then(|secret| Dek::new(source, &secret)), ended: Instant::now() }
}

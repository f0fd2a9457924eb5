//! Metrics of transformations and of KMS plugins, with kube-apiserver's names and labels.
//!
//! Upstream: value.RecordTransformation, and the package envelope/metrics

use crate::error::Cause;
use crate::kms::KmsError;
use aws_lc_rs::digest::{SHA256, digest};
use data_encoding::HEXLOWER;
use lru::LruCache;
use metrics::{Label, counter, gauge, histogram};
use parking_lot::Mutex;
use pintle_meta::GroupResource;
use pintle_sources::Sources;
use pintle_transport::code_name;
use std::num::NonZeroUsize;
use std::sync::{Arc, LazyLock};
use std::time::Duration;
use tonic::Code;

/// Values of the label `transformation_type`.
pub(crate) const FROM_STORAGE: &str = "from_storage";
pub(crate) const TO_STORAGE: &str = "to_storage";

/// Number of key IDs that have series. Upstream: metrics.cacheSize
const KEY_IDS_MAX: NonZeroUsize = NonZeroUsize::new(100).expect("it is not zero");

/// Hashes of the key IDs that were last recorded. Like their series, they outlast a reload.
static KEY_IDS: LazyLock<Mutex<LruCache<Arc<str>, ()>>> =
    LazyLock::new(|| Mutex::new(LruCache::new(KEY_IDS_MAX)));

/// Whether the series with this value of the label `key_id_hash` are worth keeping.
pub fn is_recent_key_id(hash: &str) -> bool {
    KEY_IDS.lock().contains(hash)
}

/// Text that stands for a file, a key ID or a server in labels and messages.
pub(crate) fn sha256(bytes: &[u8]) -> String {
    format!("sha256:{}", HEXLOWER.encode(digest(&SHA256, bytes).as_ref()))
}

/// Encryption or decryption of one value.
pub(crate) struct Transformation<'a> {
    pub(crate) resource: &'a GroupResource,
    pub(crate) direction: &'static str,
    pub(crate) duration: Duration,
    pub(crate) failure: Option<&'a Cause>,
}

impl Transformation<'_> {
    /// Records it for one value of the label `transformer_prefix`.
    pub(crate) fn record(&self, prefix: &Arc<str>) {
        let status = match self.failure {
            None => "OK".to_owned(),
            Some(Cause::Kms(_, KmsError::Call { code, .. })) => code_name(*code),
            Some(_) => "unknown-non-grpc".to_owned(),
        };
        let mut labels = vec![
            Label::from_static_parts("transformation_type", self.direction),
            Label::new("transformer_prefix", Arc::clone(prefix)),
        ];
        if self.failure.is_none() {
            histogram!("apiserver_storage_transformation_duration_seconds", labels.clone())
                .record(self.duration);
        }

        labels.push(Label::new("resource", self.resource.to_string()));
        labels.push(Label::new("status", status));
        counter!("apiserver_storage_transformation_operations_total", labels).increment(1);
    }
}

/// Metrics of one KMS provider.
#[derive(Clone)]
pub(crate) struct KmsMetrics {
    provider: Label,
    server: Label,
}

impl KmsMetrics {
    pub(crate) fn new(provider: &str, server_id_hash: &str) -> KmsMetrics {
        KmsMetrics {
            provider: Label::new("provider_name", Arc::<str>::from(provider)),
            server: Label::new("apiserver_id_hash", Arc::<str>::from(server_id_hash)),
        }
    }

    pub(crate) fn call(&self, method: &'static str, code: Code, duration: Duration) {
        let labels = vec![
            self.provider.clone(),
            Label::from_static_parts("method_name", method),
            Label::new("grpc_status_code", code_name(code)),
        ];
        histogram!("apiserver_envelope_encryption_kms_operations_latency_seconds", labels).record(duration);
    }

    pub(crate) fn key_id_used(&self, direction: &'static str, key_id_hash: &Arc<str>) {
        let mut labels = self.key_id_labels(Arc::clone(key_id_hash));
        labels.push(Label::from_static_parts("transformation_type", direction));

        counter!("apiserver_envelope_encryption_key_id_hash_total", labels.clone()).increment(1);
        gauge!("apiserver_envelope_encryption_key_id_hash_last_timestamp_seconds", labels)
            .set(Sources.since_epoch());
    }

    pub(crate) fn key_id_in_status(&self, key_id: &str) {
        let labels = self.key_id_labels(sha256(key_id.as_bytes()).into());
        gauge!("apiserver_envelope_encryption_key_id_hash_status_last_timestamp_seconds", labels)
            .set(Sources.since_epoch());
    }

    pub(crate) fn invalid_key_id_in_status(&self, key_id: &str) {
        let error = if key_id.is_empty() { "empty" } else { "too_long" };
        let labels = vec![self.provider.clone(), Label::from_static_parts("error", error)];
        counter!("apiserver_envelope_encryption_invalid_key_id_from_status_total", labels).increment(1);
    }

    pub(crate) fn cache_size(&self, size: usize) {
        let labels = vec![self.provider.clone()];
        gauge!("apiserver_envelope_encryption_dek_source_cache_size", labels)
            .set(u32::try_from(size).unwrap_or(u32::MAX));
    }

    fn key_id_labels(&self, key_id_hash: Arc<str>) -> Vec<Label> {
        KEY_IDS.lock().put(Arc::clone(&key_id_hash), ());
        vec![self.provider.clone(), Label::new("key_id_hash", key_id_hash), self.server.clone()]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_last_key_ids_are_recent() {
        let metrics = KmsMetrics::new("provider", "server");
        for number in 0..=KEY_IDS_MAX.get() {
            metrics.key_id_in_status(&format!("rotated {number}"));
        }

        assert!(!is_recent_key_id(&sha256(b"rotated 0")));
        assert!(is_recent_key_id(&sha256(b"rotated 100")));
    }
}

//! Metrics of encryption at rest.

use super::MetricType::{Counter, CounterFromStart, Gauge, Histogram};
use super::Stability::Alpha;
use super::{Descriptor, new, ours};

/// Powers of two from 5 µs.
const TRANSFORMATION_SECONDS: &[f64] = &[
    5e-6, 1e-5, 2e-5, 4e-5, 8e-5, 0.00016, 0.00032, 0.00064, 0.00128, 0.00256, 0.00512, 0.01024, 0.02048,
    0.04096, 0.08192, 0.16384, 0.32768, 0.65536, 1.31072, 2.62144, 5.24288, 10.48576, 20.97152, 41.94304,
    83.88608,
];
const KEY_GENERATION_SECONDS: &[f64] = TRANSFORMATION_SECONDS.split_at(14).0;
/// Powers of two from 100 µs.
const KMS_SECONDS: &[f64] = &[
    0.0001, 0.0002, 0.0004, 0.0008, 0.0016, 0.0032, 0.0064, 0.0128, 0.0256, 0.0512, 0.1024, 0.2048, 0.4096,
    0.8192, 1.6384, 3.2768, 6.5536, 13.1072, 26.2144, 52.4288,
];

pub(super) const DESCRIPTORS: &[Descriptor] = &[
    new(
        "apiserver_encryption_config_controller_automatic_reload_last_timestamp_seconds",
        Gauge,
        Alpha,
        "Time of the last reload of the encryption configuration, by status.",
    )
    .with_labels(&["apiserver_id_hash", "status"]),
    new(
        "apiserver_encryption_config_controller_automatic_reloads_total",
        Counter,
        Alpha,
        "Reloads of the encryption configuration, by status.",
    )
    .with_labels(&["apiserver_id_hash", "status"]),
    new(
        "apiserver_encryption_config_controller_last_config_info",
        Gauge,
        Alpha,
        "Hash of the encryption configuration that is in use.",
    )
    .with_labels(&["apiserver_id_hash", "hash"]),
    new(
        "apiserver_envelope_encryption_dek_source_cache_size",
        Gauge,
        Alpha,
        "Seeds that a KMS provider has in its cache.",
    )
    .with_labels(&["provider_name"]),
    new(
        "apiserver_envelope_encryption_invalid_key_id_from_status_total",
        Counter,
        Alpha,
        "Invalid key IDs in the status of a KMS plugin.",
    )
    .with_labels(&["error", "provider_name"]),
    new(
        "apiserver_envelope_encryption_key_id_hash_last_timestamp_seconds",
        Gauge,
        Alpha,
        "Time at which a key ID of a KMS plugin was last used.",
    )
    .with_labels(&["apiserver_id_hash", "key_id_hash", "provider_name", "transformation_type"]),
    new(
        "apiserver_envelope_encryption_key_id_hash_status_last_timestamp_seconds",
        Gauge,
        Alpha,
        "Time at which a key ID was last in the status of a KMS plugin.",
    )
    .with_labels(&["apiserver_id_hash", "key_id_hash", "provider_name"]),
    new(
        "apiserver_envelope_encryption_key_id_hash_total",
        Counter,
        Alpha,
        "Values that were encrypted or decrypted with a key ID of a KMS plugin.",
    )
    .with_labels(&["apiserver_id_hash", "key_id_hash", "provider_name", "transformation_type"]),
    new(
        "apiserver_envelope_encryption_kms_operations_latency_seconds",
        Histogram(KMS_SECONDS),
        Alpha,
        "Duration of calls to a KMS plugin.",
    )
    .with_labels(&["grpc_status_code", "method_name", "provider_name"]),
    new(
        "apiserver_storage_data_key_generation_duration_seconds",
        Histogram(KEY_GENERATION_SECONDS),
        Alpha,
        "Time to generate a seed for a KMS provider.",
    ),
    new(
        "apiserver_storage_data_key_generation_failures_total",
        CounterFromStart,
        Alpha,
        "Seeds that could not be generated.",
    ),
    new(
        "apiserver_storage_envelope_transformation_cache_misses_total",
        CounterFromStart,
        Alpha,
        "Seeds that a KMS plugin had to decrypt.",
    ),
    new(
        "apiserver_storage_transformation_duration_seconds",
        Histogram(TRANSFORMATION_SECONDS),
        Alpha,
        "Time to encrypt or decrypt a value.",
    )
    .with_labels(&["transformation_type", "transformer_prefix"]),
    new(
        "apiserver_storage_transformation_operations_total",
        Counter,
        Alpha,
        "Values that were encrypted or decrypted, by status.",
    )
    .with_labels(&["resource", "status", "transformation_type", "transformer_prefix"]),
    ours(
        "pintle_encryption_last_count_timestamp_seconds",
        Gauge,
        "Time of the last successful count of encrypted values.",
    ),
    ours(
        "pintle_encryption_stored_values",
        Gauge,
        "Stored values of the resources in the encryption configuration, by key and state.",
    )
    .with_labels(&["key", "provider", "resource", "state"]),
    ours(
        "pintle_encryption_unmatched_resources",
        Gauge,
        "1 for each name in the encryption configuration that matches no resource, and so encrypts nothing.",
    )
    .with_labels(&["resource"]),
];

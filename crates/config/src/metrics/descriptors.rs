//! All metrics of the API server: name, type, stability in kube-apiserver, buckets and help text.

use metrics::{counter, describe_counter, describe_gauge, describe_histogram};

/// Descriptor of a metric.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Descriptor {
    /// Name.
    pub name: &'static str,
    /// Type.
    pub metric_type: MetricType,
    /// How stable kube-apiserver keeps name, labels and buckets; `None` for metrics that only this server has.
    pub stability: Option<Stability>,
    /// Help text.
    pub help: &'static str,
}

/// Type of a metric.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum MetricType {
    /// Number that only grows.
    Counter,
    /// Counter without labels, which is exported before it is first incremented.
    CounterFromStart,
    /// Current value.
    Gauge,
    /// Distribution, with the upper bounds of its buckets.
    Histogram(&'static [f64]),
}

/// Stability level of a metric in kube-apiserver.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Stability {
    /// Kept for at least 12 months after a deprecation.
    Stable,
    /// Kept for at least 4 months after a deprecation.
    Beta,
    /// May change at any time.
    Alpha,
}

use MetricType::{Counter, CounterFromStart, Gauge, Histogram};
use Stability::{Alpha, Beta, Stable};

const REQUEST_SECONDS: &[f64] = &[
    0.005, 0.025, 0.05, 0.1, 0.2, 0.4, 0.6, 0.8, 1.0, 1.25, 1.5, 2.0, 3.0, 4.0, 5.0, 6.0, 8.0, 10.0, 15.0,
    20.0, 30.0, 45.0, 60.0,
];
const SLI_SECONDS: &[f64] = &[
    0.05, 0.1, 0.2, 0.4, 0.6, 0.8, 1.0, 1.25, 1.5, 2.0, 3.0, 4.0, 5.0, 6.0, 8.0, 10.0, 15.0, 20.0, 30.0,
    45.0, 60.0,
];
const WATCH_LIST_SECONDS: &[f64] =
    &[0.05, 0.1, 0.2, 0.4, 0.6, 0.8, 1.0, 2.0, 4.0, 6.0, 8.0, 10.0, 15.0, 20.0, 30.0, 45.0, 60.0];
const RESPONSE_BYTES: &[f64] = &[1e3, 1e4, 1e5, 1e6, 1e7, 1e8, 1e9];
const WATCH_EVENT_BYTES: &[f64] = &[1024.0, 2048.0, 4096.0, 8192.0, 16384.0, 32768.0, 65536.0, 131_072.0];
const ADMISSION_SECONDS: &[f64] = &[0.005, 0.025, 0.1, 0.5, 1.0, 2.5];
const WEBHOOK_SECONDS: &[f64] = &[0.005, 0.025, 0.1, 0.5, 1.0, 2.5, 10.0, 25.0];
const POLICY_SECONDS: &[f64] = &[5e-7, 0.001, 0.01, 0.1, 1.0];
const MATCH_CONDITION_SECONDS: &[f64] = &[0.001, 0.005, 0.01, 0.025, 0.1, 0.2, 0.25];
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
/// Powers of two from a millisecond.
const ACCESS_SECONDS: &[f64] = &[
    0.001, 0.002, 0.004, 0.008, 0.016, 0.032, 0.064, 0.128, 0.256, 0.512, 1.024, 2.048, 4.096, 8.192, 16.384,
];
/// Powers of ten from 10 ns. Two are not the nearest numbers, because kube-apiserver computes them by multiplication.
const WORK_QUEUE_SECONDS: &[f64] =
    &[1e-8, 1e-7, 1e-6, 9.999_999_999_999_999e-6, 9.999_999_999_999_999e-5, 0.001, 0.01, 0.1, 1.0, 10.0];
const REST_CLIENT_SECONDS: &[f64] = &[0.005, 0.025, 0.1, 0.25, 0.5, 1.0, 2.0, 4.0, 8.0, 15.0, 30.0, 60.0];
const EGRESS_SECONDS: &[f64] = &[0.005, 0.025, 0.1, 0.5, 2.5, 12.5];
const SIGNER_SECONDS: &[f64] =
    &[0.001, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5, 5.0, 10.0, 30.0, 60.0];
/// Half an hour to a year.
const CERTIFICATE_SECONDS: &[f64] = &[
    0.0,
    1800.0,
    3600.0,
    7200.0,
    21_600.0,
    43_200.0,
    86_400.0,
    172_800.0,
    345_600.0,
    604_800.0,
    2_592_000.0,
    7_776_000.0,
    15_552_000.0,
    31_104_000.0,
];
/// From a tenth of a millisecond: most changes reach a socket in less than one.
const WATCH_LATENCY_SECONDS: &[f64] =
    &[0.0001, 0.00025, 0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5, 5.0, 10.0];

const CONVERSION_SECONDS: &[f64] =
    &[0.005, 0.01, 0.02, 0.05, 0.1, 0.2, 0.5, 1.0, 2.0, 5.0, 10.0, 20.0, 30.0, 45.0, 60.0];
const CRD_CONVERSION_SECONDS: &[f64] = &[
    0.001, 0.002, 0.004, 0.008, 0.016, 0.032, 0.064, 0.128, 0.256, 0.512, 1.024, 2.048, 4.096, 8.192, 16.384,
];

/// All metrics, sorted by name.
pub(crate) const DESCRIPTORS: &[Descriptor] = &[
    new("aggregator_unavailable_apiservice", Gauge, Alpha, "Whether an APIService is unavailable."),
    new(
        "aggregator_unavailable_apiservice_total",
        Counter,
        Alpha,
        "Number of times that an APIService became unavailable, by reason.",
    ),
    new(
        "apiserver_admission_controller_admission_duration_seconds",
        Histogram(ADMISSION_SECONDS),
        Stable,
        "Duration of an admission plugin, by plugin, operation and phase.",
    ),
    new(
        "apiserver_admission_match_condition_evaluation_errors_total",
        Counter,
        Alpha,
        "Requests for which a match condition of a webhook or policy failed.",
    ),
    new(
        "apiserver_admission_match_condition_evaluation_seconds",
        Histogram(MATCH_CONDITION_SECONDS),
        Alpha,
        "Duration of match conditions of a webhook or policy that were false or failed.",
    ),
    new(
        "apiserver_admission_match_condition_exclusions_total",
        Counter,
        Alpha,
        "Requests that a match condition of a webhook or policy excluded.",
    ),
    new(
        "apiserver_admission_step_admission_duration_seconds",
        Histogram(ADMISSION_SECONDS),
        Stable,
        "Duration of a phase of admission, by operation.",
    ),
    new(
        "apiserver_admission_webhook_admission_duration_seconds",
        Histogram(WEBHOOK_SECONDS),
        Stable,
        "Duration of a call of an admission webhook.",
    ),
    new(
        "apiserver_admission_webhook_fail_open_count",
        Counter,
        Alpha,
        "Failed calls of an admission webhook whose failure policy is Ignore.",
    ),
    new(
        "apiserver_admission_webhook_rejection_count",
        Counter,
        Alpha,
        "Requests that an admission webhook rejected, or that failed because of it.",
    ),
    new(
        "apiserver_admission_webhook_request_total",
        Counter,
        Alpha,
        "Calls of an admission webhook, by HTTP status code.",
    ),
    new("apiserver_audit_error_total", Counter, Alpha, "Audit events that a backend did not store."),
    new("apiserver_audit_event_total", CounterFromStart, Alpha, "Audit events."),
    new("apiserver_audit_level_total", Counter, Alpha, "Requests by their audit level."),
    new(
        "apiserver_audit_requests_rejected_total",
        CounterFromStart,
        Alpha,
        "Requests that were rejected because their audit event could not be stored.",
    ),
    new(
        "apiserver_authentication_config_controller_automatic_reload_last_timestamp_seconds",
        Gauge,
        Beta,
        "Time of the last reload of the authentication configuration, by status.",
    ),
    new(
        "apiserver_authentication_config_controller_automatic_reloads_total",
        Counter,
        Beta,
        "Reloads of the authentication configuration, by status.",
    ),
    new(
        "apiserver_authorization_config_controller_automatic_reload_last_timestamp_seconds",
        Gauge,
        Beta,
        "Time of the last reload of the authorization configuration, by status.",
    ),
    new(
        "apiserver_authorization_config_controller_automatic_reloads_total",
        Counter,
        Beta,
        "Reloads of the authorization configuration, by status.",
    ),
    new(
        "apiserver_authorization_match_condition_evaluation_errors_total",
        Counter,
        Alpha,
        "Requests for which a match condition of an authorization webhook failed.",
    ),
    new(
        "apiserver_authorization_match_condition_evaluation_seconds",
        Histogram(MATCH_CONDITION_SECONDS),
        Alpha,
        "Duration of the match conditions of an authorization webhook for one request.",
    ),
    new(
        "apiserver_authorization_match_condition_exclusions_total",
        Counter,
        Alpha,
        "Requests that an authorization webhook did not get because of its match conditions.",
    ),
    new(
        "apiserver_client_certificate_expiration_seconds",
        Histogram(CERTIFICATE_SECONDS),
        Alpha,
        "Remaining lifetime of the client certificate of a request.",
    ),
    new(
        "apiserver_conversion_webhook_duration_seconds",
        Histogram(CONVERSION_SECONDS),
        Alpha,
        "Duration of requests to conversion webhooks.",
    ),
    new(
        "apiserver_conversion_webhook_request_total",
        Counter,
        Alpha,
        "Number of requests to conversion webhooks, by their outcome.",
    ),
    new(
        "apiserver_crd_conversion_webhook_duration_seconds",
        Histogram(CRD_CONVERSION_SECONDS),
        Alpha,
        "Duration of conversions by a webhook, by definition and versions.",
    ),
    new(
        "apiserver_current_inflight_requests",
        Gauge,
        Stable,
        "Largest number of requests that were executed at a time in the last second, without long-running ones.",
    ),
    new(
        "apiserver_egress_dialer_dial_duration_seconds",
        Histogram(EGRESS_SECONDS),
        Alpha,
        "Time to open a connection through a proxy of the egress selector.",
    ),
    new(
        "apiserver_egress_dialer_dial_failure_count",
        Counter,
        Alpha,
        "Connections through a proxy of the egress selector that failed, by stage.",
    ),
    new(
        "apiserver_egress_dialer_dial_start_total",
        Counter,
        Alpha,
        "Attempts to connect through a proxy of the egress selector.",
    ),
    new(
        "apiserver_encryption_config_controller_automatic_reload_last_timestamp_seconds",
        Gauge,
        Alpha,
        "Time of the last reload of the encryption configuration, by status.",
    ),
    new(
        "apiserver_encryption_config_controller_automatic_reloads_total",
        Counter,
        Alpha,
        "Reloads of the encryption configuration, by status.",
    ),
    new(
        "apiserver_encryption_config_controller_last_config_info",
        Gauge,
        Alpha,
        "Hash of the encryption configuration that is in use.",
    ),
    new(
        "apiserver_envelope_encryption_dek_source_cache_size",
        Gauge,
        Alpha,
        "Seeds that a KMS provider has in its cache.",
    ),
    new(
        "apiserver_envelope_encryption_invalid_key_id_from_status_total",
        Counter,
        Alpha,
        "Invalid key IDs in the status of a KMS plugin.",
    ),
    new(
        "apiserver_envelope_encryption_key_id_hash_last_timestamp_seconds",
        Gauge,
        Alpha,
        "Time at which a key ID of a KMS plugin was last used.",
    ),
    new(
        "apiserver_envelope_encryption_key_id_hash_status_last_timestamp_seconds",
        Gauge,
        Alpha,
        "Time at which a key ID was last in the status of a KMS plugin.",
    ),
    new(
        "apiserver_envelope_encryption_key_id_hash_total",
        Counter,
        Alpha,
        "Values that were encrypted or decrypted with a key ID of a KMS plugin.",
    ),
    new(
        "apiserver_envelope_encryption_kms_operations_latency_seconds",
        Histogram(KMS_SECONDS),
        Alpha,
        "Duration of calls to a KMS plugin.",
    ),
    new(
        "apiserver_externaljwt_fetch_keys_data_timestamp",
        Gauge,
        Alpha,
        "Unix time at which the external signer has read the keys that it sent last.",
    ),
    new(
        "apiserver_externaljwt_fetch_keys_request_total",
        Counter,
        Alpha,
        "Attempts to fetch the keys of the external signer.",
    ),
    new(
        "apiserver_externaljwt_fetch_keys_success_timestamp",
        Gauge,
        Alpha,
        "Unix time at which the external signer last sent valid keys.",
    ),
    new(
        "apiserver_externaljwt_request_duration_seconds",
        Histogram(SIGNER_SECONDS),
        Alpha,
        "Duration of calls to the external signer.",
    ),
    new(
        "apiserver_externaljwt_sign_request_total",
        Counter,
        Alpha,
        "Attempts to sign a token with the external signer.",
    ),
    new("apiserver_longrunning_requests", Gauge, Stable, "Open long-running requests, such as watches."),
    new(
        "apiserver_manifest_admission_config_controller_automatic_reload_last_timestamp_seconds",
        Gauge,
        Alpha,
        "Time of the last load of the manifests of an admission plugin, by status.",
    ),
    new(
        "apiserver_manifest_admission_config_controller_automatic_reloads_total",
        Counter,
        Alpha,
        "Loads of the manifests of an admission plugin, by status.",
    ),
    new(
        "apiserver_manifest_admission_config_controller_last_config_info",
        Gauge,
        Alpha,
        "Hash of the manifests that an admission plugin uses.",
    ),
    new(
        "apiserver_mutating_admission_policy_check_duration_seconds",
        Histogram(POLICY_SECONDS),
        Alpha,
        "Duration of a mutation of a policy.",
    ),
    new("apiserver_mutating_admission_policy_check_total", Counter, Alpha, "Mutations of a policy."),
    new(
        "apiserver_request_duration_seconds",
        Histogram(REQUEST_SECONDS),
        Stable,
        "Time from the arrival of a request to the end of its response.",
    ),
    new(
        "apiserver_request_sli_duration_seconds",
        Histogram(SLI_SECONDS),
        Alpha,
        "Like apiserver_request_duration_seconds, without dry runs.",
    ),
    new(
        "apiserver_request_terminations_total",
        Counter,
        Alpha,
        "Requests that the server gave up, such as those that reached their timeout.",
    ),
    new("apiserver_request_total", Counter, Stable, "Requests by verb, resource and response code."),
    new(
        "apiserver_requested_deprecated_apis",
        Gauge,
        Stable,
        "Deprecated APIs that were requested since the start.",
    ),
    new("apiserver_resource_objects", Gauge, Alpha, "Stored objects, by group and resource."),
    new(
        "apiserver_resource_size_estimate_bytes",
        Gauge,
        Alpha,
        "Estimated size of the stored objects, by group and resource.",
    ),
    new(
        "apiserver_response_sizes",
        Histogram(RESPONSE_BYTES),
        Stable,
        "Size of the responses to GET and LIST, in bytes.",
    ),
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
        "apiserver_storage_events_received_total",
        Counter,
        Beta,
        "Changes of objects that the watch cache received from storage.",
    ),
    new("apiserver_storage_objects", Gauge, Stable, "Stored objects, by resource."),
    new("apiserver_storage_size_bytes", Gauge, Stable, "Size of the storage database, in bytes."),
    new(
        "apiserver_storage_transformation_duration_seconds",
        Histogram(TRANSFORMATION_SECONDS),
        Alpha,
        "Time to encrypt or decrypt a value.",
    ),
    new(
        "apiserver_storage_transformation_operations_total",
        Counter,
        Alpha,
        "Values that were encrypted or decrypted, by status.",
    ),
    new(
        "apiserver_terminated_watchers_total",
        Counter,
        Alpha,
        "Watches that ended because their client was too slow.",
    ),
    new(
        "apiserver_tls_handshake_errors_total",
        CounterFromStart,
        Alpha,
        "Connections whose TLS handshake failed.",
    ),
    new(
        "apiserver_validating_admission_policy_check_duration_seconds",
        Histogram(POLICY_SECONDS),
        Beta,
        "Duration of a policy with a validation that was false or failed.",
    ),
    new(
        "apiserver_validating_admission_policy_check_total",
        Counter,
        Beta,
        "Validations of a policy that were false or failed, by the action taken.",
    ),
    new(
        "apiserver_watch_cache_events_received_total",
        Counter,
        Alpha,
        "Changes of objects that the watch cache received from storage.",
    ),
    new(
        "apiserver_watch_cache_resource_version",
        Gauge,
        Alpha,
        "Revision up to which the watch cache has all changes of a resource.",
    ),
    new(
        "apiserver_watch_events_sizes",
        Histogram(WATCH_EVENT_BYTES),
        Alpha,
        "Size of the events that were sent to watches, in bytes.",
    ),
    new("apiserver_watch_events_total", Counter, Alpha, "Events that were sent to watches."),
    new(
        "apiserver_watch_list_duration_seconds",
        Histogram(WATCH_LIST_SECONDS),
        Beta,
        "Time from the arrival of a watch until all its initial events were sent.",
    ),
    new("authenticated_user_requests", Counter, Alpha, "Authenticated requests, by kind of user name."),
    new("authentication_attempts", Counter, Alpha, "Authenticated requests, by result."),
    new(
        "authentication_duration_seconds",
        Histogram(ACCESS_SECONDS),
        Alpha,
        "Duration of authentication, by result.",
    ),
    new("authorization_attempts_total", Counter, Alpha, "Authorized requests, by result."),
    new(
        "authorization_duration_seconds",
        Histogram(ACCESS_SECONDS),
        Alpha,
        "Duration of authorization, by result.",
    ),
    new("kubernetes_build_info", Gauge, Beta, "Version and build of this server, as labels."),
    new("kubernetes_feature_enabled", Gauge, Beta, "Whether a feature gate is enabled, by name and stage."),
    new("kubernetes_healthcheck", Gauge, Stable, "Result of the last run of a health check."),
    new("kubernetes_healthchecks_total", Counter, Stable, "Results of all runs of a health check."),
    new("leader_election_master_status", Gauge, Alpha, "Whether this server holds a Lease, by its name."),
    ours(
        "pintle_admission_webhook_circuit_breaker_open",
        Gauge,
        "Whether requests have stopped waiting for an admission webhook that does not answer.",
    ),
    ours(
        "pintle_encryption_stored_values",
        Gauge,
        "Stored values of the resources in the encryption configuration, by key and state.",
    ),
    ours(
        "pintle_watch_latency_seconds",
        Histogram(WATCH_LATENCY_SECONDS),
        "Time until a change is written to the connection of a watch: since this server committed it \
         (from=\"commit\"), or since the watch cache received it (from=\"cache\").",
    ),
    new(
        "pod_security_errors_total",
        Counter,
        Alpha,
        "Evaluations of pods in namespaces with invalid Pod Security labels.",
    ),
    new("pod_security_evaluations_total", Counter, Alpha, "Evaluations of a Pod Security Standard."),
    new("pod_security_exemptions_total", Counter, Alpha, "Requests that are exempt from Pod Security."),
    new(
        "rest_client_request_duration_seconds",
        Histogram(REST_CLIENT_SECONDS),
        Alpha,
        "Duration of requests to webhooks.",
    ),
    new("rest_client_requests_total", Counter, Alpha, "Requests to webhooks, by response code."),
    new("workqueue_adds_total", Counter, Beta, "Items that were added to a work queue."),
    new("workqueue_depth", Gauge, Beta, "Waiting items of a work queue."),
    new(
        "workqueue_longest_running_processor_seconds",
        Gauge,
        Beta,
        "How long the longest running item of a work queue has been in progress.",
    ),
    new(
        "workqueue_queue_duration_seconds",
        Histogram(WORK_QUEUE_SECONDS),
        Beta,
        "How long an item waited in a work queue.",
    ),
    new("workqueue_retries_total", Counter, Beta, "Items of a work queue that failed and are tried again."),
    new(
        "workqueue_unfinished_work_seconds",
        Gauge,
        Beta,
        "How long the items in progress of a work queue have taken so far, in total.",
    ),
    new(
        "workqueue_work_duration_seconds",
        Histogram(WORK_QUEUE_SECONDS),
        Beta,
        "How long the work on an item of a work queue took.",
    ),
];

const fn new(
    name: &'static str,
    metric_type: MetricType,
    stability: Stability,
    help: &'static str,
) -> Descriptor {
    Descriptor { name, metric_type, stability: Some(stability), help }
}

const fn ours(name: &'static str, metric_type: MetricType, help: &'static str) -> Descriptor {
    Descriptor { name, metric_type, stability: None, help }
}

/// Name and bucket bounds of each histogram, for the exporter.
pub fn histogram_buckets() -> Vec<(&'static str, &'static [f64])> {
    let bounds = |descriptor: &Descriptor| match descriptor.metric_type {
        Histogram(bounds) => Some((descriptor.name, bounds)),
        _ => None,
    };
    DESCRIPTORS.iter().filter_map(bounds).collect()
}

/// Describes all metrics to the exporter. Help texts begin with the stability, as in kube-apiserver.
pub fn describe_metrics() {
    for Descriptor { name, metric_type, stability, help } in DESCRIPTORS.iter().copied() {
        let help = match stability {
            Some(Stable) => format!("[STABLE] {help}"),
            Some(Beta) => format!("[BETA] {help}"),
            Some(Alpha) => format!("[ALPHA] {help}"),
            None => help.to_owned(),
        };
        match metric_type {
            Counter => describe_counter!(name, help),
            CounterFromStart => {
                describe_counter!(name, help);
                counter!(name).increment(0);
            }
            Gauge => describe_gauge!(name, help),
            Histogram(_) => describe_histogram!(name, help),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn descriptors_are_sorted_and_named_as_prometheus_recommends() {
        assert!(DESCRIPTORS.is_sorted_by(|a, b| a.name < b.name));
        for descriptor in DESCRIPTORS {
            if let Histogram(bounds) = descriptor.metric_type {
                assert!(bounds.is_sorted_by(|a, b| a < b), "{}", descriptor.name);
            }
            assert!(descriptor.help.ends_with('.'), "{}", descriptor.name);
        }
    }
}

//! Metrics of admission plugins, policies and webhooks.

use super::MetricType::{Counter, Gauge, Histogram};
use super::Stability::{Alpha, Beta, Stable};
use super::{Descriptor, new, ours};

const ADMISSION_SECONDS: &[f64] = &[0.005, 0.025, 0.1, 0.5, 1.0, 2.5];
const WEBHOOK_SECONDS: &[f64] = &[0.005, 0.025, 0.1, 0.5, 1.0, 2.5, 10.0, 25.0];
const POLICY_SECONDS: &[f64] = &[5e-7, 0.001, 0.01, 0.1, 1.0];
const MATCH_CONDITION_SECONDS: &[f64] = &[0.001, 0.005, 0.01, 0.025, 0.1, 0.2, 0.25];

pub(super) const DESCRIPTORS: &[Descriptor] = &[
    new(
        "apiserver_admission_controller_admission_duration_seconds",
        Histogram(ADMISSION_SECONDS),
        Stable,
        "Duration of an admission plugin, by plugin, operation and phase.",
    )
    .with_labels(&["name", "operation", "rejected", "type"]),
    new(
        "apiserver_admission_match_condition_evaluation_errors_total",
        Counter,
        Alpha,
        "Requests for which a match condition of a webhook or policy failed.",
    )
    .with_labels(&["kind", "name", "operation", "type"]),
    new(
        "apiserver_admission_match_condition_evaluation_seconds",
        Histogram(MATCH_CONDITION_SECONDS),
        Alpha,
        "Duration of match conditions of a webhook or policy that were false or failed.",
    )
    .with_labels(&["kind", "name", "operation", "type"]),
    new(
        "apiserver_admission_match_condition_exclusions_total",
        Counter,
        Alpha,
        "Requests that a match condition of a webhook or policy excluded.",
    )
    .with_labels(&["kind", "name", "operation", "type"]),
    new(
        "apiserver_admission_step_admission_duration_seconds",
        Histogram(ADMISSION_SECONDS),
        Stable,
        "Duration of a phase of admission, by operation.",
    )
    .with_labels(&["operation", "rejected", "type"]),
    new(
        "apiserver_admission_webhook_admission_duration_seconds",
        Histogram(WEBHOOK_SECONDS),
        Stable,
        "Duration of a call of an admission webhook.",
    )
    .with_labels(&["name", "operation", "rejected", "type"]),
    new(
        "apiserver_admission_webhook_fail_open_count",
        Counter,
        Alpha,
        "Failed calls of an admission webhook whose failure policy is Ignore.",
    )
    .with_labels(&["name", "type"]),
    new(
        "apiserver_admission_webhook_rejection_count",
        Counter,
        Alpha,
        "Requests that an admission webhook rejected, or that failed because of it.",
    )
    .with_labels(&["error_type", "name", "operation", "rejection_code", "type"]),
    new(
        "apiserver_admission_webhook_request_total",
        Counter,
        Alpha,
        "Calls of an admission webhook, by HTTP status code.",
    )
    .with_labels(&["code", "name", "operation", "rejected", "type"]),
    new(
        "apiserver_manifest_admission_config_controller_automatic_reload_last_timestamp_seconds",
        Gauge,
        Alpha,
        "Time of the last load of the manifests of an admission plugin, by status.",
    )
    .with_labels(&["apiserver_id_hash", "plugin", "status"]),
    new(
        "apiserver_manifest_admission_config_controller_automatic_reloads_total",
        Counter,
        Alpha,
        "Loads of the manifests of an admission plugin, by status.",
    )
    .with_labels(&["apiserver_id_hash", "plugin", "status"]),
    new(
        "apiserver_manifest_admission_config_controller_last_config_info",
        Gauge,
        Alpha,
        "Hash of the manifests that an admission plugin uses.",
    )
    .with_labels(&["apiserver_id_hash", "hash", "plugin"]),
    new(
        "apiserver_mutating_admission_policy_check_duration_seconds",
        Histogram(POLICY_SECONDS),
        Alpha,
        "Duration of a mutation of a policy.",
    )
    .with_labels(&["error_type", "policy", "policy_binding"]),
    new("apiserver_mutating_admission_policy_check_total", Counter, Alpha, "Mutations of a policy.")
        .with_labels(&["error_type", "policy", "policy_binding"]),
    new(
        "apiserver_validating_admission_policy_check_duration_seconds",
        Histogram(POLICY_SECONDS),
        Beta,
        "Duration of a policy with a validation that was false or failed.",
    )
    .with_labels(&["enforcement_action", "error_type", "policy", "policy_binding"]),
    new(
        "apiserver_validating_admission_policy_check_total",
        Counter,
        Beta,
        "Validations of a policy that were false or failed, by the action taken.",
    )
    .with_labels(&["enforcement_action", "error_type", "policy", "policy_binding"]),
    ours(
        "pintle_admission_compilation_errors",
        Gauge,
        "Expressions in stored admission policies and webhook configurations that do not compile.",
    )
    .with_labels(&["resource"]),
    ours(
        "pintle_admission_webhook_circuit_breaker_open",
        Gauge,
        "Whether an admission webhook is unreachable. With the failure policy Fail, requests are then rejected at once.",
    )
    .with_labels(&["configuration", "name", "type"]),
    new(
        "pod_security_errors_total",
        Counter,
        Alpha,
        "Evaluations of pods in namespaces with invalid Pod Security labels.",
    )
    .with_labels(&["fatal", "request_operation", "resource", "subresource"]),
    new("pod_security_evaluations_total", Counter, Alpha, "Evaluations of a Pod Security Standard.")
        .with_labels(&[
            "decision",
            "mode",
            "policy_level",
            "policy_version",
            "request_operation",
            "resource",
            "subresource",
        ]),
    new("pod_security_exemptions_total", Counter, Alpha, "Requests that are exempt from Pod Security.")
        .with_labels(&["request_operation", "resource", "subresource"]),
];

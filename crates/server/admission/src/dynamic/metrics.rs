//! Metrics of admission webhooks and policies.
//!
//! Upstream: admission.AdmissionMetrics, and the metrics of both policy plugins

use crate::metrics::AdmissionPhase;
use metrics::{Label, SharedString, counter, histogram};
use std::sync::Arc;
use std::time::Duration;

/// Codes above this one share its label.
const CODE_MAX: u16 = 600;

/// Metrics of one webhook.
#[derive(Debug)]
pub(crate) struct WebhookMetrics([Label; 2]);

/// Metrics of the match conditions of one webhook or policy.
#[derive(Debug)]
pub(crate) struct ConditionMetrics([Label; 3]);

/// The label `error_type` of a policy that has failed.
///
/// Upstream: validating.ErrorType, mutating.ErrorType
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ErrorType {
    Compile,
    OutOfBudget,
    /// Any other error, and a validation that is false.
    Invalid,
}

/// Label that is cheap to clone.
fn shared(key: &'static str, value: &str) -> Label {
    Label::new(key, SharedString::from_shared(Arc::from(value)))
}

fn labels<const N: usize>(common: &[Label], own: [Label; N]) -> Vec<Label> {
    common.iter().cloned().chain(own).collect()
}

impl WebhookMetrics {
    /// Series of the webhook `name`.
    pub(crate) fn new(name: &str, phase: AdmissionPhase) -> WebhookMetrics {
        WebhookMetrics([
            shared("name", name),
            Label::new("type", webhook_type(phase == AdmissionPhase::Admit)),
        ])
    }

    /// Records a valid response, with its code if it is a denial.
    pub(crate) fn responded(&self, operation: &'static str, denial: Option<u16>, duration: Duration) {
        self.called(operation, denial.unwrap_or(200), denial.is_some(), duration);
        if let Some(code) = denial {
            self.rejected(operation, "no_error", code);
        }
    }

    /// Records a call without a valid response.
    pub(crate) fn failed(&self, operation: &'static str, code: u16, is_ignored: bool, duration: Duration) {
        self.called(operation, code, !is_ignored, duration);
        if is_ignored {
            counter!("apiserver_admission_webhook_fail_open_count", self.0.to_vec()).increment(1);
        } else {
            self.rejected(operation, "calling_webhook_error", code);
        }
    }

    /// Records a call whose request was given up. That is no fault of the webhook, so it is neither in the
    /// count of rejections nor in that of ignored failures.
    ///
    /// Upstream: validating.validatingDispatcher.Dispatch
    pub(crate) fn cancelled(&self, operation: &'static str, is_ignored: bool, duration: Duration) {
        self.called(operation, 503, !is_ignored, duration);
    }

    /// Records that this server could not make a call, or not apply its patch.
    pub(crate) fn failed_internally(&self, operation: &'static str) {
        self.rejected(operation, "apiserver_internal_error", 0);
    }

    fn called(&self, operation: &'static str, code: u16, is_rejected: bool, duration: Duration) {
        let rejected = Label::new("rejected", if is_rejected { "true" } else { "false" });
        let common = labels(&self.0, [Label::new("operation", operation), rejected]);
        let code = Label::new("code", code.min(CODE_MAX).to_string());

        counter!("apiserver_admission_webhook_request_total", labels(&common, [code])).increment(1);
        histogram!("apiserver_admission_webhook_admission_duration_seconds", common).record(duration);
    }

    fn rejected(&self, operation: &'static str, error_type: &'static str, code: u16) {
        let own = [
            Label::new("error_type", error_type),
            Label::new("operation", operation),
            Label::new("rejection_code", code.min(CODE_MAX).to_string()),
        ];
        counter!("apiserver_admission_webhook_rejection_count", labels(&self.0, own)).increment(1);
    }
}

/// The label `type` of a webhook.
pub fn webhook_type(is_mutating: bool) -> &'static str {
    if is_mutating { "admit" } else { "validating" }
}

impl ConditionMetrics {
    /// Series of the match conditions of the webhook `name`.
    pub(crate) fn of_webhook(name: &str, phase: AdmissionPhase) -> ConditionMetrics {
        let ty = if phase == AdmissionPhase::Admit { "admit" } else { "validate" };
        ConditionMetrics([Label::new("kind", "webhook"), shared("name", name), Label::new("type", ty)])
    }

    /// kube-apiserver gives policies of both kinds the type `validate`.
    pub(crate) fn of_policy(name: &str) -> ConditionMetrics {
        ConditionMetrics([Label::new("kind", "policy"), shared("name", name), Label::new("type", "validate")])
    }

    /// Records an evaluation. As in kube-apiserver, one that lets the request through is not recorded.
    pub(crate) fn evaluated<E>(
        &self,
        operation: &'static str,
        outcome: &Result<bool, E>,
        duration: Duration,
    ) {
        let name = match outcome {
            Ok(true) => return,
            Ok(false) => "apiserver_admission_match_condition_exclusions_total",
            Err(_) => "apiserver_admission_match_condition_evaluation_errors_total",
        };

        let all = labels(&self.0, [Label::new("operation", operation)]);
        counter!(name, all.clone()).increment(1);
        histogram!("apiserver_admission_match_condition_evaluation_seconds", all).record(duration);
    }
}

/// Records a validation that is false or has failed, and the action that was taken.
pub(crate) fn validating_policy_checked(
    policy: &str,
    binding: &str,
    action: &'static str,
    error_type: ErrorType,
    duration: Duration,
) {
    let common = policy_labels(policy, binding, Some(error_type));
    let all = labels(&common, [Label::new("enforcement_action", action)]);

    counter!("apiserver_validating_admission_policy_check_total", all.clone()).increment(1);
    histogram!("apiserver_validating_admission_policy_check_duration_seconds", all).record(duration);
}

/// Records one mutation of a policy, with the type of its error if it failed.
pub(crate) fn mutating_policy_checked(
    policy: &str,
    binding: &str,
    error: Option<ErrorType>,
    duration: Duration,
) {
    let all = policy_labels(policy, binding, error).to_vec();
    counter!("apiserver_mutating_admission_policy_check_total", all.clone()).increment(1);
    histogram!("apiserver_mutating_admission_policy_check_duration_seconds", all).record(duration);
}

fn policy_labels(policy: &str, binding: &str, error_type: Option<ErrorType>) -> [Label; 3] {
    let error_type = match error_type {
        None => "no_error",
        Some(ErrorType::Compile) => "compile_error",
        Some(ErrorType::OutOfBudget) => "out_of_budget",
        Some(ErrorType::Invalid) => "invalid_error",
    };

    [Label::new("error_type", error_type), shared("policy", policy), shared("policy_binding", binding)]
}

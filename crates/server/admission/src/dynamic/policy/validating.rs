//! ValidatingAdmissionPolicy: evaluates validations and audit annotations, and takes the actions of the
//! bindings.
//!
//! Upstream: validating.dispatcher, validating.validator

use super::{Binding, Invocation, Policy, invocations, yield_after};
use crate::VALIDATING_STAGE;
use crate::dynamic::configurations::PolicyCandidate;
use crate::dynamic::context::AdmissionContext;
use crate::dynamic::expression::{BUDGET, Evaluation, Expression, ExpressionError, Inputs, OutOfBudget};
use crate::dynamic::metrics::{ErrorType, validating_policy_checked};
use pintle_catalog::admission_expressions::{Compiler, Purpose};
use pintle_cel::Val;
use pintle_context::{Step, Verdict as StepVerdict};
use pintle_meta::evaluation::Budget;
use pintle_meta::status::Cause;
use pintle_meta::value::to_json;
use pintle_meta::{Reason, Status, Str, UngatedChange, Value};
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::time::Instant;

/// Maximum length of the value of a `messageExpression`, in bytes.
const MESSAGE_MAX: usize = 5 * 1024;
/// Length to which the value of an audit annotation is cut, in bytes.
const ANNOTATION_MAX: usize = 10 * 1024;
/// Most failures in the audit annotation of a request.
///
/// Upstream: validating.maxValidationFailures
const AUDITED_MAX: usize = 50;

/// One of the `validations` of a policy.
#[derive(Debug)]
pub(super) struct Validation {
    pub(super) expression: Expression,
    pub(super) message_expression: Option<Expression>,
    /// Message if there is no `messageExpression`, or it fails.
    message: String,
    reason: Reason,
}

/// Result of one invocation.
#[derive(Default)]
struct Outcome {
    failures: Vec<Failure>,
    annotations: Vec<Annotation>,
    cost: u64,
}

/// Evaluated audit annotation that is not empty.
struct Annotation {
    /// Among the `auditAnnotations` of the policy.
    position: usize,
    value: Result<String, ExpressionError>,
}

/// Validation that is false, or has no value.
struct Failure {
    position: usize,
    message: String,
    reason: Reason,
    /// `None` if the validation is false.
    error_type: Option<ErrorType>,
}

/// What the invocations of a request have found so far.
#[derive(Default)]
struct Verdict<'a> {
    /// Policy, reason and message of the first denial, which is the one that the client gets.
    denial: Option<(String, Reason, String)>,
    /// Distinct values of each audit annotation.
    annotations: BTreeMap<&'a Str, Vec<String>>,
    /// Entries of the failures whose binding has the action `Audit`.
    audited: Vec<Value>,
}

impl Validation {
    pub(super) fn new(compiler: &Compiler, validation: &Value) -> Validation {
        let text = validation.text_at(&["expression"]);
        let expression = Expression::new(compiler, text, Purpose::Condition);
        let message_expression = match validation.text_at(&["messageExpression"]) {
            "" => None,
            text => Some(Expression::new(compiler, text, Purpose::Message)),
        };
        let message = match validation.text_at(&["message"]).trim() {
            "" => format!("failed expression: {}", text.trim()),
            message => message.to_owned(),
        };

        let reasons = [Reason::Forbidden, Reason::Unauthorized, Reason::RequestEntityTooLarge];
        let reason = reasons.into_iter().find(|reason| reason.as_str() == validation.text_at(&["reason"]));
        Validation { expression, message_expression, message, reason: reason.unwrap_or(Reason::Invalid) }
    }

    fn message<'a>(&'a self, evaluation: &Evaluation<'a>) -> Result<String, OutOfBudget> {
        if let Some(expression) = &self.message_expression
            && let Ok(value) = evaluation.run(expression)?
        {
            let text = value.as_str().unwrap_or_default().trim();
            if (1..=MESSAGE_MAX).contains(&text.len()) && !text.contains('\n') {
                return Ok(text.to_owned());
            }
        }
        Ok(self.message.clone())
    }
}

/// Runs all policies that match. They all run even after a denial, for their warnings and audit annotations.
pub(in crate::dynamic) async fn validate(
    candidates: &[PolicyCandidate],
    context: &mut AdmissionContext<'_>,
) -> Result<(), Status> {
    let invocations = invocations(candidates, context).await?;
    let mut verdict = Verdict::default();

    for invocation in &invocations {
        let invocation = match invocation {
            Ok(invocation) => &invocation.load(context).await?,
            Err(error) => {
                verdict.fail(error.policy, error.binding, &error.message());
                error.trace(context.request, VALIDATING_STAGE);
                continue;
            }
        };

        let versioned = match context.in_version(invocation.endpoint).await {
            Ok(versioned) => versioned,
            Err(status) => {
                let error = invocation.error(format!("failed to convert object version: {status}"));
                error.trace(context.request, VALIDATING_STAGE);
                verdict.fail(error.policy, error.binding, &error.message());
                continue;
            }
        };

        let policy = invocation.policy;
        let mut step = invocation.step(context.request, VALIDATING_STAGE);
        let inputs = invocation.inputs(context, &versioned)?;
        let started = Instant::now();
        let run = |budget: Budget<'_>| {
            evaluate(policy, inputs, budget).unwrap_or_else(|OutOfBudget| Outcome::out_of_budget())
        };
        let conditions = inputs.meets(&policy.conditions, &policy.condition_metrics).await;
        let mut trace_rejection = |status: &Status| step.fault(StepVerdict::Rejected, &status.message);
        let outcome = match conditions.inspect_err(&mut trace_rejection)? {
            Ok(false) => {
                step.verdict(StepVerdict::Skipped);
                continue;
            }
            Ok(true) => context.with_decisions(run).await.inspect_err(trace_rejection)?,
            Err(error) => Outcome::failed(error.error_type(), error.to_string()),
        };

        yield_after(outcome.cost).await;
        if !outcome.failures.is_empty() || !outcome.annotations.is_empty() {
            let duration = started.elapsed();
            verdict.add_failures(invocation, outcome.failures, context, duration, &mut step);
            verdict.add_annotations(invocation, outcome.annotations, duration, &mut step);
        }
        step.pass(StepVerdict::Allowed);
    }
    verdict.conclude(context)
}

fn evaluate<'a>(policy: &'a Policy, inputs: Inputs<'a>, budget: Budget<'a>) -> Result<Outcome, OutOfBudget> {
    let whole_namespace = inputs.namespace;
    let inputs = Inputs { namespace: inputs.context.reduced_namespace(), ..inputs };
    let evaluation = inputs.evaluation(BUDGET, budget);

    let mut outcome = Outcome::default();
    let mut violated = Vec::new();
    for (position, validation) in policy.validations.iter().enumerate() {
        match evaluation.run(&validation.expression)? {
            Ok(Val::Bool(true)) => {}
            Ok(_) => violated.push((position, validation)),
            Err(error) => {
                outcome.failures.push(Failure::error(position, error.error_type(), error.to_string()))
            }
        }
    }
    outcome.cost = evaluation.spent();

    // Messages and annotations must not show what an authorizer says.
    let inputs = Inputs { has_authorizer: false, ..inputs };
    let evaluation = inputs.evaluation(BUDGET - evaluation.cost(), budget);
    for (position, validation) in violated {
        let failure = match validation.message(&evaluation) {
            Ok(message) => Failure { position, message, reason: validation.reason, error_type: None },
            // Upstream does not count this as `out_of_budget`, because of the prefix.
            Err(error) => {
                Failure::error(position, ErrorType::Invalid, format!("failed messageExpression: {error}"))
            }
        };
        outcome.failures.push(failure);
    }
    outcome.failures.sort_by_key(|failure| failure.position);

    let annotating = Inputs { namespace: whole_namespace, ..inputs }.evaluation(BUDGET, budget);
    for (position, annotation) in policy.annotations.iter().enumerate() {
        let value = annotating.run(&annotation.value)?.map(|value| annotation_text(&value));
        if !value.as_ref().is_ok_and(String::is_empty) {
            outcome.annotations.push(Annotation { position, value });
        }
    }

    outcome.cost += evaluation.spent() + annotating.spent();
    Ok(outcome)
}

fn annotation_text(value: &Val<'_>) -> String {
    let text = value.as_str().unwrap_or_default().trim();
    text[..text.floor_char_boundary(ANNOTATION_MAX)].to_owned()
}

impl Failure {
    fn error(position: usize, error_type: ErrorType, message: String) -> Failure {
        Failure { position, message, reason: Reason::Invalid, error_type: Some(error_type) }
    }
}

impl Outcome {
    fn failed(error_type: ErrorType, message: String) -> Outcome {
        Outcome { failures: vec![Failure::error(0, error_type, message)], ..Outcome::default() }
    }

    fn out_of_budget() -> Outcome {
        Outcome { cost: BUDGET, ..Outcome::failed(ErrorType::OutOfBudget, OutOfBudget.to_string()) }
    }
}

impl<'a> Verdict<'a> {
    /// Takes the actions of the binding for each failure.
    fn add_failures(
        &mut self,
        invocation: &Invocation<'a>,
        failures: Vec<Failure>,
        context: &AdmissionContext<'_>,
        duration: Duration,
        step: &mut Step<'_>,
    ) {
        let Invocation { policy, binding, .. } = *invocation;

        let computes_messages =
            policy.validations.iter().any(|validation| validation.message_expression.is_some());
        let is_namespaced = !context.request.attributes.namespace.is_empty();
        if computes_messages && is_namespaced && !failures.is_empty() {
            context.request.may_quote("", "namespaces");
        }

        for failure in failures {
            let message = &failure.message;
            let error_type = failure.error_type.unwrap_or(ErrorType::Invalid);
            let count =
                |action| validating_policy_checked(&policy.name, &binding.name, action, error_type, duration);

            if failure.error_type.is_some() && policy.ignores_failures && context.may_ignore_errors() {
                count("allow");
                step.fault(StepVerdict::FailedOpen, message);
                continue;
            }

            step.fault(StepVerdict::Warned, message);
            for action in binding.actions.texts_at(&[]) {
                match action {
                    "Warn" => {
                        context.request.warnings.add(format!(
                            "Validation failed for ValidatingAdmissionPolicy '{}' with binding '{}': \
                             {message}",
                            policy.name, binding.name
                        ));
                        count("warn");
                    }
                    "Audit" => {
                        self.audit(binding, &failure, context);
                        count("audit");
                    }
                    _ => {
                        self.deny(policy, Some(binding), failure.reason, message);
                        count("deny");
                        step.verdict(StepVerdict::Rejected);
                    }
                }
            }
        }
    }

    fn add_annotations(
        &mut self,
        invocation: &Invocation<'a>,
        annotations: Vec<Annotation>,
        duration: Duration,
        step: &mut Step<'_>,
    ) {
        let Invocation { policy, binding, .. } = *invocation;

        for Annotation { position, value } in annotations {
            match value {
                Ok(value) => {
                    let values = self.annotations.entry(&policy.annotations[position].key).or_default();
                    if !values.contains(&value) {
                        values.push(value);
                    }
                }
                Err(_) if policy.ignores_failures => {}
                Err(error) => {
                    let message = error.to_string();
                    let error_type = error.error_type();
                    self.fail(policy, Some(binding), &message);
                    validating_policy_checked(&policy.name, &binding.name, "deny", error_type, duration);
                    step.fault(StepVerdict::Rejected, &message);
                }
            }
        }
    }

    fn audit(&mut self, binding: &Binding, failure: &Failure, context: &AdmissionContext<'_>) {
        let lists_all = UngatedChange::AuditOfAllPolicyFailures.applies(context.request.attributes.gates);
        let max = if lists_all { AUDITED_MAX } else { 1 };
        if self.audited.len() < max {
            self.audited.push(audit_entry(binding, failure));
        }
    }

    /// Handles an error by the failure policy alone, whatever the actions of the binding are.
    fn fail(&mut self, policy: &Policy, binding: Option<&Binding>, message: &str) {
        if !policy.ignores_failures {
            self.deny(policy, binding, Reason::Invalid, message);
        }
    }

    fn deny(&mut self, policy: &Policy, binding: Option<&Binding>, reason: Reason, message: &str) {
        if self.denial.is_some() {
            return;
        }

        let binding = binding.map(|binding| format!(" with binding '{}'", binding.name)).unwrap_or_default();
        let message =
            format!("ValidatingAdmissionPolicy '{}'{binding} denied request: {message}", policy.name);
        self.denial = Some((policy.name.to_string(), reason, message));
    }

    fn conclude(self, context: &AdmissionContext<'_>) -> Result<(), Status> {
        for (key, values) in self.annotations {
            context.request.annotate(key, || values.join(", "));
        }
        if !self.audited.is_empty() {
            let key = "validation.policy.admission.k8s.io/validation_failure";
            let entries = Value::from_iter(self.audited);
            context.request.annotations.add(key, || String::from_utf8_lossy(&to_json(&entries)).into_owned());
        }

        let Some((policy, reason, message)) = self.denial else { return Ok(()) };
        context.request.trace.rejected_by(VALIDATING_STAGE, format_args!("policy {policy}"));
        let mut status = context.request.attributes.forbid(context.object(), &message).status;
        status.details.get_or_insert_default().causes.push(Cause {
            reason: Str::new(),
            message,
            field: String::new(),
        });

        let code = match reason {
            Reason::Forbidden => 403,
            Reason::Unauthorized => 401,
            Reason::RequestEntityTooLarge => 413,
            _ => 422,
        };
        Err(Status { code, reason, ..status })
    }
}

fn audit_entry(binding: &Binding, failure: &Failure) -> Value {
    Value::from([
        ("message", failure.message.as_str().into()),
        ("policy", binding.policy.clone().into()),
        ("binding", binding.name.clone().into()),
        ("expressionIndex", i64::try_from(failure.position).unwrap_or_default().into()),
        ("validationActions", binding.actions.clone()),
    ])
}

//! MutatingAdmissionPolicy: applies the mutations of all policies that match, one after the other.
//!
//! Upstream: mutating.dispatcher

use super::patch::{MutationError, patched};
use super::{Binding, Invocation, Mutation, Policy, invocations, yield_after};
use crate::MUTATING_STAGE;
use crate::dynamic::Reinvocation;
use crate::dynamic::configurations::PolicyCandidate;
use crate::dynamic::context::AdmissionContext;
use crate::dynamic::expression::BUDGET;
use crate::dynamic::metrics::mutating_policy_checked;
use pintle_context::{Step, Verdict};
use pintle_meta::status::Cause;
use pintle_meta::{Object, Reason, Status, Str, Value};
use tokio::time::Instant;

/// Errors of the policies that don't ignore their failures.
#[derive(Default)]
struct Errors(Vec<Denial>);

#[derive(Clone)]
struct Denial {
    reason: Reason,
    message: String,
}

/// Runs one round.
pub(in crate::dynamic) async fn mutate(
    candidates: &[PolicyCandidate],
    context: &mut AdmissionContext<'_>,
    rounds: &mut Reinvocation,
) -> Result<(), Status> {
    let rounds = &mut rounds.policies;
    let mut errors = Errors::default();

    let invocations = invocations(candidates, context).await?;
    for error in invocations.iter().filter_map(|invocation| invocation.as_ref().err()) {
        errors.add(error.policy, error.binding, Reason::Forbidden, &error.message());
        error.trace(context.request, MUTATING_STAGE);
    }

    rounds.begin(context.object());
    let input = context.object().clone();
    for invocation in invocations.iter().flatten() {
        let key = key(invocation);
        if !rounds.is_due(&key) {
            continue;
        }

        let before = context.object().clone();
        let mut step = invocation.step(context.request, MUTATING_STAGE);
        step.before(&before);

        let has_run = match run(invocation, context, &mut errors, &mut step).await {
            Ok(has_run) => has_run,
            Err(status) => {
                step.fault(Verdict::Rejected, &status.message);
                return Err(status);
            }
        };
        if !has_run {
            step.pass(Verdict::Skipped);
        }
        step.after(context.object());

        if before != *context.object() {
            rounds.changed();
        }
        if has_run && invocation.policy.is_reinvocable {
            rounds.invoked(key);
        }
    }

    // Unlike a webhook, a policy also runs again after its own change.
    if input != *context.object() {
        rounds.changed();
    }
    rounds.end(context.object());
    errors.into_result(context)
}

/// Applies the mutations of a policy. Returns whether its match conditions are met.
async fn run(
    invocation: &Invocation<'_>,
    context: &mut AdmissionContext<'_>,
    errors: &mut Errors,
    step: &mut Step<'_>,
) -> Result<bool, Status> {
    let Invocation { policy, binding, .. } = *invocation;
    let versioned = match context.in_version(invocation.endpoint).await {
        Ok(versioned) => versioned,
        Err(status) => {
            errors.add(policy, None, Reason::Forbidden, &format!("failed to configure policy: {status}"));
            step.fault(policy.verdict_on_failure(), &status.message);
            return Ok(false);
        }
    };

    let inputs = invocation.inputs(context, &versioned)?;
    match inputs.meets(&policy.conditions, &policy.condition_metrics).await {
        Ok(true) => {}
        Ok(false) => return Ok(false),
        Err(error) => {
            let verdict = errors.add_of_expression(invocation, context, &error.to_string());
            step.fault(verdict, &error);
            return Ok(false);
        }
    }

    for Mutation { purpose, expression } in &policy.mutations {
        let versioned = context.in_version(invocation.endpoint).await?;
        let started = Instant::now();
        let inputs = invocation.inputs(context, &versioned)?;
        let evaluate = || {
            let evaluation = inputs.evaluation(BUDGET);
            (patched(&evaluation, *purpose, expression, &versioned), evaluation.spent())
        };
        let (outcome, cost) = context.with_decisions(evaluate).await;

        let error_type = outcome.as_ref().err().map(MutationError::error_type);
        mutating_policy_checked(&policy.name, &binding.name, error_type, started.elapsed());

        match outcome {
            Ok(object) if object == versioned.object => {}
            Ok(object) => context.replace(&versioned, object).await?,
            Err(error) if error.is_fatal() => return Err(Status::internal(error.to_string())),
            Err(error) => {
                let verdict = errors.add_of_expression(invocation, context, &error.to_string());
                step.fault(verdict, &error);
            }
        }

        yield_after(cost).await;
    }
    Ok(true)
}

fn key(invocation: &Invocation<'_>) -> [Str; 4] {
    let params = invocation.params.as_deref().unwrap_or(&Value::Null);
    [
        invocation.policy.name.clone(),
        invocation.binding.name.clone(),
        params.namespace().into(),
        params.name().into(),
    ]
}

impl Errors {
    fn add(&mut self, policy: &Policy, binding: Option<&Binding>, reason: Reason, why: &str) {
        if !policy.ignores_failures {
            self.deny(policy, binding, reason, why);
        }
    }

    fn add_of_expression(
        &mut self,
        invocation: &Invocation<'_>,
        context: &AdmissionContext<'_>,
        why: &str,
    ) -> Verdict {
        let is_ignored = invocation.policy.ignores_failures && context.may_ignore_errors();
        if is_ignored {
            return Verdict::FailedOpen;
        }

        self.deny(invocation.policy, Some(invocation.binding), Reason::Invalid, why);
        Verdict::Rejected
    }

    fn deny(&mut self, policy: &Policy, binding: Option<&Binding>, reason: Reason, why: &str) {
        let who = match binding {
            Some(binding) => format!("'{}' with binding '{}'", policy.name, binding.name),
            None => format!("{:?}", policy.name),
        };
        self.0.push(Denial { reason, message: format!("policy {who} denied request: {why}") });
    }

    fn into_result(self, context: &AdmissionContext<'_>) -> Result<(), Status> {
        let Some(Denial { reason, message }) = self.0.first().cloned() else { return Ok(()) };

        let mut status = context.request.attributes.forbid(context.object(), "").status;
        let causes = self.0.into_iter().map(|Denial { message, .. }| Cause {
            reason: Str::new(),
            message,
            field: String::new(),
        });
        status.details.get_or_insert_default().causes.extend(causes);
        Err(Status { reason, message, ..status })
    }
}

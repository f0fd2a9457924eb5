//! MutatingAdmissionPolicy: applies the mutations of all policies that match, one after the other. There are two types
//! of mutations: ApplyConfiguration and JSONPatch.
//!
//! Upstream: mutating.dispatcher, patch.applyConfigPatcher, patch.jsonPatcher

use super::{Binding, Invocation, Mutation, Policy, invocations, yield_after};
use crate::MUTATING_STAGE;
use crate::dynamic::Reinvocation;
use crate::dynamic::configurations::PolicyCandidate;
use crate::dynamic::context::{AdmissionContext, InvalidObject, VersionedAttributes};
use crate::dynamic::expression::{BUDGET, Evaluation, Expression, ExpressionError, OutOfBudget};
use crate::dynamic::metrics::{ErrorType, mutating_policy_checked};
use pintle_catalog::admission_expressions::Purpose;
use pintle_cel::{EvalError, Key, Val};
use pintle_context::{Step, Verdict};
use pintle_meta::evaluation::{Budget, Shortage};
use pintle_meta::status::Cause;
use pintle_meta::{Map, Object, Reason, Status, Str, Value};
use pintle_resources::work_size;
use pintle_schema::managed_fields::merge_configuration;
use pintle_schema::patch::PatchError;
use pintle_schema::patch::json::JsonPatch;
use tokio::time::Instant;

/// Errors of the policies that don't ignore their failures.
#[derive(Default)]
struct Errors(Vec<Denial>);

#[derive(Clone)]
struct Denial {
    policy: String,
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
        let invocation = &invocation.load(context).await?;
        let key = key(invocation);
        if !rounds.is_due(&key) {
            continue;
        }

        let before = context.object().clone();
        let mut step = invocation.step(context.request, MUTATING_STAGE);
        step.before(&before);

        let has_run = match run(invocation, context, &input, &mut errors, &mut step).await {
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

/// Applies the mutations of a policy. Returns whether its match conditions are met. `input` is the object before this round.
async fn run(
    invocation: &Invocation<'_>,
    context: &mut AdmissionContext<'_>,
    input: &Value,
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
    match inputs.meets(&policy.conditions, &policy.condition_metrics).await? {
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
        let evaluate = |budget: Budget<'_>| {
            let evaluation = inputs.evaluation(BUDGET, budget);
            let changed = patched(&evaluation, *purpose, expression, &versioned).and_then(|object| {
                if object == versioned.object {
                    return Ok(None);
                }
                count_growth(input, &object, budget)?;
                Ok(Some(object))
            });
            (changed, evaluation.spent())
        };
        let (outcome, cost) = context.with_decisions(evaluate).await?;

        let error_type = outcome.as_ref().err().map(MutationError::error_type);
        mutating_policy_checked(&policy.name, &binding.name, error_type, started.elapsed());

        match outcome {
            Ok(None) => {}
            Ok(Some(object)) => context.replace(&versioned, object).await?,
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

/// The request has memory only for the object that it came with, and each mutation can add megabytes. The reservation
/// outlasts the evaluation.
fn count_growth(input: &Value, mutated: &Value, budget: Budget<'_>) -> Result<(), Shortage> {
    let bytes = work_size::of_document(mutated).saturating_sub(work_size::of_document(input));
    budget.spend(bytes as u64 / 4)?;
    budget.hold(bytes)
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
        self.0.push(Denial {
            policy: policy.name.to_string(),
            reason,
            message: format!("policy {who} denied request: {why}"),
        });
    }

    fn into_result(self, context: &AdmissionContext<'_>) -> Result<(), Status> {
        let Some(Denial { policy, reason, message }) = self.0.first().cloned() else { return Ok(()) };
        context.request.trace.rejected_by(MUTATING_STAGE, format_args!("policy {policy}"));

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

/// Maximum size of a patch, about in bytes of JSON: that of a request. An expression can repeat a long text
/// at little cost.
const PATCH_MAX: usize = 3 * 1024 * 1024;

/// Why a mutation has no result.
#[derive(Debug, thiserror::Error)]
enum MutationError {
    #[error("{0}")]
    Compile(String),
    #[error(transparent)]
    OutOfBudget(#[from] OutOfBudget),
    #[error(transparent)]
    Shortage(#[from] Shortage),
    #[error(transparent)]
    Expression(#[from] ExpressionError),
    #[error("the patch is not JSON: {0}")]
    NoJson(EvalError),
    #[error("the patch is larger than {PATCH_MAX} bytes")]
    TooLarge,
    #[error("type mismatch: {}", .0.join("\n"))]
    TypeNames(Vec<String>),

    #[error("error applying patch: {0}")]
    Merge(String),
    #[error(transparent)]
    MergedObject(InvalidObject),

    #[error("type mismatch: JSONPatchType.expression should evaluate to array")]
    NoOperations,
    #[error("JSON Patch: {0}")]
    JsonPatch(PatchError),
    #[error(transparent)]
    PatchedObject(InvalidObject),
    #[error("strict decoding error: {}", .0.join(", "))]
    UnknownFields(Vec<String>),
}

impl MutationError {
    /// Whether it fails the request whatever the failure policy is.
    fn is_fatal(&self) -> bool {
        matches!(self, MutationError::PatchedObject(_) | MutationError::UnknownFields(_))
    }

    fn error_type(&self) -> ErrorType {
        match self {
            MutationError::Compile(_) => ErrorType::Compile,
            MutationError::OutOfBudget(_) => ErrorType::OutOfBudget,
            _ => ErrorType::Invalid,
        }
    }
}

/// The object after a mutation.
fn patched<'a>(
    evaluation: &Evaluation<'a>,
    purpose: Purpose,
    expression: &'a Expression,
    versioned: &VersionedAttributes,
) -> Result<Value, MutationError> {
    if let Err(compile_error) = &expression.0 {
        return Err(MutationError::Compile(compile_error.clone()));
    }

    let value = evaluation.run(expression)??;
    let patch = value.to_json(evaluation.budget).map_err(MutationError::NoJson)?;
    if room_after(&patch, PATCH_MAX).is_none() {
        return Err(MutationError::TooLarge);
    }

    if purpose == Purpose::JsonPatch {
        return apply_json_patch(&value, &patch, versioned);
    }
    apply_configuration(&value, patch, versioned)
}

fn apply_configuration(
    value: &Val<'_>,
    mut patch: Value,
    versioned: &VersionedAttributes,
) -> Result<Value, MutationError> {
    check_type_names(value)?;
    if let Value::Map(members) = &mut patch {
        members.extend(["apiVersion", "kind"].map(|name| (name.into(), versioned.object[name].clone())));
    }

    let merged = merge_configuration(versioned.endpoint.document_schema(), &versioned.object, &patch)
        .map_err(MutationError::Merge)?;
    let (object, _unknown_fields) = versioned.decode(merged).map_err(MutationError::MergedObject)?;
    Ok(versioned.defaulted(object))
}

fn apply_json_patch(
    value: &Val<'_>,
    patch: &Value,
    versioned: &VersionedAttributes,
) -> Result<Value, MutationError> {
    let Val::List(operations) = value else {
        return Err(MutationError::NoOperations);
    };
    for operation in operations.iter().flatten() {
        if let Val::Map(fields) = operation
            && let Ok(Some(value)) = fields.get(&Key::String("value".into()))
        {
            check_type_names(&value)?;
        }
    }

    let Some(patched) = apply_operations(patch, &versioned.object).map_err(MutationError::JsonPatch)? else {
        return Ok(versioned.object.clone());
    };

    let (object, unknown) = versioned.decode(patched).map_err(MutationError::PatchedObject)?;
    if unknown.is_empty() {
        return Ok(versioned.defaulted(object));
    }
    Err(MutationError::UnknownFields(unknown))
}

/// The patched object; `None` if a `test` fails, by which a patch makes itself depend on the object.
///
/// A `test` for `value: null` always fails, unlike in the patch of a request: kube-apiserver passes the null of a policy
/// to its library as a value that no field has. A `test` without a value passes for a missing field.
fn apply_operations(patch: &Value, object: &Value) -> Result<Option<Value>, PatchError> {
    let tests_for_null = |operation: &Value| {
        operation.text_at(&["op"]) == "test" && operation.get("value").is_some_and(Value::is_null)
    };
    let operations = patch.items_at(&[]);

    let applied = match operations.iter().position(tests_for_null) {
        // The errors up to that operation still count.
        Some(last) => {
            let reached: Value = operations[..=last].iter().cloned().collect();
            JsonPatch::from_document(&reached)?.apply(object).map(|_| None)
        }
        None => JsonPatch::from_document(patch)?.apply(object).map(Some),
    };
    if matches!(applied, Err(PatchError::TestFailed(_))) { Ok(None) } else { applied }
}

fn check_type_names(value: &Val<'_>) -> Result<(), MutationError> {
    let errors = value.misnamed_objects();
    if errors.is_empty() { Ok(()) } else { Err(MutationError::TypeNames(errors)) }
}

/// What is left of `room` bytes after `value`; `None` as soon as it does not fit.
fn room_after(value: &Value, room: usize) -> Option<usize> {
    // One more byte for each value and name, so that empty ones count.
    let mut room = room.checked_sub(value.as_str().map_or(0, str::len) + 1)?;

    for item in value.items_at(&[]) {
        room = room_after(item, room)?;
    }
    for (name, member) in value.as_map().into_iter().flat_map(Map::iter) {
        room = room.checked_sub(name.len() + 1)?;
        room = room_after(member, room)?;
    }
    Some(room)
}

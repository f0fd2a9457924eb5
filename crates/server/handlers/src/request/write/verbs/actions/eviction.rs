//! Eviction: deletes a pod if its PodDisruptionBudget allows it.
//!
//! ```text
//! pending, finished or being deleted? ---------yes--> mark > delete
//!        | no
//! no budget, or it allows a disruption -------------> mark > delete
//! no disruption allowed: 429; several budgets: 500
//! ```

use super::{budget, replace_condition};
use crate::request::read;
use crate::request::write::attempt::{self, UpdatedObjectInfo};
use crate::request::write::context::WriteContext;
use crate::request::write::context::options::WriteOptions;
use crate::request::write::stages::allocator::Allocation;
use crate::request::write::stages::commit::{self, CommitOptions};
use crate::request::write::stages::live::{self, LiveObject};
use crate::request::write::stages::validating_admission::{self, AdmissionPermit};
use crate::request::write::stages::{field_manager, metadata, prepare};
use crate::request::write::verbs::delete::{self, DeleteOptions};
use pintle_catalog::fields::set_at;
use pintle_context::Query;
use pintle_meta::status::{Cause, Details};
use pintle_meta::{FieldError, Object, Reason, Status, Value};

/// The delete that an Eviction requests.
struct EvictionRequest {
    options: DeleteOptions,
    /// Error for invalid options. As in kube-apiserver it is returned only when the pod would be deleted.
    problem: Option<Status>,
    /// Admission sees only the Eviction: neither the update of the pod's status, nor its delete.
    permit: AdmissionPermit,
}

/// Counts the disruption of a pod in the status of a PodDisruptionBudget.
struct DecrementBudget<'a> {
    pod: &'a str,
}

impl UpdatedObjectInfo for DecrementBudget<'_> {
    fn updated(&self, ctx: &WriteContext, live: &LiveObject, _: &WriteOptions) -> Result<Value, Status> {
        let mut budget = budget::decrement(&live.object, self.pod, &ctx.now())?;
        field_manager::track_update(ctx, &mut budget, &live.object);
        Ok(budget)
    }
}

/// Evicts the pod of `pods`. `document` has passed mutating admission in `posted`.
pub(super) async fn evict(
    posted: &WriteContext,
    pods: &WriteContext,
    mut document: Value,
    write_options: &WriteOptions,
) -> Result<(), Status> {
    if pods.name != document.name() {
        return Err(Status::bad_request("name in URL does not match name in Eviction object"));
    }
    check_unsafe_options(&document)?;

    let delete_options = propagate_dry_run(posted, &mut document)?;
    let (options, problem) = DeleteOptions::of(&delete_options);
    let permit = validating_admission::document(posted, &document, write_options.dry_run).await?;
    let eviction = EvictionRequest { options, problem, permit };

    let pod = loop {
        let live = live::get_stored(pods, &pods.name).await?.ok_or_else(|| pods.not_found())?;
        let pod = live.object;
        if !needs_no_budget(&pod) {
            break pod;
        }

        // A pending pod may become ready, and count for its budget, before it is deleted.
        let is_pending = pod.text_at(&["status", "phase"]) == "Pending" && pod.deletion_timestamp().is_none();
        let pinned = if is_pending { Some(&pod) } else { None };
        match delete_pod(pods, &eviction, pinned).await {
            Err(status) if status.reason == Reason::Conflict && eviction.may_match(&pod) => {}
            outcome => return outcome,
        }
    };

    let Some(budget) = budget_of(pods, &pod).await? else { return delete_pod(pods, &eviction, None).await };
    if !is_ready(&pod) && budget::allows_unhealthy(&budget) {
        let has_precondition = eviction.options.preconditions.resource_version.is_some();
        return match delete_pod(pods, &eviction, Some(&pod)).await {
            // It changed, so it may be ready now.
            Err(status) if status.reason == Reason::Conflict && !has_precondition => {
                Err(budget::busy(budget.name()))
            }
            outcome => outcome,
        };
    }

    disrupt(pods, &eviction, &budget).await
}

/// The PodDisruptionBudget that selects `pod`.
async fn budget_of(ctx: &WriteContext, pod: &Value) -> Result<Option<Value>, Status> {
    let served = ctx.server.served();
    if !served.is_served("policy", "poddisruptionbudgets") {
        return Err(budgets_not_served());
    }

    let endpoint = served.preferred("policy", "poddisruptionbudgets").ok_or_else(Status::no_such_path)?;
    let budgets = read::objects(&ctx.server, &endpoint, pod.namespace(), &Query::default()).await?;

    let mut selecting = budgets.into_iter().filter(|budget| budget::selects(budget, pod));
    let found = selecting.next();
    if selecting.next().is_some() {
        let why = "This pod has more than one PodDisruptionBudget, which the eviction subresource does \
                   not support.";
        return Err(Status::unclassified(why));
    }
    Ok(found)
}

/// Error that kube-apiserver gets when it lists the budgets from itself, and passes on.
fn budgets_not_served() -> Status {
    let cause = Cause {
        reason: "UnexpectedServerResponse".into(),
        message: "404 page not found".to_owned(),
        field: String::new(),
    };
    let details = Details {
        group: "policy".into(),
        kind: "poddisruptionbudgets".into(),
        causes: vec![cause],
        ..Details::default()
    };

    let message = "the server could not find the requested resource (get poddisruptionbudgets.policy)";
    Status { details: Some(Box::new(details)), ..Status::failure(404, Reason::NotFound, message) }
}

/// Decrements the allowed disruptions of the live budget, and deletes the pod. If that fails, the controller
/// of the budget sees that the pod stays, and allows the disruption again.
async fn disrupt(pods: &WriteContext, eviction: &EvictionRequest, budget: &Value) -> Result<(), Status> {
    if eviction.options.dry_run || eviction.problem.is_some() {
        budget::decrement(budget, &pods.name, &pods.now())?;
    } else {
        let endpoint = pods.server.served().preferred("policy", "poddisruptionbudgets");
        let status = endpoint.and_then(|endpoint| endpoint.with_subresource("status"));
        let status = status.ok_or_else(Status::no_such_path)?;
        let budgets = WriteContext::loopback(&pods.server, &status, budget)?;
        attempt::update(&budgets, &DecrementBudget { pod: &pods.name }, &WriteOptions::default()).await?;
    }

    delete_pod(pods, eviction, None).await
}

/// Marks the pod and deletes it. If `pinned` is given, only that version of it.
async fn delete_pod(
    ctx: &WriteContext,
    eviction: &EvictionRequest,
    pinned: Option<&Value>,
) -> Result<(), Status> {
    if let Some(problem) = &eviction.problem {
        return Err(problem.clone());
    }

    let mut options = eviction.options.clone();
    if let Some(pod) = pinned
        && options.preconditions.resource_version.is_none()
    {
        options.preconditions.resource_version = Some(pod.resource_version().to_owned());
    }

    if !options.dry_run {
        let pod = mark(ctx, &options, eviction.permit).await?;
        // The mark changed it.
        if let Some(resource_version) = &mut options.preconditions.resource_version {
            *resource_version = pod.resource_version().to_owned();
        }
    }
    delete::delete_admitted(ctx, &options, eviction.permit).await
}

/// Sets the condition `DisruptionTarget`, if the pod fulfils the preconditions of its deletion.
async fn mark(ctx: &WriteContext, options: &DeleteOptions, permit: AdmissionPermit) -> Result<Value, Status> {
    let update = attempt::retry(ctx, &ctx.name, options.dry_run, |live| async move {
        let live = live.ok_or_else(|| ctx.not_found())?;
        metadata::check_preconditions(ctx, &live.object, &options.preconditions)?;

        let pod = prepare::canonical(ctx, with_disruption_target(&live.object, &ctx.now()));
        let stored = commit::to_stored(ctx, permit.admit(pod), Some(&live)).await?;
        if stored.is_unchanged(&live) {
            return commit::skip(ctx, &ctx.name, &live).await;
        }

        let allocation = &mut Allocation::default();
        commit::update(ctx, &ctx.name, stored, &live, allocation, CommitOptions::default()).await
    });
    Ok(update.await?.object)
}

/// Returns the delete options of the Eviction. `dryRun` may be in them, in the URL, or the same in both. If
/// the Eviction has options, they get that of the URL.
///
/// Upstream: storage.propagateDryRun
fn propagate_dry_run(ctx: &WriteContext, eviction: &mut Value) -> Result<Value, Status> {
    let in_query: Vec<&str> = ctx.query.all("dryRun").collect();
    let in_body: Vec<&str> = eviction.texts_at(&["deleteOptions", "dryRun"]).collect();
    if in_query.is_empty() || in_query == in_body {
        return Ok(eviction["deleteOptions"].clone());
    }
    if !in_body.is_empty() {
        return Err(Status::unclassified(format!(
            "Non-matching dry-run options in request and content: [{}] and [{}]",
            in_query.join(" "),
            in_body.join(" ")
        )));
    }

    let dry_run: Value = in_query.into_iter().map(Value::from).collect();
    if eviction["deleteOptions"].is_null() {
        return Ok(Value::from([("dryRun", dry_run)]));
    }
    set_at(ctx.endpoint.document_schema(), eviction, &["deleteOptions", "dryRun"], dry_run);
    Ok(eviction["deleteOptions"].clone())
}

impl EvictionRequest {
    /// Whether the pod may still be the requested one after a conflict.
    fn may_match(&self, pod: &Value) -> bool {
        self.options.preconditions.resource_version.is_none()
            && self.options.preconditions.uid.as_deref().is_none_or(|uid| uid == pod.uid())
    }
}

/// Rejects the option that deletes unreadable objects: the budget of such a pod is unknown.
fn check_unsafe_options(eviction: &Value) -> Result<(), Status> {
    let path = ["deleteOptions", "ignoreStoreReadErrorWithClusterBreakingPotential"];
    if eviction.at(&path) != Some(&Value::Bool(true)) {
        return Ok(());
    }

    let why = "can not be set for pod eviction, try after removing the option";
    let error = FieldError::invalid(path.join("."), &Value::Bool(true), why);
    Err(Status::invalid("policy", "Eviction", eviction.name(), &[error]))
}

/// Whether a pod can be deleted without its budget: it is pending, finished, or being deleted.
fn needs_no_budget(pod: &Value) -> bool {
    matches!(pod.text_at(&["status", "phase"]), "Succeeded" | "Failed" | "Pending")
        || pod.deletion_timestamp().is_some()
}

fn is_ready(pod: &Value) -> bool {
    let conditions = pod.items_at(&["status", "conditions"]);
    let ready = conditions.iter().find(|condition| condition.text_at(&["type"]) == "Ready");
    ready.is_some_and(|condition| condition.text_at(&["status"]) == "True")
}

/// The pod with the condition `DisruptionTarget`.
fn with_disruption_target(pod: &Value, now: &str) -> Value {
    let mut pod = pod.clone();
    let condition = [
        ("type", "DisruptionTarget".into()),
        ("status", "True".into()),
        ("lastProbeTime", Value::Null),
        ("lastTransitionTime", Value::Null),
        ("reason", "EvictionByEvictionAPI".into()),
        ("message", "Eviction API: evicting".into()),
    ];
    replace_condition(&mut pod, Value::from(condition), now);
    pod
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_meta::value::parse;
    use serde_json::json;

    #[test]
    fn option_to_delete_unreadable_pods_is_rejected() {
        let eviction = |value: bool| {
            let options = json!({"ignoreStoreReadErrorWithClusterBreakingPotential": value});
            let text = json!({"metadata": {"name": "p"}, "deleteOptions": options}).to_string();
            check_unsafe_options(&parse(text.as_bytes()).unwrap()).map_err(|status| status.message)
        };
        assert_eq!(eviction(false), Ok(()));

        let message = "Eviction.policy \"p\" is invalid: \
                     deleteOptions.ignoreStoreReadErrorWithClusterBreakingPotential: Invalid value: true: \
                     can not be set for pod eviction, try after removing the option";
        assert_eq!(eviction(true), Err(message.to_owned()));
    }

    #[test]
    fn finished_and_deleted_pods_need_no_budget() {
        for (pod, no_budget, ready) in [
            (r#"{"status":{"phase":"Running"}}"#, false, false),
            (
                r#"{"status":{"phase":"Running","conditions":[{"type":"Ready","status":"True"}]}}"#,
                false,
                true,
            ),
            (r#"{"status":{"phase":"Failed"}}"#, true, false),
            (r#"{"metadata":{"deletionTimestamp":"x"},"status":{"phase":"Running"}}"#, true, false),
        ] {
            let pod = parse(pod.as_bytes()).unwrap();
            assert_eq!((needs_no_budget(&pod), is_ready(&pod)), (no_budget, ready), "{pod:?}");
        }
    }
}

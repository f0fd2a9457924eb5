//! Eviction: deletes a pod if its PodDisruptionBudget allows it.
//!
//! ```text
//! pending, finished or being deleted? ---------yes--> mark > delete
//!        | no
//! no budget, or it allows a disruption -------------> mark > delete
//! no disruption allowed: 429; several budgets: 500
//! ```

use super::{budget, condition, with_subresource};
use crate::request::read;
use crate::request::write::attempt::{self, UpdatedObjectInfo};
use crate::request::write::delete::{self, DeleteOptions};
use crate::request::write::live::{self, LiveObject};
use crate::request::write::options::WriteOptions;
use crate::request::write::{WriteContext, field_manager, metadata};
use parking_lot::Mutex;
use pintle_meta::{FieldError, Object, ObjectMut, Reason, Status, Value};
use pintle_resources::Query;

/// The delete that an Eviction requests.
struct EvictionRequest {
    options: DeleteOptions,
    /// Error for invalid options. As in kube-apiserver it is returned only when the pod would be deleted.
    problem: Option<Status>,
}

/// Marks a pod with the condition `DisruptionTarget`, if it fulfils the preconditions of its deletion.
struct MarkForEviction(DeleteOptions);

/// Counts the disruption of a pod in the status of a PodDisruptionBudget.
struct DecrementBudget {
    pod: String,
    /// The budget that the last attempt started from.
    before: Mutex<Value>,
}

/// Undoes a decrement, unless the budget has changed since. Then its controller does it, as it sees that the
/// pod stays.
struct RestoreBudget {
    before: Value,
    decremented: Value,
}

impl UpdatedObjectInfo for MarkForEviction {
    fn updated(&self, ctx: &WriteContext, live: &LiveObject, _: &WriteOptions) -> Result<Value, Status> {
        metadata::check_preconditions(ctx, &live.object, &self.0.preconditions)?;
        Ok(with_disruption_target(&live.object, &ctx.now()))
    }
}

impl UpdatedObjectInfo for DecrementBudget {
    fn updated(&self, ctx: &WriteContext, live: &LiveObject, _: &WriteOptions) -> Result<Value, Status> {
        let mut budget = budget::decrement(&live.object, &self.pod, &ctx.now())?;
        field_manager::track_update(ctx, &mut budget, &live.object);
        *self.before.lock() = live.object.clone();
        Ok(budget)
    }
}

impl UpdatedObjectInfo for RestoreBudget {
    fn updated(&self, _: &WriteContext, _: &LiveObject, _: &WriteOptions) -> Result<Value, Status> {
        let mut budget = self.before.clone();
        budget.set_meta("resourceVersion", self.decremented.resource_version());
        Ok(budget)
    }
}

/// Evicts the pod of the URL.
pub(super) async fn evict(ctx: &WriteContext, document: &Value) -> Result<(), Status> {
    if ctx.name != document.name() {
        return Err(Status::bad_request("name in URL does not match name in Eviction object"));
    }
    check_unsafe_options(document)?;
    let eviction = read_options(ctx, document)?;
    let pods = with_subresource(ctx, None)?;

    let pod = loop {
        let live = live::get_stored(&pods, &ctx.name).await?.ok_or_else(|| ctx.not_found())?;
        let pod = live.object;
        if !needs_no_budget(&pod) {
            break pod;
        }
        // A pending pod may become ready, and count for its budget, before it is deleted.
        let is_pending = pod.text_at(&["status", "phase"]) == "Pending" && pod.deletion_timestamp().is_none();
        let pinned = if is_pending { Some(&pod) } else { None };
        match delete_pod(&pods, &eviction, pinned).await {
            Err(status) if status.reason == Reason::Conflict && eviction.may_match(&pod) => {}
            outcome => return outcome,
        }
    };

    let Some(budget) = budget_of(ctx, &pod).await? else { return delete_pod(&pods, &eviction, None).await };
    if !is_ready(&pod) && budget::allows_unhealthy(&budget) {
        return match delete_pod(&pods, &eviction, Some(&pod)).await {
            // It changed, so it may be ready now.
            Err(status)
                if status.reason == Reason::Conflict
                    && eviction.options.preconditions.resource_version.is_none() =>
            {
                Err(budget::busy(budget.name()))
            }
            outcome => outcome,
        };
    }
    disrupt(&pods, &eviction, &budget).await
}

/// The PodDisruptionBudget that selects `pod`.
async fn budget_of(ctx: &WriteContext, pod: &Value) -> Result<Option<Value>, Status> {
    let endpoint = ctx.server.served().preferred("policy", "poddisruptionbudgets");
    let endpoint = endpoint.ok_or_else(Status::no_such_path)?;
    let budgets = read::objects(&ctx.server, &endpoint, pod.namespace(), &Query::default()).await?;
    let mut found = None;
    for budget in budgets {
        if budget::selects(&budget, pod) && found.replace(budget).is_some() {
            let why = "This pod has more than one PodDisruptionBudget, which the eviction subresource does \
                       not support.";
            return Err(Status::unclassified(why));
        }
    }
    Ok(found)
}

/// Decrements the allowed disruptions of the live budget, and deletes the pod. A rejected delete does not use
/// up the budget. After a server error it stays decremented, because the pod may be deleted.
async fn disrupt(pods: &WriteContext, eviction: &EvictionRequest, budget: &Value) -> Result<(), Status> {
    let endpoint = pods.server.served().preferred("policy", "poddisruptionbudgets");
    let status = endpoint.and_then(|endpoint| endpoint.with_subresource("status"));
    let budgets = WriteContext::loopback(&pods.server, &status.ok_or_else(Status::no_such_path)?, budget)?;
    let dry_run = eviction.options.dry_run || eviction.problem.is_some();
    let options = WriteOptions { dry_run, ..WriteOptions::default() };

    let decrement = DecrementBudget { pod: pods.name.to_string(), before: Mutex::default() };
    let decremented = attempt::update(&budgets, &decrement, &options).await?.object;
    let deleted = delete_pod(pods, eviction, None).await;

    let is_rejected = deleted.as_ref().is_err_and(|status| status.code < 500);
    if is_rejected && !dry_run {
        let restore = RestoreBudget { before: decrement.before.into_inner(), decremented };
        if let Err(status) = attempt::update(&budgets, &restore, &options).await {
            tracing::debug!(budget = budget.name(), %status, "PodDisruptionBudget not restored; its controller will do it");
        }
    }
    deleted
}

/// Marks the pod and deletes it. If `pinned` is given, only that version of it. The delete passes
/// admission, unlike that of an eviction in kube-apiserver.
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
        let status = with_subresource(ctx, Some("status"))?;
        let mark = MarkForEviction(options.clone());
        let pod = attempt::update(&status, &mark, &WriteOptions::default()).await?.object;
        // The mark changed it.
        if let Some(resource_version) = &mut options.preconditions.resource_version {
            *resource_version = pod.resource_version().to_owned();
        }
    }
    delete::delete_object(ctx, &ctx.name, &options).await.map(drop)
}

/// Reads the delete options of the Eviction. `dryRun` may be in them, in the URL, or the same in both.
fn read_options(ctx: &WriteContext, document: &Value) -> Result<EvictionRequest, Status> {
    let in_query: Vec<&str> = ctx.query.all("dryRun").collect();
    let mut delete = match &document["deleteOptions"] {
        Value::Null => Value::map(),
        options => options.clone(),
    };
    let in_body: Vec<&str> = delete.texts_at(&["dryRun"]).collect();

    if in_body.is_empty() {
        let dry_run = in_query.iter().map(|word| Value::from(*word)).collect::<Value>();
        if let Some(slot) = delete.entry_at(&["dryRun"]) {
            *slot = dry_run;
        }
    } else if !in_query.is_empty() && in_query != in_body {
        return Err(Status::unclassified(format!(
            "Non-matching dry-run options in request and content: [{}] and [{}]",
            in_query.join(" "),
            in_body.join(" ")
        )));
    }
    let (options, problem) = DeleteOptions::of(&delete);
    Ok(EvictionRequest { options, problem })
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
    match eviction.at(&path) {
        Some(Value::Bool(true)) => {
            let why = "can not be set for pod eviction, try after removing the option";
            let error = FieldError::invalid(path.join("."), &Value::Bool(true), why);
            Err(Status::invalid("policy", "Eviction", eviction.name(), &[error]))
        }
        _ => Ok(()),
    }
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
    condition::replace(&mut pod, Value::from(condition), now);
    pod
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_meta::value::parse;

    #[test]
    fn option_to_delete_unreadable_pods_is_rejected() {
        let eviction = |value: bool| {
            let text = format!(
                r#"{{"metadata":{{"name":"p"}},"deleteOptions":{{"ignoreStoreReadErrorWithClusterBreakingPotential":{value}}}}}"#
            );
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

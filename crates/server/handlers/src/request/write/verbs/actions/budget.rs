//! PodDisruptionBudget: whether it allows the eviction of a pod, and its status after that.

use super::replace_condition;
use pintle_meta::selector::LabelSelector;
use pintle_meta::status::Cause;
use pintle_meta::{GroupResource, Map, Object, Status, Value};

/// Evictions that the controller may not have processed yet. Upstream: eviction.MaxDisruptedPodSize
const UNSEEN_MAX: usize = 2000;
/// `Retry-After` while the controller is behind, in seconds.
const RETRY_SECONDS: u32 = 10;

/// Whether the budget selects `pod`. Without a selector it selects none, with an empty one all.
pub(super) fn selects(budget: &Value, pod: &Value) -> bool {
    let selector = budget.at(&["spec", "selector"]).unwrap_or(&Value::Null);
    !selector.is_null()
        && LabelSelector::from_document(selector).is_ok_and(|selector| selector.matches_object(pod))
}

/// Whether an unhealthy pod may be evicted without a disruption being counted.
pub(super) fn allows_unhealthy(budget: &Value) -> bool {
    let healthy = count(budget, "currentHealthy");
    let wanted = count(budget, "desiredHealthy");
    budget.text_at(&["spec", "unhealthyPodEvictionPolicy"]) == "AlwaysAllow"
        || (healthy >= wanted && wanted > 0)
}

/// The budget after the eviction of `pod`.
///
/// # Errors
/// 429 when it allows no disruption; 403 when its status is invalid.
pub(super) fn decrement(budget: &Value, pod: &str, now: &str) -> Result<Value, Status> {
    let name = budget.name();
    if count(budget, "observedGeneration") < budget.generation() {
        return Err(busy(name));
    }

    let allowed = count(budget, "disruptionsAllowed");
    if allowed < 0 {
        let why = "pdb disruptions allowed is negative";
        return Err(forbidden(name, why, why));
    }

    let unseen = budget.at(&["status", "disruptedPods"]).and_then(Value::as_map).map_or(0, Map::len);
    if unseen > UNSEEN_MAX {
        let why = "DisruptedPods map too big - too many evictions not confirmed by PDB controller";
        return Err(forbidden(name, why, "too many pending evictions not confirmed by PDB controller"));
    }
    if allowed == 0 {
        return Err(with_cause(too_many_requests(0), exhausted(budget)));
    }

    let mut budget = budget.clone();
    if let Some(slot) = budget.entry_at(&["status", "disruptionsAllowed"]) {
        *slot = Value::Int(allowed - 1);
    }
    if allowed == 1 {
        let generation = count(&budget, "observedGeneration");
        replace_condition(&mut budget, insufficient(generation), now);
    }
    if let Some(slot) = budget.entry_at(&["status", "disruptedPods", pod]) {
        *slot = now.into();
    }
    Ok(budget)
}

/// 429 while the controller has not processed the budget.
pub(super) fn busy(name: &str) -> Status {
    let cause = format!("The disruption budget {name} is still being processed by the server.");
    with_cause(too_many_requests(RETRY_SECONDS), cause)
}

/// Reason why the budget allows no disruption.
fn exhausted(budget: &Value) -> String {
    let name = budget.name();
    let rejection = budget.items_at(&["status", "conditions"]).iter().find(|condition| {
        condition.text_at(&["type"]) == "DisruptionAllowed" && condition.text_at(&["status"]) == "False"
    });
    let rejection = rejection.map(|found| (found.text_at(&["reason"]), found.text_at(&["message"])));
    let healthy = count(budget, "currentHealthy");
    let wanted = count(budget, "desiredHealthy");

    match rejection.filter(|(_, message)| !message.is_empty()) {
        // After a failed sync the numbers are not reliable.
        Some(("SyncFailed", message)) => format!(
            "The disruption budget {name} does not allow evicting pods currently because it failed sync: \
             {message}"
        ),
        _ if healthy <= wanted => {
            format!("The disruption budget {name} needs {wanted} healthy pods and has {healthy} currently")
        }
        Some((reason, message)) => format!(
            "The disruption budget {name} does not allow evicting pods currently ({reason}): {message}"
        ),
        None => format!("The disruption budget {name} does not allow evicting pods currently"),
    }
}

fn insufficient(generation: i64) -> Value {
    let mut condition = Map::new();
    condition.insert("type", "DisruptionAllowed");
    condition.insert("status", "False");
    if generation != 0 {
        condition.insert("observedGeneration", generation);
    }
    condition.insert("lastTransitionTime", Value::Null);
    condition.insert("reason", "InsufficientPods");
    condition.insert("message", "");
    Value::Map(condition)
}

fn count(budget: &Value, member: &str) -> i64 {
    budget.at(&["status", member]).and_then(Value::as_int).unwrap_or_default()
}

fn too_many_requests(retry_seconds: u32) -> Status {
    let message = "Cannot evict pod as it would violate the pod's disruption budget.";
    Status::too_many_requests(message, retry_seconds)
}

fn forbidden(name: &str, why: &str, cause: &str) -> Status {
    let status = Status::forbidden(&GroupResource::new("policy", "poddisruptionbudget"), name, why);
    with_cause(
        status,
        format!("The disruption budget {name} does not allow evicting pods currently: {cause}"),
    )
}

fn with_cause(mut status: Status, message: String) -> Status {
    let cause = Cause { reason: "DisruptionBudget".into(), message, field: String::new() };
    status.details.get_or_insert_default().causes.push(cause);
    status
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_meta::value::parse;
    use serde_json::json;

    fn budget(spec: &str, status: &str) -> Value {
        let metadata = Value::from([("name", "b".into()), ("generation", Value::Int(2))]);
        let read = |text: &str| parse(text.as_bytes()).unwrap();
        Value::from([("metadata", metadata), ("spec", read(spec)), ("status", read(status))])
    }

    #[test]
    fn budget_selects_pods_by_label() {
        let pod = parse(br#"{"metadata":{"labels":{"app":"x"}}}"#).unwrap();
        for (spec, want) in [
            ("{}", false),
            (r#"{"selector":{}}"#, true),
            (r#"{"selector":{"matchLabels":{"app":"x"}}}"#, true),
            (r#"{"selector":{"matchLabels":{"app":"y"}}}"#, false),
            (r#"{"selector":{"matchExpressions":[{"key":"app","operator":"Odd"}]}}"#, false),
        ] {
            assert_eq!(selects(&budget(spec, "{}"), &pod), want, "{spec}");
        }
    }

    #[test]
    fn eviction_decrements_allowed_disruptions() {
        let before = budget("{}", r#"{"observedGeneration":2,"disruptionsAllowed":1}"#);
        let after = decrement(&before, "p", "now").unwrap();
        let want = r#"{"observedGeneration":2,"disruptionsAllowed":0,"conditions":[{"type":"DisruptionAllowed",
            "status":"False","observedGeneration":2,"lastTransitionTime":"now","reason":"InsufficientPods","message":""}],
            "disruptedPods":{"p":"now"}}"#;
        assert_eq!(after["status"], parse(want.as_bytes()).unwrap());
    }

    #[test]
    fn error_has_the_reason_for_the_forbidden_disruption() {
        let failed = |reason: &str| {
            let condition =
                json!({"type": "DisruptionAllowed", "status": "False", "reason": reason, "message": "why"});
            json!({"observedGeneration": 2, "currentHealthy": 3, "desiredHealthy": 1, "conditions": [condition]})
.to_string()
        };

        for (status, code, cause) in [
            (
                r#"{"observedGeneration":1,"disruptionsAllowed":1}"#,
                429,
                "is still being processed by the server.",
            ),
            (
                r#"{"observedGeneration":2,"disruptionsAllowed":-1}"#,
                403,
                "does not allow evicting pods currently: pdb disruptions allowed is negative",
            ),
            (
                r#"{"observedGeneration":2,"currentHealthy":1,"desiredHealthy":2}"#,
                429,
                "needs 2 healthy pods and has 1 currently",
            ),
            (
                r#"{"observedGeneration":2,"currentHealthy":3,"desiredHealthy":2}"#,
                429,
                "does not allow evicting pods currently",
            ),
            (
                &failed("SyncFailed"),
                429,
                "does not allow evicting pods currently because it failed sync: why",
            ),
            (&failed("Odd"), 429, "does not allow evicting pods currently (Odd): why"),
        ] {
            let rejected = decrement(&budget("{}", status), "p", "now").unwrap_err();
            assert_eq!(rejected.code, code, "{status}");
            let causes = rejected.details.unwrap().causes;
            assert_eq!(causes[0].message, format!("The disruption budget b {cause}"));
        }
    }

    #[test]
    fn unhealthy_pod_may_be_evicted_if_enough_others_are_healthy() {
        for (spec, status, want) in [
            ("{}", r#"{"currentHealthy":2,"desiredHealthy":2}"#, true),
            ("{}", r#"{"currentHealthy":1,"desiredHealthy":2}"#, false),
            ("{}", "{}", false),
            (r#"{"unhealthyPodEvictionPolicy":"AlwaysAllow"}"#, "{}", true),
        ] {
            assert_eq!(allows_unhealthy(&budget(spec, status)), want, "{spec} {status}");
        }
    }
}

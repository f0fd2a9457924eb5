//! Terminated containers, which run again only if their restart policy allows it.

use super::{STATUSES, containers};
use crate::feature_gates::{FeatureGates, Gate};
use crate::validation::pod::uses_restart_rules;
use pintle_meta::Value;
use pintle_schema::Lookup;
use pintle_schema::validation::{ErrorList, FieldValue};

/// Containers that were terminated in the status `old`. `spec` is the spec of the pod.
///
/// Upstream: core.ValidateContainerStateTransition, core.ValidateInitContainerStateTransition
/// Upstream: core.ValidateEphemeralContainerStateTransition
pub(super) fn terminated_containers(
    status: &FieldValue<'_>,
    old: &FieldValue<'_>,
    spec: &FieldValue<'_>,
    gates: FeatureGates,
    errors: &mut ErrorList,
) {
    for (statuses, list) in STATUSES {
        let now = status.get(statuses);
        let before = old.get(statuses);
        let ended = before
            .list()
            .iter()
            .enumerate()
            .filter_map(|(index, status)| Some((index, status, termination(status)?)));
        let mut around = None;
        for (index, status, end) in ended {
            let (running, restarts) =
                around.get_or_insert_with(|| (not_terminated(&now), RestartRules::of(spec, list, gates)));
            let name = status.text_at(&["name"]);
            if running.has(name) && !restarts.allow(name, end["exitCode"].as_int().unwrap_or_default()) {
                let state = now.item(index);
                errors.push(state.get("state").forbidden("may not be transitioned to non-terminated state"));
            }
        }
    }
}

/// State of a terminated container.
fn termination(status: &Value) -> Option<&Value> {
    status.at(&["state", "terminated"]).filter(|end| !end.is_null())
}

/// Names of containers that are not terminated.
fn not_terminated<'a>(statuses: &FieldValue<'a>) -> Lookup<&'a str> {
    let running = statuses.value().as_list().into_iter().flat_map(|list| list.iter());
    Lookup::of(running.filter(|status| termination(status).is_none()).map(|status| status.text_at(&["name"])))
}

/// Restart policies of the containers in a list.
struct RestartRules<'a> {
    /// A rule restarts all containers.
    all: bool,
    policy: &'a str,
    /// The policy of the pod also applies to containers that its spec lacks.
    covers_unknown: bool,
    /// Containers by name.
    containers: Lookup<&'a str, &'a Value>,
}

impl<'a> RestartRules<'a> {
    fn of(spec: &FieldValue<'a>, list: &str, gates: FeatureGates) -> RestartRules<'a> {
        if list == "ephemeralContainers" {
            return RestartRules {
                all: false,
                policy: "Never",
                covers_unknown: false,
                containers: Lookup::new(),
            };
        }
        let lists =
            ["containers", "initContainers"].map(|list| spec.value().get(list).and_then(Value::as_list));
        let mut containers_of_pod = lists.into_iter().flatten().flat_map(|list| list.iter());
        let restarts_all = |rule: &Value| rule.text_at(&["action"]) == "RestartAllContainers";
        RestartRules {
            all: containers_of_pod.any(|container| rules(container).iter().any(restarts_all)),
            policy: spec.value().text_at(&["restartPolicy"]),
            covers_unknown: !gates.is_enabled(Gate::ContainerRestartRules)
                && !uses_restart_rules(spec.value()),
            containers: containers(spec.value(), &[list]),
        }
    }

    /// Whether the container restarts after it exited with `code`: by its rules, its own policy or that of the pod.
    fn allow(&self, name: &str, code: i64) -> bool {
        let container = match self.containers.get(name) {
            Some(container) => container,
            None if self.covers_unknown => &Value::Null,
            None => return self.all,
        };
        let own = container.text_at(&["restartPolicy"]);
        if self.all || !own.is_empty() && rules(container).iter().any(|rule| matches_exit_code(rule, code)) {
            return true;
        }
        match if own.is_empty() { self.policy } else { own } {
            "OnFailure" => code != 0,
            "Never" => false,
            _ => true,
        }
    }
}

fn rules(container: &Value) -> &[Value] {
    container.get("restartPolicyRules").and_then(Value::as_list).map_or(&[], |rules| rules)
}

/// Whether the rule matches this exit code.
fn matches_exit_code(rule: &Value, code: i64) -> bool {
    let codes = &rule["exitCodes"];
    let is_in =
        codes.get("values").and_then(Value::as_list).is_some_and(|values| values.contains(&Value::Int(code)));
    match codes.text_at(&["operator"]) {
        "In" => is_in,
        "NotIn" => !is_in,
        _ => false,
    }
}

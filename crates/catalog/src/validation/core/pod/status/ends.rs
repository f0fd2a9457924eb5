//! Terminated containers, which run again only if their restart policy allows it.

use super::{STATUSES, containers_by_name};
use crate::feature_gates::{FeatureGates, Gate};
use crate::validation::pod::uses_restart_rules;
use pintle_meta::Value;
use pintle_schema::Lookup;
use pintle_schema::validation::{ErrorList, FieldValue};

/// Containers that were terminated in the status `old`. `spec` is the spec of the pod.
///
/// Upstream: core.ValidateContainerStateTransition, core.ValidateInitContainerStateTransition
/// Upstream: core.ValidateEphemeralContainerStateTransition
pub(super) fn validate_container_state_transitions(
    status: &FieldValue<'_>,
    old: &FieldValue<'_>,
    spec: &FieldValue<'_>,
    gates: FeatureGates,
    errors: &mut ErrorList,
) {
    for (statuses, list) in STATUSES {
        let new_statuses = status.get(statuses);
        let old_statuses = old.get(statuses);

        // Lists without a terminated container do not need these.
        let mut lookups = None;
        for (index, old_status) in old_statuses.list().iter().enumerate() {
            let Some(terminated) = termination(old_status) else { continue };
            let (running, restarts) = lookups
                .get_or_insert_with(|| (not_terminated(&new_statuses), RestartRules::of(spec, list, gates)));

            let name = old_status.text_at(&["name"]);
            let exit_code = terminated["exitCode"].as_int().unwrap_or_default();
            if running.has(name) && !restarts.allow(name, exit_code) {
                // kube-apiserver reports the index in the old list.
                let detail = "may not be transitioned to non-terminated state";
                errors.push(new_statuses.item(index).get("state").forbidden(detail));
            }
        }
    }
}

/// State of a terminated container.
fn termination(status: &Value) -> Option<&Value> {
    status.at(&["state", "terminated"]).filter(|state| !state.is_null())
}

/// Names of containers that are not terminated.
fn not_terminated<'a>(statuses: &FieldValue<'a>) -> Lookup<&'a str> {
    let running = statuses.list().iter().filter(|status| termination(status).is_none());
    Lookup::of(running.map(|status| status.text_at(&["name"])))
}

/// Restart policies of the containers in a list.
struct RestartRules<'a> {
    /// A rule restarts all containers.
    restarts_all: bool,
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
                restarts_all: false,
                policy: "Never",
                covers_unknown: false,
                containers: Lookup::new(),
            };
        }

        let lists = ["containers", "initContainers"].map(|list| spec.value().items_at(&[list]));
        let mut containers_of_pod = lists.into_iter().flatten();
        let restarts_all = |rule: &Value| rule.text_at(&["action"]) == "RestartAllContainers";
        RestartRules {
            restarts_all: containers_of_pod
                .any(|container| restart_rules(container).iter().any(restarts_all)),
            policy: spec.value().text_at(&["restartPolicy"]),
            covers_unknown: !gates.is_enabled(Gate::ContainerRestartRules)
                && !uses_restart_rules(spec.value()),
            containers: containers_by_name(spec.value(), &[list]),
        }
    }

    /// Whether the container restarts after it exited with `code`: by its rules, its own policy or that of the pod.
    fn allow(&self, name: &str, code: i64) -> bool {
        let container = match self.containers.get(name) {
            Some(container) => container,
            None if self.covers_unknown => &Value::Null,
            None => return self.restarts_all,
        };
        if self.restarts_all {
            return true;
        }

        let container_policy = container.text_at(&["restartPolicy"]);
        let has_policy = !container_policy.is_empty();
        if has_policy && restart_rules(container).iter().any(|rule| matches_exit_code(rule, code)) {
            return true;
        }

        let policy = if has_policy { container_policy } else { self.policy };
        match policy {
            "OnFailure" => code != 0,
            "Never" => false,
            _ => true,
        }
    }
}

fn restart_rules(container: &Value) -> &[Value] {
    container.items_at(&["restartPolicyRules"])
}

/// Whether the rule matches this exit code.
fn matches_exit_code(rule: &Value, code: i64) -> bool {
    let codes = &rule["exitCodes"];
    let is_in = codes.items_at(&["values"]).contains(&Value::Int(code));
    match codes.text_at(&["operator"]) {
        "In" => is_in,
        "NotIn" => !is_in,
        _ => false,
    }
}

//! Strategies of PodGroup, PriorityClass and Workload, in scheduling.k8s.io.

use crate::cells::{is_set, last_condition, text_or};
use crate::feature_gates::Gate;
use crate::fields::{definition, items_mut, keep_status};
use crate::strategy::gated_fields::{GatedFields, drop_gated, drop_gated_below, gated};
use pintle_meta::Value;
use pintle_schema::{Strategy, ValidationContext};

const POD_GROUP_TYPE: &str = "io.k8s.api.scheduling.v1alpha2.PodGroup";

const TEMPLATES: [&str; 2] = ["spec", "podGroupTemplates"];

/// Strategy of a kind in this group; `None` for the default one.
pub(super) fn of(kind: &str) -> Option<Box<dyn Strategy>> {
    match kind {
        "PodGroup" => Some(Box::new(PodGroup)),
        "PriorityClass" => Some(Box::new(PriorityClass)),
        "Workload" => Some(Box::new(Workload)),
        _ => None,
    }
}

/// Fields of the spec of a group, and of a group template. Each is kept on its own.
const SPEC_FIELDS: [GatedFields; 5] = [
    gated(Gate::DRAWorkloadResourceClaims, &["resourceClaims"]),
    gated(Gate::TopologyAwareWorkloadScheduling, &["schedulingConstraints"]),
    gated(Gate::WorkloadAwarePreemption, &["disruptionMode"]),
    gated(Gate::WorkloadAwarePreemption, &["priorityClassName"]),
    gated(Gate::WorkloadAwarePreemption, &["priority"]),
];

const STATUS_FIELDS: [GatedFields; 1] =
    [gated(Gate::DRAWorkloadResourceClaims, &["status.resourceClaimStatuses"])
        .kept_by(&["spec.resourceClaims"])];

/// scheduling.k8s.io PodGroup.
#[derive(Debug)]
struct PodGroup;

impl Strategy for PodGroup {
    fn prepare_for_create(&self, object: &mut Value, ctx: &ValidationContext<'_>) {
        drop_gated_below(&["spec"], &SPEC_FIELDS, object, None, ctx.gates);
        keep_status(definition(POD_GROUP_TYPE), object, None);
    }

    fn prepare_for_update(&self, object: &mut Value, old: &Value, ctx: &ValidationContext<'_>) {
        drop_gated_below(&["spec"], &SPEC_FIELDS, object, Some(old), ctx.gates);
        keep_status(definition(POD_GROUP_TYPE), object, Some(old));
    }

    fn prepare_for_subresource_update(&self, object: &mut Value, old: &Value, ctx: &ValidationContext<'_>) {
        drop_gated(&STATUS_FIELDS, object, Some(old), ctx.gates);
    }

    fn status_has_table(&self) -> bool {
        false
    }

    fn table_cells(&self, object: &Value, _now_unix_seconds: i64) -> Vec<Value> {
        let policy = if is_set(object, &["spec", "schedulingPolicy", "gang"]) { "Gang" } else { "Basic" };
        vec![policy.into(), workload(object).into(), state(object).into()]
    }
}

fn workload(object: &Value) -> &str {
    text_or(object, &["spec", "podGroupTemplateRef", "workload", "workloadName"], "<none>")
}

/// A disruption has priority over the scheduling state.
fn state(object: &Value) -> &str {
    if let Some(disrupted) = last_condition(object, "DisruptionTarget") {
        return disrupted.text_at(&["reason"]);
    }

    match last_condition(object, "PodGroupScheduled").map(|condition| condition.text_at(&["status"])) {
        None => "Pending",
        Some("True") => "Scheduled",
        Some(_) => "Unschedulable",
    }
}

/// scheduling.k8s.io PriorityClass.
#[derive(Debug)]
struct PriorityClass;

impl Strategy for PriorityClass {
    fn table_cells(&self, object: &Value, _now_unix_seconds: i64) -> Vec<Value> {
        vec![object.text_at(&["preemptionPolicy"]).into()]
    }
}

/// scheduling.k8s.io Workload.
#[derive(Debug)]
struct Workload;

impl Strategy for Workload {
    fn prepare_for_create(&self, object: &mut Value, ctx: &ValidationContext<'_>) {
        self.prepare_for_update(object, &Value::Null, ctx);
    }

    fn prepare_for_update(&self, object: &mut Value, old: &Value, ctx: &ValidationContext<'_>) {
        let old_templates = old.items_at(&TEMPLATES);
        for (index, template) in items_mut(object, &TEMPLATES).iter_mut().enumerate() {
            drop_gated(&SPEC_FIELDS, template, old_templates.get(index), ctx.gates);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cells::tests::check;

    #[test]
    fn table_cells_match_kube_apiserver() {
        check(
            &PodGroup,
            &[
                (
                    r#"{"spec":{"schedulingPolicy":{"basic":{}}},"status":{}}"#,
                    r#"["Basic","<none>","Pending"]"#,
                ),
                (
                    r#"{"spec":{"schedulingPolicy":{"gang":{"minCount":2}},
                        "podGroupTemplateRef":{"workload":{"workloadName":"w"}}},
                        "status":{"conditions":[{"type":"PodGroupScheduled","status":"False"}]}}"#,
                    r#"["Gang","w","Unschedulable"]"#,
                ),
                (
                    r#"{"spec":{},"status":{"conditions":[{"type":"DisruptionTarget","reason":"Preempted"},
                        {"type":"PodGroupScheduled","status":"True"}]}}"#,
                    r#"["Basic","<none>","Preempted"]"#,
                ),
            ],
        );
    }
}

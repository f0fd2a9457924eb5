//! Updates of a Job's pod template: scheduling fields and resources can change while the job is suspended.

use super::status::is_condition_true;
use crate::feature_gates::{FeatureGates, Gate};
use crate::validation::pod::with_host_in_context;
use pintle_schema::validation::{ErrorList, FieldValue};

/// Scheduling fields of a pod spec. Of `affinity` only the node affinity counts.
const SCHEDULING_FIELDS: [&str; 4] = ["affinity", "nodeSelector", "tolerations", "schedulingGates"];
const CONTAINERS: [&str; 2] = ["containers", "initContainers"];

/// What an update may change.
#[derive(Clone, Copy, Debug)]
struct Mutable {
    /// Scheduling fields, labels and annotations.
    scheduling: bool,
    /// Resources of containers.
    resources: bool,
}

/// The template of `job` as the successor of that of `old`.
///
/// Upstream: batch.validatePodTemplateUpdate, batch.validatePodResourceUpdatesOnly
pub(super) fn validate_pod_template_update(
    job: &FieldValue<'_>,
    old: &FieldValue<'_>,
    gates: FeatureGates,
    errors: &mut ErrorList,
) {
    let template = job.get("spec.template");
    let old_template = old.get("spec.template");
    if template.value() == old_template.value() {
        return;
    }

    let mutable = Mutable::of(old, gates);
    let pod_spec = template.get("spec");
    let keeps_pod_spec = is_same_pod_spec(&pod_spec, &old_template.get("spec"), mutable);
    if mutable.resources {
        // kube-apiserver compares and reports the pod spec, not the template.
        if !keeps_pod_spec {
            errors.push(
                pod_spec.with_value(&with_host_in_context(pod_spec.value())).invalid("field is immutable"),
            );
        }
        return;
    }

    let is_mutable = |name: &str| mutable.scheduling && matches!(name, "labels" | "annotations");
    if keeps_pod_spec && is_same_except(&template.get("metadata"), &old_template.get("metadata"), is_mutable)
    {
        return;
    }

    let mut printed = template.value().clone();
    if let Some(pod_spec) = printed.as_map_mut().and_then(|members| members.get_mut("spec")) {
        *pod_spec = with_host_in_context(pod_spec);
    }
    errors.push(template.with_value(&printed).invalid("field is immutable"));
}

impl Mutable {
    /// See upstream: job.validationOptionsForJob, job.shouldAllowMutablePodTemplate
    fn of(job: &FieldValue<'_>, gates: FeatureGates) -> Mutable {
        let status = job.get("status");
        let is_suspended = job.get("spec.suspend").flag();
        let has_started = status.get("startTime").is_set();
        let has_stopped = !has_started || is_condition_true(&status, "Suspended");
        let is_at_rest = is_suspended && has_stopped && status.get("active").int() == 0;

        let scheduling = if gates.is_enabled(Gate::MutableSchedulingDirectivesForSuspendedJobs) {
            is_at_rest
        } else {
            is_suspended && !has_started
        };
        let resources = is_at_rest && gates.is_enabled(Gate::MutablePodResourcesForSuspendedJobs);
        Mutable { scheduling, resources }
    }
}

fn is_same_pod_spec(pod_spec: &FieldValue<'_>, old: &FieldValue<'_>, mutable: Mutable) -> bool {
    let is_mutable =
        |name: &str| CONTAINERS.contains(&name) || mutable.scheduling && SCHEDULING_FIELDS.contains(&name);
    let is_same = |member: &str| pod_spec.get(member).is_equal(&old.get(member));

    is_same_except(pod_spec, old, is_mutable)
        && ["affinity.podAffinity", "affinity.podAntiAffinity"].into_iter().all(is_same)
        && CONTAINERS.iter().all(|list| are_same_containers(&pod_spec.get(list), &old.get(list), mutable))
}

fn are_same_containers(list: &FieldValue<'_>, old: &FieldValue<'_>, mutable: Mutable) -> bool {
    let is_same =
        |(container, old)| is_same_except(&container, &old, |name| mutable.resources && name == "resources");
    list.len() == old.len() && list.items().zip(old.items()).all(is_same)
}

/// Whether two structs are equal apart from the fields for which `is_mutable` is true.
fn is_same_except(new: &FieldValue<'_>, old: &FieldValue<'_>, is_mutable: impl Fn(&str) -> bool) -> bool {
    let mut members = new.entries().chain(old.entries()).map(|(name, _)| name);
    members.all(|name| is_mutable(name) || new.get(name).is_equal(&old.get(name)))
}

//! Updates of a Job's pod template: scheduling fields and resources can change while the job is suspended.

use super::status::is_true;
use crate::validation::pod::with_host_in_context;
use pintle_schema::validation::{ErrorList, FieldValue};

/// Scheduling fields apart from node affinity.
const SCHEDULING_FIELDS: [&str; 3] = ["nodeSelector", "tolerations", "schedulingGates"];

/// The template of `job` as the successor of that of `old`.
///
/// Upstream: batch.validatePodTemplateUpdate, batch.validatePodResourceUpdatesOnly
pub(super) fn template_change(job: &FieldValue<'_>, old: &FieldValue<'_>, errors: &mut ErrorList) {
    if !may_change(old) {
        unchanged(&job.get("spec.template"), &old.get("spec.template"), errors);
        return;
    }
    // kube-apiserver reports the pod spec, not the template.
    let spec = job.get("spec");
    let pod = spec.get("template.spec");
    if !is_same_pod_spec(&pod, &old.get("spec.template.spec")) {
        errors.push(pod.with_value(&with_host_in_context(pod.value())).invalid("field is immutable"));
    }
}

fn unchanged(template: &FieldValue<'_>, old: &FieldValue<'_>, errors: &mut ErrorList) {
    if template.value() == old.value() || template.is_equal(old) {
        return;
    }

    let mut printed = template.value().clone();
    if let Some(pod) = printed.as_map_mut().and_then(|members| members.get_mut("spec")) {
        *pod = with_host_in_context(pod);
    }
    errors.push(template.with_value(&printed).invalid("field is immutable"));
}

/// Whether the job is suspended and has no active pods.
fn may_change(job: &FieldValue<'_>) -> bool {
    let status = job.get("status");
    let at_rest = !status.get("startTime").is_set() || is_true(&status, "Suspended");
    job.get("spec.suspend").flag() && at_rest && status.get("active").int() == 0
}

fn is_same_pod_spec(pod: &FieldValue<'_>, old: &FieldValue<'_>) -> bool {
    let free = |name: &str| {
        SCHEDULING_FIELDS.contains(&name) || matches!(name, "affinity" | "containers" | "initContainers")
    };
    let same = |member: &str| pod.get(member).is_equal(&old.get(member));
    is_same_except(pod, old, free)
        && ["affinity.podAffinity", "affinity.podAntiAffinity"].into_iter().all(same)
        && ["containers", "initContainers"].iter().all(|list| same_containers(&pod.get(list), &old.get(list)))
}

fn same_containers(list: &FieldValue<'_>, old: &FieldValue<'_>) -> bool {
    let same = |(container, old)| is_same_except(&container, &old, |name| name == "resources");
    list.len() == old.len() && list.items().zip(old.items()).all(same)
}

/// Whether two structs are equal apart from the fields for which `free` is true.
fn is_same_except(one: &FieldValue<'_>, other: &FieldValue<'_>, free: impl Fn(&str) -> bool) -> bool {
    let mut members = one.entries().chain(other.entries()).map(|(name, _)| name);
    members.all(|name| free(name) || one.get(name).is_equal(&other.get(name)))
}

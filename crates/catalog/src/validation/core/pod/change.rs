//! Updates of a pod's spec: images, an earlier deadline, more tolerations, fewer scheduling gates. The rest is
//! immutable: it is compared after the mutable fields are restored.

use super::gated;
use crate::validation::pod::{
    PodOptions, validate_container_only_for_pod, validate_tolerations, with_host_in_context,
};
use pintle_meta::{Value, names};
use pintle_schema::Lookup;
use pintle_schema::validation::{ErrorList, FieldValue};

/// Mutable fields, as errors list them.
const MUTABLE: &str = "`spec.containers[*].image`,`spec.initContainers[*].image`,`spec.activeDeadlineSeconds`,`spec.tolerations` (only additions to existing tolerations),`spec.terminationGracePeriodSeconds` (allow it to be set to 1 if it was previously negative)";

/// Validates an update of the spec `old`.
///
/// Upstream: core.ValidatePodUpdate
pub(super) fn validate_pod_spec_update(
    spec: &FieldValue<'_>,
    old: &FieldValue<'_>,
    options: &PodOptions<'_>,
    errors: &mut ErrorList,
) {
    for list in ["containers", "initContainers"] {
        if !validate_container_updates(&spec.get(list), &old.get(list), errors) {
            return;
        }
    }

    let deadline = spec.get("activeDeadlineSeconds");
    if !validate_deadline_update(&deadline, &old.get("activeDeadlineSeconds"), errors) {
        return;
    }

    validate_only_added_tolerations(&spec.get("tolerations"), &old.get("tolerations"), options, errors);
    validate_only_deleted_scheduling_gates(&spec.get("schedulingGates"), &old.get("schedulingGates"), errors);

    if spec.is_equal(old) {
        return;
    }

    let mut munged_spec = restore_mutable(spec.value(), old.value());
    if !old.get("schedulingGates").is_empty() {
        gated::validate_gated_pod_update(spec, old, &mut munged_spec, errors);
    }
    if !spec.with_value(&munged_spec).is_equal(old) {
        let munged_spec = with_host_in_context(&munged_spec);
        let old_spec = with_host_in_context(old.value());
        let difference = spec.with_value(&munged_spec).difference(&old.with_value(&old_spec));
        errors.push(
            spec.forbidden(format!("pod updates may not change fields other than {MUTABLE}\n{difference}")),
        );
    }
}

/// Containers cannot be added or removed, and images are required. Returns whether validation continues.
///
/// Upstream: core.ValidateContainerUpdates
fn validate_container_updates(
    containers: &FieldValue<'_>,
    old: &FieldValue<'_>,
    errors: &mut ErrorList,
) -> bool {
    if containers.len() != old.len() {
        errors.push(containers.forbidden("pod updates may not add or remove containers"));
        return false;
    }

    for container in containers.items() {
        let image = container.get("image");
        if image.text().is_empty() {
            errors.push(image.required(""));
        } else {
            validate_container_only_for_pod(&container, errors);
        }
    }
    true
}

/// `activeDeadlineSeconds` can be set or lowered. Returns whether validation continues.
fn validate_deadline_update(deadline: &FieldValue<'_>, old: &FieldValue<'_>, errors: &mut ErrorList) -> bool {
    const MAX: i64 = i32::MAX as i64;
    if !deadline.is_set() {
        if old.is_set() {
            errors.push(deadline.invalid("must not update from a positive integer to nil value"));
        }
        return true;
    }

    if !(0..=MAX).contains(&deadline.int()) {
        errors.push(deadline.invalid(names::range_message(0, MAX)));
        return false;
    }
    if old.is_set() && old.int() < deadline.int() {
        errors.push(deadline.invalid("must be less than or equal to previous value"));
        return false;
    }
    true
}

/// Of existing tolerations only `tolerationSeconds` can change.
///
/// Upstream: core.validateOnlyAddedTolerations
fn validate_only_added_tolerations(
    new_tolerations: &FieldValue<'_>,
    old: &FieldValue<'_>,
    options: &PodOptions<'_>,
    errors: &mut ErrorList,
) {
    const IMMUTABLE: [&str; 4] = ["key", "operator", "value", "effect"];
    let identity = |toleration| IMMUTABLE.map(|member| Value::text_at(toleration, &[member]));
    let new_identities = Lookup::of(new_tolerations.list().iter().map(identity));
    if old.list().iter().all(|old| new_identities.has(identity(old))) {
        validate_tolerations(new_tolerations, options, errors);
    } else {
        let detail = "existing toleration can not be modified except its tolerationSeconds";
        errors.push(new_tolerations.forbidden(detail));
    }
}

/// Upstream: core.validateOnlyDeletedSchedulingGates
fn validate_only_deleted_scheduling_gates(
    gates: &FieldValue<'_>,
    old: &FieldValue<'_>,
    errors: &mut ErrorList,
) {
    let old_names = Lookup::of(old.list().iter().map(|gate| gate.text_at(&["name"])));
    for gate in gates.items() {
        let name = gate.get("name");
        if !old_names.has(name.text()) {
            let detail = format!("only deletion is allowed, but found new scheduling gate '{}'", name.text());
            errors.push(name.forbidden(detail));
        }
    }
}

/// New spec with the mutable fields of the old one.
fn restore_mutable(spec: &Value, old: &Value) -> Value {
    let mut munged_spec = spec.clone();
    for member in ["activeDeadlineSeconds", "schedulingGates", "tolerations"] {
        restore_field(&mut munged_spec, old, member);
    }

    let period = |spec: &Value| spec["terminationGracePeriodSeconds"].as_int();
    if period(old).is_some_and(|period| period < 0) && period(spec) == Some(1) {
        restore_field(&mut munged_spec, old, "terminationGracePeriodSeconds");
    }

    for list in ["containers", "initContainers"] {
        let Some(old_containers) = old.get(list).and_then(Value::as_list) else { continue };
        let Some(Value::List(containers)) = munged_spec.as_map_mut().and_then(|spec| spec.get_mut(list))
        else {
            continue;
        };

        let has_new_image =
            containers.iter().zip(old_containers.iter()).any(|(new, old)| new["image"] != old["image"]);
        if has_new_image {
            for (new, old) in containers.make_mut().iter_mut().zip(old_containers.iter()) {
                restore_field(new, old, "image");
            }
        }
    }
    munged_spec
}

/// Sets a field to its old value.
pub(super) fn restore_field(object: &mut Value, old: &Value, member: &str) {
    let Some(members) = object.as_map_mut() else { return };
    if let Some(value) = old.get(member) {
        members.insert(member, value.clone());
    } else {
        members.remove(member);
    }
}

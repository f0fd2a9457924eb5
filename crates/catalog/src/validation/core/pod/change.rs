//! Updates of a pod's spec: images, an earlier deadline, more tolerations, fewer scheduling gates. The rest is
//! immutable: it is compared after the mutable fields are restored.

use super::gated;
use crate::validation::pod::{PodOptions, image_without_spaces, tolerations, with_host_in_context};
use pintle_meta::{Value, names};
use pintle_schema::Lookup;
use pintle_schema::validation::{ErrorList, FieldValue};

/// Mutable fields, as errors list them.
const MUTABLE: &str = "`spec.containers[*].image`,`spec.initContainers[*].image`,`spec.activeDeadlineSeconds`,`spec.tolerations` (only additions to existing tolerations),`spec.terminationGracePeriodSeconds` (allow it to be set to 1 if it was previously negative)";

/// The spec of a pod that had `old`.
///
/// Upstream: core.ValidatePodUpdate
pub(super) fn update(
    spec: &FieldValue<'_>,
    old: &FieldValue<'_>,
    options: &PodOptions<'_>,
    errors: &mut ErrorList,
) {
    for list in ["containers", "initContainers"] {
        if !images(&spec.get(list), &old.get(list), errors) {
            return;
        }
    }
    if !deadline(&spec.get("activeDeadlineSeconds"), &old.get("activeDeadlineSeconds"), errors) {
        return;
    }
    added_tolerations(&spec.get("tolerations"), &old.get("tolerations"), options, errors);
    removed_gates(&spec.get("schedulingGates"), &old.get("schedulingGates"), errors);
    if spec.is_equal(old) {
        return;
    }
    let mut rest = restore_mutable(spec.value(), old.value());
    if !old.get("schedulingGates").is_empty() {
        gated::update(spec, old, &mut rest, errors);
    }
    if !spec.with_value(&rest).is_equal(old) {
        let rest = with_host_in_context(&rest);
        let before = with_host_in_context(old.value());
        let difference = spec.with_value(&rest).difference(&old.with_value(&before));
        errors.push(
            spec.forbidden(format!("pod updates may not change fields other than {MUTABLE}\n{difference}")),
        );
    }
}

/// Containers cannot be added or removed, and images are required. Returns whether validation continues.
///
/// Upstream: core.ValidateContainerUpdates
fn images(containers: &FieldValue<'_>, old: &FieldValue<'_>, errors: &mut ErrorList) -> bool {
    if containers.len() != old.len() {
        errors.push(containers.forbidden("pod updates may not add or remove containers"));
        return false;
    }
    for container in containers.items() {
        let image = container.get("image");
        if image.text().is_empty() {
            errors.push(image.required(""));
        } else {
            image_without_spaces(&container, errors);
        }
    }
    true
}

/// `activeDeadlineSeconds` can be set or lowered. Returns whether validation continues.
fn deadline(deadline: &FieldValue<'_>, old: &FieldValue<'_>, errors: &mut ErrorList) -> bool {
    const MAX: i64 = i32::MAX as i64;
    let error = if !deadline.is_set() {
        if old.is_set() {
            errors.push(deadline.invalid("must not update from a positive integer to nil value"));
        }
        return true;
    } else if !(0..=MAX).contains(&deadline.int()) {
        deadline.invalid(names::range_message(0, MAX))
    } else if old.is_set() && old.int() < deadline.int() {
        deadline.invalid("must be less than or equal to previous value")
    } else {
        return true;
    };
    errors.push(error);
    false
}

/// Of existing tolerations only `tolerationSeconds` can change.
///
/// Upstream: core.validateOnlyAddedTolerations
fn added_tolerations(
    now: &FieldValue<'_>,
    old: &FieldValue<'_>,
    options: &PodOptions<'_>,
    errors: &mut ErrorList,
) {
    const KEPT: [&str; 4] = ["key", "operator", "value", "effect"];
    let kept = |toleration| KEPT.map(|member| Value::text_at(toleration, &[member]));
    let all = Lookup::of(now.list().iter().map(kept));
    if old.list().iter().all(|old| all.has(kept(old))) {
        tolerations(now, options, errors);
    } else {
        errors.push(now.forbidden("existing toleration can not be modified except its tolerationSeconds"));
    }
}

/// Upstream: core.validateOnlyDeletedSchedulingGates
fn removed_gates(now: &FieldValue<'_>, old: &FieldValue<'_>, errors: &mut ErrorList) {
    let known = Lookup::of(old.list().iter().map(|gate| gate.text_at(&["name"])));
    for gate in now.items() {
        let name = gate.get("name");
        if !known.has(name.text()) {
            let detail = format!("only deletion is allowed, but found new scheduling gate '{}'", name.text());
            errors.push(name.forbidden(detail));
        }
    }
}

/// New spec with the mutable fields of the old one.
fn restore_mutable(spec: &Value, old: &Value) -> Value {
    let mut rest = spec.clone();
    for member in ["activeDeadlineSeconds", "schedulingGates", "tolerations"] {
        keep(&mut rest, old, member);
    }
    let period = |spec: &Value| spec["terminationGracePeriodSeconds"].as_int();
    if period(old).is_some_and(|period| period < 0) && period(spec) == Some(1) {
        keep(&mut rest, old, "terminationGracePeriodSeconds");
    }
    for list in ["containers", "initContainers"] {
        let Some(before) = old.get(list).and_then(Value::as_list) else { continue };
        let Some(Value::List(containers)) = rest.as_map_mut().and_then(|rest| rest.get_mut(list)) else {
            continue;
        };
        let changed = containers.iter().zip(before.iter()).any(|(new, old)| new["image"] != old["image"]);
        if changed {
            containers
                .make_mut()
                .iter_mut()
                .zip(before.iter())
                .for_each(|(new, old)| keep(new, old, "image"));
        }
    }
    rest
}

/// Sets a field to its old value.
pub(super) fn keep(object: &mut Value, old: &Value, member: &str) {
    let Some(members) = object.as_map_mut() else { return };
    match old.get(member) {
        Some(value) => drop(members.insert(member, value.clone())),
        None => drop(members.remove(member)),
    }
}

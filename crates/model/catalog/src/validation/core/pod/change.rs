//! Updates of a pod's spec: images, an earlier deadline, more tolerations, fewer scheduling gates. The rest is
//! immutable: it is compared after the mutable fields are restored.

use crate::validation::pod::{
    PodOptions, validate_container_only_for_pod, validate_tolerations, with_host_in_context,
};
use pintle_meta::{Value, names};
use pintle_schema::Lookup;
use pintle_schema::validation::{ErrorList, FieldValue};
use std::collections::HashMap;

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
        validate_gated_pod_update(spec, old, &mut munged_spec, errors);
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
    // Of several gates with one name, only the last is reported.
    let last: HashMap<&str, usize> =
        gates.list().iter().map(|gate| gate.text_at(&["name"])).zip(0..).collect();
    for (index, gate) in gates.items().enumerate() {
        let name = gate.get("name");
        if !old_names.has(name.text()) && last.get(name.text()) == Some(&index) {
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

const TERMS: &str = "requiredDuringSchedulingIgnoredDuringExecution.nodeSelectorTerms";

/// Validates the node selector and affinity, and restores both in `munged_spec` from `old`. While a pod has scheduling
/// gates, both can become stricter.
fn validate_gated_pod_update(
    spec: &FieldValue<'_>,
    old: &FieldValue<'_>,
    munged_spec: &mut Value,
    errors: &mut ErrorList,
) {
    let selector = spec.get("nodeSelector");
    let old_selector = old.get("nodeSelector");
    if !selector.is_equal(&old_selector) {
        if old_selector.entries().any(|(key, value)| selector.key(key).value() != value.value()) {
            let detail = "only additions to spec.nodeSelector are allowed (no mutations or deletions)";
            errors.push(selector.invalid(detail));
        }
        restore_field(munged_spec, old.value(), "nodeSelector");
    }

    let node_affinity = spec.get("affinity.nodeAffinity");
    let old_node_affinity = old.get("affinity.nodeAffinity");
    if !node_affinity.is_equal(&old_node_affinity) {
        validate_node_affinity_mutation(&node_affinity.get(TERMS), &old_node_affinity.get(TERMS), errors);
        restore_affinity(munged_spec, old.value());
    }
}

/// Requirements can be added to terms, but no terms to a list that is not empty.
///
/// Upstream: core.validateNodeSelectorMutation, core.validateNodeAffinityMutation
fn validate_node_affinity_mutation(terms: &FieldValue<'_>, old: &FieldValue<'_>, errors: &mut ErrorList) {
    if !old.is_empty() && old.len() != terms.len() {
        errors.push(terms.invalid("no additions/deletions to non-empty NodeSelectorTerms list are allowed"));
        return;
    }

    for (term, old) in terms.items().zip(old.items()) {
        if !term_has_only_additions(&term, &old) {
            errors.push(term.invalid("only additions are allowed (no mutations or deletions)"));
        }
    }
}

fn term_has_only_additions(term: &FieldValue<'_>, old: &FieldValue<'_>) -> bool {
    const LISTS: [&str; 2] = ["matchExpressions", "matchFields"];
    // An empty term matches no node, so it cannot change.
    if LISTS.iter().all(|list| old.get(list).is_empty()) {
        return LISTS.iter().all(|list| term.get(list).is_empty());
    }

    LISTS.iter().all(|list| {
        let new_list = term.get(list);
        let old_list = old.get(list);
        new_list.len() >= old_list.len()
            && new_list.items().zip(old_list.items()).all(|(new, old)| new.is_equal(&old))
    })
}

/// Restores the node affinity. An affinity that has nothing else is removed if there was none.
fn restore_affinity(munged_spec: &mut Value, old: &Value) {
    let old_node_affinity =
        old.at(&["affinity", "nodeAffinity"]).filter(|node_affinity| !node_affinity.is_null());
    let pod_affinities = ["podAffinity", "podAntiAffinity"];
    let is_set =
        |spec: &Value, member: &str| spec.at(&["affinity", member]).is_some_and(|value| !value.is_null());
    let had_affinity = old.get("affinity").is_some_and(|affinity| !affinity.is_null());

    if !had_affinity && !pod_affinities.iter().any(|member| is_set(munged_spec, member)) {
        restore_field(munged_spec, old, "affinity");
    } else if let Some(node_affinity) = old_node_affinity {
        if let Some(field) = munged_spec.entry_at(&["affinity", "nodeAffinity"]) {
            *field = node_affinity.clone();
        }
    } else {
        munged_spec.take_at(&["affinity", "nodeAffinity"]);
    }
}

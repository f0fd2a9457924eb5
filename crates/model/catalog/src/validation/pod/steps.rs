//! Rules that many fields of pod specs share.

use crate::validation::field_rules::required_enum;
use pintle_meta::{Value, names};
use pintle_schema::Lookup;
use pintle_schema::validation::{ErrorList, FieldValue};

/// Number of equal errors that show a long value. kube-apiserver has no limit, so that a small request could get a huge
/// response.
pub(super) const REPEATED_MAX: usize = 10;

/// Optional user or group id.
pub(in crate::validation) fn validate_id(field: &FieldValue<'_>, errors: &mut ErrorList) {
    const MAX: i64 = i32::MAX as i64;
    if field.is_set() && !(0..=MAX).contains(&field.int()) {
        errors.push(field.invalid(names::range_message(0, MAX)));
    }
}

/// When images are pulled.
///
/// Upstream: core.validatePullPolicy
pub(super) fn validate_pull_policy(field: &FieldValue<'_>, errors: &mut ErrorList) {
    required_enum(field, &["Always", "IfNotPresent", "Never"], errors);
}

/// Lists of containers in the order in which kube-apiserver visits them.
pub(super) const CONTAINERS: [&str; 3] = ["initContainers", "containers", "ephemeralContainers"];

/// Calls `visit` for each container of a pod spec.
pub(super) fn visit_containers(spec: &FieldValue<'_>, mut visit: impl FnMut(&FieldValue<'_>)) {
    for list in CONTAINERS {
        for container in spec.get(list).items() {
            visit(&container);
        }
    }
}

/// Names of the containers in these lists of a pod spec.
pub(super) fn container_names<'v>(spec: &'v Value, lists: &[&str]) -> Lookup<&'v str> {
    let containers = lists.iter().flat_map(|list| spec.items_at(&[list]));
    Lookup::of(containers.map(|container| container.text_at(&["name"])))
}

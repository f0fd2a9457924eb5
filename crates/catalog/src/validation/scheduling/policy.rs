//! Rules that PodGroup and the group templates of a Workload share.

use crate::validation::declarative::{
    optional_name, required_name, unique, validate_max_items, validate_maximum, validate_union,
};
use pintle_meta::names;
use pintle_schema::validation::{ErrorList, FieldValue};

/// Resource claims of a group.
pub(super) const CLAIMS_MAX: usize = 4;
const TOPOLOGIES_MAX: usize = 1;
/// Highest priority that is not reserved for the system.
const PRIORITY_MAX: i64 = 1_000_000_000;
const DISRUPTION_MODES: [&str; 2] = ["Pod", "PodGroup"];

/// A new group or template. The strategy has dropped the fields whose feature gates are off.
pub(super) fn validate_pod_group_spec(spec: &FieldValue<'_>, errors: &mut ErrorList) {
    validate_scheduling_policy(&spec.get("schedulingPolicy"), errors);

    let topologies = spec.get("schedulingConstraints.topology");
    if validate_max_items(&topologies, TOPOLOGIES_MAX, errors) {
        for topology in topologies.items() {
            required_name(&topology.get("key"), names::qualified_name, errors);
        }
    }

    let claims = spec.get("resourceClaims");
    if validate_max_items(&claims, CLAIMS_MAX, errors) {
        unique(&claims, "name", errors);
        claims.items().for_each(|claim| validate_resource_claim(&claim, errors));
    }

    let mode = spec.get("disruptionMode");
    if mode.is_set() && !DISRUPTION_MODES.contains(&mode.text()) {
        errors.push(mode.not_supported(&DISRUPTION_MODES));
    }
    optional_name(&spec.get("priorityClassName"), names::dns1123_subdomain, errors);
    validate_maximum(&spec.get("priority"), PRIORITY_MAX, errors);
}

fn validate_resource_claim(claim: &FieldValue<'_>, errors: &mut ErrorList) {
    const SOURCES: [&str; 2] = ["resourceClaimName", "resourceClaimTemplateName"];

    validate_union(claim, &SOURCES, errors);
    required_name(&claim.get("name"), names::dns1123_label, errors);
    for source in SOURCES {
        optional_name(&claim.get(source), names::dns1123_subdomain, errors);
    }
}

/// Basic or gang scheduling.
fn validate_scheduling_policy(policy: &FieldValue<'_>, errors: &mut ErrorList) {
    validate_union(policy, &["basic", "gang"], errors);
    if policy.get("gang").is_set() {
        let count = policy.get("gang.minCount");
        match count.int() {
            0 => errors.push(count.required("")),
            ..0 => errors.push(count.invalid("must be greater than or equal to 1")),
            _ => {}
        }
    }
}

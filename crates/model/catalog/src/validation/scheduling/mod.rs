//! Validation of scheduling.k8s.io.

mod pod_group;
mod priority_class;

use pintle_schema::Validation;

/// Validation of a kind in this group; `None` if only its metadata is validated.
pub(super) fn of(kind: &str) -> Option<Box<dyn Validation>> {
    Some(match kind {
        "PodGroup" => Box::new(pod_group::PodGroup),
        "PriorityClass" => Box::new(priority_class::PriorityClass),
        "Workload" => Box::new(pod_group::Workload),
        _ => return None,
    })
}

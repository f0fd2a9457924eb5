//! policy.

mod pod_disruption_budget;

use pintle_schema::Strategy;
pub(super) use pod_disruption_budget::from_v1beta1;

/// Strategy of a kind in this group; `None` for the default one.
pub(super) fn of(kind: &str) -> Option<Box<dyn Strategy>> {
    match kind {
        "PodDisruptionBudget" => Some(Box::new(pod_disruption_budget::PodDisruptionBudget)),
        _ => None,
    }
}

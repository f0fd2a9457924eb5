//! autoscaling: HorizontalPodAutoscaler. Its storage version is v2; v1 has the additional fields in annotations.

mod annotations;
mod behavior;
mod convert;
mod horizontal_pod_autoscaler;
mod metrics;

use pintle_schema::Strategy;

/// Strategy of a kind in this group; `None` for the default one.
pub(super) fn of(kind: &str) -> Option<Box<dyn Strategy>> {
    match kind {
        "HorizontalPodAutoscaler" => Some(Box::new(horizontal_pod_autoscaler::HorizontalPodAutoscaler)),
        _ => None,
    }
}

//! Resource requests and limits.

use pintle_catalog::amounts::{effective, quantities};
use pintle_meta::{Quantity, Str, Value};
use std::collections::BTreeMap;

/// Requests and limits by resource name.
#[derive(Debug)]
pub(super) struct Amounts {
    pub(super) requests: BTreeMap<Str, Quantity>,
    pub(super) limits: BTreeMap<Str, Quantity>,
}

impl Amounts {
    /// Requests and limits of a container or a PersistentVolumeClaim.
    pub(super) fn of(resources: &Value) -> Amounts {
        Amounts { requests: quantities(&resources["requests"]), limits: quantities(&resources["limits"]) }
    }

    /// Requests and limits of a pod: the total of its containers, replaced by the pod-level values for `cpu`
    /// and `memory`.
    pub(super) fn of_pod(pod: &Value) -> Amounts {
        let whole = Amounts::of(&pod["spec"]["resources"]);
        let total = |list: &str, pod_level: BTreeMap<Str, Quantity>| {
            let mut total = effective(&pod["spec"], list);
            total.extend(pod_level.into_iter().filter(|(name, _)| matches!(name.as_str(), "cpu" | "memory")));
            total
        };
        Amounts { requests: total("requests", whole.requests), limits: total("limits", whole.limits) }
    }
}

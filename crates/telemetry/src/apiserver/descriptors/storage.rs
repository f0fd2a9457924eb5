//! Metrics of stored objects and the watch cache.

use super::MetricType::{Counter, Gauge};
use super::Stability::{Alpha, Beta, Stable};
use super::{Descriptor, new};

pub(super) const DESCRIPTORS: &[Descriptor] = &[
    new("apiserver_resource_objects", Gauge, Alpha, "Stored objects, by group and resource.")
        .with_labels(&["group", "resource"]),
    new(
        "apiserver_resource_size_estimate_bytes",
        Gauge,
        Alpha,
        "Estimated size of the stored objects, by group and resource.",
    )
    .with_labels(&["group", "resource"]),
    new(
        "apiserver_storage_events_received_total",
        Counter,
        Beta,
        "Changes of objects that the watch cache received from storage.",
    )
    .with_labels(&["group", "resource"]),
    new("apiserver_storage_objects", Gauge, Stable, "Stored objects, by resource.")
        .with_labels(&["resource"]),
    new("apiserver_storage_size_bytes", Gauge, Stable, "Size of the storage database, in bytes.")
        .with_labels(&["storage_cluster_id"]),
    new(
        "apiserver_watch_cache_events_received_total",
        Counter,
        Alpha,
        "Changes of objects that the watch cache received from storage.",
    )
    .with_labels(&["group", "resource"]),
    new(
        "apiserver_watch_cache_resource_version",
        Gauge,
        Alpha,
        "Revision up to which the watch cache has all changes of a resource.",
    )
    .with_labels(&["group", "resource"]),
];

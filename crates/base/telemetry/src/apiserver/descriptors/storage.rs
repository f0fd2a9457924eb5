//! Metrics of stored objects, their validation rules, and the watch cache.

use super::MetricType::{Counter, Gauge, Histogram};
use super::Stability::{Alpha, Beta, Stable};
use super::{Descriptor, new, ours};

const LIST_SECONDS: &[f64] = &[
    0.005, 0.025, 0.05, 0.1, 0.2, 0.4, 0.6, 0.8, 1.0, 1.25, 1.5, 2.0, 3.0, 4.0, 5.0, 6.0, 8.0, 10.0, 15.0,
    20.0, 30.0, 45.0, 60.0,
];
const CEL_SECONDS: &[f64] = &[0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5, 5.0, 10.0];
const READ_WAIT_SECONDS: &[f64] = &[0.005, 0.025, 0.05, 0.1, 0.2, 0.4, 0.6, 0.8, 1.0, 1.25, 1.5, 2.0, 3.0];
const INITIALIZATION_SECONDS: &[f64] = &[0.05, 0.1, 0.25, 0.5, 1.0, 2.5, 5.0, 10.0, 30.0, 60.0, 180.0, 600.0];

pub(super) const DESCRIPTORS: &[Descriptor] = &[
    new(
        "apiserver_cel_compilation_duration_seconds",
        Histogram(CEL_SECONDS),
        Beta,
        "Time to compile the validation rules of one version of a CRD.",
    ),
    new(
        "apiserver_cel_evaluation_duration_seconds",
        Histogram(CEL_SECONDS),
        Beta,
        "Time to evaluate the validation rules for one custom object.",
    ),
    new(
        "apiserver_init_events_total",
        Counter,
        Alpha,
        "Initial events of new watches, and earlier changes with which they had to catch up.",
    )
    .with_labels(&["group", "resource"]),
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
    new(
        "apiserver_storage_list_duration_seconds",
        Histogram(LIST_SECONDS),
        Alpha,
        "Duration of a list that is read from storage, or of one batch of it. Only as Kubernetes 1.37.",
    )
    .with_labels(&["group", "resource", "streamed"]),
    new("apiserver_storage_objects", Gauge, Stable, "Stored objects, by resource.")
        .with_labels(&["resource"]),
    new("apiserver_storage_size_bytes", Gauge, Stable, "Size of the storage database, in bytes.")
        .with_labels(&["storage_cluster_id"]),
    new(
        "apiserver_watch_cache_events_dispatched_total",
        Counter,
        Alpha,
        "Changes of objects that the watch cache has offered to its watches.",
    )
    .with_labels(&["group", "resource"]),
    new(
        "apiserver_watch_cache_events_received_total",
        Counter,
        Alpha,
        "Changes of objects that the watch cache received from storage.",
    )
    .with_labels(&["group", "resource"]),
    new(
        "apiserver_watch_cache_initialization_duration_seconds",
        Histogram(INITIALIZATION_SECONDS),
        Alpha,
        "Time in which the watch cache loaded a resource. Only as Kubernetes 1.37.",
    )
    .with_labels(&["group", "resource"]),
    new(
        "apiserver_watch_cache_initialization_errors_total",
        Counter,
        Alpha,
        "Failed attempts of the watch cache to load a resource. Only as Kubernetes 1.37.",
    )
    .with_labels(&["group", "resource"]),
    new(
        "apiserver_watch_cache_initializations_total",
        Counter,
        Alpha,
        "Times that the watch cache has loaded a resource from storage.",
    )
    .with_labels(&["group", "resource"]),
    new(
        "apiserver_watch_cache_read_wait_seconds",
        Histogram(READ_WAIT_SECONDS),
        Alpha,
        "Time for which a list or a streaming list waited for the watch cache to reach its revision.",
    )
    .with_labels(&["group", "resource"]),
    new(
        "apiserver_watch_cache_resource_version",
        Gauge,
        Alpha,
        "Revision up to which the watch cache has all changes of a resource.",
    )
    .with_labels(&["group", "resource"]),
    ours(
        "pintle_history_oldest_timestamp_seconds",
        Gauge,
        "Unix time to which history and undo reach back. It is measured once a minute.",
    ),
];

//! Metrics of the server itself: its build, health and background tasks.

use super::MetricType::{Counter, Gauge, Histogram};
use super::Stability::{Alpha, Beta, Stable};
use super::{Descriptor, new};

/// Powers of ten from 10 ns. Two are not the nearest numbers, because kube-apiserver computes them by
/// multiplication.
const WORK_QUEUE_SECONDS: &[f64] =
    &[1e-8, 1e-7, 1e-6, 9.999_999_999_999_999e-6, 9.999_999_999_999_999e-5, 0.001, 0.01, 0.1, 1.0, 10.0];

pub(super) const DESCRIPTORS: &[Descriptor] = &[
    new("kubernetes_build_info", Gauge, Beta, "Version and build of this server, as labels.").with_labels(&[
        "build_date",
        "compiler",
        "git_commit",
        "git_tree_state",
        "git_version",
        "go_version",
        "major",
        "minor",
        "platform",
    ]),
    new("kubernetes_feature_enabled", Gauge, Beta, "Whether a feature gate is enabled, by name and stage.")
        .with_labels(&["name", "stage"]),
    new("kubernetes_healthcheck", Gauge, Stable, "Result of the last run of a health check.")
        .with_labels(&["name", "type"]),
    new("kubernetes_healthchecks_total", Counter, Stable, "Results of all runs of a health check.")
        .with_labels(&["name", "status", "type"]),
    new("leader_election_master_status", Gauge, Alpha, "Whether this server holds a Lease, by its name.")
        .with_labels(&["name"]),
    new("workqueue_adds_total", Counter, Beta, "Items that were added to a work queue.")
        .with_labels(&["name"]),
    new("workqueue_depth", Gauge, Beta, "Waiting items of a work queue.").with_labels(&["name"]),
    new(
        "workqueue_longest_running_processor_seconds",
        Gauge,
        Beta,
        "How long the longest running item of a work queue has been in progress.",
    )
    .with_labels(&["name"]),
    new(
        "workqueue_queue_duration_seconds",
        Histogram(WORK_QUEUE_SECONDS),
        Beta,
        "How long an item waited in a work queue.",
    )
    .with_labels(&["name"]),
    new("workqueue_retries_total", Counter, Beta, "Items of a work queue that failed and are tried again.")
        .with_labels(&["name"]),
    new(
        "workqueue_unfinished_work_seconds",
        Gauge,
        Beta,
        "How long the items in progress of a work queue have taken so far, in total.",
    )
    .with_labels(&["name"]),
    new(
        "workqueue_work_duration_seconds",
        Histogram(WORK_QUEUE_SECONDS),
        Beta,
        "How long the work on an item of a work queue took.",
    )
    .with_labels(&["name"]),
];

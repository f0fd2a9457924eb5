//! Metrics of flow control and the memory budget.

use super::MetricType::{Counter, Gauge, Histogram};
use super::Stability::{Alpha, Beta};
use super::{Descriptor, new, ours};

const REQUEST_SECONDS: &[f64] = &[0.0, 0.005, 0.02, 0.05, 0.1, 0.2, 0.5, 1.0, 2.0, 5.0, 10.0, 15.0, 30.0];
const QUEUE_LENGTHS: &[f64] = &[0.0, 10.0, 25.0, 50.0, 100.0, 250.0, 500.0, 1000.0];
const SEATS: &[f64] = &[1.0, 2.0, 4.0, 8.0, 16.0, 32.0, 64.0, 100.0];

pub(super) const DESCRIPTORS: &[Descriptor] = &[
    new("apiserver_flowcontrol_current_executing_requests", Gauge, Beta, "Requests that are executed now.")
        .with_labels(&["flow_schema", "priority_level"]),
    new("apiserver_flowcontrol_current_executing_seats", Gauge, Beta, "Seats that requests hold now.")
        .with_labels(&["flow_schema", "priority_level"]),
    new("apiserver_flowcontrol_current_inqueue_requests", Gauge, Beta, "Requests that wait in a queue.")
        .with_labels(&["flow_schema", "priority_level"]),
    new(
        "apiserver_flowcontrol_current_inqueue_seats",
        Gauge,
        Alpha,
        "Seats that the requests in queues wait for.",
    )
    .with_labels(&["flow_schema", "priority_level"]),
    new(
        "apiserver_flowcontrol_current_limit_seats",
        Gauge,
        Alpha,
        "Nominal seats of a priority level, plus those it has borrowed, minus those borrowed from it.",
    )
    .with_labels(&["priority_level"]),
    new(
        "apiserver_flowcontrol_dispatched_requests_total",
        Counter,
        Beta,
        "Requests that flow control has let through.",
    )
    .with_labels(&["flow_schema", "priority_level"]),
    new(
        "apiserver_flowcontrol_lower_limit_seats",
        Gauge,
        Alpha,
        "Seats that a priority level does not lend.",
    )
    .with_labels(&["priority_level"]),
    new("apiserver_flowcontrol_nominal_limit_seats", Gauge, Beta, "Seats of a priority level by its shares.")
        .with_labels(&["priority_level"]),
    new(
        "apiserver_flowcontrol_rejected_requests_total",
        Counter,
        Beta,
        "Requests that flow control has rejected, by reason.",
    )
    .with_labels(&["flow_schema", "priority_level", "reason"]),
    new(
        "apiserver_flowcontrol_request_execution_seconds",
        Histogram(REQUEST_SECONDS),
        Alpha,
        "Time for which a request was executed.",
    )
    .with_labels(&["flow_schema", "priority_level", "type"]),
    new(
        "apiserver_flowcontrol_request_queue_length_after_enqueue",
        Histogram(QUEUE_LENGTHS),
        Alpha,
        "Length of the queue of a new request, including itself: 1 if it gets a seat at once.",
    )
    .with_labels(&["flow_schema", "priority_level"]),
    new(
        "apiserver_flowcontrol_request_wait_duration_seconds",
        Histogram(REQUEST_SECONDS),
        Beta,
        "Time for which a request waited in a queue.",
    )
    .with_labels(&["execute", "flow_schema", "priority_level"]),
    new(
        "apiserver_flowcontrol_upper_limit_seats",
        Gauge,
        Alpha,
        "Seats of a priority level with all that it may borrow.",
    )
    .with_labels(&["priority_level"]),
    new("apiserver_flowcontrol_work_estimated_seats", Histogram(SEATS), Alpha, "Seats that a request takes.")
        .with_labels(&["flow_schema", "priority_level"]),
    ours("pintle_cache_entries", Gauge, "Entries of a cache.").with_labels(&["cache"]),
    ours("pintle_cache_size_bytes", Gauge, "Estimated memory of a cache.").with_labels(&["cache"]),
    ours("pintle_memory_budget_bytes", Gauge, "Memory that requests and responses may use."),
    ours("pintle_memory_budget_used_bytes", Gauge, "Memory that requests and responses use."),
    ours("pintle_memory_closed_connections_total", Counter, "Connections that were closed to free memory."),
    ours("pintle_memory_limit_bytes", Gauge, "Memory limit of the process."),
    ours("pintle_memory_rejected_requests_total", Counter, "Requests that were rejected for lack of memory."),
    ours("pintle_memory_waiting_requests", Gauge, "Requests that wait for memory."),
];

//! Metrics of requests and watches.

use super::MetricType::{Counter, CounterFromStart, Gauge, Histogram};
use super::Stability::{Alpha, Beta, Stable};
use super::{Descriptor, new, ours};

pub(super) const REQUEST_SECONDS: &[f64] = &[
    0.005, 0.025, 0.05, 0.1, 0.2, 0.4, 0.6, 0.8, 1.0, 1.25, 1.5, 2.0, 3.0, 4.0, 5.0, 6.0, 8.0, 10.0, 15.0,
    20.0, 30.0, 45.0, 60.0,
];
const FILTER_SECONDS: &[f64] =
    &[0.0001, 0.0003, 0.001, 0.003, 0.01, 0.03, 0.1, 0.3, 1.0, 5.0, 10.0, 15.0, 30.0];
const SLI_SECONDS: &[f64] = &[
    0.05, 0.1, 0.2, 0.4, 0.6, 0.8, 1.0, 1.25, 1.5, 2.0, 3.0, 4.0, 5.0, 6.0, 8.0, 10.0, 15.0, 20.0, 30.0,
    45.0, 60.0,
];
const WATCH_LIST_SECONDS: &[f64] =
    &[0.05, 0.1, 0.2, 0.4, 0.6, 0.8, 1.0, 2.0, 4.0, 6.0, 8.0, 10.0, 15.0, 20.0, 30.0, 45.0, 60.0];
pub(super) const WATCH_LIST_SECONDS_SINCE_1_37: &[f64] = &[
    0.05, 0.1, 0.2, 0.4, 0.6, 0.8, 1.0, 1.25, 1.5, 2.0, 3.0, 4.0, 5.0, 6.0, 8.0, 10.0, 15.0, 20.0, 30.0,
    45.0, 60.0, 90.0, 120.0, 180.0, 300.0,
];
const DISPATCH_SECONDS: &[f64] =
    &[0.0001, 0.0005, 0.001, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5, 5.0];
const RESPONSE_BYTES: &[f64] = &[1e3, 1e4, 1e5, 1e6, 1e7, 1e8, 1e9];
const WATCH_EVENT_BYTES: &[f64] = &[1024.0, 2048.0, 4096.0, 8192.0, 16384.0, 32768.0, 65536.0, 131_072.0];
/// From a tenth of a millisecond: most changes reach a socket in less than one.
const WATCH_LATENCY_SECONDS: &[f64] =
    &[0.0001, 0.00025, 0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5, 5.0, 10.0];

pub(super) const BETA_SINCE_1_37: [&str; 2] =
    ["apiserver_watch_events_sizes", "apiserver_watch_events_total"];

pub(super) const DESCRIPTORS: &[Descriptor] = &[
    new(
        "apiserver_current_inflight_requests",
        Gauge,
        Stable,
        "Largest number of requests that were executed at a time in the last second, without long-running \
         ones.",
    )
    .with_labels(&["request_kind"]),
    new("apiserver_longrunning_requests", Gauge, Stable, "Open long-running requests, such as watches.")
        .with_labels(&["component", "group", "resource", "scope", "subresource", "verb", "version"]),
    new(
        "apiserver_request_duration_seconds",
        Histogram(REQUEST_SECONDS),
        Stable,
        "Time from the arrival of a request to the end of its response.",
    )
    .with_labels(&[
        "component",
        "dry_run",
        "group",
        "resource",
        "scope",
        "subresource",
        "verb",
        "version",
    ]),
    new(
        "apiserver_request_filter_duration_seconds",
        Histogram(FILTER_SECONDS),
        Alpha,
        "Time that requests took to pass a stage before their handler, such as authentication.",
    )
    .with_labels(&["filter"]),
    new(
        "apiserver_request_sli_duration_seconds",
        Histogram(SLI_SECONDS),
        Alpha,
        "Duration of requests that are no dry runs or watches, without the time in admission webhooks and in \
         the queues of flow control.",
    )
    .with_labels(&["component", "group", "resource", "scope", "subresource", "verb", "version"]),
    new(
        "apiserver_request_terminations_total",
        Counter,
        Alpha,
        "Requests that reached their timeout, that their client gave up, or that flow control rejected.",
    )
    .with_labels(&["code", "component", "group", "resource", "scope", "subresource", "verb", "version"]),
    new("apiserver_request_total", Counter, Stable, "Requests by verb, resource and response code.")
        .with_labels(&[
            "code",
            "component",
            "dry_run",
            "group",
            "resource",
            "scope",
            "subresource",
            "verb",
            "version",
        ]),
    new(
        "apiserver_requested_deprecated_apis",
        Gauge,
        Stable,
        "Deprecated APIs that were requested since the start.",
    )
    .with_labels(&["group", "removed_release", "resource", "subresource", "version"]),
    new(
        "apiserver_response_sizes",
        Histogram(RESPONSE_BYTES),
        Stable,
        "Size of the responses to GET, LIST and WATCH, in bytes.",
    )
    .with_labels(&["component", "group", "resource", "scope", "subresource", "verb", "version"]),
    new(
        "apiserver_terminated_watchers_total",
        Counter,
        Alpha,
        "Watches that ended because their client was too slow.",
    )
    .with_labels(&["group", "resource"]),
    new(
        "apiserver_tls_handshake_errors_total",
        CounterFromStart,
        Alpha,
        "Connections whose TLS handshake failed.",
    ),
    new("apiserver_watch_events_dispatch_duration_seconds", Histogram(DISPATCH_SECONDS), Alpha, "Time from the arrival of a change in the watch cache until a watch sends it. Only as Kubernetes 1.37.").with_labels(&["group", "resource", "stage"]),
    new(
        "apiserver_watch_events_sizes",
        Histogram(WATCH_EVENT_BYTES),
        Alpha,
        "Size of the events that were sent to watches, in bytes.",
    )
    .with_labels(&["group", "resource", "version"]),
    new("apiserver_watch_events_total", Counter, Alpha, "Events that were sent to watches.")
        .with_labels(&["group", "resource", "version"]),
    new(
        "apiserver_watch_filtered_events_total",
        Counter,
        Alpha,
        "Objects in watch events that a shard selector left out.",
    )
    .with_labels(&["group", "resource"]),
    new(
        "apiserver_watch_list_duration_seconds",
        Histogram(WATCH_LIST_SECONDS),
        Beta,
        "Time from the arrival of a watch until all its initial events were sent.",
    )
    .with_labels(&["group", "resource", "scope", "version"]),
    new("apiserver_watch_shards_total", Gauge, Alpha, "Open watches with a shard selector.")
        .with_labels(&["group", "resource"]),
    ours(
        "pintle_connection_balance_rounds_total",
        Counter,
        "Decisions of --balance-connections: keep, handover, paused or unknown.",
    )
    .with_labels(&["result"]),
    ours(
        "pintle_connection_handovers_total",
        CounterFromStart,
        "Connections that got GOAWAY because other API servers had fewer.",
    ),
    ours(
        "pintle_held_node_heartbeats_total",
        CounterFromStart,
        "Renewals of node Leases that waited for others because of --batch-node-heartbeats.",
    ),
    ours(
        "pintle_movable_connections",
        Gauge,
        "HTTP/2 connections of authenticated clients, which --balance-connections compares and hands over.",
    ),
    ours(
        "pintle_watch_latency_seconds",
        Histogram(WATCH_LATENCY_SECONDS),
        "Time until a change is written to the connection of a watch: since this server committed it \
         (from=\"commit\"), or since the watch cache received it (from=\"cache\").",
    )
    .with_labels(&["from"]),
];

//! Metrics of requests to other servers: storage, extension API servers, peers, webhooks and proxies.

use super::MetricType::{Counter, Gauge, Histogram};
use super::Stability::Alpha;
use super::requests::REQUEST_SECONDS;
use super::{Descriptor, new, ours};

const REST_CLIENT_SECONDS: &[f64] = &[0.005, 0.025, 0.1, 0.25, 0.5, 1.0, 2.0, 4.0, 8.0, 15.0, 30.0, 60.0];
const EGRESS_SECONDS: &[f64] = &[0.005, 0.025, 0.1, 0.5, 2.5, 12.5];
const CONVERSION_SECONDS: &[f64] =
    &[0.005, 0.01, 0.02, 0.05, 0.1, 0.2, 0.5, 1.0, 2.0, 5.0, 10.0, 20.0, 30.0, 45.0, 60.0];
const CRD_CONVERSION_SECONDS: &[f64] = &[
    0.001, 0.002, 0.004, 0.008, 0.016, 0.032, 0.064, 0.128, 0.256, 0.512, 1.024, 2.048, 4.096, 8.192, 16.384,
];

pub(super) const DESCRIPTORS: &[Descriptor] = &[
    new(
        "aggregator_discovery_nopeer_requests_total",
        Counter,
        Alpha,
        "Requests for aggregated discovery without the resources of other API servers.",
    ),
    new("aggregator_unavailable_apiservice", Gauge, Alpha, "Whether an APIService is unavailable.")
        .with_labels(&["name"]),
    new(
        "aggregator_unavailable_apiservice_total",
        Counter,
        Alpha,
        "Number of times that an APIService became unavailable, by reason.",
    )
    .with_labels(&["name", "reason"]),
    new(
        "apiserver_conversion_webhook_duration_seconds",
        Histogram(CONVERSION_SECONDS),
        Alpha,
        "Duration of requests to conversion webhooks.",
    )
    .with_labels(&["failure_type", "result"]),
    new(
        "apiserver_conversion_webhook_request_total",
        Counter,
        Alpha,
        "Number of requests to conversion webhooks, by their outcome.",
    )
    .with_labels(&["failure_type", "result"]),
    new(
        "apiserver_crd_conversion_webhook_duration_seconds",
        Histogram(CRD_CONVERSION_SECONDS),
        Alpha,
        "Duration of conversions by a webhook, by definition and versions.",
    )
    .with_labels(&["crd_name", "from_version", "succeeded", "to_version"]),
    new(
        "apiserver_egress_dialer_dial_duration_seconds",
        Histogram(EGRESS_SECONDS),
        Alpha,
        "Time to open a connection through a proxy of the egress selector.",
    )
    .with_labels(&["protocol", "transport"]),
    new(
        "apiserver_egress_dialer_dial_failure_count",
        Counter,
        Alpha,
        "Connections through a proxy of the egress selector that failed, by stage.",
    )
    .with_labels(&["protocol", "stage", "transport"]),
    new(
        "apiserver_egress_dialer_dial_start_total",
        Counter,
        Alpha,
        "Attempts to connect through a proxy of the egress selector.",
    )
    .with_labels(&["protocol", "transport"]),
    new(
        "apiserver_peer_discovery_sync_errors_total",
        Counter,
        Alpha,
        "Failed attempts to find other API servers or their resources.",
    )
    .with_labels(&["type"]),
    new(
        "apiserver_peer_proxy_errors_total",
        Counter,
        Alpha,
        "Requests for a resource of another API server that could not be proxied to it.",
    )
    .with_labels(&["group", "resource", "type", "version"]),
    new(
        "apiserver_rerouted_request_total",
        Counter,
        Alpha,
        "Requests that were proxied to another API server, by response code.",
    )
    .with_labels(&["code", "group", "resource", "version"]),
    new(
        "etcd_request_duration_seconds",
        Histogram(REQUEST_SECONDS),
        Alpha,
        "Duration of requests to storage.",
    )
    .with_labels(&["group", "operation", "resource"]),
    new("etcd_request_errors_total", Counter, Alpha, "Requests to storage that failed or were cancelled.")
        .with_labels(&["group", "operation", "resource"]),
    new("etcd_requests_total", Counter, Alpha, "Requests to storage.").with_labels(&[
        "group",
        "operation",
        "resource",
    ]),
    ours(
        "pintle_extension_request_duration_seconds",
        Histogram(REST_CLIENT_SECONDS),
        "Time until an extension API server has responded, by APIService and code. A request that is given up has 504.",
    )
    .with_labels(&["code", "name"]),
    new(
        "rest_client_request_duration_seconds",
        Histogram(REST_CLIENT_SECONDS),
        Alpha,
        "Duration of requests to webhooks.",
    )
    .with_labels(&["host", "verb"]),
    new("rest_client_requests_total", Counter, Alpha, "Requests to webhooks, by response code.")
        .with_labels(&["code", "host", "method"]),
];

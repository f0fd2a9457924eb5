//! `etcd_server_client_requests_total`: gRPC calls by their type, and by the API version that their client names.
//!
//! Upstream: v3rpc.newUnaryInterceptor, v3rpc.newStreamInterceptor

use http::HeaderMap;
use metrics::{Counter, counter};
use pintle_wire::GrpcMethod;
use std::sync::OnceLock;

const VERSION_HEADER: &str = "client-api-version";
/// Values of the label. All other versions count as the first, so that clients can't create series.
const VERSIONS: [&str; 9] = ["unknown", "3.2", "3.3", "3.4", "3.5", "3.6", "3.7", "3.8", "3.9"];

/// Counters of one method. A series is created by its first call, as in etcd.
pub(super) struct ClientRequests {
    call_type: &'static str,
    /// In the order of [`VERSIONS`].
    by_version: [OnceLock<Counter>; VERSIONS.len()],
}

impl ClientRequests {
    pub(super) fn new(method: &GrpcMethod) -> ClientRequests {
        let call_type = if method.kind == "unary" { "unary" } else { "stream" };
        ClientRequests { call_type, by_version: Default::default() }
    }

    /// Counts a call with these headers.
    pub(super) fn count(&self, headers: &HeaderMap) {
        let client_version = headers.get(VERSION_HEADER).map(|version| version.as_bytes());
        let index =
            VERSIONS.iter().position(|version| Some(version.as_bytes()) == client_version).unwrap_or(0);

        let labels = [("type", self.call_type), ("client_api_version", VERSIONS[index])];
        self.by_version[index]
            .get_or_init(|| counter!("etcd_server_client_requests_total", &labels))
            .increment(1);
    }
}

//! Metrics of one gRPC call of a client, with the names and labels that etcd's dashboards and alerts use.

use crate::histograms::GRPC_CALL;
use http::HeaderMap;
use metrics::{Counter, Histogram, counter, histogram};
use pintle_wire::GrpcMethod;
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use tokio::time::Instant;
use tonic::Code;

/// All status codes with the names in the label `grpc_code`, at the index of their number.
const CODES: [(Code, &str); 17] = [
    (Code::Ok, "OK"),
    (Code::Cancelled, "Canceled"),
    (Code::Unknown, "Unknown"),
    (Code::InvalidArgument, "InvalidArgument"),
    (Code::DeadlineExceeded, "DeadlineExceeded"),
    (Code::NotFound, "NotFound"),
    (Code::AlreadyExists, "AlreadyExists"),
    (Code::PermissionDenied, "PermissionDenied"),
    (Code::ResourceExhausted, "ResourceExhausted"),
    (Code::FailedPrecondition, "FailedPrecondition"),
    (Code::Aborted, "Aborted"),
    (Code::OutOfRange, "OutOfRange"),
    (Code::Unimplemented, "Unimplemented"),
    (Code::Internal, "Internal"),
    (Code::Unavailable, "Unavailable"),
    (Code::DataLoss, "DataLoss"),
    (Code::Unauthenticated, "Unauthenticated"),
];

/// Series of one method.
pub(crate) struct MethodMetrics {
    started: Counter,
    client_requests: ClientRequests,
    /// By the number of the status code.
    handled: Vec<Counter>,
    seconds: Histogram,
}

impl MethodMetrics {
    pub(crate) fn new(method: &GrpcMethod) -> MethodMetrics {
        let labels =
            [("grpc_type", method.kind), ("grpc_service", method.service), ("grpc_method", method.name)];
        let handled = |(_, code)| {
            let [kind, service, name] = labels;
            counter!("grpc_server_handled_total", &[kind, service, name, ("grpc_code", code)])
        };

        MethodMetrics {
            started: counter!("grpc_server_started_total", &labels),
            client_requests: ClientRequests::new(method),
            handled: CODES.into_iter().map(handled).collect(),
            seconds: histogram!(GRPC_CALL, &labels),
        }
    }
}

/// A call that is recorded when it is dropped.
pub(crate) struct Call {
    method: Arc<MethodMetrics>,
    started: Instant,
    timeout: Option<Duration>,
    status: Option<Code>,
}

impl Call {
    pub(crate) fn begin(method: &Arc<MethodMetrics>, headers: &HeaderMap) -> Call {
        method.started.increment(1);
        method.client_requests.count(headers);

        let timeout = headers.get("grpc-timeout").and_then(|value| parse_timeout(value.to_str().ok()?));
        Call { method: Arc::clone(method), started: Instant::now(), timeout, status: None }
    }

    pub(crate) fn set_status(&mut self, code: Code) {
        self.status = Some(code);
    }

    /// Takes the status from headers or trailers, if they have one.
    pub(crate) fn note_status(&mut self, headers: &HeaderMap) {
        if let Some(status) = headers.get("grpc-status") {
            self.status = Some(Code::from_bytes(status.as_bytes()));
        }
    }
}

impl Drop for Call {
    fn drop(&mut self) {
        let elapsed = self.started.elapsed();
        // Without a status, the client has reset the stream or closed the connection, or its time is over.
        let status = self.status.unwrap_or_else(|| match self.timeout {
            Some(timeout) if elapsed >= timeout => Code::DeadlineExceeded,
            _ => Code::Cancelled,
        });

        self.method.handled[status as usize].increment(1);
        self.method.seconds.record(elapsed.as_secs_f64());
    }
}

/// Parses the header `grpc-timeout`: up to eight digits and a unit.
fn parse_timeout(value: &str) -> Option<Duration> {
    let (number, unit) = value.split_at_checked(value.len().checked_sub(1)?)?;
    let number: u32 = number.parse().ok()?;
    let unit = match unit {
        "H" => Duration::from_secs(3600),
        "M" => Duration::from_secs(60),
        "S" => Duration::from_secs(1),
        "m" => Duration::from_millis(1),
        "u" => Duration::from_micros(1),
        "n" => Duration::from_nanos(1),
        _ => return None,
    };
    unit.checked_mul(number)
}

const VERSION_HEADER: &str = "client-api-version";
/// Values of the label. All other versions count as the first, so that clients can't create series.
const VERSIONS: [&str; 9] = ["unknown", "3.2", "3.3", "3.4", "3.5", "3.6", "3.7", "3.8", "3.9"];

/// Counters of `etcd_server_client_requests_total` for one method: gRPC calls by their type, and by the API version
/// that their client names. A series is created by its first call, as in etcd.
///
/// Upstream: v3rpc.newUnaryInterceptor, v3rpc.newStreamInterceptor
struct ClientRequests {
    call_type: &'static str,
    /// In the order of [`VERSIONS`].
    by_version: [OnceLock<Counter>; VERSIONS.len()],
}

impl ClientRequests {
    fn new(method: &GrpcMethod) -> ClientRequests {
        let call_type = if method.kind == "unary" { "unary" } else { "stream" };
        ClientRequests { call_type, by_version: Default::default() }
    }

    /// Counts a call with these headers.
    fn count(&self, headers: &HeaderMap) {
        let client_version = headers.get(VERSION_HEADER).map(|version| version.as_bytes());
        let index =
            VERSIONS.iter().position(|version| Some(version.as_bytes()) == client_version).unwrap_or(0);

        let labels = [("type", self.call_type), ("client_api_version", VERSIONS[index])];
        self.by_version[index]
            .get_or_init(|| counter!("etcd_server_client_requests_total", &labels))
            .increment(1);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn codes_are_in_the_order_of_their_numbers() {
        assert!(CODES.iter().enumerate().all(|(number, (code, _))| *code as usize == number));
    }

    #[test]
    fn parses_the_timeout_of_a_call() {
        assert_eq!(parse_timeout("7S"), Some(Duration::from_secs(7)));
        assert_eq!(parse_timeout("250m"), Some(Duration::from_millis(250)));
        for invalid in ["", "S", "7", "-1S", "7x", "99999999999S", "7\u{e9}"] {
            assert_eq!(parse_timeout(invalid), None, "{invalid:?}");
        }
    }
}

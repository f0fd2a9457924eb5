//! Metrics of the gRPC services for clients, with the names and labels that etcd's dashboards and alerts use. All series
//! are created at the start with value 0: a rate needs a value before the first error. Paths that name no method create
//! none.
//!
//! Upstream: the interceptors of go-grpc-middleware's prometheus provider, which etcd installs.

use super::client_requests::ClientRequests;
use crate::counted_body::CountedBody;
use crate::histograms::GRPC_CALL;
use bytes::Bytes;
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use http::{HeaderMap, Request, Response};
use http_body::{Frame, SizeHint};
use metrics::{Counter, Histogram, counter, histogram};
use pintle_wire::{GrpcMethod, METHODS};
use std::collections::HashMap;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;
use tokio::time::Instant;
use tonic::Code;
use tonic::body::Body;
use tonic::codegen::Service;
use tonic::service::Routes;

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

/// gRPC services that record metrics of each call.
#[derive(Clone)]
pub(super) struct GrpcMetrics {
    services: Routes,
    known: Arc<KnownMethods>,
}

struct KnownMethods {
    by_path: HashMap<String, Arc<MethodMetrics>>,
    sent: Counter,
    received: Counter,
}

struct MethodMetrics {
    started: Counter,
    client_requests: ClientRequests,
    /// By the number of the status code.
    handled: Vec<Counter>,
    seconds: Histogram,
}

impl GrpcMetrics {
    pub(super) fn new(services: Routes) -> GrpcMetrics {
        let by_path = METHODS.iter().map(|method| {
            (format!("/{}/{}", method.service, method.name), Arc::new(MethodMetrics::new(method)))
        });
        let known = KnownMethods {
            by_path: by_path.collect(),
            sent: counter!("etcd_network_client_grpc_sent_bytes_total"),
            received: counter!("etcd_network_client_grpc_received_bytes_total"),
        };
        GrpcMetrics { services, known: Arc::new(known) }
    }
}

impl MethodMetrics {
    fn new(method: &GrpcMethod) -> MethodMetrics {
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

impl Service<Request<Body>> for GrpcMetrics {
    type Response = Response<Body>;
    type Error = <Routes as Service<Request<Body>>>::Error;
    type Future = BoxFuture<'static, Result<Response<Body>, Self::Error>>;

    fn poll_ready(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), Self::Error>> {
        <Routes as Service<Request<Body>>>::poll_ready(&mut self.services, cx)
    }

    fn call(&mut self, request: Request<Body>) -> Self::Future {
        let Some(method) = self.known.by_path.get(request.uri().path()) else {
            return self.services.call(request).boxed();
        };
        let call = Call::begin(method, request.headers());
        let request = request.map(|body| Body::new(CountedBody::new(body, self.known.received.clone())));
        let sent = self.known.sent.clone();
        let response = self.services.call(request);
        async move {
            let mut call = call;
            let response = response.await?;
            // A call that fails before its first message has its status in the headers.
            call.note_status(response.headers());
            Ok(response.map(|body| Body::new(RecordedBody { body: CountedBody::new(body, sent), call })))
        }
        .boxed()
    }
}

/// A call that is recorded when it is dropped.
struct Call {
    method: Arc<MethodMetrics>,
    started: Instant,
    timeout: Option<Duration>,
    status: Option<Code>,
}

impl Call {
    fn begin(method: &Arc<MethodMetrics>, headers: &HeaderMap) -> Call {
        method.started.increment(1);
        method.client_requests.count(headers);
        let timeout = headers.get("grpc-timeout").and_then(|value| timeout(value.to_str().ok()?));
        Call { method: Arc::clone(method), started: Instant::now(), timeout, status: None }
    }

    fn note_status(&mut self, headers: &HeaderMap) {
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
fn timeout(value: &str) -> Option<Duration> {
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

/// Response body that ends its call with the status in its trailers.
struct RecordedBody {
    body: CountedBody<Body>,
    call: Call,
}

impl http_body::Body for RecordedBody {
    type Data = Bytes;
    type Error = tonic::Status;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, tonic::Status>>> {
        let frame = ready!(Pin::new(&mut self.body).poll_frame(cx));
        if let Some(Ok(frame)) = &frame
            && let Some(trailers) = frame.trailers_ref()
        {
            self.call.note_status(trailers);
        }
        Poll::Ready(frame)
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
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
    fn knows_the_methods_of_all_client_services_with_their_types() {
        let kind = |service: &str, name: &str| {
            METHODS.iter().find(|method| method.service == service && method.name == name).unwrap().kind
        };
        assert_eq!(kind("etcdserverpb.KV", "Range"), "unary");
        assert_eq!(kind("etcdserverpb.Watch", "Watch"), "bidi_stream");
        assert_eq!(kind("etcdserverpb.Maintenance", "Snapshot"), "server_stream");
        assert_eq!(kind("grpc.health.v1.Health", "Check"), "unary");
        assert!(METHODS.iter().all(|method| method.service != "pintle.peer.Peer"), "as etcd's peers");
    }

    #[test]
    fn parses_the_timeout_of_a_call() {
        assert_eq!(timeout("7S"), Some(Duration::from_secs(7)));
        assert_eq!(timeout("250m"), Some(Duration::from_millis(250)));
        for invalid in ["", "S", "7", "-1S", "7x", "99999999999S", "7\u{e9}"] {
            assert_eq!(timeout(invalid), None, "{invalid:?}");
        }
    }
}

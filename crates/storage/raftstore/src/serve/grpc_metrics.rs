//! Metrics of the gRPC services for clients, with the names and labels that etcd's dashboards and alerts use. All
//! series are created at the start with value 0: a rate needs a value before the first error. Paths that name no method
//! create none.
//!
//! Upstream: the interceptors of go-grpc-middleware's prometheus provider, which etcd installs.

use crate::call_metrics::{Call, MethodMetrics};
use crate::counted_body::CountedBody;
use bytes::Bytes;
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use http::{Request, Response};
use http_body::{Frame, SizeHint};
use metrics::{Counter, counter};
use pintle_wire::METHODS;
use std::collections::HashMap;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use tonic::body::Body;
use tonic::codegen::Service;
use tonic::service::Routes;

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
    fn knows_the_methods_of_all_client_services_with_their_types() {
        let kind = |service: &str, name: &str| {
            METHODS.iter().find(|method| method.service == service && method.name == name).unwrap().kind
        };

        assert_eq!(kind("etcdserverpb.KV", "Range"), "unary");
        assert_eq!(kind("etcdserverpb.KV", "RangeStream"), "server_stream");
        assert_eq!(kind("etcdserverpb.Watch", "Watch"), "bidi_stream");
        assert_eq!(kind("etcdserverpb.Maintenance", "Snapshot"), "server_stream");
        assert_eq!(kind("grpc.health.v1.Health", "Check"), "unary");
        assert!(METHODS.iter().all(|method| method.service != "pintle.peer.Peer"), "as etcd's peers");
    }
}

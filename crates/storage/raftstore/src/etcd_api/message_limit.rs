//! The status of a request above the message limit. tonic rejects it before a service sees it, with OUT_OF_RANGE. Clients
//! of etcd expect grpc-go's RESOURCE_EXHAUSTED, and conclude from its text that the request had no effect.

use futures_util::TryFutureExt;
use futures_util::future::MapOk;
use std::task::{Context, Poll};
use tonic::body::Body;
use tonic::codegen::Service;
use tonic::server::NamedService;
use tonic::{Code, Status};

type Response = http::Response<Body>;

/// gRPC service that rejects oversized requests with etcd's status.
#[derive(Clone, Debug)]
pub(super) struct WithEtcdStatus<S>(pub(super) S);

impl<S: NamedService> NamedService for WithEtcdStatus<S> {
    const NAME: &'static str = S::NAME;
}

impl<S: Service<Request, Response = Response>, Request> Service<Request> for WithEtcdStatus<S> {
    type Response = Response;
    type Error = S::Error;
    type Future = MapOk<S::Future, fn(Response) -> Response>;

    fn poll_ready(&mut self, context: &mut Context<'_>) -> Poll<Result<(), S::Error>> {
        self.0.poll_ready(context)
    }

    fn call(&mut self, request: Request) -> Self::Future {
        self.0.call(request).map_ok(|response| match response.extensions().get().and_then(too_large) {
            Some(status) => status.into_http(),
            None => response,
        })
    }
}

/// The error of a stream of requests, as etcd reports it.
pub(super) fn stream_status(status: Status) -> Status {
    too_large(&status).unwrap_or(status)
}

/// grpc-go's status, if `status` is tonic's for a message above the limit.
fn too_large(status: &Status) -> Option<Status> {
    if status.code() != Code::OutOfRange {
        return None;
    }

    let sizes = status.message().strip_prefix("Error, decoded message length too large: found ")?;
    let (size, limit) = sizes.strip_suffix(" bytes")?.split_once(" bytes, the limit is: ")?;
    Some(Status::resource_exhausted(format!("grpc: received message larger than max ({size} vs. {limit})")))
}

//! What responds on the peer URLs: the running member or, while its start waits, a rejection with its introduction.
//!
//! A successful response would make probes, also those of earlier releases, count a waiting member as healthy. Only a
//! survey looks into the rejection.

use super::server::{self, RunningService};
use crate::node::Node;
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use http::{Request, Response};
use parking_lot::RwLock;
use pintle_wire::pintle::peer::IntroduceResponse;
use prost::Message;
use std::convert::Infallible;
use std::sync::Arc;
use std::task::{Context, Poll};
use tonic::body::Body;
use tonic::codegen::Service;
use tonic::server::NamedService;
use tonic::service::Routes;
use tonic::{Code, Status};

/// Responds to other members for the whole life of a process. Its clones change together.
#[derive(Clone)]
pub struct Responder(Arc<RwLock<Phase>>);

#[derive(Clone)]
enum Phase {
    Waiting(Status),
    Running(RunningService),
}

impl Responder {
    /// Rejects all requests from now on, with the [introduction](crate::node::StartError::introduction) of a start that waits.
    pub fn reject(&self, introduction: Option<&IntroduceResponse>) {
        *self.0.write() = Phase::Waiting(rejection(introduction));
    }

    /// Passes all requests to `node` from now on.
    pub fn pass_to(&self, node: Node) {
        *self.0.write() = Phase::Running(server::service(node));
    }

    /// Returns the services to serve on the peer URLs.
    pub fn routes(&self) -> Routes {
        Routes::new(self.clone())
    }
}

impl Default for Responder {
    fn default() -> Responder {
        Responder(Arc::new(RwLock::new(Phase::Waiting(rejection(None)))))
    }
}

impl std::fmt::Debug for Responder {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Responder").finish_non_exhaustive()
    }
}

impl NamedService for Responder {
    const NAME: &'static str = RunningService::NAME;
}

impl Service<Request<Body>> for Responder {
    type Response = Response<Body>;
    type Error = Infallible;
    type Future = BoxFuture<'static, Result<Response<Body>, Infallible>>;

    /// Generated gRPC services are always ready.
    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: Request<Body>) -> Self::Future {
        let phase = self.0.read().clone();
        match phase {
            Phase::Waiting(status) => std::future::ready(Ok(status.into_http())).boxed(),
            Phase::Running(mut service) => service.call(request),
        }
    }
}

fn rejection(introduction: Option<&IntroduceResponse>) -> Status {
    let details = introduction.map(Message::encode_to_vec).unwrap_or_default();
    Status::with_details(Code::Aborted, "it can't start yet, and its log says why", details.into())
}

/// The introduction in the rejection of a waiting member; `None` for any other status.
pub(super) fn introduction_in(status: &Status) -> Option<IntroduceResponse> {
    let introduction = IntroduceResponse::decode(status.details()).ok()?;
    introduction.log.as_ref()?.awaits_log.then_some(introduction)
}

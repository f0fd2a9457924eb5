//! The response of a member that can't serve a call: the one after which etcd's Go client tries another member. Which
//! one that is depends on the method. `docs/reference/etcd-api.md` has the table.
//!
//! Upstream: clientv3.isSafeRetry, clientv3.isHaltErr, etcd3.store.streamChunks

use super::caused_by;
use crate::etcd_api::Service;
use crate::etcd_api::interceptor::HAS_LEADER;
use crate::node::NodeError;
use futures_util::future::BoxFuture;
use futures_util::{FutureExt, TryFutureExt};
use std::error::Error as _;
use std::sync::Arc;
use std::task::{Context, Poll};
use tonic::body::Body;
use tonic::server::NamedService;
use tonic::{Code, Status, codegen};

type Request = http::Request<Body>;
type Response = http::Response<Body>;

/// With the code `Unavailable`, the Go client takes this text for its own, and repeats any unary call.
const NO_CONNECTION: &str = "there is no connection available";

/// How the Go client treats the errors of a method.
#[derive(Clone, Copy, Debug)]
enum Method {
    /// It repeats the call after the code `Unavailable`, and after the error of a learner.
    Repeatable,
    /// It repeats the call after the error of a learner.
    NonRepeatable,
    /// A non-repeatable call that also precedes each stream. The client gives the stream up after any other code than
    /// `Unavailable`.
    Login,
    /// It never repeats the stream. After `Unimplemented`, kube-apiserver sends a `Range` in its place.
    RangeStream,
}

impl Method {
    fn of(path: &str) -> Method {
        match path.rsplit('/').next() {
            Some("Range" | "MemberList" | "UserGet" | "UserList" | "RoleGet" | "RoleList") => {
                Method::Repeatable
            }
            Some("Authenticate") => Method::Login,
            Some("RangeStream") => Method::RangeStream,
            _ => Method::NonRepeatable,
        }
    }
}

/// The KV, Cluster or Auth service, with the responses of this module. The Go client repeats all unary calls of the Lease
/// service as they are, and those of the Maintenance service that are not meant for one member.
#[derive(Clone, Debug)]
pub(in crate::etcd_api) struct WithFailover<S> {
    inner: S,
    service: Arc<Service>,
}

impl<S> WithFailover<S> {
    pub(in crate::etcd_api) fn new(inner: S, service: &Arc<Service>) -> WithFailover<S> {
        WithFailover { inner, service: Arc::clone(service) }
    }
}

impl<S: NamedService> NamedService for WithFailover<S> {
    const NAME: &'static str = S::NAME;
}

impl<S> codegen::Service<Request> for WithFailover<S>
where
    S: codegen::Service<Request, Response = Response>,
    S::Future: Send + 'static,
{
    type Response = Response;
    type Error = S::Error;
    type Future = BoxFuture<'static, Result<Response, S::Error>>;

    fn poll_ready(&mut self, context: &mut Context<'_>) -> Poll<Result<(), S::Error>> {
        self.inner.poll_ready(context)
    }

    fn call(&mut self, request: Request) -> Self::Future {
        let method = Method::of(request.uri().path());
        let wants_leader = request.headers().get(HAS_LEADER).is_some_and(|value| value == "true");
        let service = Arc::clone(&self.service);

        let replace_status = move |response: Response| {
            let status = response.extensions().get::<Status>();
            match status.and_then(|status| service.replacement(status, method, wants_leader)) {
                Some(replacement) => replacement.into_http(),
                None => response,
            }
        };
        self.inner.call(request).map_ok(replace_status).boxed()
    }
}

impl Service {
    /// The status to send in place of `status`, if the client would otherwise give up a call that another member can serve.
    fn replacement(&self, status: &Status, method: Method, wants_leader: bool) -> Option<Status> {
        let error = status.source()?.downcast_ref::<NodeError>().filter(|error| error.is_local())?;
        let is_unavailable = status.code() == Code::Unavailable;

        match method {
            Method::Login if wants_leader && self.is_without_leader(error) => None,
            Method::Login => Some(Status::unavailable(NO_CONNECTION)),
            _ if !self.node.has_other_members() => None,
            Method::RangeStream => Some(Status::unimplemented(format!(
                "pintle: the member {}; use Range, or another member",
                self.obstacle()
            ))),
            Method::Repeatable if is_unavailable => None,
            // A client that requires a leader waits for one by itself.
            Method::NonRepeatable if is_unavailable && wants_leader => None,
            Method::Repeatable | Method::NonRepeatable => Some(NodeError::NotServing.into()),
        }
    }

    /// The status that ends a watch or keep-alive stream. The Go client opens the stream again after the code
    /// `Unavailable`, unless the text is `no leader`. A client that requires a leader has asked for that one.
    pub(in crate::etcd_api) fn resumable(&self, error: NodeError, wants_leader: bool) -> Status {
        if !error.is_local() || (wants_leader && self.is_without_leader(&error)) {
            return error.into();
        }
        caused_by(Status::unavailable(format!("pintle: the member {}", self.obstacle())), error)
    }

    /// Whether `error` is `no leader`, and the client must get that error.
    fn is_without_leader(&self, error: &NodeError) -> bool {
        *error == NodeError::NO_LEADER
            && match self.obstacle() {
                // The whole cluster may have none.
                Obstacle::NoLeader => true,
                // A client that still comes back has no other endpoint. It would reopen its watches for ever, in silence.
                Obstacle::Lagging => self.node.is_long_without_leader(),
                Obstacle::Frozen | Obstacle::Starting | Obstacle::Learner => false,
            }
    }

    fn obstacle(&self) -> Obstacle {
        let node = &self.node;
        if node.is_frozen() {
            Obstacle::Frozen
        } else if node.is_starting() || !node.is_in_raft() {
            Obstacle::Starting
        } else if node.is_learner() {
            Obstacle::Learner
        } else if node.is_lagging() || node.has_leader() {
            Obstacle::Lagging
        } else {
            Obstacle::NoLeader
        }
    }
}

/// Why a member has not served a call.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
enum Obstacle {
    #[error("has left the cluster")]
    Frozen,
    #[error("is starting")]
    Starting,
    #[error("is a learner")]
    Learner,
    #[error("does not keep up with its leader")]
    Lagging,
    #[error("has lost its leader")]
    NoLeader,
}

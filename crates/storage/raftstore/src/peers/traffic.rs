//! Counts the traffic with other members, in both directions of a connection. The labels are etcd's: member IDs in
//! hexadecimal.

use super::credentials;
use crate::counted_body::CountedBody;
use crate::node::Node;
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use http::{Request, Response};
use metrics::{Counter, counter};
use parking_lot::Mutex;
use std::collections::HashMap;
use std::convert::Infallible;
use std::sync::Arc;
use std::task::{Context, Poll};
use tonic::body::Body;
use tonic::codegen::Service;
use tonic::server::NamedService;

/// Counters of the traffic with one member.
#[derive(Clone, Debug)]
pub(super) struct PeerTraffic {
    sent: Counter,
    received: Counter,
    /// Requests that were not delivered.
    pub(super) failures: Counter,
}

impl PeerTraffic {
    pub(super) fn new(member: u64) -> PeerTraffic {
        let member = format!("{member:x}");
        PeerTraffic {
            sent: counter!("etcd_network_peer_sent_bytes_total", "To" => member.clone()),
            received: counter!("etcd_network_peer_received_bytes_total", "From" => member.clone()),
            failures: counter!("etcd_network_peer_sent_failures_total", "To" => member),
        }
    }
}

/// Connection to a member that counts the traffic.
#[derive(Clone)]
pub(super) struct CountedTransport<T> {
    pub(super) transport: T,
    pub(super) traffic: PeerTraffic,
}

impl<T, B> Service<Request<Body>> for CountedTransport<T>
where
    T: Service<Request<Body>, Response = Response<B>>,
    T::Future: Send + 'static,
{
    type Response = Response<CountedBody<B>>;
    type Error = T::Error;
    type Future = BoxFuture<'static, Result<Self::Response, T::Error>>;

    fn poll_ready(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), T::Error>> {
        self.transport.poll_ready(cx)
    }

    fn call(&mut self, request: Request<Body>) -> Self::Future {
        let PeerTraffic { sent, received, .. } = self.traffic.clone();
        let response = self.transport.call(request.map(|body| Body::new(CountedBody::new(body, sent))));
        let counted = |response: Response<B>| response.map(|body| CountedBody::new(body, received));
        response.map(|response| response.map(counted)).boxed()
    }
}

/// Service for other members that counts the traffic by sender.
#[derive(Clone)]
pub(super) struct CountedService<S> {
    service: S,
    node: Node,
    senders: Arc<Mutex<HashMap<u64, PeerTraffic>>>,
}

impl<S> CountedService<S> {
    pub(super) fn new(service: S, node: Node) -> CountedService<S> {
        CountedService { service, node, senders: Arc::default() }
    }

    /// Counters of a sender. `None` if it is not a member: anybody can send any ID.
    fn traffic(&self, sender: u64) -> Option<PeerTraffic> {
        let mut senders = self.senders.lock();
        if let Some(known) = senders.get(&sender) {
            return Some(known.clone());
        }
        if !self.node.has_member(sender) {
            return None;
        }

        let traffic = PeerTraffic::new(sender);
        senders.insert(sender, traffic.clone());
        Some(traffic)
    }
}

impl<S: NamedService> NamedService for CountedService<S> {
    const NAME: &'static str = S::NAME;
}

impl<S> Service<Request<Body>> for CountedService<S>
where
    S: Service<Request<Body>, Response = Response<Body>, Error = Infallible>,
    S::Future: Send + 'static,
{
    type Response = Response<Body>;
    type Error = Infallible;
    type Future = BoxFuture<'static, Result<Response<Body>, Infallible>>;

    fn poll_ready(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        self.service.poll_ready(cx)
    }

    fn call(&mut self, request: Request<Body>) -> Self::Future {
        let sender = credentials::sender(request.headers());
        let Some(PeerTraffic { sent, received, .. }) = sender.and_then(|sender| self.traffic(sender)) else {
            return self.service.call(request).boxed();
        };

        let response = self.service.call(request.map(|body| Body::new(CountedBody::new(body, received))));
        let counted = |response: Response<Body>| response.map(|body| Body::new(CountedBody::new(body, sent)));
        response.map(|response| response.map(counted)).boxed()
    }
}

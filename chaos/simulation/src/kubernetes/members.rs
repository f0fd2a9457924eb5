//! etcd's gRPC API of the storage members on simulated sockets, and the storage client of an API server.

use super::valve::Valve;
use crate::network::{Address, Network, Socket, Sockets};
use crate::simulation::HOSTS;
use futures_util::future::BoxFuture;
use futures_util::{FutureExt, TryStreamExt};
use http_body_util::{BodyStream, StreamBody};
use hyper::body::Incoming;
use hyper::server::conn::http2;
use hyper::service::service_fn;
use hyper_util::rt::{TokioExecutor, TokioIo};
use parking_lot::Mutex;
use pintle_raftstore::etcd_api;
use pintle_raftstore::node::Node;
use pintle_storage::dial::{self, Connector, Endpoint, EndpointTarget};
use pintle_storage::etcd::{Etcd, Options};
use std::convert::Infallible;
use std::io;
use std::ops::Range;
use std::sync::Arc;
use tonic::body::Body;
use tonic::codegen::Service;

/// Addresses that storage members can have.
pub(super) const NODES: Range<Address> = 0..HOSTS;
/// Host names in the endpoints of the API servers.
const NAMES: [&str; 3] = ["storage-a", "storage-b", "storage-c"];

/// DNS for [`NAMES`]. When a member is replaced, the new one takes its name.
#[derive(Clone, Debug)]
pub(super) struct MemberNames(Arc<Mutex<[Address; 3]>>);

impl MemberNames {
    pub(super) fn new() -> MemberNames {
        MemberNames(Arc::new(Mutex::new([0, 1, 2])))
    }

    fn resolve(&self, host: &str, net: &Network) -> Option<Address> {
        let index = NAMES.iter().position(|name| *name == host)?;
        let mut addresses = self.0.lock();

        if net.up(addresses[index]).is_none()
            && let Some(unnamed) =
                NODES.into_iter().find(|at| !addresses.contains(at) && net.up(*at).is_some())
        {
            addresses[index] = unnamed;
        }
        Some(addresses[index])
    }
}

/// Connects one API server to the members.
#[derive(Clone, Debug)]
pub(super) struct MemberConnector {
    pub(super) from: Address,
    pub(super) net: Network,
    pub(super) sockets: Sockets,
    pub(super) names: MemberNames,
    /// The responses of its watches pass through it.
    pub(super) watches: Valve,
}

impl MemberConnector {
    /// A client with the options of `pintle apiserver`. Must be called in a runtime.
    pub(super) fn client(&self, prefix: &str) -> Etcd {
        self.client_of(&NAMES, prefix)
    }

    /// A client of the first member alone. A cluster may have no other, and a client of all names would not write to it while it is empty.
    pub(super) fn client_of_founder(&self, prefix: &str) -> Etcd {
        self.client_of(&NAMES[..1], prefix)
    }

    fn client_of(&self, names: &[&str], prefix: &str) -> Etcd {
        let mut options = Options::new(names.iter().map(|name| format!("http://{name}:2379")));
        options.verify_continuity = true;
        options.probe_key = format!("{prefix}health").into();
        options.watches_per_stream = 1;

        Etcd::with_connector(options, Arc::new(self.clone())).expect("the endpoints are valid")
    }

    fn open(&self, endpoint: &Endpoint) -> Option<Socket> {
        let EndpointTarget::Tcp { host, .. } = &endpoint.target else { return None };
        let address = self.names.resolve(host, &self.net)?;
        let member = self.net.up(address)?;

        let pair = self.sockets.open(self.from, address);
        member.runtime.spawn(serve(member.node, pair.server, self.watches.clone()));
        Some(pair.client)
    }
}

impl Connector for MemberConnector {
    fn connect<'a>(&'a self, endpoint: &'a Endpoint) -> BoxFuture<'a, io::Result<Box<dyn dial::Socket>>> {
        async move {
            let socket = self.open(endpoint).ok_or(io::ErrorKind::ConnectionRefused)?;
            Ok(Box::new(socket) as Box<dyn dial::Socket>)
        }
        .boxed()
    }
}

/// Serves one connection.
async fn serve(node: Node, socket: Socket, watches: Valve) {
    let routes = etcd_api::routes(node, etcd_api::Options::default()).prepare();
    let service = service_fn(move |request: http::Request<Incoming>| {
        let is_watch = request.uri().path().ends_with("/Watch");
        let watches = watches.clone();
        let responding = routes.clone().call(request);

        async move {
            let Ok(response) = responding.await;
            let response = if is_watch { response.map(|body| through(&watches, body)) } else { response };
            Ok::<_, Infallible>(response)
        }
    });

    let mut builder = http2::Builder::new(TokioExecutor::new());
    // As in `raftstore::serve`: requests that were cancelled during a partition all arrive at once.
    builder.max_concurrent_streams(None).max_pending_accept_reset_streams(10_000);
    if let Err(error) = builder.serve_connection(TokioIo::new(socket), service).await {
        tracing::debug!(%error, "connection of an API server ended");
    }
}

fn through(valve: &Valve, body: Body) -> Body {
    let frames = BodyStream::new(body).map_err(io::Error::other);
    Body::new(StreamBody::new(valve.pass(frames)))
}

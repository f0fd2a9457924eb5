//! The address of a server, its upgraded connections, and its clients.

use super::Server;
use futures_util::future::BoxFuture;
use pintle_meta::{Status, Value};
use pintle_resources::ResourceEndpoint;
use pintle_transport::{Kubelets, MovableConnections, UpgradedConnections};
use std::net::SocketAddr;
use std::sync::Arc;

/// Where a server listens, and how it reaches nodes and itself.
pub struct Network {
    /// Listening address. With port 0 in the settings, this has the port that was chosen.
    pub address: SocketAddr,
    /// Client for the logs, streams and proxies of nodes.
    pub kubelets: Kubelets,
    /// Client connections that were upgraded to another protocol.
    pub upgraded_connections: UpgradedConnections,
    /// Client connections that can be handed over to other servers.
    pub movable_connections: MovableConnections,
    /// Client of the server itself.
    pub loopback: &'static dyn LoopbackClient,
}

/// Client of the server itself: its writes go through the same stages as those of clients. Stages of a write
/// use it for other objects that they need, such as the IPAddress of a Service.
///
/// Upstream: genericapiserver.Config.LoopbackClientConfig
pub trait LoopbackClient: std::fmt::Debug + Send + Sync {
    /// Creates an object.
    fn create<'a>(
        &self,
        server: &'a Arc<Server>,
        endpoint: &'a ResourceEndpoint,
        object: Value,
    ) -> BoxFuture<'a, Result<Value, Status>>;

    /// The object with the name and namespace of `named`, read from storage.
    fn get<'a>(
        &self,
        server: &'a Arc<Server>,
        endpoint: &'a ResourceEndpoint,
        named: &'a Value,
    ) -> BoxFuture<'a, Result<Option<Value>, Status>>;

    /// Deletes the object with this UID, if it still exists.
    fn delete<'a>(
        &self,
        server: &'a Arc<Server>,
        endpoint: &'a ResourceEndpoint,
        object: &'a Value,
    ) -> BoxFuture<'a, Result<(), Status>>;
}

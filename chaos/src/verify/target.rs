//! The cluster under test. It is identified before the first write, so that a wrong address or credential ends
//! the run at once.

use super::Error;
use super::args::Args;
use super::terminal;
use crate::https;
use bytes::Bytes;
use futures_util::TryStreamExt;
use http::Request;
use pintle_guarantees::{Connection, Guarantee};
use pintle_meta::Value;
use pintle_meta::time::Time;
use pintle_sources::Sources;
use pintle_transport::ApiEndpoint;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{sleep, timeout};

/// Number of times that each of the first requests is tried.
const ATTEMPTS: usize = 4;
const RETRY_PAUSE: Duration = Duration::from_millis(500);
/// Time for a response, besides that for the connection.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(6);
/// Maximum size of a response, in bytes.
const RESPONSE_MAX: usize = 1 << 20;
const LEASES: &str = "/apis/coordination.k8s.io/v1/namespaces/kube-system/leases";

/// API servers of one cluster.
#[derive(Clone, Debug)]
pub(super) struct Target {
    /// Name of the kubeconfig's context.
    pub(super) context: String,
    pub(super) servers: Vec<Server>,
    pub(super) product: Product,
    /// Time just before the load.
    pub(super) connected: Time,
}

/// What the cluster runs, which decides on the guarantees that it must give.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Product {
    /// At least one API server is not Pintle.
    Kubernetes,
    /// Pintle, with kube-controller-manager or without controllers.
    Pintle,
    /// Pintle with its own controllers.
    PintleWithControllers,
}

/// API server, or a load balancer in front of several.
#[derive(Clone, Debug)]
pub(super) struct Server {
    pub(super) url: String,
    /// Its `gitVersion`.
    pub(super) version: String,
    /// UID of the namespace `default`, which identifies the cluster.
    cluster_id: String,
    pub(super) connection: Arc<dyn Connection>,
}

impl Target {
    /// Connects to each server. It only reads.
    pub(super) async fn connect(args: &Args) -> Result<Target, Error> {
        let connect_timeout = https::connect_timeout(args.request_timeout);
        let endpoint = ApiEndpoint::load(&args.kubeconfig(), connect_timeout)?;

        let mut servers = Vec::new();
        for url in &args.servers {
            servers.push(Server::connect(endpoint.with_server(url)?, connect_timeout).await?);
        }
        if servers.is_empty() {
            servers.push(Server::connect(endpoint.clone(), connect_timeout).await?);
            if args.context.is_none() {
                add_siblings(&mut servers, &endpoint, connect_timeout).await;
            }
        }

        let first = &servers[0];
        if let Some(other) = servers.iter().find(|server| server.cluster_id != first.cluster_id) {
            return Err(Error::DifferentClusters { first: first.url.clone(), other: other.url.clone() });
        }

        let product = Product::identify(&servers, connect_timeout).await?;
        let context = endpoint.context().unwrap_or_default().to_owned();
        Ok(Target { context, servers, product, connected: Time::from_unix(Sources.unix_seconds()) })
    }
}

/// Adds the other servers of the same cluster that the kubeconfig has. Nobody has asked for them, so they may be down.
async fn add_siblings(servers: &mut Vec<Server>, endpoint: &ApiEndpoint, connect_timeout: Duration) {
    for url in endpoint.siblings() {
        let connect = async {
            let server = Server::connect(endpoint.with_server(url)?, connect_timeout).await?;
            if server.cluster_id != servers[0].cluster_id {
                return Err(Error::DifferentClusters { first: servers[0].url.clone(), other: server.url });
            }
            Ok(server)
        };
        match connect.await {
            Ok(server) if servers.iter().any(|known| known.url == server.url) => {}
            Ok(server) => servers.push(server),
            Err(error) => {
                terminal::note(&format!("warning: another server of the kubeconfig is not tested: {error}"))
            }
        }
    }
}

impl Product {
    /// Whether a violation of the guarantee fails the cluster.
    pub(super) fn promises(self, guarantee: Guarantee) -> bool {
        match self {
            Product::Kubernetes => !guarantee.is_only_pintles(),
            Product::Pintle => !guarantee.needs_pintles_controllers(),
            Product::PintleWithControllers => true,
        }
    }

    async fn identify(servers: &[Server], connect_timeout: Duration) -> Result<Product, Error> {
        if !servers.iter().all(|server| server.version.ends_with("+pintle")) {
            return Ok(Product::Kubernetes);
        }

        // Pintle's controllers stop whenever a controller manager renews its Lease, which may begin during the run.
        let has_own_controllers = servers[0].has_lease("pintle-controllers", connect_timeout).await?;
        let has_controller_manager = servers[0].has_lease("kube-controller-manager", connect_timeout).await?;
        if has_own_controllers && !has_controller_manager {
            return Ok(Product::PintleWithControllers);
        }
        Ok(Product::Pintle)
    }
}

impl Server {
    async fn connect(endpoint: ApiEndpoint, connect_timeout: Duration) -> Result<Server, Error> {
        let url = endpoint.url().to_owned();
        let connection = https::client(endpoint, connect_timeout).await?;
        let unusable = |reason| Error::Unusable { url: url.clone(), reason };
        let limit = connect_timeout + RESPONSE_TIMEOUT;

        let namespace =
            get_with_retries(&connection, "/api/v1/namespaces/default", limit).await.map_err(unusable)?;
        let version = get_with_retries(&connection, "/version", limit).await.map_err(unusable)?;
        Ok(Server {
            url,
            version: version.text_at(&["gitVersion"]).to_owned(),
            cluster_id: namespace.text_at(&["metadata", "uid"]).to_owned(),
            connection: Arc::new(connection),
        })
    }

    async fn has_lease(&self, name: &str, connect_timeout: Duration) -> Result<bool, Error> {
        let path = format!("{LEASES}?fieldSelector=metadata.name%3D{name}");
        let list = get_with_retries(&*self.connection, &path, connect_timeout + RESPONSE_TIMEOUT).await;
        let list = list.map_err(|reason| Error::Unusable { url: self.url.clone(), reason })?;

        Ok(!list.items_at(&["items"]).is_empty())
    }
}

async fn get_with_retries(connection: &dyn Connection, path: &str, limit: Duration) -> Result<Value, String> {
    let attempt = async || {
        let result = timeout(limit, get(connection, path)).await;
        result.unwrap_or_else(|_late| Err("no response in time".to_owned()))
    };

    for _ in 1..ATTEMPTS {
        if let Ok(document) = attempt().await {
            return Ok(document);
        }
        sleep(RETRY_PAUSE).await;
    }
    attempt().await
}

async fn get(connection: &dyn Connection, path: &str) -> Result<Value, String> {
    let request = Request::get(path).body(Bytes::new()).map_err(|error| error.to_string())?;
    let response = connection.send(request).await.map_err(|error| error.to_string())?;
    let (head, mut chunks) = response.into_parts();

    let mut body = Vec::new();
    while let Some(chunk) = chunks.try_next().await.map_err(|error| error.to_string())? {
        body.extend_from_slice(&chunk);
        if body.len() > RESPONSE_MAX {
            return Err(format!("GET {path}: the response is too large"));
        }
    }

    let document = pintle_meta::value::parse(&body);
    if !head.status.is_success() {
        let status = document.unwrap_or_default();
        return Err(format!("GET {path}: {} {}", head.status, status.text_at(&["message"])));
    }
    document.map_err(|_| format!("GET {path}: the response is not JSON"))
}

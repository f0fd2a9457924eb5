//! etcd's v3 API of a member: converts gRPC messages and errors. [`Node`] implements the semantics.
//!
//! ```text
//! interceptor                                     who the client is, and whether this member serves it
//! kv  watch  lease  cluster  maintenance  auth    one file for each of etcd's services; `auth` also has our tenants,
//!                                                 and `maintenance` the gRPC health checks
//! batch  history                                  our extensions for API servers; `kv` has that for scans
//! status  message_limit                           errors as gRPC status
//! ```

mod auth;
mod batch;
mod cluster;
mod history;
mod interceptor;
mod kv;
mod lease;
mod maintenance;
mod message_limit;
mod snapshot;
mod status;
mod watch;

use crate::node::Node;
use message_limit::WithEtcdStatus;
use pintle_wire::etcdserverpb::auth_server::AuthServer;
use pintle_wire::etcdserverpb::cluster_server::ClusterServer;
use pintle_wire::etcdserverpb::kv_server::KvServer;
use pintle_wire::etcdserverpb::lease_server::LeaseServer;
use pintle_wire::etcdserverpb::maintenance_server::MaintenanceServer;
use pintle_wire::etcdserverpb::watch_server::WatchServer;
use pintle_wire::grpc::health::health_server::HealthServer;
use pintle_wire::pintle::batch::batch_server::BatchServer;
use pintle_wire::pintle::history::history_server::HistoryServer;
use pintle_wire::pintle::scan::scan_server::ScanServer;
use pintle_wire::pintle::tenants::tenants_server::TenantsServer;
use status::failover::WithFailover;
use std::sync::Arc;
use std::time::Duration;
use tonic::service::Routes;

/// Metadata of a `Defragment` request that also asks to remove the earlier log and snapshots. The response repeats it,
/// because etcd ignores it.
pub const PURGE_LOG: &str = "pintle-purge-log";
/// Metadata of a `Defragment` request that also asks to delete the member's history. The response has it with the value
/// `true` then. The value is `false` if only the log was purged, and the history still has old values.
pub const PURGE_HISTORY: &str = "pintle-purge-history";

/// Metadata of a `Status` response: the cluster version in use.
pub const CLUSTER_VERSION: &str = "pintle-cluster-version";
/// Metadata of a `Status` response: the newest cluster version that this member agrees to.
pub const MAX_CLUSTER_VERSION: &str = "pintle-max-cluster-version";

/// Extra size allowed for a message around its request, as in etcd.
const OVERHEAD: usize = 512 << 10;
/// Maximum size of a response in bytes. A range can have many keys.
const RESPONSE_MAX: usize = i32::MAX as usize;

/// Options of the services.
#[derive(Clone, Debug)]
pub struct Options {
    /// Interval between progress notifications of a watch without events.
    pub progress_interval: Duration,
    /// Whether the Common Name of a client's certificate is its user, as with etcd's `--client-cert-auth`.
    pub has_certificate_users: bool,
    /// Time after which an unused token expires.
    pub token_ttl: Duration,
    /// Cost of the hashes of new passwords, from 4 to 31.
    pub bcrypt_cost: u32,
    /// Why the holder of a client certificate could act as a member at the peer URLs, if it could.
    pub open_peer_urls: Option<&'static str>,
    /// Why authentication must not be enabled, with the way out.
    pub auth_refusal: Option<Arc<str>>,
    /// The Common Names that the peer URLs accept. No tenant may have one of them.
    pub peer_names: Arc<[String]>,
}

impl Default for Options {
    fn default() -> Options {
        Options {
            progress_interval: Duration::from_secs(10 * 60),
            has_certificate_users: false,
            token_ttl: Duration::from_secs(5 * 60),
            bcrypt_cost: 10,
            open_peer_urls: None,
            auth_refusal: None,
            peer_names: Arc::default(),
        }
    }
}

/// gRPC services of one member.
#[derive(Clone, Debug)]
struct Service {
    /// Acts for an anonymous client. [`Service::admit`] returns the node for the client of a request.
    node: Node,
    options: Options,
}

/// Returns etcd's services for `node`, to serve on the client URLs.
pub fn routes(node: Node, options: Options) -> Routes {
    let message_max = node.limits().request_bytes + OVERHEAD;
    let service = Arc::new(Service { node: node.without_rights(), options });

    Routes::new(WithEtcdStatus(WithFailover::new(
        KvServer::from_arc(Arc::clone(&service))
            .max_decoding_message_size(message_max)
            .max_encoding_message_size(RESPONSE_MAX),
        &service,
    )))
    .add_service(
        WatchServer::from_arc(Arc::clone(&service))
            .max_decoding_message_size(message_max)
            .max_encoding_message_size(RESPONSE_MAX),
    )
    .add_service(WithEtcdStatus(LeaseServer::from_arc(Arc::clone(&service))))
    .add_service(WithEtcdStatus(WithFailover::new(ClusterServer::from_arc(Arc::clone(&service)), &service)))
    .add_service(WithEtcdStatus(WithFailover::new(AuthServer::from_arc(Arc::clone(&service)), &service)))
    .add_service(TenantsServer::from_arc(Arc::clone(&service)))
    .add_service(HistoryServer::from_arc(Arc::clone(&service)))
    .add_service(HealthServer::from_arc(Arc::clone(&service)))
    .add_service(WithEtcdStatus(MaintenanceServer::from_arc(Arc::clone(&service))))
    .add_service(
        BatchServer::from_arc(Arc::clone(&service))
            .max_decoding_message_size(batch::REQUEST_MAX)
            .max_encoding_message_size(RESPONSE_MAX),
    )
    .add_service(ScanServer::from_arc(service).max_encoding_message_size(RESPONSE_MAX))
}

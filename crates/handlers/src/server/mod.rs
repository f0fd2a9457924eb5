//! `Server`: the state that all requests share. Built once; only the parts with their own locks change.

mod access;
mod apis;
mod flows;
mod lifecycle;
mod monitoring;
mod network;
mod storage;

pub use access::AccessControl;
pub use apis::Apis;
pub use flows::Flows;
pub(crate) use lifecycle::OpenWatch;
pub use lifecycle::{Lifecycle, ShutdownSignals, StartHook};
pub use monitoring::Monitoring;
pub(crate) use monitoring::{CommitTimes, FailingChecks, InFlightGuard, record_health_check};
pub(crate) use network::LoopbackClient;
pub use network::Network;
pub use storage::{History, KeyCheck, ServerStorage, StorageHealth};

use pintle_config::Config;
use pintle_meta::{GroupResource, Status};
use pintle_sources::Sources;
use pintle_watchcache::Freshness;
use std::net::SocketAddr;
use tokio::sync::Notify;
use tokio_util::task::TaskTracker;

/// State of one API server, which its requests and background loops share. No part starts a loop.
pub struct Server {
    /// Settings from the command line. They never change.
    pub config: Config,
    /// Clock, UUIDs and random numbers.
    pub sources: Sources,
    /// Authentication, authorization, admission and audit.
    pub access: AccessControl,
    /// How requests share seats, CPU time and memory.
    pub flows: Flows,
    /// Storage clusters and their watch cache.
    pub storage: ServerStorage,
    /// Served resources, CRDs and extension API servers.
    pub apis: Apis,
    /// Listening address, and the clients of kubelets and of the server itself.
    pub network: Network,
    /// ClusterIPs and node ports that are not needed any more.
    pub allocations: Allocations,
    /// Start hooks and shutdown.
    pub lifecycle: Lifecycle,
    /// Metrics and traces.
    pub monitoring: Monitoring,
}

/// Release and repair of ClusterIPs and node ports.
#[derive(Default)]
pub struct Allocations {
    /// Tasks that release allocations that writes did not need. The server waits for them before it stops.
    pub releases: TaskTracker,
    /// Notified when a ClusterIP or node port may have leaked, so that the next repair runs earlier.
    pub possible_leak: Notify,
}

impl Server {
    /// Names in the encryption configuration that match no built-in resource and no CRD.
    ///
    /// # Errors
    /// If the watch cache is not loaded.
    pub async fn unmatched_encrypted_resources(&self) -> Result<Vec<GroupResource>, Status> {
        let crds = self.apis.crds.cached().list_with_unreadable(Freshness::Any).await?;
        Ok(self.storage.encryption.unmatched_resources(crds.iter().map(|crd| crd.name())))
    }

    /// Address that is published to clients.
    pub fn advertised_address(&self) -> SocketAddr {
        SocketAddr::new(self.config.advertise_address, self.network.address.port())
    }

    /// Whether all bootstrap objects exist.
    pub fn is_bootstrapped(&self) -> bool {
        self.lifecycle.start_hooks.has_passed(StartHook::BootstrapObjects)
    }
}

impl std::fmt::Debug for Server {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Server").finish_non_exhaustive()
    }
}

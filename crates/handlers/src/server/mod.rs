//! `Server`: the state that all requests share. Built once; only the parts with their own locks change.

mod key_checks;
pub mod key_prefixes;
mod lifecycle;
mod monitoring;
mod shared_leases;
mod start_hooks;
mod watch_termination;

pub use key_checks::{KeyCheck, KeyChecks};
pub use lifecycle::ShutdownSignals;
pub use monitoring::ServerMetrics;
pub(crate) use monitoring::{CommitTimes, InFlightGuard, record_health_check};
pub(crate) use shared_leases::SharedLeases;
pub use start_hooks::StartHook;
pub(crate) use start_hooks::StartHooks;
pub(crate) use watch_termination::{OpenWatch, WatchTermination};

use futures_util::future::BoxFuture;
use parking_lot::{Mutex, RwLock};
use pintle_admission::Admission;
use pintle_audit::Audit;
use pintle_auth::{Authentication, Authorization, LastModes, Rbac};
use pintle_config::Config;
use pintle_context::{OpenWatches, RecentRequests, Traces};
use pintle_encryption::Encryption;
use pintle_flowcontrol::accounts::Accounts;
use pintle_flowcontrol::cpu::CpuScheduler;
use pintle_flowcontrol::memory::MemoryBudget;
use pintle_flowcontrol::priority::{FlowControl, Mode};
use pintle_meta::{GroupResource, Status, Value};
use pintle_resources::{Aggregation, ClusterServices, Conversions, Crds, ResourceEndpoint, ServedResources};
use pintle_sources::Sources;
use pintle_storage::{ClusterIndex, StorageClusters};
use pintle_transport::{Kubelets, UpgradedConnections};
use pintle_watchcache::{Freshness, WatchCache};
use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::sync::Arc;
use tokio::sync::{Notify, watch};
use tokio::time::Instant;
use tokio_util::task::TaskTracker;

/// State of one API server, which its requests and background loops share.
pub struct Server {
    /// Settings from the command line. They never change.
    pub config: Config,
    /// Clock, UUIDs and random numbers.
    pub sources: Sources,
    /// Accepted credentials.
    pub authentication: Authentication,
    /// Authorizers, in order.
    pub authorization: Arc<Authorization>,
    /// Modes of impersonation that clients used last.
    pub impersonation_modes: LastModes,
    /// Flows, seats and queues.
    pub flow_control: FlowControl,
    /// Roles and bindings, also if no authorizer uses them: writes of them are checked.
    pub rbac: Rbac,
    /// Audit policy, and the backends that get the events.
    pub audit: Audit,
    /// Enabled admission plugins, with policies and webhooks.
    pub admission: Admission,
    /// Target of all writes. Reads go to `cache`.
    pub storage: StorageClusters,
    /// Watch cache of all storage clusters.
    pub cache: Arc<WatchCache>,
    /// CustomResourceDefinitions, and how far the served resources are synced with them.
    pub crds: Crds,
    /// Encryption at rest. `storage` applies it already.
    pub encryption: Arc<Encryption>,
    /// Whether `encryption` had the keys of the stored values at the start.
    pub key_checks: KeyChecks,
    /// Webhooks that convert custom objects.
    pub conversions: Conversions,
    /// Extension API servers.
    pub aggregation: Aggregation,
    /// Client for the logs, streams and proxies of nodes.
    pub kubelets: Kubelets,
    /// Client connections that were upgraded to another protocol.
    pub upgraded_connections: UpgradedConnections,
    /// Client of the server itself.
    pub loopback: &'static dyn LoopbackClient,
    /// Listening address. With port 0 in the settings, this has the port that was chosen.
    pub address: SocketAddr,
    /// Tasks that release allocations that writes did not need. The server waits for them before it stops.
    pub releases: TaskTracker,
    /// Storage leases of objects that expire.
    pub shared_leases: SharedLeases,
    /// Notified when a ClusterIP or node port may have leaked, so that the next repair runs earlier.
    pub possible_leak: Notify,
    served: RwLock<Arc<ServedResources>>,
    /// Announces changes of `served`. Its lock lets one writer at a time make the next state, while readers
    /// go on.
    served_changes: watch::Sender<()>,
    /// In the order of `storage`.
    storage_health: Vec<RwLock<StorageHealth>>,
    /// Health checks whose failure is logged already.
    pub(crate) failing_checks: FailingChecks,
    /// Work that this server does once after its start.
    pub start_hooks: StartHooks,
    /// Time at which this server started.
    pub started: Instant,
    /// The last requests, while somebody looks at them.
    pub recent_requests: RecentRequests,
    /// Shares CPU time between flows.
    pub cpu: CpuScheduler,
    /// Memory that requests and connections may take.
    pub memory: Arc<MemoryBudget>,
    /// Requested and sampled traces, for `/debug/trace`.
    pub traces: Traces,
    /// Clients and selectors of the open watches, for traces.
    pub open_watches: OpenWatches,
    /// Ends the open watches at shutdown, spread over the grace period.
    pub watches: WatchTermination,
    /// What clients have cost in the last minutes.
    pub accounts: Accounts,
    /// Tasks that undo what a running server has published, such as its endpoint. They start when the
    /// shutdown is announced. Requests are served until they have ended.
    pub pre_shutdown_hooks: TaskTracker,
    /// What `/metrics` exports.
    pub metrics: ServerMetrics,
    /// Phases of the shutdown, for requests and loops that end with one.
    pub stopping: ShutdownSignals,
}

/// Health checks that failed when they last ran, by path and name.
pub(crate) type FailingChecks = Mutex<BTreeSet<(&'static str, String)>>;

/// Results of a storage health check. Errors have the reason.
#[derive(Clone, Debug)]
pub struct StorageHealth {
    /// Whether storage responded within `storage_health_timeout`.
    pub health: Result<(), String>,
    /// Whether storage responded within `storage_ready_timeout`.
    pub readiness: Result<(), String>,
}

/// Before the first check.
impl Default for StorageHealth {
    fn default() -> StorageHealth {
        let unknown = || Err("etcd client connection not yet established".to_owned());
        StorageHealth { health: unknown(), readiness: unknown() }
    }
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

/// Parts from which a [`Server`] is built. Each becomes the field of the same name.
pub struct ServerParts {
    /// See [`Server::config`].
    pub config: Config,
    /// See [`Server::authentication`].
    pub authentication: Authentication,
    /// See [`Server::authorization`].
    pub authorization: Arc<Authorization>,
    /// See [`Server::admission`].
    pub admission: Admission,
    /// Finds the conversion webhooks that run behind Services.
    pub services: Arc<ClusterServices>,
    /// See [`Server::rbac`].
    pub rbac: Rbac,
    /// See [`Server::audit`].
    pub audit: Audit,
    /// See [`Server::storage`].
    pub storage: StorageClusters,
    /// See [`Server::cache`].
    pub cache: Arc<WatchCache>,
    /// See [`Server::aggregation`].
    pub aggregation: Aggregation,
    /// See [`Server::kubelets`].
    pub kubelets: Kubelets,
    /// See [`Server::upgraded_connections`].
    pub upgraded_connections: UpgradedConnections,
    /// See [`Server::loopback`].
    pub loopback: &'static dyn LoopbackClient,
    /// See [`Server::encryption`].
    pub encryption: Arc<Encryption>,
    /// Resources served at the start, before any CRD is synced.
    pub served: ServedResources,
    /// See [`Server::address`].
    pub address: SocketAddr,
    /// See [`Server::metrics`].
    pub metrics: ServerMetrics,
    /// See [`Server::stopping`].
    pub stopping: ShutdownSignals,
}

impl Server {
    /// Builds a server on the current runtime, whose workers it schedules. It starts no background loop.
    pub fn new(parts: ServerParts) -> Server {
        let watches =
            WatchTermination::new(parts.config.shutdown_watch_grace_period, parts.stopping.begun.clone());

        Server {
            admission: parts.admission,
            shared_leases: SharedLeases::new(parts.config.expiry),
            crds: Crds::new(&parts.cache),
            flow_control: FlowControl::new(flow_control_mode(&parts.config)),
            conversions: Conversions::new(&parts.services, parts.cache.caches()),
            config: parts.config,
            sources: Sources,
            cpu: CpuScheduler::for_current_runtime(),
            authentication: parts.authentication,
            authorization: parts.authorization,
            impersonation_modes: LastModes::default(),
            rbac: parts.rbac,
            audit: parts.audit,
            storage_health: parts.storage.indexes().map(|_| RwLock::default()).collect(),
            key_checks: KeyChecks::new(&parts.storage),
            storage: parts.storage,
            cache: parts.cache,
            aggregation: parts.aggregation,
            encryption: parts.encryption,
            kubelets: parts.kubelets,
            loopback: parts.loopback,
            upgraded_connections: parts.upgraded_connections,
            address: parts.address,
            releases: TaskTracker::new(),
            possible_leak: Notify::new(),
            served: RwLock::new(Arc::new(parts.served)),
            served_changes: watch::Sender::new(()),
            failing_checks: FailingChecks::default(),
            start_hooks: StartHooks::default(),
            started: Instant::now(),
            recent_requests: RecentRequests::default(),
            traces: Traces::default(),
            open_watches: OpenWatches::default(),
            pre_shutdown_hooks: TaskTracker::new(),
            memory: Arc::default(),
            watches,
            accounts: Accounts::default(),
            metrics: parts.metrics,
            stopping: parts.stopping,
        }
    }

    /// Resources served now. A request calls this once, so that it sees one state from start to end.
    pub fn served(&self) -> Arc<ServedResources> {
        Arc::clone(&self.served.read())
    }

    /// Replaces the served resources by what `change` makes of them.
    pub fn change_served(&self, change: impl FnOnce(&ServedResources) -> ServedResources) {
        self.served_changes.send_modify(|()| {
            let changed = Arc::new(change(&self.served()));
            *self.served.write() = changed;
        });
    }

    /// Receiver that is woken by each later change of the served resources.
    pub fn served_changes(&self) -> watch::Receiver<()> {
        self.served_changes.subscribe()
    }

    /// Names in the encryption configuration that match no built-in resource and no CRD.
    ///
    /// # Errors
    /// If the watch cache is not loaded.
    pub async fn unmatched_encrypted_resources(&self) -> Result<Vec<GroupResource>, Status> {
        let crds = self.crds.cached().list_with_unreadable(Freshness::Any).await?;
        Ok(self.encryption.unmatched_resources(crds.iter().map(|crd| crd.name())))
    }

    /// Address that is published to clients.
    pub fn advertised_address(&self) -> SocketAddr {
        SocketAddr::new(self.config.advertise_address, self.address.port())
    }

    /// Results of the last health check of a storage cluster.
    pub fn storage_health(&self, cluster: ClusterIndex) -> StorageHealth {
        self.storage_health[cluster.get()].read().clone()
    }

    /// Sets the results of the last health check of a storage cluster.
    pub fn set_storage_health(&self, cluster: ClusterIndex, health: StorageHealth) {
        *self.storage_health[cluster.get()].write() = health;
    }

    /// Whether all bootstrap objects exist.
    pub fn is_bootstrapped(&self) -> bool {
        self.start_hooks.has_passed(StartHook::BootstrapObjects)
    }
}

fn flow_control_mode(config: &Config) -> Mode {
    let limits = config.serving.concurrency;
    if limits.priority_and_fairness {
        Mode::PriorityAndFairness(limits.reads.saturating_add(limits.writes))
    } else {
        Mode::MaxInFlight { reads: limits.reads, writes: limits.writes }
    }
}

impl std::fmt::Debug for Server {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Server").finish_non_exhaustive()
    }
}

//! `Server`: the state that all requests share. Built once; only the parts with their own locks change.

mod discovery_cache;
mod lifecycle;
mod monitoring;
mod storage;

pub(crate) use discovery_cache::{DiscoveryCache, DiscoveryForm, DiscoveryInputs, EncodedDiscovery};
pub(crate) use lifecycle::OpenWatch;
pub use lifecycle::{Lifecycle, ShutdownSignals, StartHook};
pub use monitoring::Monitoring;
pub(crate) use monitoring::{CommitTimes, FailingChecks, InFlightGuard, record_health_check};
pub use storage::{DataCheck, DataChecks, History, KeyCheck, SERVER_PREFIXES, ServerStorage, StorageHealth};

use arc_swap::{ArcSwap, Guard};
use futures_util::future::BoxFuture;
use pintle_admission::Admission;
use pintle_audit::Audit;
use pintle_auth::{Authentication, Authorization, LastModes, Rbac};
use pintle_config::{ConcurrencyConfig, Config};
use pintle_flowcontrol::accounts::Accounts;
use pintle_flowcontrol::cpu::{CpuScheduler, RequestThreads, WorkPermit};
use pintle_flowcontrol::heartbeats::HeartbeatRounds;
use pintle_flowcontrol::memory::MemoryBudget;
use pintle_flowcontrol::priority::{FlowControl, Mode};
use pintle_meta::value::STACK_SIZE;
use pintle_meta::{GroupResource, Status, Value};
use pintle_resources::{
    Aggregation, ClusterServices, Conversions, Crds, OpenApiGenerator, Peers, Placements, ResourceEndpoint,
    ServedResources, work_size,
};
use pintle_schema::types::SchemaCache;
use pintle_sources::Sources;
use pintle_transport::{Kubelets, MovableConnections, UpgradedConnections};
use pintle_watchcache::{Freshness, WatchCache};
use std::net::SocketAddr;
use std::sync::Arc;
use tokio::sync::{Notify, watch};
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
    /// Tasks that release allocations that writes did not need, and writes whose requests have ended. The server waits for them before it stops.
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

/// The served resources, which [`Server::served`] returns, and what they are made of. They are the built-in resources,
/// those of CRDs, and those of extension API servers.
pub struct Apis {
    /// CustomResourceDefinitions, and how far the served resources are synced with them.
    pub crds: Crds,
    /// Which custom resources are not in the main storage cluster.
    pub placements: Placements,
    /// Webhooks that convert custom objects.
    pub conversions: Conversions,
    /// Compiled schemas of CRDs.
    pub schemas: SchemaCache,
    /// Generates and caches the OpenAPI documents.
    pub openapi: OpenApiGenerator,
    pub(crate) discovery: DiscoveryCache,
    /// Extension API servers.
    pub aggregation: Aggregation,
    /// Other API servers on the same storage.
    pub peers: Peers,
    served: ArcSwap<ServedResources>,
    /// Announces changes of `served`. Its lock lets one writer at a time make the next state, while readers
    /// go on.
    served_changes: watch::Sender<()>,
}

impl Apis {
    /// Serves the built-in resources; those of CRDs follow when they are synced. `services` finds the conversion
    /// webhooks that run behind Services.
    ///
    /// # Errors
    /// If the settings for peers are unusable.
    pub fn new(
        config: &Config,
        cache: &WatchCache,
        services: &Arc<ClusterServices>,
        aggregation: Aggregation,
    ) -> Result<Apis, pintle_resources::PeerSettingsError> {
        let built_in = ServedResources::new(&config.runtime_config, config.feature_gates, Sources.now());

        Ok(Apis {
            crds: Crds::new(cache),
            placements: Placements::new(cache),
            conversions: Conversions::new(services, cache.caches()),
            schemas: SchemaCache::new(cache.caches(), |schema| {
                Box::new(WorkPermit::within_work(work_size::of_schema(schema)))
            }),
            openapi: OpenApiGenerator::new(cache.caches(), config.build.commit),
            discovery: DiscoveryCache::new(cache.caches()),
            aggregation,
            peers: Peers::new(config, &built_in)?,
            served: ArcSwap::from_pointee(built_in),
            served_changes: watch::Sender::new(()),
        })
    }
}

impl Server {
    /// Resources served now. A request calls this once, so that it sees one state from start to end.
    pub fn served(&self) -> Arc<ServedResources> {
        self.apis.served.load_full()
    }

    /// Like [`served`](Self::served), but counts no reference. It gets slower while a thread holds many results.
    pub(crate) fn borrow_served(&self) -> Guard<Arc<ServedResources>> {
        self.apis.served.load()
    }

    /// Replaces the served resources by what `change` makes of them.
    pub fn change_served(&self, change: impl FnOnce(&ServedResources) -> ServedResources) {
        self.apis.served_changes.send_modify(|()| {
            let changed = Arc::new(change(&self.served()));
            self.apis.served.store(changed);
        });
    }

    /// Receiver that is woken by each later change of the served resources.
    pub fn served_changes(&self) -> watch::Receiver<()> {
        self.apis.served_changes.subscribe()
    }
}

/// Authentication, authorization, admission and audit: who a client is, what it may do, and the record of what it did.
pub struct AccessControl {
    /// Accepted credentials.
    pub authentication: Authentication,
    /// Authorizers, in order.
    pub authorization: Arc<Authorization>,
    /// Modes of impersonation that clients used last.
    pub impersonation_modes: LastModes,
    /// Roles and bindings, also if no authorizer uses them: writes of them are checked.
    pub rbac: Rbac,
    /// Enabled admission plugins, with policies and webhooks.
    pub admission: Admission,
    /// Audit policy, and the backends that get the events.
    pub audit: Audit,
}

/// How the flows of requests share a server: seats, CPU time and memory, and the accounts of their use.
pub struct Flows {
    /// Flows, seats and queues.
    pub priority: FlowControl,
    /// Shares the workers of tokio between flows.
    pub cpu: CpuScheduler,
    /// Run the handlers of requests.
    pub threads: RequestThreads,
    /// Memory that requests and connections may take.
    pub memory: Arc<MemoryBudget>,
    /// What clients have cost in the last minutes.
    pub accounts: Accounts,
    /// `None` if the heartbeats of nodes are never held.
    pub heartbeats: Option<HeartbeatRounds>,
}

impl Flows {
    /// Call it on the runtime whose workers are to be scheduled.
    pub fn new(limits: ConcurrencyConfig) -> Flows {
        let mode = if limits.priority_and_fairness {
            Mode::PriorityAndFairness(limits.reads.saturating_add(limits.writes))
        } else {
            Mode::MaxInFlight { reads: limits.reads, writes: limits.writes }
        };

        let memory = Arc::default();
        let threads = RequestThreads::for_current_runtime(STACK_SIZE, Arc::clone(&memory));
        Flows {
            priority: FlowControl::new(mode),
            cpu: CpuScheduler::for_current_runtime(),
            threads,
            memory,
            accounts: Accounts::default(),
            heartbeats: limits.batch_node_heartbeats.then(HeartbeatRounds::default),
        }
    }

    /// Whether requests have been waiting for a processor for a while.
    pub(crate) fn is_contended(&self) -> bool {
        self.threads.is_contended() || self.cpu.is_contended()
    }
}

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

//! Start and graceful shutdown of a server.

use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use tokio::time::{Instant, timeout};
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;
use tokio_util::task::task_tracker::TaskTrackerToken;

/// How far a server has started or stopped.
pub struct Lifecycle {
    /// Time at which this server started.
    pub started: Instant,
    /// Work that this server does once after its start.
    pub start_hooks: StartHooks,
    /// Phases of the shutdown, for requests and loops that end with one.
    pub stopping: ShutdownSignals,
    /// Tasks that undo what a running server has published, such as its endpoint. They start when the
    /// shutdown is announced. Requests are served until they have ended.
    pub pre_shutdown_hooks: TaskTracker,
    /// Ends the open watches at shutdown, spread over the grace period.
    pub watches: WatchTermination,
}

/// Shutdown signals for an API server.
#[derive(Clone, Debug, Default)]
pub struct ShutdownSignals {
    /// First step: `/readyz` fails, so that load balancers use other servers. All requests are still served.
    pub announced: CancellationToken,
    /// Second step: no new connections are accepted, watches end, and requests in flight finish.
    pub begun: CancellationToken,
}

impl Lifecycle {
    /// A server that starts now. On shutdown, its watches end over `watch_grace_period`.
    pub fn new(stopping: ShutdownSignals, watch_grace_period: Duration) -> Lifecycle {
        Lifecycle {
            started: Instant::now(),
            start_hooks: StartHooks::default(),
            watches: WatchTermination::new(watch_grace_period, stopping.begun.clone()),
            stopping,
            pre_shutdown_hooks: TaskTracker::new(),
        }
    }
}

/// Start hook. The order is that of kube-apiserver's health checks.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum StartHook {
    /// The task runs that reloads the encryption configuration.
    EncryptionReload,
    /// The watch cache is loaded.
    Informers,
    /// The resources of the CRDs that existed at the start are served.
    CrdInformerSynced,
    /// The system namespaces exist.
    SystemNamespaces,
    /// The task runs that elects LeaseCandidates.
    CoordinatedLeaderElection,
    /// The other API servers are known, and this one has tried to publish its resources to them.
    PeerEndpoint,
    /// The ConfigMap `extension-apiserver-authentication` is written.
    ClusterAuthenticationInfo,
    /// The task runs that renews this server's identity Lease.
    IdentityLease,
    /// The task runs that deletes expired identity Leases.
    IdentityLeaseGarbageCollector,
    /// The watch cache serves all resources.
    StorageReadiness,
    /// The ConfigMap with the date since which the use of legacy tokens is tracked is written.
    LegacyTokenTracking,
    /// Allocated ClusterIPs and node ports were compared with all Services.
    ServiceIpRepair,
    /// The default roles and bindings exist.
    RbacBootstrapRoles,
    /// The system priority classes exist.
    SystemPriorityClasses,
    /// The default objects of API priority and fairness exist.
    PriorityAndFairnessConfig,
    /// The Service `kubernetes` exists.
    KubernetesService,
    /// The ServiceCIDR `kubernetes` exists.
    KubernetesServiceCidr,
    /// The APIServices that existed at the start are read.
    ApiServiceRegistration,
    /// Their extension servers have sent their documents, have failed, or have had some seconds for that.
    ApiServiceDiscovery,
    /// The APIServices of the built-in groups are being created.
    Autoregistration,
    /// The APIServices of the built-in groups exist.
    AutoregisterCompletion,
    /// All bootstrap objects exist. Not in kube-apiserver.
    BootstrapObjects,
}

impl StartHook {
    /// Name of its health check.
    pub fn check_name(self) -> &'static str {
        match self {
            StartHook::EncryptionReload => "poststarthook/start-encryption-provider-config-automatic-reload",
            StartHook::Informers => "poststarthook/generic-apiserver-start-informers",
            StartHook::CrdInformerSynced => "poststarthook/crd-informer-synced",
            StartHook::SystemNamespaces => "poststarthook/start-system-namespaces-controller",
            StartHook::CoordinatedLeaderElection => {
                "poststarthook/start-kube-apiserver-coordinated-leader-election-controller"
            }
            StartHook::PeerEndpoint => "poststarthook/peer-endpoint-reconciler-controller",
            StartHook::ClusterAuthenticationInfo => {
                "poststarthook/start-cluster-authentication-info-controller"
            }
            StartHook::IdentityLease => "poststarthook/start-kube-apiserver-identity-lease-controller",
            StartHook::IdentityLeaseGarbageCollector => {
                "poststarthook/start-kube-apiserver-identity-lease-garbage-collector"
            }
            StartHook::StorageReadiness => "poststarthook/storage-readiness",
            StartHook::LegacyTokenTracking => "poststarthook/start-legacy-token-tracking-controller",
            StartHook::ServiceIpRepair => "poststarthook/start-service-ip-repair-controllers",
            StartHook::RbacBootstrapRoles => "poststarthook/rbac/bootstrap-roles",
            StartHook::SystemPriorityClasses => "poststarthook/scheduling/bootstrap-system-priority-classes",
            StartHook::PriorityAndFairnessConfig => "poststarthook/priority-and-fairness-config-producer",
            StartHook::KubernetesService => "poststarthook/bootstrap-controller",
            StartHook::KubernetesServiceCidr => "poststarthook/start-kubernetes-service-cidr-controller",
            StartHook::ApiServiceRegistration => "poststarthook/apiservice-registration-controller",
            StartHook::ApiServiceDiscovery => "poststarthook/apiservice-discovery-controller",
            StartHook::Autoregistration => "poststarthook/kube-apiserver-autoregistration",
            StartHook::AutoregisterCompletion => "autoregister-completion",
            StartHook::BootstrapObjects => "poststarthook/bootstrap-objects",
        }
    }
}

/// Start hooks of one server, and whether they have passed. A start hook is work that a server does once after its
/// start, such as creating the bootstrap objects. Health checks show each hook. The task that does the work adds its
/// hooks before the first request, and reports when they have passed.
#[derive(Debug, Default)]
pub struct StartHooks(Mutex<BTreeMap<StartHook, bool>>);

impl StartHooks {
    /// Adds a hook that has not passed yet. Does nothing if it is there already.
    pub fn add(&self, hook: StartHook) {
        self.0.lock().entry(hook).or_insert(false);
    }

    /// Records that a hook has passed. It stays so.
    pub fn pass(&self, hook: StartHook) {
        self.0.lock().insert(hook, true);
    }

    /// Whether a hook has passed.
    pub fn has_passed(&self, hook: StartHook) -> bool {
        self.0.lock().get(&hook).copied().unwrap_or_default()
    }

    /// Whether all hooks that were added have passed.
    pub fn have_all_passed(&self) -> bool {
        self.0.lock().values().all(|has_passed| *has_passed)
    }

    /// All hooks in the order of health checks, each with whether it has passed.
    pub fn all(&self) -> Vec<(StartHook, bool)> {
        self.0.lock().iter().map(|(hook, passed)| (*hook, *passed)).collect()
    }
}

/// Maximum time between the ends of two watches: at least 200 end in a second, as in kube-apiserver.
const INTERVAL_MAX: Duration = Duration::from_millis(5);
/// Additional time for the last watches to end. Those of clients that do not read never do.
const SLACK: Duration = Duration::from_secs(1);

/// Open watches of a server. When the server stops, they end one after the other, so that their clients do not all
/// reconnect at once.
#[derive(Clone, Debug)]
pub struct WatchTermination(Arc<Shared>);

#[derive(Debug)]
struct Shared {
    /// Time over which the watches end; zero if all end at once.
    grace_period: Duration,
    stopping: CancellationToken,
    open: TaskTracker,
    /// Set by the first watch that ends.
    schedule: OnceLock<Schedule>,
    /// Number of watches that have their end time.
    scheduled: AtomicU32,
}

#[derive(Debug)]
struct Schedule {
    start: Instant,
    /// Time between the ends of two watches.
    interval: Duration,
}

/// Open watch; it ends when this is dropped.
#[derive(Debug)]
pub struct OpenWatch {
    all: WatchTermination,
    _open: TaskTrackerToken,
}

impl WatchTermination {
    /// Lets watches end within `grace_period` after `stopping` is cancelled.
    pub fn new(grace_period: Duration, stopping: CancellationToken) -> WatchTermination {
        WatchTermination(Arc::new(Shared {
            grace_period,
            stopping,
            open: TaskTracker::new(),
            schedule: OnceLock::new(),
            scheduled: AtomicU32::new(0),
        }))
    }

    /// Counts a watch until the result is dropped.
    pub fn open(&self) -> OpenWatch {
        OpenWatch { all: self.clone(), _open: self.0.open.token() }
    }

    /// Waits until all watches have ended, for the grace period at most. Returns the number of those that
    /// have not.
    pub async fn finish(&self) -> usize {
        self.0.open.close();
        // The remaining ones are counted.
        let _ = timeout(self.0.grace_period + SLACK, self.0.open.wait()).await;
        self.0.open.len()
    }
}

impl OpenWatch {
    /// Time at which this watch has to end, after the drain of its connection has begun.
    pub fn end(&self) -> Instant {
        let Shared { grace_period, stopping, open, schedule, scheduled } = &*self.all.0;
        let now = Instant::now();
        // Otherwise only this connection ends, at its maximum age.
        if !stopping.is_cancelled() || grace_period.is_zero() {
            return now;
        }

        let schedule = schedule.get_or_init(|| {
            let count = u32::try_from(open.len()).unwrap_or(u32::MAX).max(1);
            Schedule { start: now, interval: (*grace_period / count).min(INTERVAL_MAX) }
        });

        let position = scheduled.fetch_add(1, Ordering::Relaxed);
        schedule.start + schedule.interval * position
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hooks_are_listed_in_kube_apiservers_order() {
        let hooks = StartHooks::default();
        for hook in [StartHook::KubernetesService, StartHook::Informers, StartHook::RbacBootstrapRoles] {
            hooks.add(hook);
        }
        hooks.pass(StartHook::RbacBootstrapRoles);
        hooks.add(StartHook::RbacBootstrapRoles);

        assert_eq!(
            hooks.all(),
            [
                (StartHook::Informers, false),
                (StartHook::RbacBootstrapRoles, true),
                (StartHook::KubernetesService, false)
            ]
        );
        assert!(hooks.has_passed(StartHook::RbacBootstrapRoles));
        assert!(!hooks.has_passed(StartHook::Informers));
        assert!(!hooks.has_passed(StartHook::IdentityLease));
    }

    /// Times until the first and the last of `count` watches end, in milliseconds.
    fn spread(count: usize, grace_period: u64) -> (u128, u128) {
        let stopping = CancellationToken::new();
        let all = WatchTermination::new(Duration::from_secs(grace_period), stopping.clone());
        let watches: Vec<OpenWatch> = (0..count).map(|_| all.open()).collect();

        stopping.cancel();
        let now = Instant::now();
        let ends: Vec<u128> = watches.iter().map(|watch| (watch.end() - now).as_millis()).collect();
        (ends[0], ends[count - 1])
    }

    #[tokio::test(start_paused = true)]
    async fn watches_end_within_the_grace_period_but_at_least_200_per_second() {
        assert_eq!(spread(201, 60), (0, 1000));
        assert_eq!(spread(10_001, 10), (0, 9999));
        assert_eq!(spread(1000, 0), (0, 0));
    }

    #[tokio::test(start_paused = true)]
    async fn watch_on_an_old_connection_ends_at_once() {
        let all = WatchTermination::new(Duration::from_secs(60), CancellationToken::new());
        let watches = [all.open(), all.open()];
        assert!(watches.iter().all(|watch| watch.end() == Instant::now()));
    }

    #[tokio::test(start_paused = true)]
    async fn stalled_watches_do_not_delay_the_shutdown() {
        let all = WatchTermination::new(Duration::from_secs(10), CancellationToken::new());
        let stalled = all.open();
        let now = Instant::now();
        drop(all.open());

        assert_eq!(all.finish().await, 1);
        assert_eq!(now.elapsed().as_secs(), 11);

        drop(stalled);
        assert_eq!(all.finish().await, 0);
        assert_eq!(now.elapsed().as_secs(), 11);
    }
}

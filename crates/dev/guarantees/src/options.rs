//! The settings of a workload, and the names of its scenarios.

use std::time::Duration;

/// Plural name of the custom resources of [`Scenario::CustomResources`].
pub(crate) const CUSTOM_PLURAL: &str = "widgets";

/// Settings of a workload.
#[derive(Clone, Debug)]
pub struct Options {
    /// Seed of all random choices.
    pub seed: u64,
    /// Start of the name of each namespace that the workload creates, and of the group of its CRD. It writes
    /// nothing else.
    pub prefix: String,
    /// The scenarios to run.
    pub scenarios: Vec<Scenario>,
    /// Mean pause of each client between two requests.
    pub pause: Duration,
    /// Time after which a client gives up a request.
    pub request_timeout: Duration,
    /// Time within which a deleted RoleBinding must stop granting on a server that is ready. The default is
    /// Pintle's bound.
    pub revocation_bound: Duration,
    /// Whether Leases are in another storage cluster than quotas and namespaces. A server then enforces a new quota on
    /// them only when its watch cache has it, and a slow create of one may outlive its namespace.
    pub has_separate_leases: bool,
    /// Whether servers of an older release may run, whose slow creates may outlive their namespaces.
    pub has_older_servers: bool,
    /// Number of ConfigMaps, of Pods and of custom resources that seldom change, beside the few busy ones. Pintle
    /// indexes labels only in ranges of more than 128 objects.
    pub resting_objects: usize,
    /// Size of the largest of these objects, in bytes. With 0, all are small.
    pub max_object_bytes: usize,
    /// Time for which neither a compaction nor the limit of a watch cache drops a change. A 410 within it is a
    /// violation. Set it only if each connection leads to one server, and to less than the minute after which
    /// Pintle gives up a stalled storage watch.
    pub watch_history: Option<Duration>,
    /// Whether objects may be stored again without a change, as during the rotation of an encryption key.
    pub has_rewrites: bool,
    /// Whether the scenarios of objects use a second namespace, and keep a watch open for each way in which Pintle
    /// looks up or filters objects. Some watches cover all namespaces, so the cluster must not have the objects of
    /// another workload. Only [`check_against_storage`](crate::check_against_storage) checks the
    /// clients that ask for nothing but metadata.
    pub has_all_selectors: bool,
    /// Time that `Workload::finish` and `Workload::clean_up` each wait for the cluster.
    pub settle_timeout: Duration,
}

impl Options {
    /// A [`max_object_bytes`](Options::max_object_bytes) with which objects take each of Pintle's paths for large
    /// values.
    pub const LARGE_OBJECT_BYTES: usize = 320 << 10;

    /// A [`watch_history`](Options::watch_history) that servers with default flags keep, if this is their only load.
    pub const WATCH_HISTORY: Duration = Duration::from_secs(20);

    /// Default settings, with all scenarios.
    pub fn new(seed: u64, prefix: String) -> Options {
        Options {
            seed,
            prefix,
            scenarios: Scenario::ALL.to_vec(),
            pause: Duration::from_millis(100),
            request_timeout: Duration::from_secs(5),
            revocation_bound: Duration::from_secs(20),
            has_separate_leases: false,
            has_older_servers: false,
            resting_objects: 0,
            max_object_bytes: 0,
            watch_history: None,
            has_rewrites: false,
            has_all_selectors: false,
            settle_timeout: Duration::from_secs(120),
        }
    }

    /// Name of the CRD of [`Scenario::CustomResources`].
    pub fn crd_name(&self) -> String {
        format!("{CUSTOM_PLURAL}.{}", self.crd_group())
    }

    pub(crate) fn crd_group(&self) -> String {
        format!("{}.chaos.pintle.dev", self.prefix)
    }

    /// The scenarios to run, each once.
    pub(crate) fn selected(&self) -> impl Iterator<Item = Scenario> {
        Scenario::ALL.into_iter().filter(|scenario| self.scenarios.contains(scenario))
    }
}

/// A part of the workload.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Scenario {
    /// Writes, reads, lists and watches of ConfigMaps.
    Objects,
    /// Creates and deletes at the limit of a quota.
    Quotas,
    /// Services that compete for cluster IPs and node ports.
    Services,
    /// Deletes of objects with finalizers.
    Finalizers,
    /// Owners and dependents. It needs a garbage collector.
    Owners,
    /// Deletes of namespaces with content. It needs a namespace controller.
    Namespaces,
    /// RoleBindings that come and go. It needs RBAC.
    Access,
    /// Like `Objects`, with Pods that get bound to nodes which don't exist.
    Pods,
    /// Like `Objects`, with custom resources whose CRD changes.
    CustomResources,
}

impl Scenario {
    /// All scenarios.
    pub const ALL: [Scenario; 9] = [
        Scenario::Objects,
        Scenario::Quotas,
        Scenario::Services,
        Scenario::Finalizers,
        Scenario::Owners,
        Scenario::Namespaces,
        Scenario::Access,
        Scenario::Pods,
        Scenario::CustomResources,
    ];

    /// Its name in flags and reports.
    pub fn name(self) -> &'static str {
        match self {
            Scenario::Objects => "objects",
            Scenario::Quotas => "quotas",
            Scenario::Services => "services",
            Scenario::Finalizers => "finalizers",
            Scenario::Owners => "owners",
            Scenario::Namespaces => "namespaces",
            Scenario::Access => "access",
            Scenario::Pods => "pods",
            Scenario::CustomResources => "custom-resources",
        }
    }

    /// Whether the cleanup has to look for finalizers on its objects.
    pub(crate) fn may_add_finalizers(self) -> bool {
        !matches!(self, Scenario::Objects | Scenario::Pods | Scenario::CustomResources)
    }
}

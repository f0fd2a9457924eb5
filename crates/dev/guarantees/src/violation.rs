//! The guarantees, and what the checks report.

use crate::history::{Call, CallId};

/// A guarantee of the Kubernetes API.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Guarantee {
    /// Reads and writes of one object are linearizable, and no acknowledged write is lost.
    LinearizableWrites,
    /// A write is applied at most once, and one that got a 4xx is not applied.
    WritesApplyOnce,
    /// A list is the state at its resourceVersion, across pages too.
    ConsistentLists,
    /// A watch delivers every event once and in order.
    CompleteWatches,
    /// An object arrives whole, in each encoding, and in the API version that was asked for.
    IntactObjects,
    /// A watch or list gets no 410 for a resourceVersion within
    /// [`Options::watch_history`](crate::Options::watch_history).
    NoNeedlessExpiry,
    /// The objects of a namespace never exceed its quota.
    ExactQuotas,
    /// No two Services have the same cluster IP or node port.
    UniqueAllocations,
    /// The cluster IP and node port of a Service that does not exist are free at once.
    NoLostAllocations,
    /// No cluster IP or node port is given twice after a write with an unknown outcome, and no cluster IP right
    /// after its release.
    AllocationsAfterFailures,
    /// An object with a finalizer is not removed.
    Finalizers,
    /// A finalizer that is added while a delete is in flight holds.
    RacingFinalizers,
    /// An object with a live owner is not collected.
    LiveOwners,
    /// A delete with the policy `Orphan` keeps every dependent.
    Orphans,
    /// A namespace is removed only after its content.
    EmptyNamespaces,
    /// A create that is stored late, or whose outcome is unknown, does not outlive its namespace either.
    SlowCreates,
    /// A deleted RoleBinding stops granting within
    /// [`Options::revocation_bound`](crate::Options::revocation_bound).
    Revocation,
}

impl Guarantee {
    /// All guarantees.
    pub const ALL: [Guarantee; 17] = [
        Guarantee::LinearizableWrites,
        Guarantee::WritesApplyOnce,
        Guarantee::ConsistentLists,
        Guarantee::CompleteWatches,
        Guarantee::IntactObjects,
        Guarantee::NoNeedlessExpiry,
        Guarantee::ExactQuotas,
        Guarantee::UniqueAllocations,
        Guarantee::NoLostAllocations,
        Guarantee::AllocationsAfterFailures,
        Guarantee::Finalizers,
        Guarantee::RacingFinalizers,
        Guarantee::LiveOwners,
        Guarantee::Orphans,
        Guarantee::EmptyNamespaces,
        Guarantee::SlowCreates,
        Guarantee::Revocation,
    ];

    /// Whether Pintle gives it, and kube-apiserver does not.
    pub fn is_only_pintles(self) -> bool {
        matches!(
            self,
            Guarantee::ExactQuotas
                | Guarantee::NoLostAllocations
                | Guarantee::AllocationsAfterFailures
                | Guarantee::RacingFinalizers
                | Guarantee::Orphans
                | Guarantee::SlowCreates
                | Guarantee::Revocation
        )
    }

    /// Whether Pintle gives it only with its own controllers, and not with kube-controller-manager.
    pub fn needs_pintles_controllers(self) -> bool {
        matches!(self, Guarantee::ExactQuotas | Guarantee::Orphans)
    }

    /// The guarantee as a sentence for reports.
    pub fn statement(self) -> &'static str {
        match self {
            Guarantee::LinearizableWrites => "reads and writes of an object are linearizable",
            Guarantee::WritesApplyOnce => "a write is applied at most once, and a rejected one not at all",
            Guarantee::ConsistentLists => "a list is the state at its resourceVersion",
            Guarantee::CompleteWatches => "a watch delivers every event once and in order",
            Guarantee::IntactObjects => "an object arrives whole, in each encoding and API version",
            Guarantee::NoNeedlessExpiry => "a recent resourceVersion does not expire",
            Guarantee::ExactQuotas => "no quota is exceeded",
            Guarantee::UniqueAllocations => "no cluster IP or node port is given twice",
            Guarantee::NoLostAllocations => "no cluster IP or node port is lost",
            Guarantee::AllocationsAfterFailures => {
                "no cluster IP or node port is given twice after an unknown outcome or a release"
            }
            Guarantee::Finalizers => "an object with a finalizer is not removed",
            Guarantee::RacingFinalizers => "a finalizer that is added during a delete holds",
            Guarantee::LiveOwners => "an object with a live owner is not collected",
            Guarantee::Orphans => "an orphaning delete keeps every dependent",
            Guarantee::EmptyNamespaces => "a namespace is removed only after its content",
            Guarantee::SlowCreates => "a slow create does not outlive its namespace",
            Guarantee::Revocation => "a deleted RoleBinding stops granting in time",
        }
    }
}

/// Observations that contradict a guarantee.
#[derive(Clone, Debug)]
pub struct Violation {
    /// The guarantee.
    pub guarantee: Guarantee,
    /// What was observed, in one or two sentences.
    pub message: String,
    /// The few requests that prove it, in order.
    pub calls: Vec<CallId>,
}

impl Violation {
    pub(crate) fn new(
        guarantee: Guarantee,
        message: String,
        calls: impl IntoIterator<Item = CallId>,
    ) -> Violation {
        let mut calls: Vec<CallId> = calls.into_iter().collect();
        calls.sort();
        calls.dedup();

        Violation { guarantee, message, calls }
    }
}

/// How often a recording has put a guarantee to the test. With a count of 0, the absence of violations means
/// nothing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Evidence {
    /// The guarantee.
    pub guarantee: Guarantee,
    /// Number of observations that could have shown a violation.
    pub count: usize,
    /// What was counted, in the plural: "lists".
    pub unit: &'static str,
}

/// The violations of a scenario's guarantees, and how often each was put to the test.
#[derive(Debug, Default)]
pub(crate) struct Findings {
    pub(crate) violations: Vec<Violation>,
    pub(crate) evidence: Vec<Evidence>,
}

impl Findings {
    /// Adds a guarantee whose tests are counted in `unit`.
    pub(crate) fn counting(mut self, guarantee: Guarantee, unit: &'static str) -> Findings {
        self.evidence.push(Evidence { guarantee, count: 0, unit });
        self
    }

    pub(crate) fn count(&mut self, guarantee: Guarantee) {
        for evidence in self.evidence.iter_mut().filter(|evidence| evidence.guarantee == guarantee) {
            evidence.count += 1;
        }
    }

    pub(crate) fn report(&mut self, guarantee: Guarantee, message: String, proof: &[&Call]) {
        self.violations.push(Violation::new(guarantee, message, proof.iter().map(|call| call.id)));
    }
}

//! Each scenario has clients that provoke the violation of some guarantees, and the checks of what they have
//! recorded.
//!
//! A scenario is a module with `run` for its clients and `examine` for its checks. It takes time only from tokio and
//! randomness only from its `Client`, so that a simulation can replay it. A check reports only what no choice of the
//! unknown outcomes can explain. Give each check a recording in which it must fire, and one of a correct
//! cluster in which it must not.

mod access;
mod collection;
mod finalizers;
mod namespaces;
mod objects;
mod owners;
mod quotas;
#[cfg(test)]
mod recorder;
mod rounds;
mod services;

pub use objects::is_resting;

use crate::client::Client;
use crate::error::Error;
use crate::history::{Recording, StorageHistory};
use crate::options::Scenario;
use crate::violation::{Evidence, Guarantee, Violation};
use objects::Kind;

impl Scenario {
    /// The guarantees that it checks.
    pub fn guarantees(self) -> &'static [Guarantee] {
        match self {
            Scenario::Objects | Scenario::Pods | Scenario::CustomResources => &[
                Guarantee::LinearizableWrites,
                Guarantee::WritesApplyOnce,
                Guarantee::ConsistentLists,
                Guarantee::CompleteWatches,
                Guarantee::IntactObjects,
                Guarantee::NoNeedlessExpiry,
            ],
            Scenario::Quotas => &[Guarantee::ExactQuotas],
            Scenario::Services => &[
                Guarantee::UniqueAllocations,
                Guarantee::NoLostAllocations,
                Guarantee::AllocationsAfterFailures,
            ],
            Scenario::Finalizers => &[Guarantee::Finalizers, Guarantee::RacingFinalizers],
            Scenario::Owners => &[Guarantee::LiveOwners, Guarantee::Orphans],
            Scenario::Namespaces => &[Guarantee::EmptyNamespaces, Guarantee::SlowCreates],
            Scenario::Access => &[Guarantee::Revocation],
        }
    }

    /// Creates what the scenario needs, sends requests until the load is to stop, and reads the final state.
    pub(crate) async fn run(self, client: Client) -> Result<(), Error> {
        match self {
            Scenario::Objects => objects::run(client, Kind::ConfigMap).await,
            Scenario::Pods => objects::run(client, Kind::Pod).await,
            Scenario::CustomResources => objects::run(client, Kind::Custom).await,
            Scenario::Quotas => quotas::run(client).await,
            Scenario::Services => services::run(client).await,
            Scenario::Finalizers => finalizers::run(client).await,
            Scenario::Owners => owners::run(client).await,
            Scenario::Namespaces => namespaces::run(client).await,
            Scenario::Access => access::run(client).await,
        }
    }

    /// Checks the calls and watches of this scenario.
    pub(crate) fn check(self, recording: &Recording) -> Vec<Violation> {
        match self {
            Scenario::Objects => objects::check(recording, Kind::ConfigMap),
            Scenario::Pods => objects::check(recording, Kind::Pod),
            Scenario::CustomResources => objects::check(recording, Kind::Custom),
            Scenario::Quotas => quotas::examine(recording).violations,
            Scenario::Services => services::checks::examine(recording).violations,
            Scenario::Finalizers => finalizers::examine(recording).violations,
            Scenario::Owners => owners::examine(recording).violations,
            Scenario::Namespaces => namespaces::examine(recording).violations,
            Scenario::Access => access::examine(recording).violations,
        }
    }

    /// Compares the calls and watches of this scenario with storage. Only the scenarios of objects have such checks.
    pub(crate) fn check_against_storage(
        self,
        recording: &Recording,
        storage: &StorageHistory,
    ) -> Vec<Violation> {
        let kind = Kind::ALL.into_iter().find(|kind| kind.scenario() == self);

        kind.map_or_else(Vec::new, |kind| objects::check_against_storage(recording, storage, kind))
    }

    /// How often the recording has put each guarantee of this scenario to the test.
    pub(crate) fn evidence(self, recording: &Recording) -> Vec<Evidence> {
        match self {
            Scenario::Objects => objects::evidence(recording, Kind::ConfigMap),
            Scenario::Pods => objects::evidence(recording, Kind::Pod),
            Scenario::CustomResources => objects::evidence(recording, Kind::Custom),
            Scenario::Quotas => quotas::examine(recording).evidence,
            Scenario::Services => services::checks::examine(recording).evidence,
            Scenario::Finalizers => finalizers::examine(recording).evidence,
            Scenario::Owners => owners::examine(recording).evidence,
            Scenario::Namespaces => namespaces::examine(recording).evidence,
            Scenario::Access => access::examine(recording).evidence,
        }
    }
}

//! Strategies of the apps group.

mod annotations;
mod controller_revision;
mod daemon_set;
mod deployment;
mod replica_set;
mod stateful_set;

pub(super) use daemon_set::{DaemonSet, GENERATION};
pub(super) use deployment::{Deployment, ROLLBACK};
pub(super) use replica_set::ReplicaSet;
pub(super) use stateful_set::StatefulSet;

use pintle_schema::Strategy;

/// Strategy of a kind in this group; `None` for the default one.
pub(super) fn of(kind: &str) -> Option<Box<dyn Strategy>> {
    Some(match kind {
        "ControllerRevision" => Box::new(controller_revision::ControllerRevision),
        "DaemonSet" => Box::new(DaemonSet::default()),
        "Deployment" => Box::new(Deployment::default()),
        "ReplicaSet" => Box::new(ReplicaSet::default()),
        "StatefulSet" => Box::new(StatefulSet::default()),
        _ => return None,
    })
}

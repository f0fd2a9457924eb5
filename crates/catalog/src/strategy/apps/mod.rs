//! Strategies of the apps group.

mod annotations;
mod controller_revision;
mod daemon_set;
mod deployment;
mod replica_set;
mod stateful_set;

pub(super) use daemon_set::GENERATION;
pub(super) use deployment::ROLLBACK;
pub(super) use stateful_set::StatefulSet;

use pintle_schema::Strategy;

/// Strategy of a kind in this group; `None` for the default one.
pub(super) fn of(kind: &str) -> Option<Box<dyn Strategy>> {
    Some(match kind {
        "ControllerRevision" => Box::new(controller_revision::ControllerRevision),
        "DaemonSet" => Box::new(daemon_set::DaemonSet),
        "Deployment" => Box::new(deployment::Deployment),
        "ReplicaSet" => Box::new(replica_set::ReplicaSet),
        "StatefulSet" => Box::new(StatefulSet::default()),
        _ => return None,
    })
}

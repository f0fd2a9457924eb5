//! Cluster version: the newest version that all members support. The leader raises it when the last member supports a
//! newer one, and commands that need it are proposed only after that. So members of two versions can run in one
//! cluster, and an older one never receives unknown commands.
//!
//! A member that holds the version back announces an older one than it supports. So leaders of every release obey it.

use super::start::StartError;
use super::{Inner, Node, NodeError, Result};
use crate::key_index::Checkpoint;
use crate::state_machine::auth::{AuthError, Rights};
use pintle_storage::{Error, Reason};
use pintle_wire::pintle::command::ClusterVersion;
use pintle_wire::pintle::command::command::Command;
use std::num::NonZeroU32;
use std::sync::Arc;
use std::time::Duration;

pub use crate::state_machine::CLUSTER_VERSION_MAX;

/// Newest version to which a cluster rises by itself. So a cluster without users can go back to an earlier release.
pub const CLUSTER_VERSION_WITHOUT_USERS: u32 = Rights::CLUSTER_VERSION - 1;

/// Time for which the first change of users waits for the members of a new cluster to announce their versions.
const ANNOUNCEMENT_WAIT: Duration = Duration::from_secs(3);

/// Version of etcd whose API a member serves. Clients use it to choose the features that they may request.
pub const ETCD_VERSION: &str = "3.6.5";

/// Interval between the leader's checks whether the version can be raised.
const TICK: Duration = Duration::from_secs(1);

/// Rejects a start if the cluster version is newer than this member supports. Reports a `limit` that applies.
///
/// # Errors
/// [`StartError::Outdated`].
pub(super) fn check(cluster: u32, limit: Option<NonZeroU32>) -> std::result::Result<(), StartError> {
    if cluster > CLUSTER_VERSION_MAX {
        return Err(StartError::Outdated { cluster, max_cluster_version: CLUSTER_VERSION_MAX });
    }

    match limit.map(NonZeroU32::get) {
        Some(limit) if limit < cluster => {
            tracing::warn!(
                cluster,
                limit,
                "the cluster version is already above its limit; it is never lowered"
            );
        }
        Some(limit) if limit < CLUSTER_VERSION_MAX => {
            tracing::info!(
                limit,
                supported = CLUSTER_VERSION_MAX,
                "this member holds the cluster version back"
            );
        }
        Some(_) | None => {}
    }
    Ok(())
}

/// Raises the cluster version to what all members support, while this member is the leader.
pub(super) async fn raise(inner: Arc<Inner>) {
    loop {
        inner.next_tick(TICK).await;
        if !inner.consensus.leadership().is_leader {
            continue;
        }

        let version = inner.supported_version().min(CLUSTER_VERSION_WITHOUT_USERS);
        if version > inner.store.cluster_version() {
            match inner.propose(Command::ClusterVersion(ClusterVersion { version }), None).await {
                Ok(_) => {
                    tracing::info!(version, "all members support this cluster version; it is in use now")
                }
                Err(error) => {
                    tracing::debug!(%error, version, "can't raise the cluster version; trying again")
                }
            }
        }
    }
}

/// Returns the cluster version that a command needs.
fn needed(command: &Command) -> u32 {
    match command {
        Command::Txn(_)
        | Command::Compact(_)
        | Command::LeaseGrant(_)
        | Command::LeaseRevoke(_)
        | Command::FirstRevision(_)
        | Command::ClusterVersion(_) => 0,
        Command::LeaseCheckpoint(_) => Checkpoint::CLUSTER_VERSION,
        Command::AuthChange(_) | Command::Login(_) => Rights::CLUSTER_VERSION,
    }
}

impl Node {
    /// Newest cluster version that this member agrees to.
    pub fn max_cluster_version(&self) -> u32 {
        self.inner.max_cluster_version()
    }
}

impl Inner {
    fn max_cluster_version(&self) -> u32 {
        self.resource_limits.supported_cluster_version()
    }

    /// Newest version that all members agree to.
    fn supported_version(&self) -> u32 {
        // Learners count, too: they apply the same entries as voters.
        let supported = self.consensus.members().into_iter().map(|member| member.member.max_cluster_version);
        // This member may not have announced its own limit yet.
        supported.min().unwrap_or_default().min(self.max_cluster_version())
    }

    /// Raises the cluster version to the first one with users, if all members agree to it.
    pub(super) async fn raise_version_for_rights(&self) -> Result<()> {
        let version = Rights::CLUSTER_VERSION;
        let supported = async {
            while self.supported_version() < version {
                tokio::time::sleep(TICK / 20).await;
            }
        };
        tokio::time::timeout(ANNOUNCEMENT_WAIT, supported).await.map_err(|_| AuthError::VersionHeldBack)?;

        self.propose(Command::ClusterVersion(ClusterVersion { version }), None).await?;
        tracing::info!(version, "users and roles need this cluster version; it is in use now");
        Ok(())
    }

    /// Rejects a command that not all members support.
    pub(super) fn check_capable(&self, command: &Command) -> Result<()> {
        if needed(command) > self.store.cluster_version() {
            // etcd's text for the same error.
            let why = Reason::Unavailable("etcdserver: not capable".into());
            return Err(NodeError::Storage(Error::NotApplied(why)));
        }
        Ok(())
    }
}

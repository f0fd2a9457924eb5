//! Cluster version: the formats and commands that all members support. A cluster begins at version 3. It goes to version 4
//! with its first user, if all members have announced that they agree. So a member never receives unknown commands.
//!
//! A member that holds the version back announces an older one than it supports. So leaders of every release obey it.

use crate::node::start::StartError;
use crate::node::{Inner, Node, NodeError, Result};
use crate::state_machine::auth::{AuthError, Rights};
use pintle_storage::{Error, Reason};
use pintle_wire::pintle::command::ClusterVersion;
use pintle_wire::pintle::command::command::Command;
use std::num::NonZeroU32;
use std::time::Duration;

pub use crate::state_machine::{CLUSTER_VERSION_MAX, CLUSTER_VERSION_MIN};

/// Time for which the first change of users waits for the members of a new cluster to announce their versions.
const ANNOUNCEMENT_WAIT: Duration = Duration::from_secs(3);

/// Version of etcd whose API a member serves. Clients use it to choose the features that they may request.
pub const ETCD_VERSION: &str = "3.6.5";

/// Interval between checks whether all members have announced their versions.
const ANNOUNCEMENT_POLL: Duration = Duration::from_millis(50);

/// A limit below [`CLUSTER_VERSION_MIN`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "this release does not write cluster version {0}. Remove the limit on all members, or set it to \
     {CLUSTER_VERSION_MIN}. They keep all their data, but you can't go back to a release without that version"
)]
pub struct VersionTooOld(u32);

/// Checks the value of `--max-cluster-version`, where 0 means no limit.
///
/// # Errors
/// [`VersionTooOld`].
pub fn cluster_version_limit(limit: u32) -> std::result::Result<Option<NonZeroU32>, VersionTooOld> {
    if (1..CLUSTER_VERSION_MIN).contains(&limit) {
        Err(VersionTooOld(limit))
    } else {
        Ok(NonZeroU32::new(limit))
    }
}

/// Rejects a start if the cluster version is newer than this member supports. Reports a `limit` that applies.
///
/// # Errors
/// [`StartError::Outdated`].
pub(in crate::node) fn check(cluster: u32, limit: Option<NonZeroU32>) -> std::result::Result<(), StartError> {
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

/// Returns the cluster version that a command needs.
fn needed(command: &Command) -> u32 {
    match command {
        Command::Txn(_)
        | Command::Compact(_)
        | Command::LeaseGrant(_)
        | Command::LeaseRevoke(_)
        | Command::FirstRevision(_)
        | Command::LeaseCheckpoint(_)
        | Command::ClusterVersion(_) => CLUSTER_VERSION_MIN,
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
    pub(in crate::node) async fn raise_version_for_rights(&self) -> Result<()> {
        let version = Rights::CLUSTER_VERSION;
        let supported = async {
            while self.supported_version() < version {
                tokio::time::sleep(ANNOUNCEMENT_POLL).await;
            }
        };
        tokio::time::timeout(ANNOUNCEMENT_WAIT, supported).await.map_err(|_| AuthError::VersionHeldBack)?;

        self.propose(Command::ClusterVersion(ClusterVersion { version }), None).await?;
        tracing::info!(version, "users and roles need this cluster version; it is in use now");
        Ok(())
    }

    /// Rejects a command that not all members support.
    pub(in crate::node) fn check_capable(&self, command: &Command) -> Result<()> {
        if needed(command) > self.store.cluster_version() {
            // etcd's text for the same error.
            let why = Reason::Unavailable("etcdserver: not capable".into());
            return Err(NodeError::Storage(Error::NotApplied(why)));
        }
        Ok(())
    }
}

//! The cluster version of a new cluster, and the member that holds it back.

use super::members::Members;
use pintle_raftstore::node::{CLUSTER_VERSION_MAX, CLUSTER_VERSION_MIN, NodeError};
use pintle_raftstore::state_machine::auth::AuthError;
use pintle_wire::pintle::command::auth_change::Change;
use std::num::NonZeroU32;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_new_cluster_has_its_version_before_any_announcement() {
    let members = Members::start(3).await;
    for index in 0..3 {
        assert_eq!(members.node(index).store().cluster_version(), CLUSTER_VERSION_MIN);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn one_member_holds_the_version_back() {
    let mut members = Members::start(3).await;
    members.leader().await;

    for limit in [NonZeroU32::new(CLUSTER_VERSION_MIN), None] {
        members.stop(2).await;
        members.restart_with(2, |options| options.resource_limits.max_cluster_version = limit).await;
        for index in 0..3 {
            members.announce_until_done(index).await;
        }

        let node = members.node(0);
        let added = node.change_rights(Change::AddRole("blue".into())).await;
        assert_eq!(matches!(added, Err(NodeError::Auth(AuthError::VersionHeldBack))), limit.is_some());
        assert_eq!(node.store().cluster_version(), limit.map_or(CLUSTER_VERSION_MAX, NonZeroU32::get));
    }
}

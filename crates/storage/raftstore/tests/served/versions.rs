//! The cluster version rises when the last member supports it.

use super::members::Members;
use pintle_raftstore::node::CLUSTER_VERSION_WITHOUT_USERS;
use pintle_testkit::eventually;
use std::num::NonZeroU32;
use std::time::Duration;

pub(crate) async fn wait_for_newest_version(members: &Members) {
    for index in 0..3 {
        eventually!(members.node(index).store().cluster_version() >= CLUSTER_VERSION_WITHOUT_USERS).await;
    }
}

/// A member that has founded the cluster. One that has started too late for that has reported its version when it joined.
async fn founder(members: &Members) -> usize {
    let listed = members.node(0).members(true).await.unwrap();
    let silent = listed.iter().find(|listing| listing.member.max_cluster_version == 0).expect("a founder");
    (0..3).find(|index| members.id(*index) == silent.id).unwrap()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_version_rises_when_all_members_have_reported_their_support() {
    let mut members = Members::start(3).await;
    let last = founder(&members).await;
    for index in (0..3).filter(|index| *index != last) {
        members.announce(index).await;
    }

    // Wait longer than the leader's check interval of one second.
    tokio::time::sleep(Duration::from_millis(1500)).await;
    for index in 0..3 {
        assert_eq!(members.node(index).store().cluster_version(), 0, "one member has not reported yet");
    }

    members.announce(last).await;
    wait_for_newest_version(&members).await;

    // The version is part of the persistent state.
    let index = (members.leader().await + 1) % 3;
    members.stop(index).await;
    members.restart(index).await;
    members.leader().await;
    members.node(index).linearize().await.unwrap();
    assert_eq!(members.node(index).store().cluster_version(), CLUSTER_VERSION_WITHOUT_USERS);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn one_member_holds_the_version_back() {
    let mut members = Members::start(3).await;
    members.leader().await;
    members.stop(2).await;
    members.restart_with(2, |options| options.resource_limits.max_cluster_version = NonZeroU32::new(1)).await;
    for index in 0..3 {
        members.announce_until_done(index).await;
    }

    // The leader raises the version in one step, to what all members have announced.
    eventually!(members.node(0).store().cluster_version() != 0).await;
    assert_eq!(members.node(0).store().cluster_version(), 1);

    members.stop(2).await;
    members.restart(2).await;
    members.announce_until_done(2).await;
    wait_for_newest_version(&members).await;
}

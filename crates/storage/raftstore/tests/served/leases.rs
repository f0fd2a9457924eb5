//! Leases across elections.

use super::members::{Members, Setup};
use crate::fixtures::QUICK;
use pintle_raftstore::key_index::LeaseRecord;
use pintle_testkit::eventually;
use pintle_wire::etcdserverpb::PutRequest;
use std::time::Duration;

const LEASE: i64 = 7;

async fn start(lease_checkpoint_interval: Duration) -> Members {
    let setup = Setup { lease_checkpoint_interval: Some(lease_checkpoint_interval), ..Setup::default() };
    Members::start_as(3, setup, |_, _| {}).await
}

/// The lease on the current leader, with all acknowledged checkpoints.
async fn lease(members: &Members) -> Option<LeaseRecord> {
    let node = members.node(members.leader().await);
    // An election may interrupt the read.
    while node.linearize().await.is_err() {}
    node.store().leases().first().copied()
}

async fn elect_another_leader(members: &Members) {
    let leader = members.leader().await;
    let next = members.id((leader + 1) % 3);
    // The next leader may not have caught up yet. Then this one stays for another round.
    let _ = members.node(leader).move_leader(next).await;
}

/// Each leader stays for a second. If it gave the lease its whole TTL of four seconds, the lease would never end.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn frequent_elections_do_not_keep_a_lease() {
    let lease_checkpoint_interval = Some(Duration::from_millis(100));
    let setup = Setup { lease_checkpoint_interval, timeouts: Some(QUICK), ..Setup::default() };
    let members = Members::start_as(3, setup, |_, _| {}).await;
    for index in 0..3 {
        members.announce(index).await;
    }

    members.node(0).lease_grant(4, LEASE).await.unwrap();
    let put = PutRequest { key: "key".into(), lease: LEASE, ..PutRequest::default() };
    members.node(0).put(put).await.unwrap();

    for _ in 0..60 {
        elect_another_leader(&members).await;
        tokio::time::sleep(Duration::from_secs(1)).await;
        if lease(&members).await.is_none() {
            return;
        }
    }
    panic!("the lease does not end: {:?}", lease(&members).await);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_keep_alive_replaces_the_checkpoint_before_it_is_acknowledged() {
    let members = start(Duration::from_secs(5)).await;
    for index in 0..3 {
        members.announce(index).await;
    }

    members.node(0).lease_grant(600, LEASE).await.unwrap();
    let ttl = Duration::from_secs(600);
    eventually!(lease(&members).await.unwrap().remaining() != ttl).await;

    assert_eq!(members.node(1).lease_keep_alive(LEASE).await, Ok(600));
    assert_eq!(lease(&members).await.unwrap().remaining(), ttl, "a new leader gives it the whole TTL");

    elect_another_leader(&members).await;
    let left = members.node(0).lease_time_to_live(LEASE).await.unwrap();
    assert!(left.ttl > 590, "{left:?}");
}

//! First start of a cluster: new members initialize it, and a member that lost its data directory does not
//! vote.

use super::members::{Members, STABLE};
use crate::fixtures::{TIMEOUT, count_keys, get, put};
use pintle_wire::etcdserverpb::RangeRequest;
use pintle_wire::pintle::peer::VoteRequest;
use tokio::time::timeout;

async fn announce_all(members: &Members) {
    for index in 0..members.running.len() {
        members.announce(index).await;
    }

    // A majority suffices for an announcement, but each member must know all of them.
    for member in members.running.iter().flatten() {
        member.node.linearize().await.unwrap();
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_member_that_lost_its_data_does_not_vote_even_if_it_starts_first() {
    let mut members = Members::start(3).await;
    announce_all(&members).await;

    // Two of three members have the write. With the votes of the other two it could be lost.
    let behind = (members.leader().await + 1) % 3;
    let lost = if behind == 2 { 1 } else { 2 };
    members.stop(behind).await;
    members.leader().await;
    members.node(lost).put(put("key", "v")).await.unwrap();
    members.stop_all().await;
    members.wipe(lost).await;

    members.restart(lost).await;
    let result = members.node(lost).vote_for_peer(VoteRequest::default()).await;
    assert!(result.unwrap_err().to_string().contains("does not vote"));

    // There is no leader while only the member that lags could become one.
    members.restart(behind).await;
    members.await_advice(lost, "the data directory has no member ID").await;
    assert!(!members.node(behind).leadership().is_leader);

    members.stop(lost).await;
    let last = 3 - lost - behind;
    members.restart(last).await;
    members.leader().await;
    assert_eq!(count_keys(members.node(behind), get("key")).await, 1);

    members.restart(lost).await;
    members.await_rejoin(lost).await;
    assert_eq!(count_keys(members.node(lost), get("key")).await, 1);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_member_that_starts_late_is_accepted_by_the_leader_and_votes() {
    let mut members = Members::start(3).await;
    let late = (members.leader().await + 1) % 3;
    // It has not announced its client URLs, like a member that never started.
    members.wipe(late).await;
    members.leader().await;
    members.node((late + 1) % 3).put(put("key", "v")).await.unwrap();

    members.restart(late).await;
    members.await_rejoin(late).await;
    timeout(TIMEOUT, members.announce(late)).await.unwrap();
    assert_eq!(count_keys(members.node(late), get("key")).await, 1);

    // It votes now, otherwise the last two would have no quorum.
    let leader = members.leader().await;
    let stopped = if leader == late { (late + 1) % 3 } else { leader };
    members.stop(stopped).await;
    members.leader().await;
    members.node(late).put(put("other", "v")).await.unwrap();

    // It remembers this after a restart, without the other members.
    let other = 3 - late - stopped;
    members.stop(other).await;
    members.stop(late).await;
    members.restart(late).await;
    timeout(TIMEOUT, members.announce(late)).await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn two_members_without_data_do_not_initialize_a_cluster_while_the_third_may_have_data() {
    let mut members = Members::start(3).await;
    announce_all(&members).await;
    let leader = members.leader().await;
    members.node(leader).put(put("key", "v")).await.unwrap();

    members.stop_all().await;
    let lost = (leader + 1) % 3;
    let empty = (leader + 2) % 3;
    for index in [lost, empty] {
        members.wipe(index).await;
        members.restart(index).await;
    }

    // Long enough for elections, if there were any.
    tokio::time::sleep(3 * STABLE.election).await;
    for index in [lost, empty] {
        assert_eq!(members.node(index).leadership().leader, None);
        assert_eq!(members.node(index).progress().last, 0);
    }

    members.restart(leader).await;
    // It knows them, and none of its data is erased.
    for index in [lost, empty] {
        members.await_advice(index, "the data directory has no member ID").await;
    }
    assert_eq!(count_keys(members.node(leader), RangeRequest { serializable: true, ..get("key") }).await, 1);
}

//! One member, to which the test sends the messages of a leader.

use super::{Consensus, DiskStall, RaftTimeouts};
use crate::disk::MemoryVolume;
use crate::files::MemoryFiles;
use crate::log::{self, Log};
use crate::peers::InProcessTransport;
use crate::raft::{DiskQuota, Transport};
use crate::store::{MemoryLimits, Options, Store};
use futures_util::{StreamExt, stream};
use pintle_wire::pintle::peer::append_response::Outcome;
use pintle_wire::pintle::peer::{AppendRequest, VoteRequest};
use pintle_wire::pintle::raft::entry::Payload;
use pintle_wire::pintle::raft::{Entry, LogId, Member, Membership, Vote, Voters};
use prost::Message;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;
use tokio::time::sleep;

const OWN: u64 = 1;
const LEADER: u64 = 2;
const TERM: u64 = 3;

/// Starts a follower in a cluster with these voters. It reaches none of them.
async fn follower(voters: &[u64]) -> Consensus {
    let options = Options {
        volume: Arc::new(MemoryVolume::new()),
        snapshots: Arc::new(MemoryFiles::new()),
        memory_limits: MemoryLimits::default(),
    };
    let store = Arc::new(Store::open(options).unwrap());
    let log = Log::open(Arc::new(MemoryFiles::new()), log::Options::default()).unwrap();
    let peers = InProcessTransport::default().peers(1, OWN);
    let consensus = Consensus::start(OWN, RaftTimeouts::default(), log, store, peers, DiskQuota::default());
    let consensus = consensus.await.unwrap();

    let membership = Membership {
        configurations: vec![Voters { nodes: voters.to_vec() }],
        members: voters.iter().map(|id| Member { id: *id, ..Member::default() }).collect(),
    };
    append(
        &consensus,
        &[Entry { id: Some(LogId::default()), payload: Some(Payload::Membership(membership)) }],
    )
    .await;
    consensus
}

async fn append(follower: &Consensus, entries: &[Entry]) {
    let request = AppendRequest {
        vote: Some(Vote { term: TERM, node: LEADER, committed: true }),
        entries: entries.iter().map(|entry| entry.encode_to_vec().into()).collect(),
        ..AppendRequest::default()
    };
    let response = follower.append(stream::iter([Ok(request)]).boxed()).next().await.unwrap().unwrap();
    assert!(matches!(response.outcome, Some(Outcome::Matched(_))), "{response:?}");
}

#[tokio::test(start_paused = true)]
async fn a_member_campaigns_only_while_it_may_lead() {
    // The leader has removed itself, so this member would need no votes.
    let member = follower(&[OWN]).await;
    member.set_disk_stall(Some(DiskStall::State));

    let steps = async {
        sleep(Duration::from_secs(10)).await;
        assert_eq!(member.current_term().await, Ok(TERM));

        member.set_disk_stall(None);
        member.wait_until_leader().await.unwrap();
    };
    tokio::select! {
        () = steps => member.stop().await,
        () = member.run_timers() => panic!("consensus has stopped"),
    }
}

#[tokio::test(start_paused = true)]
async fn heartbeats_do_not_wake_those_that_wait_for_a_role() {
    let member = follower(&[OWN, LEADER]).await;
    sleep(Duration::from_millis(100)).await;

    let checks = AtomicUsize::new(0);
    let waiting = member.wait_for_role(|_| {
        checks.fetch_add(1, Ordering::Relaxed);
        false
    });
    let heartbeats = async {
        for _ in 0..10 {
            sleep(Duration::from_millis(100)).await;
            append(&member, &[]).await;
        }
    };
    tokio::select! {
        () = heartbeats => assert_eq!(checks.load(Ordering::Relaxed), 1),
        _ = waiting => panic!("consensus has stopped"),
    }
    member.stop().await;
}

#[tokio::test(start_paused = true)]
async fn pre_vote_is_granted_early_only_while_the_leader_is_down() {
    let member = follower(&[OWN, LEADER, 3]).await;
    let is_granted = async || {
        let vote = Some(Vote { term: TERM + 1, node: 3, committed: false });
        let request =
            VoteRequest { vote, last: Some(LogId::default()), pre_vote: true, ..VoteRequest::default() };
        member.vote(request).await.unwrap().granted
    };
    assert!(!is_granted().await, "it has just heard the leader");

    let steps = async {
        // The append stream has ended, and the member reaches nobody.
        sleep(Duration::from_millis(100)).await;
        assert!(is_granted().await);

        // The leader only accepts no connections: its own stream stays open.
        let heartbeat = AppendRequest {
            vote: Some(Vote { term: TERM, node: LEADER, committed: true }),
            ..AppendRequest::default()
        };
        let mut responses = member.append(stream::iter([Ok(heartbeat)]).chain(stream::pending()).boxed());
        responses.next().await.unwrap().unwrap();
        sleep(Duration::from_millis(900)).await;
        assert!(!is_granted().await);
    };
    tokio::select! {
        () = steps => member.stop().await,
        () = member.run_timers() => panic!("consensus has stopped"),
    }
}

//! Network partitions: a member without a quorum returns no linearizable reads, writes nothing, and disconnects its
//! clients.

use crate::fixtures::{get, in_process_options, put, wait_until_voting};
use futures_util::StreamExt;
use pintle_raftstore::embedded::Embedded;
use pintle_raftstore::node::{Node, NodeError};
use pintle_raftstore::peers::InProcessTransport;
use pintle_storage::{Error, KeyRange, Reason, Storage, WatchRequest, WatchUpdate};
use pintle_testkit::eventually;
use pintle_wire::etcdserverpb::{PutRequest, RangeRequest};
use std::time::Duration;
use tempfile::TempDir;

/// Cluster members in one process.
struct Cluster {
    transport: InProcessTransport,
    nodes: Vec<Node>,
    _directory: TempDir,
}

impl Cluster {
    async fn start(size: usize) -> Cluster {
        let directory = TempDir::new().unwrap();
        let transport = InProcessTransport::default();

        let mut nodes = Vec::new();
        for index in 0..size {
            let options = in_process_options(&directory.path().join(index.to_string()), index, size);
            let node = Node::start(options, &transport).await.unwrap();
            transport.join(node.clone());
            nodes.push(node);
        }

        for node in &nodes {
            wait_until_voting(node).await;
        }
        Cluster { transport, nodes, _directory: directory }
    }

    fn id(&self, index: usize) -> u64 {
        self.nodes[index].identity().member
    }

    /// Returns the index of the leader that these members agree on.
    async fn leader(&self, among: &[usize]) -> usize {
        let agreed = || {
            let known = among.iter().map(|index| self.nodes[*index].leadership().leader);
            let known: Vec<Option<u64>> = known.collect();
            let index = among.iter().copied().find(|index| Some(self.id(*index)) == known[0]);
            if known.iter().all(|leader| *leader == known[0]) { index } else { None }
        };
        eventually!(agreed(), "no leader among {among:?}").await
    }

    /// Returns the index of the leader that all members except one agree on.
    async fn leader_without(&self, isolated: usize) -> usize {
        let others: Vec<usize> = (0..self.nodes.len()).filter(|index| *index != isolated).collect();
        self.leader(&others).await
    }

    fn cut_off(&self, index: usize) {
        self.cut(index, |_| true);
    }

    /// Blocks connections between a member and those selected by `is_cut`.
    fn cut(&self, index: usize, is_cut: impl Fn(usize) -> bool) {
        for other in (0..self.nodes.len()).filter(|other| *other != index && is_cut(*other)) {
            self.transport.cut(self.id(index), self.id(other));
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_isolated_leader_serves_no_linearizable_reads_and_no_writes() {
    let cluster = Cluster::start(3).await;
    let old = cluster.leader(&[0, 1, 2]).await;
    cluster.nodes[old].put(put("key", "before")).await.unwrap();

    cluster.cut_off(old);
    // It still regards itself as the leader.
    let (read, written) =
        tokio::join!(cluster.nodes[old].linearize(), cluster.nodes[old].put(put("key", "lost")));
    assert!(read.is_err(), "a read without a quorum");
    assert!(matches!(written, Err(error) if error.to_string().contains("timed out")));
    let status = Embedded::new(cluster.nodes[old].clone()).status().await.unwrap();
    assert_eq!(status.leader, None);

    let new = cluster.leader_without(old).await;
    cluster.nodes[new].put(put("key", "after")).await.unwrap();
    let stale = cluster.nodes[old].range(&RangeRequest { serializable: true, ..get("key") }).await.unwrap();
    assert_eq!(stale.kvs[0].value, "before", "serializable reads return its own state");

    cluster.transport.heal();
    let read = cluster.nodes[old].range(&get("key")).await.unwrap();
    assert_eq!(read.kvs[0].value, "after", "its unfinished write was dropped");
    assert_eq!(cluster.leader(&[0, 1, 2]).await, new, "a returning member does not cause an election");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_new_leader_reports_itself_before_its_followers_respond() {
    let cluster = Cluster::start(3).await;
    let old = cluster.leader(&[0, 1, 2]).await;
    let next = (old + 1) % 3;
    let successor = &cluster.nodes[next];
    cluster.nodes[old].put(put("key", "before")).await.unwrap();

    let first_report = async {
        let mut seen = successor.leadership();
        while !seen.is_leader {
            seen = successor.leadership_after(seen).await?;
        }
        Ok(successor.reported_leader())
    };
    let transfer = cluster.nodes[old].move_leader(cluster.id(next));
    let (reported, ()) = tokio::try_join!(first_report, transfer).unwrap();

    assert_eq!(reported, Some(cluster.id(next)));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn watches_of_an_isolated_member_end_and_continue_elsewhere() {
    let cluster = Cluster::start(3).await;
    let leader = cluster.leader(&[0, 1, 2]).await;

    for isolated in [leader, (leader + 1) % 3] {
        let elsewhere = (isolated + 2) % 3;
        let storage = Embedded::new(cluster.nodes[isolated].clone());
        let mut watch = storage.watch(WatchRequest::new(KeyRange::all())).await.unwrap();

        cluster.cut_off(isolated);
        cluster.leader_without(isolated).await;
        let written = cluster.nodes[elsewhere].put(put("key", "value")).await.unwrap();
        assert_eq!(watch.next().await, Some(Err(Error::LeaderLost)));

        let revision = u64::try_from(written.header.unwrap().revision).unwrap();
        let request = WatchRequest::new(KeyRange::all()).from(pintle_storage::Revision::new(revision));
        let mut watch = Embedded::new(cluster.nodes[elsewhere].clone()).watch(request).await.unwrap();
        let Some(Ok(WatchUpdate::Events(events))) = watch.next().await else { panic!("expected no events") };
        assert_eq!(events[0].revision().get(), revision);

        cluster.transport.heal();
        cluster.nodes[isolated].linearize().await.unwrap();
        assert!(cluster.nodes[isolated].has_leader());
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn leases_survive_a_leader_change_and_expire_once() {
    let cluster = Cluster::start(3).await;
    let old = cluster.leader(&[0, 1, 2]).await;
    let (id, ttl, _) = cluster.nodes[old].lease_grant(1, 0).await.unwrap();
    let on_lease = PutRequest { lease: id, ..put("leased", "value") };
    cluster.nodes[old].put(on_lease).await.unwrap();

    cluster.cut_off(old);
    let new = cluster.leader_without(old).await;
    // A new leader renews the lease.
    assert_eq!(cluster.nodes[new].lease_keep_alive(id).await.unwrap(), ttl);

    let revision = eventually!(within = Duration::from_secs(30), {
        let found = cluster.nodes[new].range(&get("leased")).await.unwrap();
        if found.kvs.is_empty() { Some(found.header.unwrap().revision) } else { None }
    })
    .await;
    assert!(cluster.nodes[new].lease_keep_alive(id).await.is_err());

    cluster.transport.heal();
    cluster.nodes[old].linearize().await.unwrap();
    assert_eq!(
        i64::try_from(cluster.nodes[old].revision()).unwrap(),
        revision,
        "the lease was revoked only once"
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_forwarded_write_does_not_wait_for_a_replaced_leader() {
    let cluster = Cluster::start(5).await;
    let old = cluster.leader(&[0, 1, 2, 3, 4]).await;
    cluster.nodes[old].put(put("key", "before")).await.unwrap();

    let follower = (old + 1) % 5;
    // One member can still reach the old leader, but no quorum can.
    cluster.cut(old, |other| other != follower);
    let lost = cluster.nodes[follower].put(put("key", "lost")).await.unwrap_err();
    assert_eq!(lost, NodeError::from(Error::Unknown(Reason::TimedOutByLeaderFailure)));

    cluster.leader_without(old).await;
    cluster.nodes[follower].put(put("key", "after")).await.unwrap();
}

/// Another member may have received the entry, and commit it later.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_write_that_a_former_leader_drops_has_an_unknown_outcome() {
    let cluster = Cluster::start(3).await;
    let old = cluster.leader(&[0, 1, 2]).await;
    cluster.nodes[old].put(put("key", "before")).await.unwrap();
    cluster.cut_off(old);

    let replace_leader = async {
        let new = cluster.leader_without(old).await;
        cluster.nodes[new].put(put("key", "after")).await.unwrap();
        cluster.transport.heal();
    };
    let (written, ()) = tokio::join!(cluster.nodes[old].put(put("key", "dropped")), replace_leader);
    assert_eq!(written, Err(Error::Unknown(Reason::TimedOutByLeaderFailure).into()));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_leader_that_its_followers_cannot_reach_gives_way() {
    let cluster = Cluster::start(3).await;
    let old = cluster.leader(&[0, 1, 2]).await;
    let followers = [(old + 1) % 3, (old + 2) % 3];
    for follower in followers {
        cluster.transport.cut_one_way(cluster.id(follower), cluster.id(old));
    }

    // No request of a client is needed for that.
    cluster.leader_without(old).await;
    for follower in followers {
        cluster.nodes[follower].put(put("key", "after")).await.unwrap();
        cluster.nodes[follower].linearize().await.unwrap();
    }
    eventually!(!cluster.nodes[old].follows_leader()).await;

    cluster.transport.heal();
    let read = eventually!(cluster.nodes[old].range(&get("key")).await).await;
    assert_eq!(read.kvs[0].value, "after");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_last_member_offers_its_leadership_to_nobody() {
    let cluster = Cluster::start(3).await;
    let leader = cluster.leader(&[0, 1, 2]).await;
    let node = &cluster.nodes[leader];
    node.put(put("key", "before")).await.unwrap();
    let before = node.leadership();

    // The followers are gone. If they were only cut off from the leader, they would elect one of their own.
    let followers = [(leader + 1) % 3, (leader + 2) % 3];
    for follower in followers {
        cluster.transport.leave(cluster.id(follower));
    }
    node.resign().await;
    for follower in followers {
        cluster.transport.join(cluster.nodes[follower].clone());
    }

    // A leader that has begun a transfer accepts no more writes in its term.
    node.put(put("key", "after")).await.unwrap();
    assert_eq!(node.leadership(), before);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_leader_begins_no_transfer_to_a_member_that_does_not_respond() {
    let cluster = Cluster::start(3).await;
    let leader = cluster.leader(&[0, 1, 2]).await;
    let node = &cluster.nodes[leader];
    let dead = (leader + 1) % 3;
    node.put(put("key", "before")).await.unwrap();
    cluster.nodes[dead].linearize().await.unwrap();
    let before = node.leadership();

    // It has all entries, and has acknowledged a recent heartbeat.
    cluster.cut_off(dead);
    assert_eq!(node.move_leader(cluster.id(dead)).await, Err(NodeError::BadLeaderTransferee));

    node.put(put("key", "after")).await.unwrap();
    assert_eq!(node.leadership(), before);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_leader_campaigns_after_a_transfer_that_nobody_else_can_end() {
    let cluster = Cluster::start(3).await;
    let leader = cluster.leader(&[0, 1, 2]).await;
    let node = &cluster.nodes[leader];
    let successor = (leader + 1) % 3;
    node.put(put("key", "before")).await.unwrap();

    // The successor responds, but its own requests for votes reach nobody.
    cluster.cut_off((leader + 2) % 3);
    cluster.transport.cut_one_way(cluster.id(successor), cluster.id(leader));
    node.move_leader(cluster.id(successor)).await.unwrap_err();

    eventually!(node.put(put("key", "after")).await).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_leader_stays_if_the_fault_is_with_its_followers() {
    let cluster = Cluster::start(3).await;
    let leader = cluster.leader(&[0, 1, 2]).await;
    let before = cluster.nodes[leader].leadership();
    let one = (leader + 1) % 3;
    let other = (leader + 2) % 3;
    // One follower can't reach the leader, and the other one reaches nobody.
    for (from, to) in [(one, leader), (other, leader), (other, one)] {
        cluster.transport.cut_one_way(cluster.id(from), cluster.id(to));
    }

    // A read times out later than a leader gives way.
    cluster.nodes[one].linearize().await.unwrap_err();
    cluster.nodes[leader].put(put("key", "value")).await.unwrap();
    assert_eq!(cluster.nodes[leader].leadership(), before);
}

//! Network partitions: a member without a quorum returns no linearizable reads, writes nothing, and disconnects its
//! clients.
#![allow(clippy::unwrap_used, reason = "a failed step is a failed test")]

use futures_util::StreamExt;
use pintle_raftstore::embedded::Embedded;
use pintle_raftstore::node::{Node, NodeError, Options, ResourceLimits};
use pintle_raftstore::peers::InProcessTransport;
use pintle_storage::{Error, KeyRange, Reason, Storage, WatchRequest, WatchUpdate};
use pintle_testkit::eventually;
use pintle_wire::etcdserverpb::{PutRequest, RangeRequest};
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

/// Cluster members in one process.
struct Cluster {
    transport: InProcessTransport,
    size: usize,
    nodes: Vec<Node>,
    directory: PathBuf,
}

impl Cluster {
    async fn start(size: usize) -> Cluster {
        static NEXT: AtomicU32 = AtomicU32::new(0);
        let number = NEXT.fetch_add(1, Ordering::Relaxed);
        let directory = std::env::temp_dir().join(format!("pintle-cut-{}-{number}", std::process::id()));
        let mut cluster =
            Cluster { transport: InProcessTransport::default(), size, nodes: Vec::new(), directory };
        for index in 0..size {
            let node = Node::start(cluster.options(index), &cluster.transport).await.unwrap();
            cluster.transport.join(node.clone());
            cluster.nodes.push(node);
        }
        cluster
    }

    fn options(&self, index: usize) -> Options {
        let member = |index: usize| (index.to_string(), vec![format!("http://member-{index}:2380")]);
        Options {
            directory: self.directory.join(index.to_string()),
            name: index.to_string(),
            members: (0..self.size).map(member).collect::<BTreeMap<_, _>>(),
            existing: false,
            token: "test".to_owned(),
            timeouts: crate::in_process_timeouts(self.size),
            limits: pintle_storage::Limits::default(),
            bounds: ResourceLimits { reserve_bytes: 0, ..ResourceLimits::default() },
            since_epoch: || Duration::from_secs(1_000_000_000),
        }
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

    fn cut_off(&self, index: usize) {
        self.cut(index, |_| true);
    }

    /// Blocks connections between a member and those selected by `is_cut`.
    fn cut(&self, index: usize, is_cut: impl Fn(usize) -> bool) {
        (0..self.size)
            .filter(|other| *other != index && is_cut(*other))
            .for_each(|other| self.transport.cut(self.id(index), self.id(other)));
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        let _ = std::fs::remove_dir_all(&self.directory);
    }
}

fn put(key: &'static str, value: &'static str) -> PutRequest {
    PutRequest { key: key.into(), value: value.into(), ..PutRequest::default() }
}

fn range(key: &'static str, serializable: bool) -> RangeRequest {
    RangeRequest { key: key.into(), serializable, ..RangeRequest::default() }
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
    let others: Vec<usize> = (0..3).filter(|index| *index != old).collect();
    let new = cluster.leader(&others).await;
    cluster.nodes[new].put(put("key", "after")).await.unwrap();
    let stale = cluster.nodes[old].range(&range("key", true)).await.unwrap();
    assert_eq!(stale.kvs[0].value, "before", "serializable reads return its own state");
    cluster.transport.heal();
    let read = cluster.nodes[old].range(&range("key", false)).await.unwrap();
    assert_eq!(read.kvs[0].value, "after", "its unfinished write was dropped");
    assert_eq!(cluster.leader(&[0, 1, 2]).await, new, "a returning member does not cause an election");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_new_leader_reports_itself_before_its_followers_respond() {
    let cluster = Cluster::start(3).await;
    let old = cluster.leader(&[0, 1, 2]).await;
    let next = (old + 1) % 3;
    let successor = &cluster.nodes[next];
    // A member refuses the leadership while it lacks entries.
    cluster.nodes[old].put(put("key", "before")).await.unwrap();
    successor.linearize().await.unwrap();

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
    for lonely in [leader, (leader + 1) % 3] {
        let elsewhere = (lonely + 2) % 3;
        let storage = Embedded::new(cluster.nodes[lonely].clone());
        let mut watch = storage.watch(WatchRequest::new(KeyRange::all())).await.unwrap();
        cluster.cut_off(lonely);
        let others: Vec<usize> = (0..3).filter(|index| *index != lonely).collect();
        cluster.leader(&others).await;
        let written = cluster.nodes[elsewhere].put(put("key", "value")).await.unwrap();
        assert_eq!(watch.next().await, Some(Err(Error::LeaderLost)));
        let revision = u64::try_from(written.header.unwrap().revision).unwrap();
        let request = WatchRequest::new(KeyRange::all()).from(pintle_storage::Revision::new(revision));
        let mut watch = Embedded::new(cluster.nodes[elsewhere].clone()).watch(request).await.unwrap();
        let Some(Ok(WatchUpdate::Events(events))) = watch.next().await else { panic!("expected no events") };
        assert_eq!(events[0].revision().get(), revision);
        cluster.transport.heal();
        cluster.nodes[lonely].linearize().await.unwrap();
        assert!(cluster.nodes[lonely].has_leader());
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
    let others: Vec<usize> = (0..3).filter(|index| *index != old).collect();
    let new = cluster.leader(&others).await;
    // A new leader renews the lease.
    assert_eq!(cluster.nodes[new].lease_keep_alive(id).await.unwrap(), ttl);
    let revision = eventually!(within = Duration::from_secs(30), {
        let found = cluster.nodes[new].range(&range("leased", false)).await.unwrap();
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
    let asked = (old + 1) % 5;
    // One member can still reach the old leader, but no quorum can.
    cluster.cut(old, |other| other != asked);
    let lost = cluster.nodes[asked].put(put("key", "lost")).await.unwrap_err();
    assert_eq!(lost, NodeError::from(Error::Unknown(Reason::TimedOutByLeaderFailure)));
    let others: Vec<usize> = (0..5).filter(|index| *index != old).collect();
    cluster.leader(&others).await;
    cluster.nodes[asked].put(put("key", "after")).await.unwrap();
}

/// Another member may have received the entry, and commit it later.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_write_that_a_former_leader_drops_has_an_unknown_outcome() {
    let cluster = Cluster::start(3).await;
    let old = cluster.leader(&[0, 1, 2]).await;
    cluster.nodes[old].put(put("key", "before")).await.unwrap();
    cluster.cut_off(old);

    let replace_leader = async {
        let others: Vec<usize> = (0..3).filter(|index| *index != old).collect();
        let new = cluster.leader(&others).await;
        cluster.nodes[new].put(put("key", "after")).await.unwrap();
        cluster.transport.heal();
    };
    let (written, ()) = tokio::join!(cluster.nodes[old].put(put("key", "dropped")), replace_leader);
    assert_eq!(written, Err(Error::Unknown(Reason::TimedOutByLeaderFailure).into()));
}

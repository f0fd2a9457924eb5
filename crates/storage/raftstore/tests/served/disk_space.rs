//! Full disks, exceeded quotas, and disks that are slower than the clients.

mod recovery;

use crate::fixtures::{self, count_keys, delete, get, in_process_options, operation, txn, wait_until_voting};
use futures_util::future::join_all;
use pintle_fakedisk::{Disk, LogWrites, PLENTY, Space};
use pintle_raftstore::log;
use pintle_raftstore::node::{Alarm, AlarmKind, Node, NodeError, Options, ResourceLimits};
use pintle_raftstore::peers::InProcessTransport;
use pintle_storage::Error;
use pintle_testkit::eventually;
use pintle_testkit::random::Rng;
use pintle_wire::etcdserverpb::request_op::Request;
use pintle_wire::etcdserverpb::{CompactionRequest, DeleteRangeRequest, PutRequest, TxnRequest};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

/// Disk reserve in bytes.
const RESERVE: u64 = 800;

/// Disk with a reserve, whose log writes so many bytes per second.
fn new_disk(speed: Option<u64>) -> Arc<Disk> {
    let log_writes = Arc::new(LogWrites { speed, ..LogWrites::default() });
    let space = Arc::new(Space { can_reserve: true, ..Space::default() });
    Arc::new(Disk { log_writes, space, ..Disk::default() })
}

/// Members in one process, each with its own disk.
pub(crate) struct Cluster {
    pub(crate) disks: Vec<Arc<Disk>>,
    pub(crate) nodes: Vec<Node>,
    transport: InProcessTransport,
}

impl Drop for Cluster {
    /// A log waits for its writer when it is dropped.
    fn drop(&mut self) {
        for disk in &self.disks {
            disk.log_writes.hangs.store(false, Ordering::Relaxed);
        }
    }
}

impl Cluster {
    pub(crate) async fn start(count: usize, resource_limits: ResourceLimits, speed: Option<u64>) -> Cluster {
        let disks = (0..count).map(|_| new_disk(speed)).collect();
        let mut cluster = Cluster { disks, nodes: Vec::new(), transport: InProcessTransport::default() };
        for index in 0..count {
            let node = cluster.start_member(index, resource_limits).await;
            cluster.nodes.push(node);
        }

        for node in &cluster.nodes {
            eventually!(node.put(put("first", 1)).await.is_ok(), "a first write").await;
            wait_until_voting(node).await;
        }
        cluster
    }

    async fn start_member(&self, index: usize, resource_limits: ResourceLimits) -> Node {
        let options =
            Options { resource_limits, ..in_process_options(Path::new(""), index, self.disks.len()) };
        let disk = Arc::clone(&self.disks[index]);
        let node = Node::start_at(disk, options, &self.transport).await.unwrap();
        self.transport.join(node.clone());
        node
    }

    async fn restart(&mut self, index: usize, resource_limits: ResourceLimits) {
        let stopped = self.nodes.remove(index);
        stopped.stop().await;
        self.transport.leave(stopped.identity().member);
        drop(stopped);

        let node = self.start_member(index, resource_limits).await;
        self.nodes.insert(index, node);
    }

    pub(crate) async fn leader(&self) -> usize {
        eventually!(self.nodes.iter().position(|node| node.leadership().is_leader), "a leader").await
    }

    /// Waits until every member knows that exactly these members lack space.
    async fn until_known_full(&self, full: &[usize]) {
        let alarm =
            |index: &usize| Alarm { member: self.nodes[*index].identity().member, kind: AlarmKind::NoSpace };
        let expected: Vec<Alarm> = full.iter().map(alarm).collect();
        let knows = |node: &Node| {
            let alarms = node.alarms();
            alarms.len() == expected.len() && expected.iter().all(|alarm| alarms.contains(alarm))
        };
        eventually!(self.nodes.iter().all(knows), "all members know who lacks space").await;
    }
}

pub(crate) fn resource_limits() -> ResourceLimits {
    let log = log::Options { segment_bytes: 1 << 20, ..log::Options::default() };
    ResourceLimits { reserve_bytes: RESERVE, log, corrupt_check_interval: None, ..ResourceLimits::default() }
}

/// A put whose value does not shrink, so that it takes this many bytes on disk.
pub(crate) fn put(key: &str, bytes: usize) -> PutRequest {
    let seed = key.bytes().fold(1_u64, |seed, byte| seed.wrapping_mul(257).wrapping_add(byte.into()));
    fixtures::put(key, Rng::new(seed).bytes(bytes))
}

fn compaction(node: &Node) -> CompactionRequest {
    CompactionRequest { revision: i64::try_from(node.revision()).unwrap(), physical: true }
}

fn is_no_space<T>(outcome: Result<T, NodeError>) -> bool {
    outcome.err().is_some_and(|error| error == NodeError::from(Error::NoSpace))
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_full_disk_rejects_only_writes_that_grow_the_data() {
    let cluster = Cluster::start(1, resource_limits(), None).await;
    let node = &cluster.nodes[0];
    for key in ["a", "b", "c"] {
        node.put(put(key, 10)).await.unwrap();
    }

    let (short, ..) = node.lease_grant(4, 0).await.unwrap();
    let (long, ..) = node.lease_grant(3600, 0).await.unwrap();
    for (key, lease) in [("short", short), ("long", long)] {
        node.put(PutRequest { lease, ..put(key, 10) }).await.unwrap();
    }

    cluster.disks[0].set_free(RESERVE / 2);
    eventually!(is_no_space(node.put(put("d", 10)).await), "growth is rejected").await;
    cluster.until_known_full(&[0]).await;

    let nested =
        TxnRequest { failure: vec![operation(Request::RequestPut(put("d", 10)))], ..TxnRequest::default() };
    let frees = |key| txn([Request::RequestDeleteRange(delete(key))]);
    let grows = TxnRequest { failure: vec![operation(Request::RequestTxn(nested))], ..frees("a") };
    assert!(is_no_space(node.txn(grows).await), "one branch has a put");
    assert!(is_no_space(node.lease_grant(60, 0).await));

    assert_eq!(node.delete_range(delete("a")).await.unwrap().deleted, 1);
    assert!(node.txn(frees("b")).await.unwrap().succeeded);
    node.lease_revoke(long).await.unwrap();
    node.compact(compaction(node)).await.unwrap();

    let found = async |key: &str| count_keys(node, get(key)).await;
    assert_eq!((found("long").await, found("c").await), (0, 1));
    eventually!(found("short").await == 0, "the lease expires").await;

    cluster.disks[0].set_free(PLENTY);
    eventually!(node.put(put("d", 10)).await.is_ok(), "growth is accepted again").await;
    cluster.until_known_full(&[]).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn deletes_continue_when_other_programs_use_all_free_space() {
    let cluster = Cluster::start(1, resource_limits(), None).await;
    let node = &cluster.nodes[0];
    let disk = &cluster.disks[0];
    eventually!(disk.space.reserved.load(Ordering::Relaxed) > 0, "space is reserved").await;

    disk.set_free(disk.space.reserved.load(Ordering::Relaxed));
    cluster.until_known_full(&[0]).await;
    assert!(is_no_space(node.put(put("more", 10)).await));
    assert_eq!(node.delete_range(delete("first")).await.unwrap().deleted, 1);
    node.compact(compaction(node)).await.unwrap();
}

/// Writes 2 MB to the same ten keys, and compacts. Waits while there is no space.
async fn overwrite(node: &Node) {
    for key in 0..10 {
        eventually!(node.put(put(&key.to_string(), 200_000)).await.is_ok(), "a put is accepted").await;
    }
    node.compact(compaction(node)).await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn constant_data_never_fills_a_disk_for_good() {
    // The reserve has to take what is written between two measurements.
    let cluster =
        Cluster::start(1, ResourceLimits { reserve_bytes: 3 << 20, ..resource_limits() }, None).await;
    let node = &cluster.nodes[0];
    let disk = &cluster.disks[0];
    disk.set_free(20 << 20);
    disk.space.counts_files.store(true, Ordering::Relaxed);

    // More than the disk has, and too little for a regular snapshot.
    for _ in 0..12 {
        overwrite(node).await;
        node.store().flush().unwrap();

        let before = disk.space.measurements.load(Ordering::Relaxed);
        eventually!(disk.space.measurements.load(Ordering::Relaxed) > before, "it measures").await;
    }

    eventually!(node.progress().purged > 0 && !node.is_full(), "the log is purged").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_full_disk_is_freed_without_free_space() {
    let cluster = Cluster::start(1, resource_limits(), None).await;
    let node = &cluster.nodes[0];
    let disk = &cluster.disks[0];
    for _ in 0..2 {
        overwrite(node).await;
        node.snapshot_now().await.unwrap();
    }
    eventually!(node.progress().purged > 0, "the log is purged up to the older snapshot").await;
    assert_eq!(disk.snapshot_count(), 2);

    let used = disk.files_bytes();
    disk.space.counts_files.store(true, Ordering::Relaxed);
    disk.set_free(used);

    eventually!(disk.snapshot_count() == 1, "the older snapshot is removed").await;
    eventually!(disk.files_bytes() + 3_000_000 < used, "the log after it is purged").await;
}

/// Starts a single member, and makes it write two snapshots.
async fn with_two_snapshots() -> Cluster {
    let cluster = Cluster::start(1, resource_limits(), None).await;
    for key in ["a", "b"] {
        cluster.nodes[0].put(put(key, 1000)).await.unwrap();
        cluster.nodes[0].snapshot_now().await.unwrap();
    }
    cluster
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_older_snapshot_stays_until_a_damaged_newest_one_is_replaced() {
    let cluster = with_two_snapshots().await;
    let node = &cluster.nodes[0];
    let disk = &cluster.disks[0];
    let newest = node.store().newest_snapshot().unwrap();
    disk.snapshots.flip(&newest.name, 200);

    // Short of space, but with enough for a snapshot.
    disk.set_free(5 * RESERVE);
    eventually!(node.progress().purged >= newest.entry_id.index, "the log is purged").await;

    node.store().newest_snapshot().unwrap().verify().unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_log_stays_after_a_damaged_snapshot_could_not_be_replaced() {
    let cluster = with_two_snapshots().await;
    let node = &cluster.nodes[0];
    let disk = &cluster.disks[0];
    eventually!(node.progress().purged > 0, "the log is purged up to the older snapshot").await;

    let newest = node.store().newest_snapshot().unwrap();
    disk.snapshots.flip(&newest.name, 200);
    disk.snapshots.set_full(true);
    assert!(node.store().replace_if_damaged(&newest).is_err());

    disk.set_free(RESERVE / 2);
    cluster.until_known_full(&[0]).await;
    // Longer than the interval between checks.
    tokio::time::sleep(Duration::from_millis(1500)).await;
    assert!(node.progress().purged < newest.entry_id.index);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_large_state_has_one_snapshot_and_keeps_entries_for_followers() {
    let cluster = Cluster::start(3, ResourceLimits { log_bytes: 500_000, ..resource_limits() }, None).await;
    let leader = cluster.leader().await;
    let node = &cluster.nodes[leader];
    let disk = &cluster.disks[leader];
    for _ in 0..2 {
        overwrite(node).await;
        node.snapshot_now().await.unwrap();
    }

    eventually!(disk.snapshot_count() == 1 && node.progress().purged > 0, "one snapshot is left").await;
    let progress = node.progress();
    assert!(progress.purged + 3 <= progress.snapshot, "{progress:?}");

    node.purge_log().await.unwrap();
    eventually!(node.progress().purged >= progress.last, "those entries are purged, too").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn all_members_know_which_disks_are_full_and_a_majority_decides() {
    let cluster = Cluster::start(3, resource_limits(), None).await;
    let leader = cluster.leader().await;
    let exhausted = (leader + 1) % 3;
    let low = (leader + 2) % 3;

    // It accepts no more entries; the others are a majority.
    cluster.disks[exhausted].set_free(0);
    cluster.until_known_full(&[exhausted]).await;
    for (index, node) in cluster.nodes.iter().enumerate() {
        node.put(put(&format!("by-{index}"), 10)).await.unwrap();
        assert_eq!(node.delete_range(delete(&format!("by-{index}"))).await.unwrap().deleted, 1);
    }
    let behind = cluster.nodes[exhausted].range(&get("x")).await;
    assert!(is_no_space(behind), "it lacks the last writes");

    // This one still accepts writes that free space.
    cluster.disks[low].set_free(RESERVE / 2);
    cluster.until_known_full(&[exhausted, low]).await;
    for node in &cluster.nodes {
        eventually!(is_no_space(node.put(put("more", 10)).await), "growth is rejected").await;
        node.delete_range(delete("first")).await.unwrap();
    }

    for disk in &cluster.disks {
        disk.set_free(PLENTY);
    }
    cluster.until_known_full(&[]).await;
    for node in &cluster.nodes {
        eventually!(node.put(put("more", 10)).await.is_ok(), "growth is accepted again").await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_leader_with_a_full_disk_transfers_leadership() {
    let cluster = Cluster::start(3, resource_limits(), None).await;
    let leader = cluster.leader().await;

    cluster.disks[leader].set_free(RESERVE / 2);
    cluster.until_known_full(&[leader]).await;
    eventually!(!cluster.nodes[leader].leadership().is_leader, "another member is the leader").await;
    for node in &cluster.nodes {
        eventually!(node.put(put("key", 10)).await.is_ok(), "writes continue").await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_quota_rejects_growth_until_data_is_deleted() {
    const QUOTA: u64 = 4 << 20;
    let cluster = Cluster::start(1, ResourceLimits { quota_bytes: QUOTA, ..resource_limits() }, None).await;
    let node = &cluster.nodes[0];

    let mut written = 0;
    while node.put(put(&format!("key-{written}"), 100_000)).await.is_ok() {
        written += 1;
        assert!(written < 1000, "the quota has no effect");
    }
    assert!(written * 100_000 > QUOTA / 2, "only {written} writes succeeded");

    assert!(
        is_no_space(node.put(put("small", 1)).await),
        "the alarm applies to all writes that grow the data"
    );
    cluster.until_known_full(&[0]).await;

    let all = DeleteRangeRequest { range_end: "l".into(), ..delete("k") };
    assert_eq!(u64::try_from(node.delete_range(all).await.unwrap().deleted).unwrap(), written);
    node.compact(compaction(node)).await.unwrap();
    let alarm = Alarm { member: node.identity().member, kind: AlarmKind::NoSpace };
    // The alarm may have ended by itself already.
    node.disarm(alarm).await.unwrap();
    cluster.until_known_full(&[]).await;
    eventually!(node.put(put("small", 1)).await.is_ok(), "there is space").await;
}

/// It is the metric `etcd_server_quota_backend_bytes`, and `dbSizeQuota` of the status.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_reported_quota_is_the_flag_or_follows_the_disk() {
    let cluster = Cluster::start(1, ResourceLimits { quota_bytes: 4 << 20, ..resource_limits() }, None).await;
    assert_eq!(cluster.nodes[0].quota_bytes(), 4 << 20);

    let cluster = Cluster::start(1, resource_limits(), None).await;
    let node = &cluster.nodes[0];
    let disk = &cluster.disks[0];
    node.store().flush().unwrap();
    assert!((PLENTY / 6..PLENTY).contains(&node.quota_bytes()), "{}", node.quota_bytes());

    // etcd's alerts divide the size by the quota. What is not data must not count against it.
    disk.set_free(0);
    let unused = node.store().size().unwrap() - node.store().size_in_use();
    assert!(unused > 1);
    assert_eq!(node.quota_bytes(), unused + 1);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_idle_member_rarely_measures_its_disk() {
    let cluster = Cluster::start(1, resource_limits(), None).await;
    let disk = &cluster.disks[0];

    let begun = tokio::time::Instant::now();
    let before = disk.space.measurements.load(Ordering::Relaxed);
    eventually!(disk.space.measurements.load(Ordering::Relaxed) >= before + 7, "it measures").await;

    // A busy machine only makes it take longer.
    assert!(begun.elapsed() >= Duration::from_secs(1));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn clients_faster_than_the_disk_leave_no_backlog() {
    const VALUE: usize = 1 << 20;
    const SPEED: u64 = 32 << 20;
    /// Maximum bytes waiting for the disk: what it writes in slightly more than a second.
    const BACKLOG_MAX: u64 = 48 << 20;

    let cluster = Cluster::start(1, resource_limits(), Some(SPEED)).await;
    let node = &cluster.nodes[0];
    let written = &cluster.disks[0].log_writes.written;

    let value = Rng::new(1).bytes(VALUE);
    let mut acknowledged = 0;
    for round in 0..60 {
        // A busy machine may need more rounds for its first acknowledgement.
        if round >= 4 && acknowledged > 0 {
            break;
        }
        // Each client gives up soon and retries.
        let puts = (0..60).map(|client| {
            let request = fixtures::put(&format!("{round}-{client}"), value.clone());
            tokio::time::timeout(Duration::from_secs(1), node.put(request))
        });
        acknowledged +=
            join_all(puts).await.into_iter().filter(|outcome| matches!(outcome, Ok(Ok(_)))).count();
    }

    assert!(acknowledged > 0, "nothing was acknowledged");
    let before = written.load(Ordering::Relaxed);
    node.put(put("small", 1)).await.unwrap();
    let backlog = written.load(Ordering::Relaxed) - before;
    assert!(backlog < BACKLOG_MAX, "{backlog} bytes were written for clients that no longer waited");
}

//! Damage that the sweep of the simulation can't cause or judge: files of earlier releases, slow and deleted logs, and
//! snapshots in transit.

use crate::fixtures::{count_keys, get, in_process_options, put, snapshot, wait_until_voting};
use futures_util::StreamExt;
use futures_util::stream;
use pintle_fakedisk::Disk;
use pintle_raftstore::files::Files;
use pintle_raftstore::log::{EntryId, WITNESS_FILE};
use pintle_raftstore::node::{FatalError, Node, Part, StartError};
use pintle_raftstore::peers::InProcessTransport;
use pintle_raftstore::snapshots::SnapshotFile;
use pintle_testkit::eventually;
use pintle_wire::pintle::peer::{AppendRequest, InstallSnapshotRequest, SnapshotHead, SnapshotPart};
use pintle_wire::pintle::raft::{Entry, LogId, Membership, Vote};
use prost::Message;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::Ordering;

const PRECIOUS: &[u8] = b"acknowledged-to-the-client";
const PART_BYTES: usize = 1 << 20;

/// Eight bytes for each word, which can't be compressed.
fn noise(words: usize) -> Vec<u8> {
    let mut rng = pintle_testkit::random::Rng::new(1);
    (0..words).flat_map(|_| rng.below(u64::MAX).to_le_bytes()).collect()
}

/// Members on disks in memory.
struct Cluster {
    transport: InProcessTransport,
    disks: Vec<Disk>,
    nodes: Vec<Option<Node>>,
}

impl Cluster {
    async fn start(size: usize) -> Cluster {
        let disks = (0..size).map(|_| Disk::default()).collect();
        let mut cluster =
            Cluster { transport: InProcessTransport::default(), disks, nodes: vec![None; size] };
        for index in 0..size {
            cluster.restart(index).await.unwrap();
        }
        for index in 0..size {
            wait_until_voting(cluster.node(index)).await;
        }
        cluster.leader().await;
        cluster
    }

    async fn restart(&mut self, index: usize) -> Result<(), StartError> {
        let mut options = in_process_options(Path::new(""), index, self.disks.len());
        options.resource_limits.log.segment_bytes = 1 << 16;
        // So the log has the only copy of the last writes.
        options.resource_limits.store.write_after = std::time::Duration::from_secs(3600);

        let node = Node::start_at(Arc::new(self.disks[index].clone()), options, &self.transport).await?;
        self.transport.join(node.clone());
        self.nodes[index] = Some(node);
        Ok(())
    }

    /// Leaves the disk as the end of the process would.
    async fn kill(&mut self, index: usize) {
        let node = self.nodes[index].take().unwrap();
        self.transport.leave(node.identity().member);
        self.disks[index] = self.disks[index].after_exit();
        node.stop().await;
    }

    fn node(&self, index: usize) -> &Node {
        self.nodes[index].as_ref().unwrap()
    }

    async fn leader(&self) -> usize {
        let is_leader = |node: &Option<Node>| node.as_ref().is_some_and(|node| node.leadership().is_leader);
        eventually!(self.nodes.iter().position(is_leader)).await
    }

    /// Waits until a member has synced [`PRECIOUS`]. A member can apply an entry before its own log has it, and a leader
    /// can even acknowledge it.
    async fn until_logged(&self, index: usize) {
        let log = &self.disks[index].log;
        let has_write =
            |name: &String| log.bytes(name).windows(PRECIOUS.len()).any(|bytes| bytes == PRECIOUS);
        eventually!(log.list().unwrap().iter().any(has_write) && !log.has_unsynced_bytes()).await;
    }

    /// The newest segment of a member's log, and the offset of [`PRECIOUS`] in it.
    fn find_precious(&self, index: usize) -> (String, usize) {
        let log = &self.disks[index].log;
        let name = log.list().unwrap().pop().unwrap();
        let offset = log.bytes(&name).windows(PRECIOUS.len()).position(|bytes| bytes == PRECIOUS).unwrap();
        (name, offset)
    }

    /// Changes a bit of [`PRECIOUS`] in the log of a member.
    fn damage(&self, index: usize) {
        let (name, offset) = self.find_precious(index);
        self.disks[index].log.flip(&name, offset);
    }

    /// Fills the segment with zeros from [`PRECIOUS`] on, including its end marker.
    fn tear(&self, index: usize) {
        let (name, offset) = self.find_precious(index);
        self.disks[index].log.damage(&name, |bytes| bytes[offset..].fill(0));
    }
}

/// All files of a disk except its state database.
fn contents(disk: &Disk) -> Vec<(String, Vec<u8>)> {
    let of = |files: &pintle_raftstore::files::MemoryFiles| -> Vec<_> {
        files.list().unwrap().into_iter().map(|name| (name.clone(), files.bytes(&name))).collect()
    };
    [&disk.root, &disk.log, &disk.snapshots].map(of).concat()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_damaged_member_changes_nothing_until_a_majority_gives_it_a_new_id() {
    let mut cluster = Cluster::start(3).await;
    let holder = cluster.leader().await;
    let (damaged, lagging) = ((holder + 1) % 3, (holder + 2) % 3);
    let old = cluster.node(damaged).identity().member;
    cluster.node(lagging).linearize().await.unwrap();
    cluster.kill(lagging).await;
    cluster.node(holder).put(put("precious", PRECIOUS)).await.unwrap();
    cluster.kill(damaged).await;
    cluster.kill(holder).await;
    cluster.damage(damaged);

    let before = contents(&cluster.disks[damaged]);
    cluster.restart(lagging).await.unwrap();
    let StartError::Waiting(advice) = cluster.restart(damaged).await.unwrap_err() else {
        panic!("it has not waited")
    };
    for words in ["is damaged at byte", "waits for a majority", "pintle ctl accept-loss"] {
        assert!(advice.contains(words), "{words} is missing in: {advice}");
    }
    assert!(contents(&cluster.disks[damaged]) == before);

    cluster.restart(holder).await.unwrap();
    eventually!(cluster.restart(damaged).await).await;
    eventually!(cluster.node(damaged).is_voter()).await;
    assert_ne!(cluster.node(damaged).identity().member, old);
    assert_eq!(count_keys(cluster.node(damaged), get("precious")).await, 1);
    assert_eq!(cluster.node(damaged).repairs(Part::Log), 1);

    let names = cluster.disks[damaged].log.list().unwrap();
    assert!(names.iter().any(|name| name.ends_with(".log.damaged")), "the damaged log is gone: {names:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn no_entry_reaches_the_state_database_or_a_snapshot_before_the_log_has_synced_it() {
    let mut cluster = Cluster::start(3).await;
    let slow = cluster.leader().await;
    let (node, disk) = (cluster.node(slow).clone(), cluster.disks[slow].clone());
    node.put(put("early", "1")).await.unwrap();

    // The followers commit the entry, and the leader applies it.
    disk.log_writes.hangs.store(true, Ordering::Relaxed);
    node.put(put("precious", PRECIOUS)).await.unwrap();
    let store = Arc::clone(node.store());
    let flushing = tokio::task::spawn_blocking(move || (store.flush(), store.snapshot()));
    tokio::time::sleep(std::time::Duration::from_millis(500)).await;
    let after_power_cut = Disk { volume: disk.volume.after_crash(None), ..disk.after_power_loss(|| false) };

    disk.log_writes.hangs.store(false, Ordering::Relaxed);
    let (flushed, snapshot) = flushing.await.unwrap();
    assert!(flushed.is_ok() && snapshot.is_ok());
    cluster.kill(slow).await;
    cluster.disks[slow] = after_power_cut;
    cluster.restart(slow).await.unwrap();
    assert_eq!(cluster.node(slow).identity(), node.identity());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_single_member_drops_an_incomplete_record_only_if_nothing_says_that_it_was_synced() {
    for is_witnessed in [false, true] {
        let mut cluster = Cluster::start(1).await;
        cluster.node(0).put(put("early", "1")).await.unwrap();
        let before = cluster.disks[0].root.bytes(WITNESS_FILE);
        cluster.node(0).put(put("torn", [PRECIOUS, &noise(500)].concat())).await.unwrap();
        cluster.kill(0).await;
        cluster.tear(0);

        if is_witnessed {
            assert!(matches!(cluster.restart(0).await, Err(StartError::Refused(FatalError::NotWhole(_)))));
        } else {
            cluster.disks[0].root.damage(WITNESS_FILE, |bytes| *bytes = before);
            cluster.restart(0).await.unwrap();
            assert_eq!(count_keys(cluster.node(0), get("early")).await, 1);
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn members_that_all_have_an_incomplete_last_record_elect_a_leader() {
    let mut cluster = Cluster::start(3).await;
    cluster.node(0).put(put("early", "1")).await.unwrap();
    cluster.node(0).put(put("torn", [PRECIOUS, &[b'x'; 2000]].concat())).await.unwrap();
    for index in 0..3 {
        cluster.node(index).linearize().await.unwrap();
        cluster.until_logged(index).await;
    }

    for index in 0..3 {
        cluster.kill(index).await;
        cluster.tear(index);
        let root = &cluster.disks[index].root;

        // As an earlier release leaves it: without markers, a witness or a checksum.
        let id = cluster.disks[index].member().unwrap();
        let identity =
            pintle_raftstore::node::MemberFile::open(&cluster.disks[index]).unwrap().identity().unwrap();
        let json = format!(
            r#"{{"format": 2, "cluster": "{:x}", "member": "{id:x}", "token": "{}", "log": true}}"#,
            identity.cluster, identity.token
        );
        root.list().unwrap().iter().for_each(|name| root.delete(name));
        root.create("member.json", 0).unwrap().write_at(json.as_bytes(), 0).unwrap();
    }

    for index in 0..3 {
        cluster.restart(index).await.unwrap();
        assert_eq!(cluster.node(index).repairs(Part::Log), 0, "an interrupted write is no damage");
    }
    for index in 0..3 {
        eventually!(cluster.node(index).is_in_raft()).await;
    }
    eventually!(cluster.node(0).put(put("later", "1")).await.is_ok()).await;
    assert_eq!(count_keys(cluster.node(0), get("early")).await, 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_member_whose_log_is_deleted_stays_outside_raft_and_keeps_its_data() {
    let cluster = Cluster::start(3).await;
    let leader = cluster.leader().await;
    let node = cluster.node(leader);
    node.put(put("precious", PRECIOUS)).await.unwrap();
    cluster.until_logged(leader).await;

    let (segment, _) = cluster.find_precious(leader);
    cluster.disks[leader].log.delete(&segment);
    tokio::select! {
        error = node.failure() => panic!("the member has ended: {error}"),
        _ = eventually!(node.recovery_status().filter(|status| status.contains("save a backup now"))) => {}
    }

    assert!(!node.is_in_raft());
    assert_eq!(node.store().range(&get("precious")).unwrap().kvs.len(), 1);
    eventually!(cluster.node((leader + 1) % 3).put(put("later", "1")).await).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_running_member_replaces_a_deleted_directory_of_snapshots() {
    let directory = tempfile::tempdir().unwrap();
    let mut options = in_process_options(directory.path(), 0, 1);
    options.resource_limits.scrub_rest = std::time::Duration::from_millis(100);
    let snapshots = directory.path().join("snapshots");
    let node = Node::start(options, &InProcessTransport::default()).await.unwrap();
    eventually!(node.put(put("early", "1")).await.is_ok()).await;
    snapshot(&node).await;

    std::fs::rename(&snapshots, directory.path().join("deleted")).unwrap();
    eventually!(node.repairs(Part::Snapshot) > 0).await;
    eventually!(!pintle_testkit::visible_entries(&snapshots).is_empty()).await;
    node.stop().await;
}

/// The head of a snapshot, and then its content in parts.
fn parts(file: &SnapshotFile) -> Vec<SnapshotPart> {
    let log_id = |entry: EntryId| Some(LogId { term: entry.term, index: entry.index });
    let (membership_at, membership) = file.membership.clone().unwrap();
    let head = SnapshotHead {
        last: log_id(file.entry_id),
        membership_at: log_id(membership_at),
        membership: Some(Membership::decode(membership).unwrap()),
        bytes: file.size,
    };

    let content = (0..file.size).step_by(PART_BYTES).map(|offset| {
        let data = file.read(offset, PART_BYTES).unwrap();
        SnapshotPart { head: None, offset, crc32c: crc32c::crc32c(&data), data }
    });
    std::iter::once(SnapshotPart { head: Some(head), ..SnapshotPart::default() }).chain(content).collect()
}

/// A follower that is cut off, the vote of its leader, and the parts of a later snapshot of that leader.
async fn follower_and_snapshot() -> (Cluster, Node, Vote, Vec<SnapshotPart>) {
    let cluster = Cluster::start(3).await;
    let leader = cluster.leader().await;
    let follower = cluster.node((leader + 1) % 3).clone();
    follower.linearize().await.unwrap();
    for other in [leader, (leader + 2) % 3] {
        cluster.transport.cut(follower.identity().member, cluster.node(other).identity().member);
    }

    let leader = cluster.node(leader);
    for (number, value) in noise(8 * 40_000).chunks(8 * 40_000).map(<[u8]>::to_vec).enumerate() {
        leader.put(put(&format!("key-{number}"), value)).await.unwrap();
    }
    snapshot(leader).await;

    let parts = parts(&leader.store().newest_snapshot().unwrap());
    let vote = Vote { term: leader.leadership().term, node: leader.identity().member, committed: true };
    (cluster, follower, vote, parts)
}

/// Returns the offset of the next part, or `None` if the snapshot was installed.
async fn install(follower: &Node, vote: Vote, parts: Vec<SnapshotPart>) -> Option<u64> {
    let requests =
        parts.into_iter().map(move |part| Ok(InstallSnapshotRequest { vote: Some(vote), part: Some(part) }));
    let response = follower.install_snapshot_for_peer(stream::iter(requests).boxed()).await.unwrap();
    if response.vote.is_some() { None } else { Some(response.offset) }
}

#[tokio::test(flavor = "multi_thread")]
async fn only_the_damaged_part_of_a_snapshot_is_sent_again() {
    let (_cluster, follower, vote, mut parts) = follower_and_snapshot().await;
    let mut damaged = parts.clone();
    damaged[2].crc32c ^= 1;
    assert_eq!(install(&follower, vote, damaged).await, Some(parts[2].offset));

    parts.remove(1);
    assert_eq!(install(&follower, vote, parts).await, None);
    eventually!(follower.revision() > 8).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_snapshot_replaces_a_shorter_log_with_a_later_term() {
    let (_cluster, follower, vote, parts) = follower_and_snapshot().await;
    let append = async |vote: Vote, previous: LogId| {
        let entry = Entry { id: Some(LogId { term: vote.term, index: previous.index + 1 }), payload: None };
        let entries = vec![entry.encode_to_vec().into()];
        let request =
            AppendRequest { vote: Some(vote), previous: Some(previous), entries, ..Default::default() };
        follower.append_for_peer(stream::iter([Ok(request)]).boxed()).next().await.unwrap().unwrap();
        assert_eq!(follower.introduce_for_peer().log.unwrap().last, entry.id);
    };

    // A leader that commits nothing, and its successor, which has more entries of the first term.
    append(Vote { term: vote.term + 1, ..vote }, follower.introduce_for_peer().log.unwrap().last.unwrap())
        .await;
    let successor = Vote { term: vote.term + 2, ..vote };
    let last_in_snapshot = parts[0].head.as_ref().unwrap().last.unwrap();

    assert_eq!(install(&follower, successor, parts).await, None);
    append(successor, last_in_snapshot).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_member_refuses_the_log_of_another_directory_with_the_same_ids() {
    let mut clusters = [Cluster::start(1).await, Cluster::start(1).await];
    for cluster in &mut clusters {
        cluster.node(0).put(put("key", "value")).await.unwrap();
        cluster.kill(0).await;
    }

    let [mut mixed, other] = clusters;
    mixed.disks[0].log = other.disks[0].log.clone();
    let error = mixed.restart(0).await.unwrap_err().to_string();
    assert!(error.contains("belong to different data directories"), "{error}");
}

//! Damage that the sweep of the simulation can't cause or judge: files of earlier releases, contradicting leaders, and
//! snapshots in transit.

use crate::fixtures::{count_keys, failure, get, in_process_options, put, snapshot, wait_until_voting};
use futures_util::StreamExt;
use futures_util::stream;
use pintle_fakedisk::Disk;
use pintle_raftstore::files::Files;
use pintle_raftstore::node::{DataDirError, Node, Part, StartError, accept_loss_in};
use pintle_raftstore::peers::InProcessTransport;
use pintle_testkit::eventually;
use pintle_wire::pintle::peer::{AppendRequest, FetchSnapshotRequest, InstallSnapshotRequest, SnapshotPart};
use pintle_wire::pintle::raft::{Entry, LogId, Vote};
use prost::Message;
use std::path::Path;
use std::sync::Arc;

const PRECIOUS: &[u8] = b"acknowledged-to-the-client";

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
    /// Whether the members keep their newest entries in memory.
    caches_entries: bool,
}

impl Cluster {
    async fn start(size: usize) -> Cluster {
        Cluster::start_with(size, true).await
    }

    async fn start_with(size: usize, caches_entries: bool) -> Cluster {
        let disks = (0..size).map(|_| Disk::default()).collect();
        let mut cluster = Cluster {
            transport: InProcessTransport::default(),
            disks,
            nodes: vec![None; size],
            caches_entries,
        };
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
        if !self.caches_entries {
            options.resource_limits.log.cached_bytes = 0;
        }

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

    fn isolate(&self, index: usize) {
        for other in (0..self.nodes.len()).filter(|other| *other != index) {
            self.transport.cut(self.node(index).identity().member, self.node(other).identity().member);
        }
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

    fn accept_loss(&self, index: usize) -> Option<String> {
        accept_loss_in(Arc::new(self.disks[index].root.clone()), Path::new("")).unwrap()
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_member_stops_when_it_has_a_write_whose_loss_the_others_have_accepted() {
    let mut cluster = Cluster::start(3).await;
    let holder = cluster.leader().await;
    let (damaged, lagging) = ((holder + 1) % 3, (holder + 2) % 3);
    cluster.node(lagging).linearize().await.unwrap();
    cluster.kill(lagging).await;
    cluster.node(holder).put(put("precious", PRECIOUS)).await.unwrap();
    cluster.kill(damaged).await;

    // This member has applied the write.
    cluster.node(holder).store().flush().unwrap();
    cluster.kill(holder).await;
    cluster.damage(damaged);
    cluster.restart(damaged).await.unwrap();
    cluster.restart(lagging).await.unwrap();

    let waits = |doubt: &String| doubt.contains("it waits for") && doubt.contains("pintle ctl accept-loss");
    eventually!(cluster.node(damaged).doubt().filter(waits)).await;
    assert_eq!(cluster.node(damaged).repairs(Part::Log), 1);
    assert_eq!(cluster.accept_loss(lagging), None);
    assert!(cluster.accept_loss(damaged).unwrap().contains("is damaged at byte"));

    eventually!(cluster.node(lagging).put(put("later", "1")).await.is_ok()).await;
    assert_eq!(count_keys(cluster.node(lagging), get("precious")).await, 0);

    cluster.restart(holder).await.unwrap();
    let why = failure(cluster.node(holder)).await;
    assert!(why.contains("the other members have lost writes that this one has"), "{why}");
    assert!(cluster.node(holder).is_excluded());
    assert!(cluster.node(holder).range(&get("precious")).await.is_err());
}

/// When a member in doubt hears from the only voter that has a write.
#[derive(Clone, Copy)]
enum Contact {
    BeforeAcceptance,
    AfterAcceptance,
}

#[tokio::test(flavor = "multi_thread")]
async fn an_acceptance_does_not_cover_a_voter_that_has_just_responded() {
    assert_failed_voter_is_awaited(Contact::BeforeAcceptance).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_acceptance_does_not_cover_a_voter_that_responds_later() {
    assert_failed_voter_is_awaited(Contact::AfterAcceptance).await;
}

async fn assert_failed_voter_is_awaited(contact: Contact) {
    let mut cluster = Cluster::start(3).await;
    let holder = cluster.leader().await;
    let damaged = (holder + 1) % 3;
    let lagging = (holder + 2) % 3;
    let [holder_id, damaged_id, lagging_id] =
        [holder, damaged, lagging].map(|index| cluster.node(index).identity().member);
    let says =
        |cluster: &Cluster, words| cluster.node(damaged).doubt().is_some_and(|doubt| doubt.contains(words));
    cluster.node(lagging).linearize().await.unwrap();
    cluster.kill(lagging).await;
    cluster.node(holder).put(put("precious", PRECIOUS)).await.unwrap();
    cluster.kill(damaged).await;
    cluster.kill(holder).await;

    // Surveys will still reach the holder, but it can't pass its write on.
    cluster.transport.cut(holder_id, damaged_id);
    cluster.transport.cut(holder_id, lagging_id);
    cluster.damage(damaged);
    cluster.restart(lagging).await.unwrap();
    cluster.restart(damaged).await.unwrap();
    eventually!(says(&cluster, "accept-loss")).await;

    // The member is stopped for the command, so that the command can't take effect too early.
    if let Contact::AfterAcceptance = contact {
        cluster.kill(damaged).await;
        cluster.accept_loss(damaged).unwrap();
        cluster.restart(holder).await.unwrap();
        cluster.restart(damaged).await.unwrap();
    } else {
        cluster.restart(holder).await.unwrap();
    }
    eventually!(says(&cluster, "it gets the committed entries")).await;
    cluster.kill(damaged).await;
    if let Contact::BeforeAcceptance = contact {
        cluster.accept_loss(damaged).unwrap();
    }
    cluster.kill(holder).await;
    cluster.restart(damaged).await.unwrap();

    // An acceptance takes effect when a silent voter has had 25 seconds to start.
    tokio::time::sleep(std::time::Duration::from_secs(28)).await;
    eventually!(says(&cluster, "accept-loss")).await;

    cluster.transport.heal();
    cluster.restart(holder).await.unwrap();
    eventually!(cluster.node(damaged).linearize().await.is_ok()).await;
    assert_eq!(count_keys(cluster.node(damaged), get("precious")).await, 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_single_member_refuses_to_start_until_its_loss_is_accepted() {
    let mut cluster = Cluster::start(1).await;
    cluster.node(0).put(put("early", "1")).await.unwrap();
    cluster.node(0).put(put("precious", PRECIOUS)).await.unwrap();
    cluster.kill(0).await;
    cluster.damage(0);
    assert_eq!(cluster.accept_loss(0), None, "a loss can't be accepted in advance");

    for _ in 0..2 {
        let error = cluster.restart(0).await.unwrap_err();
        assert!(error.is_permanent());
        for words in ["log entr", "is damaged at byte", "snapshot restore", "pintle ctl accept-loss"] {
            assert!(error.to_string().contains(words), "{words} is missing in: {error}");
        }
    }

    cluster.accept_loss(0).unwrap();
    cluster.restart(0).await.unwrap();
    assert_eq!(count_keys(cluster.node(0), get("early")).await, 1);
    assert_eq!(count_keys(cluster.node(0), get("precious")).await, 0);

    let names = cluster.disks[0].log.list().unwrap();
    assert!(names.iter().any(|name| name.ends_with(".log.damaged")), "the damaged log is gone: {names:?}");

    // The acceptance does not cover a second loss.
    cluster.node(0).put(put("precious", PRECIOUS)).await.unwrap();
    cluster.kill(0).await;
    cluster.damage(0);
    assert!(matches!(cluster.restart(0).await, Err(StartError::LostEntries { .. })));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_single_member_starts_without_one_incomplete_record_but_not_without_two() {
    for later_writes in [0, 1] {
        let mut cluster = Cluster::start(1).await;
        cluster.node(0).put(put("early", "1")).await.unwrap();
        cluster.node(0).put(put("torn", [PRECIOUS, &noise(500)].concat())).await.unwrap();
        for _ in 0..later_writes {
            cluster.node(0).put(put("later", "1")).await.unwrap();
        }
        cluster.kill(0).await;
        cluster.tear(0);

        if later_writes == 0 {
            cluster.restart(0).await.unwrap();
            assert_eq!(count_keys(cluster.node(0), get("early")).await, 1);
        } else {
            assert!(matches!(cluster.restart(0).await, Err(StartError::LostEntries { .. })));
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

        // A member can apply an entry before its own log has it.
        let log = &cluster.disks[index].log;
        let has_write =
            |name: &String| log.bytes(name).windows(PRECIOUS.len()).any(|bytes| bytes == PRECIOUS);
        eventually!(log.list().unwrap().iter().any(has_write) && !log.has_unsynced_bytes()).await;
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
        eventually!(cluster.node(index).votes_freely()).await;
    }
    eventually!(cluster.node(0).put(put("later", "1")).await.is_ok()).await;
    assert_eq!(count_keys(cluster.node(0), get("early")).await, 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_member_whose_log_is_deleted_keeps_the_entries_that_it_has_not_applied() {
    let mut cluster = Cluster::start(3).await;
    let leader = cluster.leader().await;
    cluster.node(leader).put(put("early", "1")).await.unwrap();
    cluster.isolate(leader);
    cluster.node(leader).put(put("precious", PRECIOUS)).await.unwrap_err();

    let (segment, _) = cluster.find_precious(leader);
    cluster.disks[leader].log.delete(&segment);
    failure(cluster.node(leader)).await;
    cluster.kill(leader).await;

    cluster.restart(leader).await.unwrap();
    assert_eq!(cluster.node(leader).doubt(), None);
    assert_ne!(cluster.find_precious(leader).0, segment);
    assert_eq!(cluster.node(leader).repairs(Part::Log), 1);

    cluster.transport.heal();
    eventually!(cluster.node(leader).put(put("later", "1")).await.is_ok()).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_member_that_can_not_save_the_entries_of_its_deleted_log_waits_for_a_majority() {
    let cluster = Cluster::start_with(3, false).await;
    let leader = cluster.leader().await;
    let node = cluster.node(leader);
    node.put(put("early", "1")).await.unwrap();
    cluster.isolate(leader);
    let (readable, damaged) =
        tokio::join!(node.put(put("readable", "1")), node.put(put("precious", PRECIOUS)));
    assert!(readable.is_err() && damaged.is_err());

    let (segment, _) = cluster.find_precious(leader);
    cluster.damage(leader);
    cluster.disks[leader].log.delete(&segment);
    tokio::select! {
        error = failure(node) => panic!("the member has dropped its readable entries: {error}"),
        _ = eventually!(node.recovery_status().filter(|status| status.contains("only copy"))) => {}
    }

    cluster.transport.heal();
    failure(node).await;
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

    let parts = leader.snapshot_for_peer(&FetchSnapshotRequest::default()).await.unwrap().collect().await;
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
    assert!(matches!(mixed.restart(0).await, Err(StartError::DataDir(DataDirError::ForeignPart(_)))));
}

//! Members whose disks have lost data: they recover everything that they acknowledged, fetch it from others,
//! or fail to start and name the damaged file.
#![allow(clippy::unwrap_used, reason = "a failed step is a failed test")]

use parking_lot::Mutex;
use pintle_raftstore::disk::{MemoryVolume, Volume};
use pintle_raftstore::files::{Files, MemoryFiles};
use pintle_raftstore::node::{
    BootstrapState, DataDir, DataDirError, Identity, Node, Options, ResourceLimits, StartError,
};
use pintle_raftstore::peers::InProcessTransport;
use pintle_testkit::eventually;
use pintle_wire::etcdserverpb::PutRequest;
use std::collections::BTreeMap;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

/// A data directory in memory.
#[derive(Clone, Debug, Default)]
struct Memory {
    log: MemoryFiles,
    snapshots: MemoryFiles,
    volume: MemoryVolume,
    identity: Arc<Mutex<Option<(Identity, BootstrapState)>>>,
    has_log: Arc<AtomicBool>,
}

impl DataDir for Memory {
    fn path(&self) -> PathBuf {
        PathBuf::from("memory")
    }

    fn identity(&self) -> Result<Option<Identity>, DataDirError> {
        Ok(self.identity.lock().as_ref().map(|(identity, _)| identity.clone()))
    }

    fn bootstrap_state(&self) -> Result<BootstrapState, DataDirError> {
        Ok(self
            .identity
            .lock()
            .as_ref()
            .map_or(BootstrapState::Pending, |(_, bootstrap_state)| *bootstrap_state))
    }

    fn write_identity(
        &self,
        identity: &Identity,
        bootstrap_state: BootstrapState,
    ) -> Result<(), DataDirError> {
        *self.identity.lock() = Some((identity.clone(), bootstrap_state));
        Ok(())
    }

    fn has_log(&self) -> Result<bool, DataDirError> {
        Ok(self.has_log.load(Ordering::Relaxed))
    }

    fn record_log(&self) -> Result<(), DataDirError> {
        self.has_log.store(true, Ordering::Relaxed);
        Ok(())
    }

    fn log_files(&self) -> Result<Arc<dyn Files>, DataDirError> {
        Ok(Arc::new(self.log.clone()))
    }

    fn snapshot_files(&self) -> Result<Arc<dyn Files>, DataDirError> {
        Ok(Arc::new(self.snapshots.clone()))
    }

    fn volume(&self, _: u64) -> Result<Arc<dyn Volume>, DataDirError> {
        Ok(Arc::new(self.volume.clone()))
    }

    fn free(&self) -> io::Result<u64> {
        Ok(u64::MAX)
    }
}

impl Memory {
    /// Returns the names of the snapshots, oldest first.
    fn names(&self) -> Vec<String> {
        self.snapshots.list().unwrap().into_iter().filter(|name| name.ends_with(".snapshot")).collect()
    }

    fn damage(&self, name: &str) {
        self.snapshots.flip(name, self.snapshots.bytes(name).len() / 2);
    }
}

fn options(index: usize, members: usize) -> Options {
    let member = |index: usize| (index.to_string(), vec![format!("http://member-{index}:2380")]);
    Options {
        directory: PathBuf::new(),
        name: index.to_string(),
        members: (0..members).map(member).collect::<BTreeMap<_, _>>(),
        existing: false,
        token: "test".to_owned(),
        timeouts: crate::in_process_timeouts(members),
        limits: pintle_storage::Limits::default(),
        bounds: ResourceLimits { reserve_bytes: 0, ..ResourceLimits::default() },
        since_epoch: || Duration::from_secs(1_000_000_000),
    }
}

async fn start(
    memory: &Memory,
    index: usize,
    members: usize,
    transport: &InProcessTransport,
) -> Result<Node, StartError> {
    let node = Node::start_at(Arc::new(memory.clone()), options(index, members), transport).await?;
    transport.join(node.clone());
    Ok(node)
}

async fn put(node: &Node, count: usize) {
    for number in 0..count {
        let request = PutRequest {
            key: format!("k{number}").into(),
            value: vec![b'v'; 500].into(),
            ..PutRequest::default()
        };
        node.put(request).await.unwrap();
    }
}

/// Writes a snapshot of the current state.
async fn snapshot(node: &Node) {
    let applied = node.progress().applied;
    node.snapshot_now().await.unwrap();
    eventually!(node.progress().snapshot >= applied).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_single_member_uses_the_older_snapshot_or_names_the_damaged_one() {
    let memory = Memory::default();
    let transport = InProcessTransport::default();
    let node = start(&memory, 0, 1, &transport).await.unwrap();
    eventually!(node.leadership().is_leader).await;
    for _ in 0..3 {
        put(&node, 20).await;
        snapshot(&node).await;
    }
    eventually!(node.progress().purged > 0).await;
    put(&node, 5).await;
    let revision = node.revision();
    let hash = node.hash_kv(0).unwrap();
    node.stop().await;
    drop(node);
    transport.leave(memory.identity.lock().as_ref().unwrap().0.member);

    let names = memory.names();
    memory.damage(&names[1]);
    let without_state = Memory { volume: MemoryVolume::new(), ..memory.clone() };
    let node = start(&without_state, 0, 1, &transport).await.unwrap();
    eventually!(node.revision() == revision).await;
    assert_eq!(node.hash_kv(0).unwrap(), hash);
    assert_eq!(memory.names(), names[..1], "damaged snapshots do not count");
    node.stop().await;
    transport.leave(node.identity().member);

    memory.damage(&names[0]);
    let nothing = Memory { volume: MemoryVolume::new(), ..memory.clone() };
    let error = start(&nothing, 0, 1, &transport).await.unwrap_err().to_string();
    for word in [names[0].as_str(), "is damaged at byte", "pintle ctl snapshot restore"] {
        assert!(error.contains(word), "{word} is missing in: {error}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_member_with_a_damaged_installed_snapshot_fetches_another() {
    let transport = InProcessTransport::default();
    let memories: Vec<Memory> = (0..3).map(|_| Memory::default()).collect();
    let mut nodes = Vec::new();
    for (index, memory) in memories.iter().enumerate() {
        nodes.push(start(memory, index, 3, &transport).await.unwrap());
    }
    eventually!(nodes.iter().any(|node| node.leadership().is_leader)).await;
    put(&nodes[0], 5).await;
    let leader = nodes.iter().position(|node| node.leadership().is_leader).unwrap();
    let victim = (leader + 1) % 3;
    snapshot(&nodes[victim]).await;
    let ids: Vec<u64> = nodes.iter().map(|node| node.identity().member).collect();
    let before = memories[victim].volume.after_crash(None);
    // While it is down, the others purge the log entries that it would need.
    for other in (0..3).filter(|other| *other != victim) {
        transport.cut(ids[victim], ids[other]);
    }
    for _ in 0..3 {
        put(&nodes[leader], 20).await;
        snapshot(&nodes[leader]).await;
    }
    eventually!(nodes[leader].progress().purged > nodes[victim].progress().last).await;
    transport.heal();
    eventually!(nodes[victim].progress().purged > 0 && nodes[victim].revision() == nodes[leader].revision())
        .await;

    let hash = nodes[leader].hash_kv(0).unwrap();
    nodes[victim].stop().await;
    transport.leave(ids[victim]);
    let names = memories[victim].names();
    memories[victim].damage(names.last().unwrap());
    // Its state database is the one from before the snapshot was installed: like sled, it guarantees no durability.
    let lost = Memory { volume: before, ..memories[victim].clone() };
    let node = start(&lost, victim, 3, &transport).await.unwrap();
    eventually!(node.hash_kv(0).is_ok_and(|found| found == hash)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_failed_snapshot_stops_no_member() {
    let memory = Memory::default();
    let transport = InProcessTransport::default();
    let node = start(&memory, 0, 1, &transport).await.unwrap();
    eventually!(node.leadership().is_leader).await;
    put(&node, 5).await;
    memory.snapshots.fail_once_after(1);
    let error = node.snapshot_now().await.unwrap_err().to_string();
    assert!(error.contains("the disk failed"), "{error}");
    put(&node, 5).await;
    snapshot(&node).await;
    put(&node, 5).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_state_ahead_of_its_log_has_a_snapshot_at_the_beginning_of_the_log() {
    let memory = Memory::default();
    let transport = InProcessTransport::default();
    let node = start(&memory, 0, 1, &transport).await.unwrap();
    eventually!(node.leadership().is_leader).await;
    put(&node, 10).await;
    // Entries that its own disk lost, but the other members had.
    let shorter = memory.log.after_exit();
    put(&node, 10).await;
    let revision = node.revision();
    let applied = node.progress().applied;
    node.stop().await;
    transport.leave(node.identity().member);
    let lost = Memory { log: shorter, ..memory.clone() };
    let node = start(&lost, 0, 1, &transport).await.unwrap();
    assert_eq!(node.revision(), revision);
    let progress = node.progress();
    assert!(progress.snapshot >= applied && progress.snapshot >= progress.purged, "{progress:?}");
    eventually!(node.leadership().is_leader).await;
    put(&node, 1).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_member_without_its_log_does_not_start() {
    let memory = Memory::default();
    let transport = InProcessTransport::default();
    let node = start(&memory, 0, 1, &transport).await.unwrap();
    eventually!(node.leadership().is_leader).await;
    put(&node, 10).await;
    snapshot(&node).await;
    let revision = node.revision();
    let member = node.identity().member;
    node.stop().await;
    drop(node);
    transport.leave(member);

    let fresh = Memory::default();
    let without = |log: bool, snapshots: bool, volume: bool, has_log: bool| Memory {
        log: if log { fresh.log.after_exit() } else { memory.log.clone() },
        snapshots: if snapshots { fresh.snapshots.after_exit() } else { memory.snapshots.clone() },
        volume: if volume { MemoryVolume::new() } else { memory.volume.after_crash(None) },
        identity: Arc::clone(&memory.identity),
        has_log: Arc::new(AtomicBool::new(has_log)),
    };
    // The data directory of earlier versions, which did not record that there is a log, and that of this
    // version.
    let cases = [
        without(true, false, false, false),
        without(true, true, false, false),
        without(true, false, true, false),
        without(true, true, true, true),
    ];
    for (index, lost) in cases.iter().enumerate() {
        match start(lost, 0, 1, &transport).await {
            Err(StartError::LostLog { member: named, .. }) => assert_eq!(named, member),
            other => panic!("case {index}: {other:?}"),
        }
        assert!(lost.log.list().unwrap().is_empty(), "case {index}");
    }
    // It starts when the log's disk is mounted again.
    let node = start(&without(false, false, false, true), 0, 1, &transport).await.unwrap();
    eventually!(node.revision() == revision).await;
}

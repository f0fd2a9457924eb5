//! A single member whose disk has lost data: it recovers everything that it acknowledged, or fails to start and names
//! the damaged file.

use crate::fixtures::{in_process_options, put, snapshot};
use pintle_fakedisk::Disk;
use pintle_raftstore::disk::MemoryVolume;
use pintle_raftstore::files::Files;
use pintle_raftstore::node::{FatalError, MemberFile, Node, StartError};
use pintle_raftstore::peers::InProcessTransport;
use pintle_testkit::eventually;
use std::path::Path;
use std::sync::Arc;

/// Returns the names of the snapshots, oldest first.
fn snapshot_names(disk: &Disk) -> Vec<String> {
    disk.snapshots.list().unwrap().into_iter().filter(|name| name.ends_with(".snapshot")).collect()
}

fn damage_snapshot(disk: &Disk, name: &str) {
    disk.snapshots.flip(name, disk.snapshots.bytes(name).len() / 2);
}

async fn start(disk: &Disk, transport: &InProcessTransport) -> Result<Node, StartError> {
    let options = in_process_options(Path::new(""), 0, 1);
    let node = Node::start_at(Arc::new(disk.clone()), options, transport).await?;
    transport.join(node.clone());
    Ok(node)
}

/// Starts the only member of a new cluster, and waits until it is the leader.
async fn start_single() -> (Disk, InProcessTransport, Node) {
    let disk = Disk::default();
    let transport = InProcessTransport::default();
    let node = start(&disk, &transport).await.unwrap();
    eventually!(node.leadership().is_leader).await;
    (disk, transport, node)
}

async fn put_keys(node: &Node, count: usize) {
    for number in 0..count {
        node.put(put(&format!("k{number}"), vec![b'v'; 500])).await.unwrap();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_single_member_uses_the_older_snapshot_or_names_the_damaged_one() {
    let (disk, transport, node) = start_single().await;
    for _ in 0..3 {
        put_keys(&node, 20).await;
        snapshot(&node).await;
    }
    eventually!(node.progress().purged > 0).await;
    put_keys(&node, 5).await;

    let revision = node.revision();
    let hash = node.hash_kv(0).unwrap();
    node.stop().await;
    drop(node);
    transport.leave(disk.member().unwrap());

    let names = snapshot_names(&disk);
    damage_snapshot(&disk, &names[1]);
    let without_state = Disk { volume: MemoryVolume::new(), ..disk.clone() };
    let node = start(&without_state, &transport).await.unwrap();
    eventually!(node.revision() == revision).await;
    assert_eq!(node.hash_kv(0).unwrap(), hash);
    assert_eq!(snapshot_names(&disk), names[..1], "damaged snapshots do not count");
    node.stop().await;
    transport.leave(node.identity().member);

    damage_snapshot(&disk, &names[0]);
    let nothing = Disk { volume: MemoryVolume::new(), ..disk.clone() };
    let error = start(&nothing, &transport).await.unwrap_err().to_string();
    for word in [names[0].as_str(), "is damaged at byte", "restore a backup"] {
        assert!(error.contains(word), "{word} is missing in: {error}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_failed_snapshot_stops_no_member() {
    let (disk, _transport, node) = start_single().await;
    put_keys(&node, 5).await;

    disk.snapshots.fail_once_after(1);
    let error = node.snapshot_now().await.unwrap_err().to_string();
    assert!(error.contains("the disk failed"), "{error}");

    put_keys(&node, 5).await;
    snapshot(&node).await;
    put_keys(&node, 5).await;
}

/// Leaves only what release 0.2.0 writes into `member.json`.
fn downgrade_member_file(disk: &Disk) {
    let identity = MemberFile::open(disk).unwrap().identity().unwrap();
    let json = format!(
        r#"{{"format": 2, "cluster": "{:x}", "member": "{:x}", "token": "test"}}"#,
        identity.cluster, identity.member
    );
    disk.root.list().unwrap().iter().for_each(|name| disk.root.delete(name));
    disk.root.create("member.json", 0).unwrap().write_at(json.as_bytes(), 0).unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_state_ahead_of_its_log_is_accepted_only_from_an_earlier_release() {
    let (disk, transport, node) = start_single().await;
    put_keys(&node, 10).await;
    // Entries that its own disk lost, but the other members had.
    let shorter = disk.after_exit();
    put_keys(&node, 10).await;

    let revision = node.revision();
    let applied = node.progress().applied;
    node.stop().await;
    transport.leave(node.identity().member);

    let lost = Disk { log: shorter.log, root: shorter.root, ..disk.clone() };
    let error = start(&lost, &transport).await.unwrap_err().to_string();
    assert!(error.contains("which its log lacks"), "{error}");

    downgrade_member_file(&lost);
    let node = start(&lost, &transport).await.unwrap();
    assert_eq!(node.revision(), revision);
    let progress = node.progress();
    assert!(progress.snapshot >= applied && progress.snapshot >= progress.purged, "{progress:?}");

    eventually!(node.leadership().is_leader).await;
    put_keys(&node, 1).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_single_member_without_its_log_does_not_start() {
    let (disk, transport, node) = start_single().await;
    put_keys(&node, 10).await;
    snapshot(&node).await;

    let revision = node.revision();
    let member = node.identity().member;
    node.stop().await;
    drop(node);
    transport.leave(member);

    let fresh = Disk::default();
    let earlier = disk.after_exit();
    downgrade_member_file(&earlier);
    let earlier = earlier.root;

    let without = |log: bool, snapshots: bool, volume: bool, has_log: bool| Disk {
        log: if log { fresh.log.after_exit() } else { disk.log.clone() },
        snapshots: if snapshots { fresh.snapshots.after_exit() } else { disk.snapshots.clone() },
        volume: if volume { MemoryVolume::new() } else { disk.volume.after_crash(None) },
        root: if has_log { disk.root.after_exit() } else { earlier.after_exit() },
        ..disk.clone()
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
        match start(lost, &transport).await {
            Err(StartError::Refused(FatalError::NotWhole(why)))
                if why.contains("log/ is empty or missing") => {}
            other => panic!("case {index}: {other:?}"),
        }
        assert!(lost.log.list().unwrap().is_empty(), "case {index}");
    }

    // It starts when the log's disk is mounted again.
    let node = start(&without(false, false, false, true), &transport).await.unwrap();
    eventually!(node.revision() == revision).await;
}

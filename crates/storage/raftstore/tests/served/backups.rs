//! Backups of running members, clusters restored from them, and checks of stopped members.

use super::members::Members;
use crate::fixtures::{delete, get_all, options, put};
use futures_util::StreamExt;
use pintle_raftstore::backup::{
    self, BackupError, Bump, CheckReport, FileCondition, RestoreOptions, Restored,
};
use pintle_raftstore::node::Node;
use pintle_raftstore::peers::{GrpcTransport, PeerTls};
use pintle_storage::dial::{Endpoint, dial};
use pintle_storage::etcd::{Etcd, Options};
use pintle_storage::{Error, KeyRange, Storage, WatchRequest, WatchUpdate};
use pintle_testkit::random::Rng;
use pintle_wire::etcdserverpb::maintenance_client::MaintenanceClient;
use pintle_wire::etcdserverpb::{
    CompactionRequest, PutRequest, RangeRequest, RangeResponse, SnapshotRequest,
};
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use tempfile::TempDir;

const BUMP: u64 = 1_000_000;

async fn everything(node: &Node) -> RangeResponse {
    node.range(&get_all()).await.unwrap()
}

/// Writes keys with several versions, a deletion, large and empty values, a lease and a compaction.
async fn fill(node: &Node) {
    let (lease, ..) = node.lease_grant(3600, 77).await.unwrap();
    for number in 0..60 {
        node.put(put(&format!("key-{:02}", number % 20), vec![number; 1000])).await.unwrap();
    }
    node.put(put("large", Rng::new(1).bytes(200 << 10))).await.unwrap();
    node.put(put("empty", "")).await.unwrap();
    node.put(PutRequest { lease, ..put("leased", "here") }).await.unwrap();
    node.delete_range(delete("key-03")).await.unwrap();
    node.compact(CompactionRequest { revision: 20, physical: true }).await.unwrap();
}

/// Returns the backup that a member sends.
pub(crate) async fn backup_of(url: &str) -> Vec<u8> {
    let address = Endpoint::parse(url).unwrap();
    let (transport, driver) = dial(&address, None).await.unwrap();

    let download = async {
        let mut client = MaintenanceClient::with_origin(transport, address.origin.clone());
        let mut stream = client.snapshot(SnapshotRequest {}).await.unwrap().into_inner();
        let mut bytes = Vec::new();
        while let Some(response) = stream.next().await {
            bytes.extend_from_slice(&response.unwrap().blob);
        }
        bytes
    };

    tokio::select! {
        bytes = download => bytes,
        ended = driver => panic!("{ended:?}"),
    }
}

/// Returns restore options for the member at `index`, with the name and URLs used by these tests.
pub(crate) fn restore_options(
    backup: &Path,
    directory: PathBuf,
    index: usize,
    peer_urls: &[String],
) -> RestoreOptions {
    let member = options(&directory, index, peer_urls);
    RestoreOptions {
        backup: backup.to_owned(),
        directory,
        name: member.name,
        members: member.members,
        token: Some(member.token),
        bump: Bump::By(BUMP),
        undone_revisions: 0,
        discard_auth: false,
        id_from_content: false,
    }
}

pub(crate) fn restore(options: &RestoreOptions) -> Result<Restored, BackupError> {
    backup::restore(options, &mut |_, _, _| {})
}

fn check(directory: &Path, scratch: &Path) -> CheckReport {
    backup::check(directory, scratch, &mut |_, _, _| {}).unwrap()
}

/// Writes data to a member. Returns a temporary directory, the member's backup in it, and all keys.
async fn backed_up() -> (TempDir, PathBuf, RangeResponse) {
    let members = Members::start(1).await;
    fill(members.node(0)).await;
    let before = everything(members.node(0)).await;

    let directory = TempDir::new().unwrap();
    let file = directory.path().join("backup");
    fs::write(&file, backup_of(&members.client_urls()[0]).await).unwrap();
    (directory, file, before)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn three_restored_members_have_the_same_state_and_no_history() {
    let (_directory, file, before) = backed_up().await;
    let revision = before.header.unwrap().revision.cast_unsigned();

    let mut restored = Vec::new();
    let mut members = Members::start_on(3, |urls, directories| {
        for index in 0..3 {
            let options = restore_options(&file, directories.join(index.to_string()), index, urls);
            restored.push(restore(&options).unwrap());
        }
    })
    .await;

    let raised = revision + BUMP;
    for (index, result) in restored.iter().enumerate() {
        assert_eq!((result.revision, result.compacted, result.backed_up), (raised, raised, revision));
        assert_eq!(&result.identity, members.node(index).identity());
        assert_eq!(result.records, before.kvs.len() as u64);

        let node = members.node(index);
        node.linearize().await.unwrap();
        assert_eq!((node.revision(), node.compacted()), (raised, raised));
        let after = everything(node).await;
        assert_eq!(after.kvs, before.kvs, "values, versions, leases and revisions of keys are kept");
        assert_eq!(node.hash_kv(0).unwrap(), members.node(0).hash_kv(0).unwrap());
        assert_eq!(node.store().lease_ttl(77), Some(3600));

        for old in [1, 20, revision, raised - 1] {
            let range = RangeRequest { revision: old.cast_signed(), ..get_all() };
            let error = node.range(&range).await.unwrap_err();
            assert_eq!(error.to_string(), "etcdserver: mvcc: required revision has been compacted");
        }
        let now = RangeRequest { revision: raised.cast_signed(), ..get_all() };
        assert_eq!(node.range(&now).await.unwrap().kvs, before.kvs);
    }

    let written = members.node(0).put(put("after", "restore")).await.unwrap();
    assert_eq!(written.header.unwrap().revision.cast_unsigned(), raised + 1);

    // The restored cluster can be restarted like any other.
    let leader = members.leader().await;
    members.stop(leader).await;
    members.leader().await;
    members.node((leader + 1) % 3).put(put("without", "the leader")).await.unwrap();
    members.restart(leader).await;
    members.leader().await;
    assert_eq!(everything(members.node(leader)).await.kvs.len(), before.kvs.len() + 2);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn members_restored_with_different_options_reject_each_other() {
    let (directory, file, _) = backed_up().await;
    let urls = ["http://127.0.0.1:1".to_owned(), "http://127.0.0.1:2".to_owned()];
    let options =
        |index: usize, name: &str| restore_options(&file, directory.path().join(name), index, &urls);
    let cluster = |options: &RestoreOptions| restore(options).unwrap().identity.cluster;

    let first = cluster(&options(0, "first"));
    assert_eq!(cluster(&options(1, "same")), first);
    assert_ne!(cluster(&RestoreOptions { bump: Bump::By(BUMP + 1), ..options(1, "bump") }), first);
    assert_ne!(cluster(&RestoreOptions { bump: Bump::By(0), ..options(1, "mark") }), first);

    let by_default = |index, name| cluster(&RestoreOptions { bump: Bump::ToClock, ..options(index, name) });
    let explicit = RestoreOptions { bump: Bump::By(1_000_000_000), ..options(1, "explicit") };
    assert_eq!(by_default(0, "clock-0"), by_default(1, "clock-1"));
    assert_ne!(by_default(0, "clock"), cluster(&explicit));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn old_watches_are_compacted_and_new_ones_continue() {
    let (_directory, file, before) = backed_up().await;
    let revision = before.header.unwrap().revision.cast_unsigned();
    let members = Members::start_on(1, |urls, directories| {
        restore(&restore_options(&file, directories.join("0"), 0, urls)).unwrap();
    })
    .await;

    let storage = Etcd::new(Options::new(members.client_urls())).unwrap();
    let raised = revision + BUMP;
    for old in [revision, revision + 1, raised - 1] {
        let request = WatchRequest::new(KeyRange::all()).from(pintle_storage::Revision::new(old));
        let mut watch = storage.watch(request).await.unwrap();
        match watch.next().await {
            Some(Err(Error::Compacted { revision })) => assert_eq!(revision.get(), raised),
            other => panic!("from {old}: {other:?}"),
        }
    }

    let request = WatchRequest::new(KeyRange::all()).from(pintle_storage::Revision::new(raised + 1));
    let mut watch = storage.watch(request).await.unwrap();
    members.node(0).put(put("new", "one")).await.unwrap();
    loop {
        match watch.next().await {
            Some(Ok(WatchUpdate::Events(batch))) => {
                assert_eq!(batch.len(), 1);
                break;
            }
            Some(Ok(_)) => {}
            other => panic!("{other:?}"),
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn history_is_kept_without_a_revision_bump() {
    let (_directory, file, before) = backed_up().await;
    let members = Members::start_on(1, |urls, directories| {
        let options = restore_options(&file, directories.join("0"), 0, urls);
        restore(&RestoreOptions { bump: Bump::By(0), ..options }).unwrap();
    })
    .await;

    let node = members.node(0);
    let after = everything(node).await;
    assert_eq!((after.kvs, node.compacted()), (before.kvs, 20));
    assert_eq!(after.header.unwrap().revision, before.header.unwrap().revision);
    assert!(node.range(&RangeRequest { revision: 30, ..get_all() }).await.is_ok());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_damaged_backup_is_rejected_and_leaves_no_files() {
    let (directory, file, _) = backed_up().await;
    let good = fs::read(&file).unwrap();
    let bad = directory.path().join("bad");
    let target = directory.path().join("member");
    let urls = ["http://127.0.0.1:1".to_owned()];
    let options = restore_options(&bad, target.clone(), 0, &urls);

    let step = good.len() / 41;
    for at in (0..good.len()).step_by(step).chain(good.len() - 34..good.len()) {
        let mut flipped = good.clone();
        flipped[at] ^= 0x10;
        fs::write(&bad, &flipped).unwrap();
        restore(&options).unwrap_err();
        assert!(backup::status(&bad, &mut |_, _, _| {}).is_err(), "byte {at}");
        assert!(!target.exists());
    }

    for length in (0..good.len()).step_by(step).chain(good.len() - 34..good.len()) {
        fs::write(&bad, &good[..length]).unwrap();
        // A file truncated after the snapshot is a valid snapshot file without a hash.
        if restore(&options).is_ok() {
            assert!(!backup::status(&bad, &mut |_, _, _| {}).unwrap().hashed, "{length} of {}", good.len());
            fs::remove_dir_all(&target).unwrap();
        }
        assert!(!target.exists());
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn options_that_would_confuse_two_clusters_are_rejected() {
    let directory = TempDir::new().unwrap();
    let members = Members::start(1).await;
    fill(members.node(0)).await;
    let file = directory.path().join("backup");
    fs::write(&file, backup_of(&members.client_urls()[0]).await).unwrap();

    let status = backup::status(&file, &mut |_, _, _| {}).unwrap();
    let urls = status.members.values().next().unwrap().peer_urls.clone();
    let options = restore_options(&file, directory.path().join("member"), 0, &urls);
    assert!(matches!(restore(&options), Err(BackupError::SameIds { .. })), "old URLs and the old token");
    let huge = RestoreOptions { bump: Bump::By(u64::MAX), token: None, ..options.clone() };
    assert!(matches!(restore(&huge), Err(BackupError::RevisionTooHigh { .. })));
    let nobody = RestoreOptions { name: "nobody".to_owned(), token: None, ..options.clone() };
    assert!(matches!(restore(&nobody), Err(BackupError::NotAMember(_))));

    let fresh = RestoreOptions { token: None, ..options };
    let restored = restore(&fresh).unwrap();
    assert!(restored.identity.token.starts_with("restored-"));
    assert_ne!(restored.identity.cluster, members.node(0).identity().cluster);
    assert!(matches!(restore(&fresh), Err(BackupError::NotEmpty(_))), "the directory is not empty");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn status_describes_the_content() {
    let (_directory, file, before) = backed_up().await;
    let status = backup::status(&file, &mut |_, _, _| {}).unwrap();
    assert_eq!(status.revision, before.header.unwrap().revision.cast_unsigned());
    assert_eq!((status.keys, status.compacted, status.leases), (before.kvs.len() as u64, 20, 1));
    assert!(status.records > status.keys && status.hashed && status.size % 512 == 32);
    assert_eq!(status.members.len(), 1);

    fs::write(&file, [7; 4096]).unwrap();
    let error = backup::status(&file, &mut |_, _, _| {}).unwrap_err();
    assert!(matches!(error, BackupError::NotABackup(_)), "{error}");
}

/// Returns all files below a directory with their content.
fn contents(directory: &Path) -> Vec<(PathBuf, Vec<u8>)> {
    let with_content = |path: PathBuf| (path.clone(), fs::read(path).unwrap());
    crate::files_below(directory).into_iter().map(with_content).collect()
}

/// Returns the largest file below a directory.
fn largest(directory: &Path) -> PathBuf {
    let files = contents(directory);
    let written = |bytes: &[u8]| bytes.iter().filter(|byte| **byte != 0).count();
    files.into_iter().max_by_key(|(_, bytes)| written(bytes)).unwrap().0
}

fn flip(path: &Path) {
    let mut bytes = fs::read(path).unwrap();
    // The records of a segment end long before its end marker.
    let is_segment = path.extension().is_some_and(|extension| extension == "log");
    let content = &bytes[..bytes.len() - if is_segment { 64 } else { 0 }];
    let end = content.iter().rposition(|byte| *byte != 0).unwrap();
    // In the middle of a JSON file may be a hexadecimal digit, which has the same meaning in upper and lower case.
    let at = if path.extension().is_some_and(|extension| extension == "json") { 0 } else { end / 2 };
    bytes[at] ^= 0x20;
    fs::write(path, bytes).unwrap();
}

fn damaged(report: &CheckReport, prefix: &str) -> bool {
    report.files.iter().any(|checked| {
        checked.file.starts_with(prefix) && matches!(checked.condition, FileCondition::Damaged(_))
    })
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_check_detects_a_flipped_byte_in_each_kind_of_file_and_changes_nothing() {
    let temporary = TempDir::new().unwrap();
    let scratch = temporary.path();
    let mut members = Members::start(1).await;
    fill(members.node(0)).await;

    let in_use = backup::check(&members.path(0), scratch, &mut |_, _, _| {});
    assert!(in_use.unwrap_err().to_string().contains("in use"));

    let store = Arc::clone(members.node(0).store());
    tokio::task::spawn_blocking(move || store.snapshot().unwrap()).await.unwrap();
    members.stop(0).await;

    let path = members.path(0);
    let before = contents(&path);
    let report = check(&path, scratch);
    assert!(report.is_good(), "{report:#?}");
    assert_eq!(report.files.len(), 4, "{report:#?}");
    assert!(contents(&path) == before, "nothing is changed");
    assert_eq!(fs::read_dir(scratch).unwrap().count(), 0);

    for kind in ["log", "snapshots", "state", "member.json"] {
        let target = path.join(kind);
        let file = if target.is_dir() { largest(&target) } else { target };
        let good = fs::read(&file).unwrap();

        flip(&file);
        let before = contents(&path);
        let report = check(&path, scratch);
        assert!(damaged(&report, kind), "{kind}: {report:#?}");
        assert!(!report.is_good());
        assert!(contents(&path) == before, "nothing is changed");
        assert_eq!(report.summary.flaw, None, "{kind}");
        assert_eq!(report.summary.keys, 22, "{kind}");

        fs::write(&file, good).unwrap();
    }

    // A whole directory starts.
    flip(&largest(&path.join("state")));
    members.restart(0).await;
    members.leader().await;
    assert_eq!(everything(members.node(0)).await.kvs.len(), 22);
    members.stop(0).await;
    assert!(check(&path, scratch).is_good());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_member_does_not_start_with_an_incomplete_restore() {
    let (directory, file, _) = backed_up().await;
    let member = directory.path().join("member");
    let urls = ["http://127.0.0.1:1".to_owned()];
    restore(&restore_options(&file, member.clone(), 0, &urls)).unwrap();
    assert!(check(&member, directory.path()).is_good());

    fs::remove_dir_all(member.join("snapshots")).unwrap();
    let report = check(&member, directory.path());
    assert!(
        report.summary.flaw.as_ref().is_some_and(|flaw| flaw.contains("a restore are incomplete")),
        "{report:?}"
    );

    let remote = GrpcTransport::new(PeerTls::default()).unwrap();
    let started = Node::start(options(&member, 0, &urls), &remote).await;
    assert!(started.unwrap_err().to_string().contains("a restore are incomplete"));
}

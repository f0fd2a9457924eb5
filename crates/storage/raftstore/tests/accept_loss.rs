//! The offline procedure, on the real files of a cluster's only member.

use crate::fixtures::{count_keys, get, get_all, in_process_options, put};
use crate::{contents_below, copy_directory, files_below};
use pintle_raftstore::backup::{self, Accepted, BackupError, Remains};
use pintle_raftstore::node::{Node, StartError};
use pintle_raftstore::peers::InProcessTransport;
use pintle_testkit::eventually;
use std::fs;
use std::path::{Path, PathBuf};
use tempfile::TempDir;

const KEYS: usize = 10;

async fn start(directory: &Path) -> Result<Node, StartError> {
    let mut options = in_process_options(directory, 0, 1);
    options.resource_limits.log.segment_bytes = 1 << 16;
    Node::start(options, &InProcessTransport::default()).await
}

/// The directory of a member that has written [`KEYS`] keys, and their last revision. Only its log has them.
async fn written() -> (TempDir, u64) {
    let running = TempDir::new().unwrap();
    let node = start(running.path()).await.unwrap();
    eventually!(node.linearize().await).await;
    for number in 0..KEYS {
        node.put(put(&format!("key-{number}"), format!("value-{number}"))).await.unwrap();
    }
    node.stop().await;
    let revision = node.revision();

    let directory = TempDir::new().unwrap();
    copy_directory(running.path(), directory.path());
    for part in ["state", "snapshots"] {
        fs::remove_dir_all(directory.path().join(part)).unwrap();
    }
    (directory, revision)
}

/// Changes a bit in the log entry of a key.
fn damage(directory: &Path, number: usize) {
    let value = format!("value-{number}").into_bytes();
    let find = |(path, bytes): (PathBuf, Vec<u8>)| {
        Some((bytes.windows(value.len()).position(|window| window == value)?, path, bytes))
    };
    let (offset, path, mut bytes) =
        contents_below(&directory.join("log")).into_iter().find_map(find).unwrap();
    bytes[offset] ^= 1;
    fs::write(path, bytes).unwrap();
}

fn accept_loss(directory: &Path) -> Result<Accepted, BackupError> {
    let scratch = TempDir::new().unwrap();
    backup::accept_loss(directory, scratch.path(), &mut |_| {}, &mut |_, _, _| {})
}

#[tokio::test(flavor = "multi_thread")]
async fn every_entry_before_the_damage_is_kept_and_no_revision_is_used_again() {
    let (directory, revision) = written().await;
    let path = directory.path();
    damage(path, KEYS - 1);
    let old_log = contents_below(&path.join("log"));

    let error = start(path).await.unwrap_err();
    let command = format!("`pintle ctl accept-loss {}`", path.display());
    assert!(error.to_string().contains(&command), "{error}");
    assert!(contents_below(&path.join("log")) == old_log);

    let kept = accept_loss(path).unwrap().kept;
    let node = start(path).await.unwrap();
    let written = eventually!(node.put(put("later", "1")).await).await;
    assert!(written.header.unwrap().revision.cast_unsigned() > revision);
    assert_eq!(count_keys(&node, get_all()).await, KEYS);
    assert_eq!(count_keys(&node, get(&format!("key-{}", KEYS - 1))).await, 0);
    node.stop().await;
    drop(node);

    let kept: Vec<Vec<u8>> =
        kept.iter().flat_map(|kept| contents_below(kept)).map(|(_, bytes)| bytes).collect();
    assert!(old_log.iter().all(|(_, bytes)| kept.contains(bytes)));
    assert!(matches!(accept_loss(path), Err(BackupError::Whole(_))));
}

#[tokio::test(flavor = "multi_thread")]
async fn an_empty_result_is_refused() {
    let (directory, _) = written().await;
    damage(directory.path(), 0);
    let before = contents_below(directory.path());

    assert!(matches!(accept_loss(directory.path()), Err(BackupError::NoKeys(_))));
    assert!(contents_below(directory.path()) == before);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_directory_without_its_identity_keeps_all_entries() {
    let (directory, _) = written().await;
    for name in ["member.json", "member.copy"] {
        fs::remove_file(directory.path().join(name)).unwrap();
    }
    assert!(start(directory.path()).await.unwrap_err().to_string().contains("pintle ctl accept-loss"));

    accept_loss(directory.path()).unwrap();
    let node = start(directory.path()).await.unwrap();
    assert_eq!(eventually!(node.range(&get_all()).await).await.kvs.len(), KEYS);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_interrupted_procedure_starts_no_member_and_can_be_repeated() {
    let (directory, _) = written().await;
    damage(directory.path(), 5);
    let scratch = TempDir::new().unwrap();
    let mut interrupted = Vec::new();
    let mut keep_copy = |_, _, _| {
        let copy = TempDir::new().unwrap();
        copy_directory(directory.path(), copy.path());
        interrupted.push(copy);
    };
    backup::accept_loss(directory.path(), scratch.path(), &mut |_| {}, &mut keep_copy).unwrap();

    interrupted.dedup_by_key(|copy| {
        ["restore.unfinished", "log.end", "member.json"].map(|name| copy.path().join(name).exists())
    });
    assert!(interrupted.len() >= 3, "{}", interrupted.len());
    for copy in interrupted {
        let error = start(copy.path()).await.unwrap_err().to_string();
        assert!(error.contains("`pintle ctl accept-loss"), "{error}");
        accept_loss(copy.path()).unwrap();
        let node = start(copy.path()).await.unwrap();
        assert_eq!(eventually!(node.range(&get_all()).await).await.kvs.len(), 5);
        node.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_saved_backup_has_its_hash_and_leaves_the_directory_alone() {
    let (directory, revision) = written().await;
    let before = contents_below(directory.path());
    let scratch = TempDir::new().unwrap();
    let file = scratch.path().join("saved.db");

    Remains::read(directory.path(), scratch.path(), &mut |_, _, _| {}).unwrap().save(&file).unwrap();

    let status = backup::status(&file, &mut |_, _, _| {}).unwrap();
    assert_eq!((status.hashed, status.revision, status.keys), (true, revision, KEYS as u64));
    assert!(contents_below(directory.path()) == before);
    assert_eq!(files_below(scratch.path()), [file]);
}

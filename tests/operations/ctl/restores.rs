//! The revisions of restored clusters, and the owner of restored files.

use crate::support::{all_keys, put, restore_member, restore_members};
use futures_util::StreamExt;
use pintle_storage::{Error, KeyRange, Revision, Storage, WatchRequest};
use pintle_testkit::eventually;
use pintle_tests::Directory;
use pintle_tests::member::{Plan, ctl, start_single};
use std::fs;
use std::os::unix::fs::{MetadataExt, chown, symlink};
use std::path::PathBuf;

async fn save(plan: &Plan, file: PathBuf) -> PathBuf {
    plan.ctl(&format!("snapshot save {}", file.display())).await.assert_success();
    file
}

/// Returns a backup with the one key `old`.
async fn backup(directory: &Directory) -> PathBuf {
    let (plan, _member) = start_single(directory).await;
    plan.storage().txn(put("old", "value")).await.unwrap();
    save(&plan, directory.path().join("backup.db")).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_restore_uses_a_revision_again() {
    let directory = Directory::new();
    let original = backup(&directory).await;
    let of_restored_cluster = {
        let plan = Plan::new(1, "earlier");
        let _members = restore_members(&original, &plan, &directory).await;
        save(&plan, directory.path().join("later.db")).await
    };

    let plan = Plan::new(3, "restored");
    let mut seen = 0;
    for file in [&of_restored_cluster, &of_restored_cluster, &original, &original] {
        let volumes = Directory::new();
        let _members = restore_members(file, &plan, &volumes).await;
        let storage = plan.storage();

        let resumed = WatchRequest::new(KeyRange::all()).from(Revision::new(seen + 1));
        let mut resumed = storage.watch(resumed).await.unwrap();
        let written = storage.txn(put("new", "value")).await.unwrap().revision.get();
        assert!(written > seen, "{written} after {seen}");
        let update = resumed.next().await;
        assert!(matches!(update, Some(Err(Error::Compacted { .. }))), "after {seen}: {update:?}");

        assert_eq!(all_keys(&storage).await.len(), 2);
        // It fails if the members have different hashes.
        plan.ctl("endpoint hashkv").await.assert_success();
        seen = written;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn member_serves_no_keys_before_its_first_leader() {
    let directory = Directory::new();
    let file = backup(&directory).await;
    let plan = Plan::new(3, "restored");
    let data = directory.path().join("restored");
    restore_member(&file, &plan, 0, &data).await;

    let _member = plan.start(0, &data);
    let endpoint = ["--endpoints", &plan.clients[0]];
    eventually!(ctl(&[&endpoint[..], &["endpoint", "status"]].concat()).await.code == Some(0)).await;

    let read = ["--command-timeout=1s", "get", "old", "--consistency=s"];
    let read = ctl(&[&endpoint[..], &read].concat()).await;
    assert!(read.code != Some(0) && read.stdout.is_empty(), "{read:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn root_restores_as_the_owner_of_the_directory() {
    const SERVICE: u32 = 4711;

    let directory = Directory::new();
    let [data, log_volume] = ["volume", "log-volume"].map(|name| directory.path().join(name));
    for volume in [&data, &log_volume] {
        fs::create_dir(volume).unwrap();
        if let Err(error) = chown(volume, Some(SERVICE), Some(SERVICE)) {
            return pintle_skip::skip_optional(format_args!("run the tests as root: {error}"));
        }
    }
    symlink(&log_volume, data.join("log")).unwrap();

    restore_member(&backup(&directory).await, &Plan::new(1, "restored"), 0, &data).await;

    let mut paths = vec![data];
    while let Some(path) = paths.pop() {
        let metadata = fs::metadata(&path).unwrap();
        assert_eq!((metadata.uid(), metadata.gid()), (SERVICE, SERVICE), "{}", path.display());
        if metadata.is_dir() {
            paths.extend(fs::read_dir(path).unwrap().map(|entry| entry.unwrap().path()));
        }
    }
}

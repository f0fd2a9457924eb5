//! Backups saved during writes, clusters restored from them, and which backups `snapshot rotate` deletes.

use crate::support::{all_keys, json_output, put, restore_members, start_members};
use futures_util::StreamExt;
use pintle_storage::{Error, KeyRange, RangeRequest, Revision, Storage, WatchRequest, WatchUpdate};
use pintle_testkit::eventually;
use pintle_tests::Directory;
use pintle_tests::member::{Plan, ctl, start_single};
use pintle_tests::program::ProgramOutput;
use std::fs;
use std::fs::File;
use std::os::unix::fs::{FileTypeExt, symlink};
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};

/// Least increase of the revision by the first restore.
const BUMP: u64 = 1_000_000_000;

const OLD: &str = "backup-20000101T000000Z-1.db";
/// Saved before the cluster lost its data.
const AHEAD: &str = "backup-19990101T000000Z-5000.db";
/// Saved while the clock was wrong.
const FUTURE: [&str; 2] = ["backup-29990102T000000Z-0.db", "backup-29990101T000000Z-1.db"];

/// Writes until `stop` is set; returns the acknowledged keys, values and revisions, in order.
async fn load(storage: &dyn Storage, stop: &AtomicBool) -> Vec<(String, Vec<u8>, u64)> {
    let mut acknowledged = Vec::new();
    let mut number = 0_u32;
    while !stop.load(Ordering::Relaxed) {
        let key = format!("key-{number:06}");
        let value = number.to_le_bytes().repeat(300);
        let written = storage.txn(put(key.clone(), value.clone())).await.unwrap();
        acknowledged.push((key, value, written.revision.get()));
        number += 1;
    }
    acknowledged
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn backup_during_writes_is_complete_and_restores_to_three_members() {
    let directory = Directory::new();
    let (plan, _member) = start_single(&directory).await;
    let file = directory.path().join("backup.db");
    let stop = AtomicBool::new(false);
    let storage = plan.storage();

    let saving = async {
        eventually!(storage.revision().await.unwrap().get() > 200).await;
        let before = storage.revision().await.unwrap().get();

        let output = plan.ctl(&format!("snapshot save {}", file.display())).await.assert_success();
        assert!(output.contains(&format!("Snapshot saved at {}", file.display())), "{output}");
        stop.store(true, Ordering::Relaxed);
        before
    };
    let (acknowledged, before) = tokio::join!(load(&storage, &stop), saving);

    assert!(!directory.path().join("backup.db.part").exists());
    let status = json_output(ctl(&["snapshot", "status", file.to_str().unwrap(), "-w", "json"]).await);
    let revision = status["revision"].as_u64().unwrap();
    assert!(before <= revision && revision <= acknowledged.last().unwrap().2);
    assert_eq!((status["hashed"].as_bool(), status["members"]["member-0"].is_array()), (Some(true), true));

    let plan = Plan::new(3, "second");
    let _members = restore_members(&file, &plan, &directory).await;
    let storage = plan.storage();
    let found = all_keys(&storage).await;
    // Exactly the writes that were acknowledged up to the backup's revision, with their values and revisions.
    let expected: Vec<_> = acknowledged.iter().filter(|(.., at)| *at <= revision).collect();
    assert_eq!(found.len(), expected.len());
    for (kv, (key, value, at)) in found.iter().zip(expected) {
        assert_eq!(
            (&kv.key[..], &kv.bytes().unwrap()[..], kv.mod_revision.get()),
            (key.as_bytes(), &value[..], *at)
        );
    }

    let bumped = storage.revision().await.unwrap().get();
    assert!(bumped >= revision + BUMP, "{bumped}");
    for old in [1, revision, revision + 1, bumped - 1] {
        let mut request = RangeRequest::new(KeyRange::all());
        request.revision = Some(Revision::new(old));
        let read = storage.range(request).await;
        assert!(matches!(read, Err(Error::Compacted { .. })), "{old}: {read:?}");
        let watch = WatchRequest::new(KeyRange::all()).from(Revision::new(old));
        let first = storage.watch(watch).await.unwrap().next().await;
        assert!(
            matches!(first, Some(Err(Error::Compacted { revision })) if revision.get() == bumped),
            "{first:?}"
        );
    }

    let watch = WatchRequest::new(KeyRange::all()).from(Revision::new(bumped + 1));
    let mut watch = storage.watch(watch).await.unwrap();
    let written = storage.txn(put("new", "one")).await.unwrap();
    assert_eq!(written.revision.get(), bumped + 1);
    let update = watch.next().await;
    assert!(matches!(&update, Some(Ok(WatchUpdate::Events(events))) if events.len() == 1), "{update:?}");

    let hashes = json_output(plan.ctl("hashkv --cluster -w json").await);
    let hash = |index: usize| &hashes[index]["HashKV"];
    assert_eq!(hashes.as_array().unwrap().len(), 3);
    assert!((1..3).all(|index| hash(index)["hash"] == hash(0)["hash"]), "{hashes}");
    assert_eq!(hash(0)["compact_revision"].as_u64(), Some(bumped));
}

#[tokio::test]
async fn backup_replaces_no_pipe_and_no_link_to_the_output() {
    let directory = Directory::new();
    let (plan, _member) = start_single(&directory).await;
    let [file, pipe, stdout] = ["backup.db", "pipe", "stdout"].map(|name| directory.path().join(name));
    assert!(std::process::Command::new("mkfifo").arg(&pipe).status().unwrap().success());
    symlink("/proc/self/fd/1", &stdout).unwrap();
    plan.ctl(&format!("snapshot save {}", file.display())).await.assert_success();

    for command in ["snapshot save".to_owned(), format!("snapshot export {}", file.display())] {
        for target in [&pipe, &stdout] {
            plan.ctl(&format!("{command} {}", target.display())).await.assert_failure("not a regular file");
        }
    }
    assert!(fs::metadata(pipe).unwrap().file_type().is_fifo());
    assert!(stdout.is_symlink());
}

/// Recovery from a permanent loss of quorum: the data of the last member starts a new cluster.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn new_cluster_is_restored_from_the_last_of_three_members() {
    let directory = Directory::new();
    let plan = Plan::new(3, "lost");
    let mut members = start_members(&plan, &directory).await;

    let storage = plan.storage();
    for number in 0..20_u8 {
        storage.txn(put(format!("key-{number:02}"), vec![number; 1000])).await.unwrap();
    }

    // A linearizable read through the last member: it has applied all writes.
    let mut last = plan.clone();
    last.clients.truncate(1);
    let before = all_keys(&last.storage()).await;
    assert_eq!(before.len(), 20);

    members.truncate(1);
    assert!(last.ctl("endpoint status -w table").await.assert_success().contains("RAFT APPLIED INDEX"));
    let file = directory.path().join("last.db");
    last.ctl(&format!("snapshot save {}", file.display())).await.assert_success();
    drop(members);

    let plan = Plan::new(3, "restored-again");
    let _members = restore_members(&file, &plan, &directory).await;
    assert_eq!(all_keys(&plan.storage()).await, before);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn restore_of_damaged_backup_fails() {
    let directory = Directory::new();
    let (plan, _member) = start_single(&directory).await;
    let storage = plan.storage();
    for number in 0..20_u8 {
        storage.txn(put(format!("key-{number}"), vec![number; 5000])).await.unwrap();
    }

    let file = directory.path().join("backup.db");
    plan.ctl(&format!("snapshot save {}", file.display())).await.assert_success();
    let bytes = fs::read(&file).unwrap();

    let target = directory.path().join("target");
    let restore = async |file: PathBuf| {
        let file = file.display().to_string();
        let target = target.display().to_string();
        ctl(&["snapshot", "restore", &file, "--data-dir", &target]).await
    };

    let damaged = directory.path().join("bad.db");
    let mut flipped = bytes.clone();
    flipped[bytes.len() / 2] ^= 1;
    fs::write(&damaged, flipped).unwrap();
    restore(damaged.clone()).await.assert_failure("damaged");

    fs::write(&damaged, &bytes[..bytes.len() - 700]).unwrap();
    restore(damaged.clone()).await.assert_failure("damaged");

    fs::write(&damaged, "something else").unwrap();
    restore(damaged.clone()).await.assert_failure("not a backup of Pintle");

    restore(directory.path().join("none.db")).await.assert_failure("No such file");
    assert!(!target.exists());

    restore(file.clone()).await.assert_success();
    restore(file).await.assert_failure("not empty");
}

#[tokio::test]
async fn restore_with_conflicting_flags_fails() {
    let restore = async |flags: &[&str]| {
        ctl(&[&["snapshot", "restore", "backup.db", "--data-dir", "none"], flags].concat()).await
    };

    restore(&["--mark-compacted=false"]).await.assert_failure("must be used together");
    restore(&["--bump-revision=0"]).await.assert_failure("must be used together");
    restore(&["--initial-cluster", "a"]).await.assert_failure("name=url");
    restore(&["--initial-cluster", "default=http://10.0.0.1:2380"])
        .await
        .assert_failure("but --initial-advertise-peer-urls");
    assert_eq!(restore(&["--bump-revision=-1"]).await.code, Some(1));
}

fn names(directory: &Directory) -> Vec<String> {
    let entries = fs::read_dir(directory.path()).unwrap();
    let mut names: Vec<String> =
        entries.map(|entry| entry.unwrap().file_name().into_string().unwrap()).collect();
    names.retain(|name| name != ".lock");
    names.sort();
    names
}

/// Runs `pintle ctl` until it succeeds: on a busy machine, an election can fail a linearizable read.
async fn until_good(plan: &Plan, line: &str) -> ProgramOutput {
    eventually!({
        let ended = plan.ctl(line).await;
        if ended.code == Some(0) {
            return Ok(ended);
        }

        assert!(ended.stderr.contains("no member serves"), "{ended:?}");
        plan.healthy().await;
        Err(ended.stderr)
    })
    .await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_a_current_backup_replaces_the_oldest_ones() {
    let data = Directory::new();
    let plan = Plan::new(2, "first");
    let _first = plan.start(0, &data.path().join("first"));
    let second = plan.start(1, &data.path().join("second"));
    plan.healthy().await;

    let backups = Directory::new();
    for name in [AHEAD, OLD, FUTURE[0], FUTURE[1], "backup-20000102T000000Z-1.db.part", "before-upgrade.db"] {
        backups.write(name, "");
    }
    let rotate = format!("snapshot rotate {} --keep 2 --dial-timeout 1m", backups.path().display());

    let other_run = File::create(backups.path().join(".lock")).unwrap();
    other_run.lock().unwrap();
    plan.ctl(&rotate).await.assert_failure("another backup is being saved");
    assert_eq!(names(&backups).len(), 6);
    other_run.unlock().unwrap();

    let rotated = until_good(&plan, &format!("{rotate} --command-timeout 30s")).await;
    assert!(rotated.stderr.contains("a higher revision than the cluster (1)"), "{rotated:?}");
    let remaining = names(&backups);
    let new = remaining[1].as_str();
    let ahead = format!("ahead-{AHEAD}");
    assert_eq!(remaining, [ahead.as_str(), new, FUTURE[1], "before-upgrade.db"]);
    assert!(rotated.stdout.ends_with(&format!("  {ahead}\n  {}\n  {new}\n", FUTURE[1])), "{rotated:?}");
    ctl(&["snapshot", "status", backups.path().join(new).to_str().unwrap()]).await.assert_success();

    // The first member still sends snapshots, but can't know whether they are current.
    drop(second);
    backups.write(OLD, "");
    let before = names(&backups);
    plan.ctl(&format!("{rotate} --command-timeout 200ms"))
        .await
        .assert_failure("no backup was saved or deleted");
    assert_eq!(names(&backups), before);
}

//! Recipes for restoring etcd, applied to Pintle. Each gives the restored data, or the member refuses to start.

use super::backups::{backup_of, restore, restore_options};
use super::members::Members;
use crate::fixtures::{get, in_process_options, put};
use crate::{copy_directory, files_below};
use pintle_raftstore::backup::{self, BackupError, RestoreOptions};
use pintle_raftstore::node::{Node, StartError};
use pintle_raftstore::peers::InProcessTransport;
use pintle_testkit::eventually;
use std::fs;
use std::path::{Path, PathBuf};
use tempfile::TempDir;

/// A directory with a backup, in which the key has the value "saved".
struct Machine(TempDir);

impl Machine {
    async fn new() -> Machine {
        let members = Members::start(1).await;
        members.node(0).put(put("key", "saved")).await.unwrap();
        let machine = Machine(TempDir::new().unwrap());
        fs::write(machine.path("backup"), backup_of(&members.client_urls()[0]).await).unwrap();
        machine
    }

    fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    fn options(&self, name: &str) -> RestoreOptions {
        restore_options(&self.path("backup"), self.path(name), 0, &["http://member-0:2380".to_owned()])
    }

    fn restore(&self, name: &str) -> PathBuf {
        restore(&self.options(name)).unwrap();
        self.path(name)
    }

    /// Directories with later writes: of another cluster, and of an earlier restore of the same backup.
    async fn used_directories(&self) -> [PathBuf; 2] {
        let directories = [self.path("founded"), self.restore("restored-before")];
        for directory in &directories {
            let node = start(directory).await.unwrap();
            eventually!(node.put(put("key", "later")).await).await;
            node.stop().await;
        }
        directories
    }
}

async fn start(directory: &Path) -> Result<Node, StartError> {
    Node::start(in_process_options(directory, 0, 1), &InProcessTransport::default()).await
}

async fn assert_serves(directory: &Path, value: &str) {
    let node = start(directory).await.unwrap();
    let read = eventually!(node.range(&get("key")).await).await;
    assert_eq!(read.kvs[0].value, value);
    node.stop().await;
}

async fn assert_refused(directory: &Path, reason: &str) {
    // sled writes such a file for itself whenever it opens a database.
    let is_of_sled = |path: &PathBuf| path.file_name().unwrap().to_str().unwrap().starts_with("snap.");
    let files = || files_below(directory).into_iter().filter(|path| !is_of_sled(path)).collect::<Vec<_>>();

    let before = files();
    let error = start(directory).await.map(drop).unwrap_err().to_string();
    assert!(error.contains(reason), "{error}");
    assert_eq!(files(), before);
}

fn replace_member_directory(from: &Path, to: &Path) {
    fs::remove_dir_all(to.join("member")).unwrap();
    copy_directory(&from.join("member"), &to.join("member"));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn moving_only_the_member_directory_is_refused() {
    let machine = Machine::new().await;
    let scratch = machine.restore("scratch");
    let [founded, restored_before] = machine.used_directories().await;

    for source in [&founded, &scratch] {
        copy_directory(&source.join("member"), &machine.path("empty/member"));
        assert_refused(&machine.path("empty"), "only `member/`").await;
    }

    replace_member_directory(&restored_before, &founded);
    assert_refused(&founded, "another data directory").await;
    for used in [founded, restored_before] {
        replace_member_directory(&scratch, &used);
        assert_refused(&used, "another data directory").await;
        fs::remove_dir_all(used.join("member")).unwrap();
        assert_serves(&used, "later").await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_copy_of_a_restored_directory_starts_unless_it_is_mixed_with_old_files() {
    let machine = Machine::new().await;
    let scratch = machine.restore("scratch");
    for used in machine.used_directories().await {
        copy_directory(&scratch, &used);
        assert_refused(&used, "mixed").await;
    }

    let copy = machine.path("copy");
    copy_directory(&scratch, &copy);
    assert_serves(&copy, "saved").await;
    assert_serves(&copy, "saved").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_backup_in_the_member_directory_is_refused() {
    let machine = Machine::new().await;
    let [used, _] = machine.used_directories().await;
    let snap = used.join("member/snap");
    fs::copy(machine.path("backup"), &snap).unwrap();
    assert_refused(&used, "data of etcd").await;

    fs::remove_file(&snap).unwrap();
    fs::create_dir(&snap).unwrap();
    fs::copy(machine.path("backup"), snap.join("db")).unwrap();
    assert_refused(&used, "data of etcd").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_new_volume_can_be_restored_into_but_not_the_directory_of_a_running_member() {
    let machine = Machine::new().await;
    fs::create_dir_all(machine.path("volume/lost+found")).unwrap();
    let volume = machine.restore("volume");
    assert!(volume.join("lost+found").is_dir());

    let node = start(&volume).await.unwrap();
    fs::remove_dir_all(volume.join("member")).unwrap();
    assert!(matches!(restore(&machine.options("volume")), Err(BackupError::NotEmpty(_))));
    node.stop().await;
    drop(node);
    assert_serves(&volume, "saved").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_interrupted_restore_is_refused() {
    let machine = Machine::new().await;
    let target = machine.path("target");
    fs::create_dir(&target).unwrap();
    let mut interrupted = Vec::new();
    let mut keep_copy = |_, _, _| {
        let copy = machine.path(&interrupted.len().to_string());
        copy_directory(&target, &copy);
        interrupted.push(copy);
    };
    backup::restore(&machine.options("target"), &mut keep_copy).unwrap();

    for directory in &interrupted {
        assert_refused(directory, "has not finished").await;
    }
    // A restore that has written no data yet can be repeated in place.
    assert_serves(&machine.restore("0"), "saved").await;
}

/// Runs a member that writes a value, and then a new snapshot.
async fn write_with_snapshot(directory: &Path, value: &'static str) {
    let node = start(directory).await.unwrap();
    eventually!(node.put(put("key", value)).await).await;
    node.purge_log().await.unwrap();
    node.stop().await;
}

/// Replaces one part of a data directory, as a volume does that is mounted there.
fn mount(part: &str, from: &Path, to: &Path) {
    if to.join(part).exists() {
        fs::remove_dir_all(to.join(part)).unwrap();
    }
    copy_directory(&from.join(part), &to.join(part));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_log_or_the_state_of_another_cluster_is_refused() {
    let machine = Machine::new().await;
    let directories = [machine.path("one"), machine.path("other")];
    for (port, directory) in (2379..).zip(&directories) {
        // Both have the same IDs, terms and indexes.
        let node = start(directory).await.unwrap();
        eventually!(node.announce("0", vec![format!("http://localhost:{port}")]).await).await;
        node.put(put("key", port.to_string())).await.unwrap();
        node.stop().await;
    }

    let [own, other] = &directories;
    for part in ["log", "state"] {
        let mixed = TempDir::new().unwrap();
        copy_directory(own, mixed.path());
        mount(part, other, mixed.path());
        assert_refused(mixed.path(), "belong to different data directories").await;

        let report = eventually!(backup::check(mixed.path(), machine.0.path(), &mut |_, _, _| {})).await;
        assert!(report.summary.flaw.is_some(), "{report:?}");
    }
}

async fn accept_loss(directory: &Path) {
    let scratch = TempDir::new().unwrap();
    eventually!(backup::accept_loss(directory, scratch.path(), &mut |_| {}, &mut |_, _, _| {})).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_copy_over_later_files_is_refused_and_a_copy_over_earlier_files_starts() {
    let machine = Machine::new().await;
    let directory = machine.path("member");
    let earlier = machine.path("earlier");
    let later = machine.path("later");
    write_with_snapshot(&directory, "earlier").await;
    copy_directory(&directory, &earlier);
    write_with_snapshot(&directory, "later").await;
    copy_directory(&directory, &later);

    copy_directory(&earlier, &directory);
    assert_refused(&directory, "pintle ctl accept-loss").await;
    accept_loss(&directory).await;
    assert_serves(&directory, "later").await;

    // This is the second run of an `rsync` that moves a member.
    copy_directory(&later, &earlier);
    assert_serves(&earlier, "later").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_restore_accepts_a_new_volume_for_each_part() {
    let machine = Machine::new().await;
    for part in ["log", "snapshots", "state"] {
        fs::create_dir_all(machine.path("member").join(part).join("lost+found")).unwrap();
    }

    let without_backup = RestoreOptions { backup: machine.path("missing"), ..machine.options("member") };
    restore(&without_backup).unwrap_err();
    assert!(machine.path("member/log/lost+found").is_dir());
    assert_serves(&machine.restore("member"), "saved").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_member_accepts_each_state_database_that_it_has_had() {
    let machine = Machine::new().await;
    let directory = machine.path("member");
    let node = start(&directory).await.unwrap();
    eventually!(node.put(put("key", "kept")).await).await;
    node.store().defragment().unwrap();
    node.stop().await;
    drop(node);

    // The volume is missing for every other start.
    let state = directory.join("state");
    fs::create_dir(machine.path("other")).unwrap();
    for _ in 0..3 {
        fs::rename(&state, machine.path("moved")).unwrap();
        fs::rename(machine.path("other"), &state).unwrap();
        fs::rename(machine.path("moved"), machine.path("other")).unwrap();
        assert_serves(&directory, "kept").await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_copy_over_any_later_file_is_refused_until_the_loss_is_accepted() {
    for later_file in ["snapshot", "state database", "snapshot and log segment"] {
        let directory = TempDir::new().unwrap();
        let copy = TempDir::new().unwrap();
        write_with_snapshot(directory.path(), "earlier").await;
        copy_directory(directory.path(), copy.path());

        let node = start(directory.path()).await.unwrap();
        eventually!(node.put(put("key", "later")).await).await;
        match later_file {
            "snapshot" => node.snapshot_now().await.unwrap(),
            "state database" => node.store().defragment().map(drop).unwrap(),
            _ => node.purge_log().await.unwrap(),
        }
        node.stop().await;
        drop(node);

        copy_directory(copy.path(), directory.path());
        // The first attempt must not make the second one accept the file.
        for _ in 0..2 {
            assert_refused(directory.path(), "pintle ctl accept-loss").await;
        }

        accept_loss(directory.path()).await;
        assert_serves(directory.path(), "later").await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_snapshot_ahead_of_the_log_needs_no_operator_beside_a_healthy_majority() {
    let mut members = Members::start(3).await;
    let leader = members.leader().await;
    let follower = (leader + 1) % 3;
    members.node(follower).put(put("key", "earlier")).await.unwrap();
    members.stop(follower).await;

    for value in ["later", "latest"] {
        eventually!(members.node(leader).put(put("key", value)).await).await;
        let name = members.node(leader).store().snapshot().unwrap().name;
        let file = Path::new("snapshots").join(name);
        fs::copy(members.path(leader).join(&file), members.path(follower).join(&file)).unwrap();
    }

    members.restart(follower).await;
    members.await_rejoin(follower).await;
    let read = eventually!(members.node(follower).range(&get("key")).await).await;
    assert_eq!(read.kvs[0].value, "latest");
}

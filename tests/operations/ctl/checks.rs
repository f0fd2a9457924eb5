//! `pintle ctl check` on the data directories of stopped members.

use crate::support::{put, restore_members};
use pintle_storage::Storage;
use pintle_testkit::eventually;
use pintle_testkit::process::{Signal, signal};
use pintle_tests::member::{Plan, ctl, start_single};
use pintle_tests::{Directory, pintle};
use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn check_reports_damaged_files_and_whether_the_directory_is_whole() {
    let directory = Directory::new();
    let (plan, member) = start_single(&directory).await;
    plan.storage().txn(put("key", vec![7_u8; 5000])).await.unwrap();
    let path = directory.path().join("first");
    let check = async || {
        ctl(&["check", path.to_str().unwrap(), "--scratch", directory.path().to_str().unwrap()]).await
    };
    check().await.assert_failure("in use");

    let backup = directory.path().join("backup.db");
    plan.ctl(&format!("snapshot save {}", backup.display())).await.assert_success();
    member.stop().await;
    let output = check().await.assert_success();
    assert!(output.contains("\nwhole\nlast intact entry: term "), "{output}");

    // A restored member has a snapshot.
    for member in restore_members(&backup, &Plan::new(1, "restored"), &directory).await {
        member.stop().await;
    }
    let path = directory.path().join("restored-0");
    let snapshot = pintle_testkit::visible_entries(&path.join("snapshots")).remove(0);
    let mut bytes = fs::read(&snapshot).unwrap();
    let middle = bytes.len() / 2;
    bytes[middle] ^= 1;
    fs::write(&snapshot, bytes).unwrap();

    let ended = ctl(&["check", path.to_str().unwrap(), "-w", "json"]).await;
    ended.assert_failure("some files are damaged; the member repairs");
    let report: serde_json::Value = serde_json::from_str(&ended.stdout).unwrap();
    let files = report["files"].as_array().unwrap();
    let damaged = files.iter().filter(|file| file["condition"] == "DAMAGED");
    let damaged: Vec<_> = damaged.map(|file| file["file"].as_str().unwrap()).collect();
    let name = snapshot.file_name().unwrap().to_str().unwrap();
    assert_eq!(damaged, [format!("snapshots/{name}")]);

    ctl(&["check", directory.path().to_str().unwrap()]).await.assert_failure("not a data directory");
}

/// All files and directories below `directory`.
fn paths_below(directory: &Path) -> Vec<PathBuf> {
    // Entries may be removed at the same time.
    let entries = fs::read_dir(directory).into_iter().flatten().flatten().map(|entry| entry.path());
    entries.flat_map(|path| [vec![path.clone()], paths_below(&path)].concat()).collect()
}

/// Creates the data directory `first` of a stopped member, and returns the empty directory `scratch`.
async fn stopped_member_and_scratch(directory: &Directory) -> PathBuf {
    let (_, member) = start_single(directory).await;
    member.stop().await;

    let scratch = directory.path().join("scratch");
    fs::create_dir(&scratch).unwrap();
    scratch
}

fn spawn_check(directory: &Directory, scratch: &Path) -> Child {
    let mut command = Command::new(pintle());
    command.args(["ctl", "check"]).arg(directory.path().join("first")).arg("--scratch").arg(scratch);
    command.stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap()
}

/// The command reads `member.json` after the copy. Nobody writes to this pipe, so only a signal ends the command.
fn block_check_after_the_copy(directory: &Directory) {
    let member_file = directory.path().join("first/member.json");
    fs::remove_file(&member_file).unwrap();
    assert!(Command::new("mkfifo").arg(&member_file).status().unwrap().success());
}

/// Waits until the command has begun to copy files.
async fn until_copied(check: &mut Child, scratch: &Path) {
    while !paths_below(scratch).iter().any(|path| path.is_file()) {
        assert_eq!(check.try_wait().unwrap(), None, "nothing was copied");
        tokio::time::sleep(Duration::from_millis(1)).await;
    }
}

/// The copy contains every Secret: other users can't read it, and it does not outlive the command.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn check_removes_its_private_copy_of_the_state_on_a_signal() {
    let directory = Directory::new();
    let scratch = stopped_member_and_scratch(&directory).await;
    block_check_after_the_copy(&directory);

    for (sent, status) in [(Signal::INT, 130), (Signal::TERM, 143), (Signal::HUP, 129)] {
        let mut child = spawn_check(&directory, &scratch);
        until_copied(&mut child, &scratch).await;

        let top: Vec<_> = fs::read_dir(&scratch).unwrap().map(|entry| entry.unwrap()).collect();
        let modes = top.iter().map(|entry| entry.metadata().unwrap().permissions().mode() & 0o777);
        assert_eq!(modes.collect::<Vec<_>>(), [0o700]);

        signal(child.id(), sent);
        let ended = tokio::task::spawn_blocking(move || child.wait().unwrap()).await.unwrap();
        assert_eq!(ended.code(), Some(status), "{sent:?}: {ended:?}");
        assert_eq!(paths_below(&scratch).first(), None, "{sent:?}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn further_signals_do_not_end_the_cleanup_of_check() {
    let directory = Directory::new();
    let scratch = stopped_member_and_scratch(&directory).await;
    block_check_after_the_copy(&directory);

    let mut child = spawn_check(&directory, &scratch);
    until_copied(&mut child, &scratch).await;
    let ended = loop {
        signal(child.id(), Signal::TERM);
        if let Some(ended) = child.try_wait().unwrap() {
            break ended;
        }
    };

    assert_eq!(ended.code(), Some(143), "{ended:?}");
    assert_eq!(paths_below(&scratch).first(), None);
}

/// No command handles signals itself. This one has made its directory, and waits for a pipe to which nobody writes.
#[tokio::test]
async fn copy_of_a_cluster_removes_its_temporary_files_on_a_signal() {
    let directory = Directory::new();
    fs::create_dir(directory.path().join("archive")).unwrap();
    assert!(Command::new("mkfifo").arg(directory.path().join("key")).status().unwrap().success());
    let has_scratch = || {
        let paths = paths_below(directory.path());
        paths.iter().any(|path| path.to_string_lossy().contains("pintle-scratch-"))
    };

    // The hangup that nohup ignores must not end it.
    let mut command = Command::new("nohup");
    command.arg(pintle()).args([
        "dev",
        "--from=archive",
        "--archive-key-file=key",
        "--data-dir=data",
        "--port=0",
    ]);
    command.current_dir(directory.path()).stdout(Stdio::null()).stderr(Stdio::null());
    let mut child = command.spawn().unwrap();
    eventually!(has_scratch()).await;

    signal(child.id(), Signal::HUP);
    signal(child.id(), Signal::TERM);
    let ended = tokio::task::spawn_blocking(move || child.wait().unwrap()).await.unwrap();
    assert!(!has_scratch());
    assert_eq!(ended.code(), Some(143), "{ended:?}");
}

mod long {
    use super::*;

    /// The copy and sled create missing directories, so they could bring back a directory that was removed on a signal. The
    /// test needs many rounds to hit such a moment. In some rounds, the command ends before the signal arrives.
    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn check_leaves_nothing_behind_if_a_signal_arrives_while_it_creates_files() {
        let directory = Directory::new();
        let scratch = stopped_member_and_scratch(&directory).await;
        for number in 0..20 {
            fs::create_dir(directory.path().join(format!("first/state/state-1/{number}"))).unwrap();
        }

        for _ in 0..200 {
            let mut child = spawn_check(&directory, &scratch);
            while child.try_wait().unwrap().is_none() {
                if paths_below(&scratch).len() > 1 {
                    signal(child.id(), Signal::TERM);
                    break;
                }
                std::thread::yield_now();
            }

            let ended = child.wait().unwrap();
            assert_eq!(paths_below(&scratch).first(), None, "{ended:?}");
        }
    }
}

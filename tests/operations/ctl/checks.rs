//! `pintle ctl check` on the data directories of stopped members.

use crate::support::{put, restore_members};
use pintle_storage::Storage;
use pintle_tests::member::{Plan, ctl, start_single};
use pintle_tests::{Directory, pintle};
use std::fs::{self, File};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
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

/// Size of a state file that takes a while to copy, in bytes.
const LARGE: u64 = 64 << 30;

/// All files and directories below `directory`.
fn paths_below(directory: &Path) -> Vec<PathBuf> {
    // Entries may be removed at the same time.
    let entries = fs::read_dir(directory).into_iter().flatten().flatten().map(|entry| entry.path());
    entries.flat_map(|path| [vec![path.clone()], paths_below(&path)].concat()).collect()
}

/// The copy contains every Secret: other users can't read it, and it does not outlive the command.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn check_removes_its_private_copy_of_the_state_on_a_signal() {
    let directory = Directory::on_disk();
    let (_, member) = start_single(&directory).await;
    member.stop().await;

    let path = directory.path().join("first");
    let scratch = directory.path().join("scratch");
    fs::create_dir(&scratch).unwrap();
    // Sparse file.
    File::create(path.join("state/large")).unwrap().set_len(LARGE).unwrap();

    for signal in ["INT", "TERM", "HUP"] {
        let mut command = Command::new(pintle());
        command.args(["ctl", "check"]).arg(&path).arg("--scratch").arg(&scratch);
        let mut child = command.stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap();

        let is_copied = |path: &PathBuf| fs::metadata(path).is_ok_and(|found| found.is_file());
        while !paths_below(&scratch).iter().any(is_copied) {
            assert_eq!(child.try_wait().unwrap(), None, "nothing was copied");
            tokio::time::sleep(Duration::from_millis(1)).await;
        }

        let top: Vec<_> = fs::read_dir(&scratch).unwrap().map(|entry| entry.unwrap()).collect();
        let modes = top.iter().map(|entry| entry.metadata().unwrap().permissions().mode() & 0o777);
        assert_eq!(modes.collect::<Vec<_>>(), [0o700]);

        pintle_testkit::process::signal(child.id(), signal);
        let ended = tokio::task::spawn_blocking(move || child.wait().unwrap()).await.unwrap();
        assert!(ended.code().is_some_and(|code| code > 128), "{signal}: {ended:?}");
        assert!(paths_below(&scratch).is_empty(), "{signal}");
    }
}

//! `snapshot rotate`: which backups it deletes, and when it deletes none.

use pintle_testkit::eventually;
use pintle_tests::Directory;
use pintle_tests::member::{Plan, ctl};
use pintle_tests::program::ProgramOutput;
use std::fs::{self, File};

const OLD: &str = "backup-20000101T000000Z-1.db";
/// Saved before the cluster lost its data.
const AHEAD: &str = "backup-19990101T000000Z-5000.db";
/// Saved while the clock was wrong.
const FUTURE: [&str; 2] = ["backup-29990102T000000Z-0.db", "backup-29990101T000000Z-1.db"];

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

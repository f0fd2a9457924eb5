//! `snapshot rotate`: which backups it deletes, and when it deletes none.

use super::member::{Plan, ctl, fails, good};
use pintle_tests::Directory;
use std::fs::{self, File};

const OLD: &str = "backup-20000101T000000Z.db";
/// Saved while the clock was wrong.
const FUTURE: [&str; 2] = ["backup-29990101T000000Z.db", "backup-29990102T000000Z.db"];

fn names(directory: &Directory) -> Vec<String> {
    let entries = fs::read_dir(directory.path()).unwrap();
    let mut names: Vec<String> =
        entries.map(|entry| entry.unwrap().file_name().into_string().unwrap()).collect();
    names.retain(|name| name != ".lock");
    names.sort();
    names
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_a_current_backup_replaces_the_oldest_ones() {
    let data = Directory::new();
    let plan = Plan::new(2, "first");
    let _first = plan.start(0, &data.path().join("first"));
    let second = plan.start(1, &data.path().join("second"));
    plan.healthy().await;

    let backups = Directory::new();
    for name in [OLD, FUTURE[0], FUTURE[1], "backup-20000102T000000Z.db.part", "before-upgrade.db"] {
        backups.write(name, "");
    }
    let rotate = format!("snapshot rotate {} --keep 2", backups.path().display());

    let other_run = File::create(backups.path().join(".lock")).unwrap();
    other_run.lock().unwrap();
    fails(&plan.ctl(&rotate).await, "another backup is being saved");
    assert_eq!(names(&backups).len(), 5);
    other_run.unlock().unwrap();

    let output = good(plan.ctl(&rotate).await);
    let remaining = names(&backups);
    assert_eq!(remaining[1..], [FUTURE[1], "before-upgrade.db"]);
    assert!(output.ends_with(&format!("  {}\n  {}\n", FUTURE[1], remaining[0])), "{output}");
    good(ctl(&["snapshot", "status", backups.path().join(&remaining[0]).to_str().unwrap()]).await);

    // The first member still sends snapshots, but can't know whether they are current.
    drop(second);
    backups.write(OLD, "");
    let before = names(&backups);
    fails(&plan.ctl(&format!("{rotate} --command-timeout 200ms")).await, "no backup was saved or deleted");
    assert_eq!(names(&backups), before);
}

//! The real etcdctl (`$ETCDCTL`, or the one in `$PATH`): its backups can be restored, and its output equals
//! that of `pintle ctl`.

use super::backups::{everything, put, restored};
use super::member::{Plan, good, one, timeout_flags};
use pintle_storage::Storage;
use pintle_tests::Directory;
use pintle_tests::program::{self, Ended};
use std::ffi::OsString;
use std::time::Duration;
use tokio::process::Command;

/// Command of etcdctl for a cluster.
pub(crate) fn command(plan: &Plan, words: &[&str]) -> Command {
    let mut command = Command::new(program());
    command.env("ETCDCTL_API", "3").args(["--endpoints", &plan.clients.join(",")]);
    command.args(timeout_flags(words)).args(words);
    command
}

/// Runs such a command.
pub(crate) async fn run(plan: &Plan, words: &[&str]) -> Ended {
    program::run(command(plan, words), "", Duration::from_secs(120)).await
}

fn program() -> OsString {
    std::env::var_os("ETCDCTL").filter(|program| !program.is_empty()).unwrap_or_else(|| "etcdctl".into())
}

/// Whether etcdctl is installed; prints `SKIPPED` when it is not.
pub(crate) async fn is_here() -> bool {
    let output = Command::new(program()).env("ETCDCTL_API", "3").arg("version").output().await;
    if output.is_ok_and(|output| output.status.success()) {
        return true;
    }
    pintle_tests::skip("install etcdctl (Debian: etcd-client), or set ETCDCTL");
    false
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn backup_saved_by_etcdctl_can_be_restored() {
    if !is_here().await {
        return;
    }
    let directory = Directory::new();
    let (plan, _member) = one(&directory).await;
    let storage = plan.storage();
    for number in 0..50 {
        storage.txn(put(format!("key-{number:02}"), vec![number; 2000])).await.unwrap();
    }
    let before = everything(&storage).await;
    let file = directory.path().join("etcdctl.db");
    good(run(&plan, &["snapshot", "save", file.to_str().unwrap()]).await);
    let plan = Plan::new(1, "restored");
    let _members = restored(&file, &plan, &directory).await;
    assert_eq!(everything(&plan.storage()).await, before);
    let got = good(run(&plan, &["get", "--print-value-only", "--hex", "key-07"]).await);
    assert!(got.trim_end().ends_with(r"\x07\x07"), "{got}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn member_commands_print_the_same_as_etcdctl() {
    if !is_here().await {
        return;
    }
    let directory = Directory::new();
    let (plan, _member) = one(&directory).await;
    let lines = [
        "member list",
        "member list -w table",
        "member list -w fields",
        "alarm list",
        "alarm list -w json",
        "alarm disarm",
        "compaction 1",
    ];
    for line in lines {
        let words: Vec<&str> = line.split(' ').collect();
        let theirs = run(&plan, &words).await;
        let ours = plan.ctl(line).await;
        if line.starts_with("compact") {
            // The second compaction of a revision fails.
            good(theirs);
            super::member::fails(&ours, "required revision has been compacted");
        } else {
            // Only later versions omit a revision of 0.
            assert_eq!(good(ours), good(theirs).replace("\"Revision\" : 0\n", ""), "{line}");
        }
    }
}

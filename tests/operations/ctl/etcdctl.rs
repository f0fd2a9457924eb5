//! The real etcdctl (`$ETCDCTL`, or the one in `$PATH`): its backups can be restored, and its output equals
//! that of `pintle ctl`.

use crate::support::{all_keys, etcdctl_command, has_etcdctl, put, restore_members};
use pintle_storage::Storage;
use pintle_tests::Directory;
use pintle_tests::member::{Plan, start_single, timeout_flags};
use pintle_tests::program::{self, ProgramOutput};
use std::time::Duration;
use tokio::process::Command;

/// Command of etcdctl for a cluster.
pub(crate) fn command(plan: &Plan, words: &[&str]) -> Command {
    let mut command = etcdctl_command();
    command.args(["--endpoints", &plan.clients.join(",")]);
    command.args(timeout_flags(words)).args(words);
    command
}

/// Runs such a command.
pub(crate) async fn run(plan: &Plan, words: &[&str]) -> ProgramOutput {
    program::run(command(plan, words), "", Duration::from_secs(120)).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn backup_saved_by_etcdctl_can_be_restored() {
    if !has_etcdctl().await {
        return;
    }

    let directory = Directory::new();
    let (plan, _member) = start_single(&directory).await;
    let storage = plan.storage();
    for number in 0..50_u8 {
        storage.txn(put(format!("key-{number:02}"), vec![number; 2000])).await.unwrap();
    }
    let before = all_keys(&storage).await;

    let file = directory.path().join("etcdctl.db");
    run(&plan, &["snapshot", "save", file.to_str().unwrap()]).await.assert_success();
    let plan = Plan::new(1, "restored");
    let _members = restore_members(&file, &plan, &directory).await;

    assert_eq!(all_keys(&plan.storage()).await, before);
    let value = run(&plan, &["get", "--print-value-only", "--hex", "key-07"]).await.assert_success();
    assert!(value.trim_end().ends_with(r"\x07\x07"), "{value}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn member_commands_print_the_same_as_etcdctl() {
    if !has_etcdctl().await {
        return;
    }

    let directory = Directory::new();
    let (plan, _member) = start_single(&directory).await;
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
            theirs.assert_success();
            ours.assert_failure("required revision has been compacted");
        } else {
            // Only later versions omit a revision of 0.
            assert_eq!(
                ours.assert_success(),
                theirs.assert_success().replace("\"Revision\" : 0\n", ""),
                "{line}"
            );
        }
    }
}

//! Keys, leases and backups with the real etcdctl (`$ETCDCTL`, or the one in `$PATH`): its backups can be restored,
//! and its output equals that of `pintle ctl`.

use crate::support::{all_keys, etcdctl_command, has_etcdctl, put, restore_members};
use pintle_storage::Storage;
use pintle_tests::member::{Plan, ctl, start_single, timeout_flags};
use pintle_tests::program::{self, ProgramOutput, RunningProgram};
use pintle_tests::{Directory, pintle};
use std::time::Duration;
use tokio::process::Command;

/// Commands that print the same when they run again.
const REPEATABLE: [&str; 38] = [
    "put a 1",
    "put a 1 --prev-kv",
    "get a",
    "get a --hex",
    "get a --print-value-only",
    "get a --print-value-only --hex",
    "get a --consistency=s",
    "get a -w json",
    "get a -w fields",
    "get a b",
    "get a z -w json",
    "get a --prefix",
    "get a --prefix --keys-only",
    "get a --prefix --keys-only -w json",
    "get a --prefix --limit=1 -w json",
    "get a --prefix --limit=1 -w fields",
    "get a --prefix --order=DESCEND",
    "get a --prefix --order=ASCEND --sort-by=MODIFY",
    "get a --prefix --sort-by=VALUE",
    "get a --from-key -w json",
    "get a --rev=2",
    "get bytes",
    "get bytes -w json",
    "get bytes -w fields",
    "get nothing",
    "get nothing -w json",
    "get nothing -w fields",
    "del nothing",
    "del nothing --prefix --prev-kv",
    "del nothing -w json",
    "del nothing -w fields",
    "lease list",
    "lease list -w json",
    "lease list -w fields",
    "lease timetolive 4d --keys",
    "lease timetolive 4d",
    "lease timetolive 4d -w json",
    "lease timetolive 4d -w fields",
];

fn words(line: &str) -> Vec<&str> {
    line.split(' ').collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn key_and_lease_commands_print_the_same_as_etcdctl() {
    if !has_etcdctl().await {
        return;
    }

    let directory = Directory::new();
    let (plan, _member) = start_single(&directory).await;
    plan.storage().txn(put("bytes", b"k8s\0\n\xff\"\xc3\xa9".to_vec())).await.unwrap();
    for line in ["put a 1", "put a/b 3", "put a/c 2"] {
        assert_eq!(plan.ctl(line).await.assert_success(), "OK\n");
    }
    let granted = plan.ctl("lease grant 600").await.assert_success();
    let lease = granted.split(' ').nth(1).unwrap();
    plan.ctl(&format!("put leased 1 --lease={lease}")).await.assert_success();

    for line in REPEATABLE {
        let theirs = run_etcdctl(&plan, &words(line)).await;
        let ours = plan.ctl(line).await;
        assert_eq!(ours.assert_success(), theirs.assert_success(), "{line}");
    }

    let line = format!("lease timetolive {lease} --keys");
    let until_remaining =
        |ended: ProgramOutput| ended.assert_success().split("remaining").next().unwrap().to_owned();
    let theirs = until_remaining(run_etcdctl(&plan, &words(&line)).await);
    assert_eq!(until_remaining(plan.ctl(&line).await), theirs);

    for flags in ["", " -w json"] {
        let line = format!("lease keep-alive --once {lease}{flags}");
        assert_eq!(
            plan.ctl(&line).await.assert_success(),
            run_etcdctl(&plan, &words(&line)).await.assert_success()
        );
    }

    assert_eq!(
        plan.ctl(&format!("lease revoke {lease}")).await.assert_success(),
        format!("lease {lease} revoked\n")
    );
    assert_eq!(plan.ctl("get leased").await.assert_success(), "");
    plan.ctl(&format!("lease revoke {lease}")).await.assert_failure("requested lease not found");
    plan.ctl(&format!("lease keep-alive {lease}")).await.assert_failure("expired or revoked");
    assert_eq!(plan.ctl("del a --prefix --prev-kv").await.assert_success(), "3\na\n1\na/b\n3\na/c\n2\n");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn watch_prints_the_same_as_etcdctl() {
    if !has_etcdctl().await {
        return;
    }

    let directory = Directory::new();
    let (plan, _member) = start_single(&directory).await;
    for line in ["put a 1", "put b 1", "put a 2", "del a", "put a/last 1"] {
        plan.ctl(line).await.assert_success();
    }

    for flags in ["", " --prev-kv", " --hex", " -w json", " --prev-kv -w json", " -w fields"] {
        let line = format!("watch a --prefix --rev=2{flags}");
        let mut ours = tokio::process::Command::new(pintle());
        ours.args(["ctl", "--endpoints", &plan.clients[0]]).args(words(&line));
        let mut ours = RunningProgram::start(ours);
        let mut theirs = RunningProgram::start(command_for_cluster(&plan, &words(&line)));

        // The last key as text, in hexadecimal, and in base64.
        let is_last =
            |text: &str| ["a/last", "\\x6c\\x61\\x73\\x74", "YS9sYXN0"].iter().any(|key| text.contains(key));
        loop {
            let line = theirs.line().await;
            assert_eq!(ours.line().await, line, "{flags}");
            if is_last(&line) {
                break;
            }
        }
    }

    plan.ctl("compaction 4").await.assert_success();
    plan.ctl("watch a --rev=2")
        .await
        .assert_failure("watch was canceled (etcdserver: mvcc: required revision has been compacted)");
}

#[tokio::test]
async fn conflicting_flags_are_rejected() {
    for (line, reason) in [
        ("get a --prefix --from-key", "cannot be used with"),
        ("get a --print-value-only -w json", "--print-value-only needs --write-out=simple"),
        ("get a --count-only", "--count-only needs --write-out=fields"),
        ("get a -w table", "--write-out=table is not supported"),
        ("put a 1 --lease=x", "a lease ID is a hexadecimal number"),
    ] {
        ctl(&words(line)).await.assert_failure(reason);
    }

    assert!(ctl(&["version"]).await.assert_success().starts_with("etcdctl version: 3.6."));
}

/// Command of etcdctl for a cluster.
fn command_for_cluster(plan: &Plan, words: &[&str]) -> Command {
    let mut command = etcdctl_command();
    command.args(["--endpoints", &plan.clients.join(",")]);
    command.args(timeout_flags(words)).args(words);
    command
}

/// Runs such a command.
async fn run_etcdctl(plan: &Plan, words: &[&str]) -> ProgramOutput {
    program::run(command_for_cluster(plan, words), "", Duration::from_secs(120)).await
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
    run_etcdctl(&plan, &["snapshot", "save", file.to_str().unwrap()]).await.assert_success();
    let plan = Plan::new(1, "restored");
    let _members = restore_members(&file, &plan, &directory).await;

    assert_eq!(all_keys(&plan.storage()).await, before);
    let value = run_etcdctl(&plan, &["get", "--print-value-only", "--hex", "key-07"]).await.assert_success();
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
        let theirs = run_etcdctl(&plan, &words).await;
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

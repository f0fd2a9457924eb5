//! `PINTLE_CRASH_AT`.

use crate::support::{all_keys, put};
use futures_util::future::join_all;
use pintle_storage::Storage;
use pintle_tests::member::Plan;
use pintle_tests::{Directory, pintle, program};
use std::path::Path;
use std::time::Duration;
use tokio::process::Command;

/// Time limit for the life of a member.
const RUNS_MAX: Duration = Duration::from_secs(120);

fn member(plan: &Plan, directory: &Path, crash_point: &str) -> Command {
    let peer = &plan.peers[0];
    let client = &plan.clients[0];
    let mut command = Command::new(pintle());
    command.env("PINTLE_CRASH_AT", crash_point);
    command.args(["storage", "--name", &Plan::name(0), "--data-dir"]).arg(directory);
    command.args(["--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer]);
    command.args(["--listen-client-urls", client, "--advertise-client-urls", client]);
    command.args(["--initial-cluster-token", plan.token(), "--disk-reserve-bytes", "0"]);
    command
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn member_dies_at_the_crash_point_and_recovers() {
    let directory = Directory::new();
    let data = directory.path().join("data");
    let plan = Plan::new(1, "crash");
    let running = program::run(member(&plan, &data, "compaction-applied"), "", RUNS_MAX);
    let compacting = async {
        plan.healthy().await;
        let written = plan.storage().txn(put("key", "value")).await.unwrap();
        plan.ctl(&format!("compaction {}", written.revision.get())).await
    };

    let (ended, compacted) = tokio::join!(running, compacting);
    assert_eq!(ended.code, None, "{ended:#?}");
    assert!(ended.stderr.lines().last().unwrap().contains("crash point reached"), "{ended:#?}");
    assert_eq!(compacted.code, Some(1), "{compacted:#?}");

    let _member = plan.start(0, &data);
    plan.healthy().await;
    assert_eq!(all_keys(&plan.storage()).await.len(), 1);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn kill_during_the_change_to_compression_loses_nothing() {
    let points = [
        "format-recorded",
        "snapshot-written",
        "snapshot-renamed",
        "log-purge-recorded",
        "log-segment-removed",
        "defragment-copied",
        "defragment-switched",
    ];
    join_all(points.map(kill_during_conversion)).await;
}

async fn kill_during_conversion(crash_point: &str) {
    let directory = Directory::new();
    let data = directory.path().join("data");
    let plan = Plan::new(1, crash_point);
    // Longer than a block, and still long enough for a value file when it is compressed.
    let value = |key: &str| -> String { (0..5000).map(|number| format!("{key}{}", number * 7919)).collect() };
    let write = async |key: &str| plan.storage().txn(put(key.to_owned(), value(key))).await;

    let limited = plan.start_with(0, &data, &["--max-cluster-version=2"]);
    plan.healthy().await;
    write("plain-in-snapshot").await.unwrap();
    plan.ctl("defrag --purge-log").await.assert_success();
    write("plain-in-log").await.unwrap();
    drop(limited);

    let mut acknowledged = vec!["plain-in-snapshot", "plain-in-log"];
    let converting = async {
        while !std::fs::read_to_string(data.join("member.json")).unwrap().contains(r#""format": 2"#) {
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
        if write("compressed").await.is_ok() {
            acknowledged.push("compressed");
        }
        let _fails_with_the_member = plan.ctl("defrag --purge-log").await;
        std::future::pending().await
    };
    let ended = tokio::select! {
        ended = program::run(member(&plan, &data, crash_point), "", RUNS_MAX) => ended,
        never = converting => never,
    };
    assert!(ended.stderr.contains("crash point reached"), "{crash_point}: {ended:#?}");

    let _member = plan.start_with(0, &data, &[]);
    plan.healthy().await;
    let found = all_keys(&plan.storage()).await;
    for key in acknowledged {
        let stored = found.iter().find(|stored| stored.key == key);
        assert!(
            stored.is_some_and(|stored| stored.bytes() == Ok(&value(key).into())),
            "{crash_point}: {key}"
        );
    }
}

#[tokio::test]
async fn unknown_crash_point_stops_the_start_and_lists_the_names() {
    let directory = Directory::new();
    let data = directory.path().join("data");
    let ended = program::run(member(&Plan::new(1, "crash"), &data, "snapshot"), "", RUNS_MAX).await;

    assert_ne!(ended.code, Some(0), "{ended:#?}");
    assert!(ended.stderr.contains("PINTLE_CRASH_AT: unknown crash point \"snapshot\""), "{ended:#?}");
    assert!(ended.stderr.contains("snapshot-written, snapshot-renamed"), "{ended:#?}");
    assert!(!data.exists());
}

//! `PINTLE_CRASH_AT`.

use crate::releases::formats;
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
    let data = formats::unpack_member("f0955a3", &directory);
    let plan = Plan::new(1, "formats");
    // Longer than a block, and still long enough for a value file when it is compressed.
    let value: String = (0..5000).map(|number| format!("new{}", number * 7919)).collect();

    let mut is_acknowledged = false;
    let converting = async {
        plan.healthy().await;
        is_acknowledged = plan.storage().txn(put("new", value.clone())).await.is_ok();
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
    let (old, new) = found.split_at(formats::KEYS);
    formats::assert_first_keys(old, formats::KEYS);
    assert!(!is_acknowledged || new[0].bytes() == Ok(&value.into()), "{crash_point}");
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

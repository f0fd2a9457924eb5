//! Members with different states, because each was restored from another backup.

use super::backups::{backup_of, restore, restore_options};
use super::members::{Members, Setup};
use crate::fixtures::{count_keys, failure, get, put};
use pintle_raftstore::node::{Alarm, AlarmKind, Node};
use pintle_testkit::eventually;
use pintle_wire::etcdserverpb::CompactionRequest;
use std::time::Duration;
use tempfile::TempDir;

/// Starts members from two backups with the same revision and one different value. `backups` names that of each
/// member: "right" or "wrong".
async fn restored(backups: &[&str], corrupt_check_interval: Option<Duration>) -> Members {
    let directory = TempDir::new().unwrap();
    for value in ["right", "wrong"] {
        let members = Members::start(1).await;
        members.node(0).put(put("same", "in both")).await.unwrap();
        members.node(0).put(put("key", value)).await.unwrap();
        std::fs::write(directory.path().join(value), backup_of(&members.client_urls()[0]).await).unwrap();
    }

    let setup = Setup { corrupt_check_interval, ..Setup::default() };
    Members::start_as(backups.len(), setup, |urls, directories| {
        for (index, name) in backups.iter().enumerate() {
            let backup = directory.path().join(name);
            restore(&restore_options(&backup, directories.join(index.to_string()), index, urls)).unwrap();
        }
    })
    .await
}

/// Waits until every member knows the alarms for these members.
async fn alarmed(members: &Members, about: &[u64]) {
    let expected: Vec<_> =
        about.iter().map(|member| Alarm { member: *member, kind: AlarmKind::Corrupt }).collect();
    for member in members.running.iter().flatten() {
        eventually!(member.node.alarms() == expected).await;
    }
}

async fn write_error(node: &Node) -> String {
    node.put(put("key", "more")).await.unwrap_err().to_string()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_member_that_contradicts_a_majority_stops() {
    let mut members = restored(&["right", "wrong", "right"], None).await;
    let why = failure(members.node(1)).await;
    assert!(why.contains("differs from that of the majority"), "{why}");

    members.stop(1).await;
    members.leader().await;
    members.node(0).put(put("key", "more")).await.unwrap();
    assert_eq!(members.node(2).alarms(), []);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn without_a_majority_all_members_are_corrupt_and_writes_stop_until_the_alarms_are_disarmed() {
    let members = restored(&["right", "wrong"], None).await;
    let ids = [members.id(0), members.id(1)];
    let mut sorted = ids;
    sorted.sort_unstable();
    alarmed(&members, &sorted).await;

    assert_eq!(write_error(members.node(0)).await, "etcdserver: corrupt cluster");
    assert_eq!(write_error(members.node(1)).await, "etcdserver: corrupt cluster");
    assert!(members.node(1).lease_grant(60, 0).await.is_err());
    // As in etcd, reads are still served.
    assert_eq!(count_keys(members.node(0), get("same")).await, 1);

    for member in ids {
        let alarm = Alarm { member, kind: AlarmKind::Corrupt };
        assert!(members.node(0).disarm(alarm).await.unwrap());
        assert!(!members.node(1).disarm(alarm).await.unwrap(), "it is disarmed already");
    }
    alarmed(&members, &[]).await;
    eventually!(members.node(1).put(put("key", "more")).await).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_leader_compares_states_periodically() {
    let members = restored(&["right", "wrong"], Some(Duration::from_millis(200))).await;
    let mut ids = [members.id(0), members.id(1)];
    ids.sort_unstable();
    alarmed(&members, &ids).await;

    for member in ids {
        members.node(0).disarm(Alarm { member, kind: AlarmKind::Corrupt }).await.unwrap();
    }
    alarmed(&members, &ids).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn identical_members_raise_no_alarm() {
    let corrupt_check_interval = Some(Duration::from_millis(50));
    let setup = Setup { corrupt_check_interval, ..Setup::default() };
    let mut members = Members::start_as(3, setup, |_, _| {}).await;

    let writes = if pintle_skip::is_long_run() { 200 } else { 100 };
    for number in 0..writes {
        members.node(number % 3).put(put(&format!("key-{}", number % 7), number.to_string())).await.unwrap();
        if number % 50 == 49 {
            let revision = members.node(0).revision().cast_signed() - 5;
            let compaction = CompactionRequest { revision, physical: number % 100 == 49 };
            members.node(0).compact(compaction).await.unwrap();
        }
    }

    for index in 0..3 {
        members.stop(index).await;
        members.restart(index).await;
        members.leader().await;
        members.node(index).linearize().await.unwrap();
    }
    members.node(0).put(put("key", "more")).await.unwrap();
    assert_eq!(members.node(0).alarms(), []);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_comparison_is_repeated_when_a_missing_member_returns() {
    let mut members = restored(&["right", "wrong", "right"], None).await;
    let wrong = members.id(1);
    failure(members.node(1)).await;
    members.stop_all().await;

    members.restart(0).await;
    members.restart(2).await;
    eventually!({
        // On a busy machine, the others have raised the alarm before they were stopped. It must be raised again below.
        members.node(0).disarm(Alarm { member: wrong, kind: AlarmKind::Corrupt }).await?;
        members.node(0).put(put("other", "value")).await
    })
    .await;

    // The test does not stop it for its own finding, so it is like a member that was only paused.
    members.restart(1).await;
    alarmed(&members, &[wrong]).await;
}

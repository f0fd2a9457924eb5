//! Running programs that find damage in their files, and restart themselves to repair it.

use crate::support::{all_keys, put};
use pintle_storage::Storage;
use pintle_testkit::eventually;
use pintle_tests::Directory;
use pintle_tests::member::{Plan, ctl, start_single};
use std::fs;
use std::path::Path;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_member_repairs_a_deleted_log_without_a_supervisor() {
    let directory = Directory::new();
    let data = directory.path().join("data");
    let plan = Plan::new(1, "repair");
    let _member = plan.start(0, &data);
    plan.healthy().await;
    plan.storage().txn(put("key", "value")).await.unwrap();

    let ended = ctl(&["accept-loss", data.to_str().unwrap()]).await;
    assert!(ended.code == Some(1) && ended.stderr.contains("has not reported a loss"), "{ended:#?}");

    let segment = fs::read_dir(data.join("log")).unwrap().next().unwrap().unwrap().path();
    fs::remove_file(segment).unwrap();

    let is_repaired = || fs::read_to_string(data.join("member.json")).unwrap().contains(r#""log": 1"#);
    eventually!(is_repaired(), "the scrub finds the damage").await;
    plan.healthy().await;
    assert_eq!(all_keys(&plan.storage()).await.len(), 1);
}

/// `kubeadm reset` takes these steps, and `kubeadm join` needs an empty directory afterwards.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn removed_member_leaves_its_emptied_directory_empty() {
    let directory = Directory::new();
    let data = directory.path().join("removed");
    let plan = Plan::new(3, "reset");
    let _others = [0, 2].map(|index| plan.start(index, &directory.path().join(Plan::name(index))));
    let member = plan.start(1, &data);
    plan.healthy().await;

    // With this timeout, the member stays a follower, and misses its files before it misses its leader.
    member.stop().await;
    let member = plan.start_with(1, &data, &["--election-timeout=30000"]);
    plan.healthy().await;

    plan.remove(1).await;
    empty(&data);

    let (_, log) = member.ended().await;
    assert!(log.contains("was removed from the cluster"), "{log}");
    assert_eq!(fs::read_dir(&data).unwrap().count(), 0, "{log}");
}

/// Its memory and its open files are the only copy, so a restart would lose all data.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn idle_sole_member_can_be_backed_up_after_its_directory_was_emptied() {
    let directory = Directory::new();
    let data = directory.path().join("data");
    let plan = Plan::new(1, "sole");
    let member = plan.start(0, &data);
    plan.healthy().await;
    let has_last_format = || fs::read_to_string(data.join("member.json")).unwrap().contains(r#""format": 2"#);
    eventually!(has_last_format(), "the last entry of a new cluster").await;
    plan.storage().txn(put("key", "value")).await.unwrap();
    // After this, the newest snapshot has all entries.
    plan.ctl("defrag --purge-log").await.assert_success();

    empty(&data);
    eventually!(member.log().contains("save a backup now") || member.log().contains("restarting")).await;
    assert!(!member.log().contains("restarting"), "{}", member.log());

    assert_eq!(all_keys(&plan.storage()).await.len(), 1);
    plan.ctl(&format!("snapshot save {}", directory.path().join("backup").display())).await.assert_success();
}

/// Takes all files away from a running member at the same moment.
fn empty(data: &Path) {
    fs::rename(data, data.with_file_name("deleted")).unwrap();
    fs::create_dir_all(data).unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn member_that_was_not_removed_repairs_its_emptied_directory() {
    let directory = Directory::new();
    let plan = Plan::new(3, "emptied");
    let data = [0, 1, 2].map(|index| directory.path().join(Plan::name(index)));
    let _members = [0, 1, 2].map(|index| plan.start(index, &data[index]));
    plan.healthy().await;
    plan.storage().txn(put("key", "value")).await.unwrap();

    empty(&data[1]);

    let member_file = data[1].join("member.json");
    let is_repaired = || fs::read_to_string(&member_file).is_ok_and(|text| text.contains(r#""log": 1"#));
    eventually!(is_repaired(), "the member counts the repair").await;
    plan.healthy().await;
    assert_eq!(all_keys(&plan.storage()).await.len(), 1);
}

/// sled creates a missing file again, so the database looks like one whose first write a crash has interrupted.
#[tokio::test]
async fn file_of_sled_that_is_deleted_after_a_stop_is_reported() {
    const REPAIR: &str = "repairing damaged data";
    let directory = Directory::new();
    let data = directory.path().join("first");
    let (plan, member) = start_single(&directory).await;
    plan.ctl("put a kept").await.assert_success();
    member.stop().await;

    let member = plan.start(0, &data);
    plan.healthy().await;
    assert!(!member.log().contains(REPAIR), "{}", member.log());
    member.stop().await;

    for database in std::fs::read_dir(data.join("state")).unwrap() {
        std::fs::remove_file(database.unwrap().path().join("db")).unwrap();
    }
    let member = plan.start(0, &data);
    plan.healthy().await;
    assert!(member.log().contains(REPAIR), "{}", member.log());
    assert!(plan.ctl("get a").await.assert_success().contains("kept"));
}

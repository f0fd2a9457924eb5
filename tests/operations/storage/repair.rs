//! Running programs that find damage in their files, and restart themselves to repair it.

use crate::support::{all_keys, put};
use pintle_storage::Storage;
use pintle_testkit::eventually;
use pintle_tests::Directory;
use pintle_tests::member::{Plan, ctl, start_single};
use std::fs;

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
    let has_recorded = |text| fs::read_to_string(data.join("member.json")).unwrap().contains(text);
    eventually!(has_recorded(r#""format": 2"#) && has_recorded("peers"), "a new member's last writes").await;

    // With this timeout, the member stays a follower, and misses its files before it misses its leader.
    member.stop().await;
    let member = plan.start_with(1, &data, &["--election-timeout=30000"]);
    plan.healthy().await;

    let members = plan.ctl("member list").await.assert_success();
    let line = members.lines().find(|line| line.contains(&plan.peers[1])).unwrap();
    plan.reconfigure(&format!("member remove {}", line.split(',').next().unwrap())).await.assert_success();
    fs::rename(&data, directory.path().join("deleted")).unwrap();
    fs::create_dir(&data).unwrap();

    let (_, log) = member.ended().await;
    assert_eq!(fs::read_dir(&data).unwrap().count(), 0, "{log}");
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

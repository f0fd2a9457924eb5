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

    for database in pintle_testkit::visible_entries(&data.join("state")) {
        std::fs::remove_file(database.join("db")).unwrap();
    }
    let member = plan.start(0, &data);
    plan.healthy().await;
    assert!(member.log().contains(REPAIR), "{}", member.log());
    assert!(plan.ctl("get a").await.assert_success().contains("kept"));
}

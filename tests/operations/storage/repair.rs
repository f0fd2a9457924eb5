//! Running programs that find damage in their files, and restart themselves to repair it.

use super::deleted_files::{copy, has_last_format};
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

/// Three stopped members. The third one has missed the write of `key`, and the second one has lost its log and its
/// state. The first one was killed and has lost its log, so only its state has that write.
async fn only_copy_in_a_state(directory: &Directory, stops_second: Stop) -> Plan {
    let plan = Plan::new(3, "only-copy");
    let data = |index| directory.path().join(Plan::name(index));
    let [mut first, mut second, third] = [0, 1, 2].map(|index| plan.start(index, &data(index)));
    plan.healthy().await;
    eventually!(has_last_format(&data(0)) && has_last_format(&data(1))).await;

    third.stop().await;
    eventually!(ctl(&["--endpoints", &plan.clients[0], "put", "key", "kept"]).await.code == Some(0)).await;
    match stops_second {
        Stop::Clean => second.stop().await,
        Stop::Kill => second.kill(),
    }

    // The log of the second member may end with any entry, such as that of an election. The first one can apply a
    // later entry only with the third one, whose directory then goes back to this moment.
    let lagging = directory.path().join("lagging");
    copy(&data(2), &lagging);
    let mut third = plan.start(2, &data(2));
    eventually!(ctl(&["--endpoints", &plan.clients[0], "put", "later", "1"]).await.code == Some(0)).await;
    // The state database reaches its files some time after a write, but a defragmentation writes it at once.
    ctl(&["--endpoints", &plan.clients[0], "defrag"]).await.assert_success();
    first.kill();
    third.kill();
    fs::remove_dir_all(data(2)).unwrap();
    fs::rename(lagging, data(2)).unwrap();

    fs::remove_dir_all(data(0).join("log")).unwrap();
    for part in ["log", "state", "snapshots"] {
        fs::remove_dir_all(data(1).join(part)).unwrap();
    }
    plan
}

/// After a clean stop, a member knows where its log has ended.
#[derive(Clone, Copy)]
enum Stop {
    Clean,
    Kill,
}

async fn assert_all_have_the_key(plan: &Plan) {
    plan.healthy().await;
    for client in &plan.clients {
        assert!(ctl(&["--endpoints", client, "get", "key"]).await.assert_success().contains("kept"));
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn members_without_logs_find_the_writes_in_each_others_states() {
    let directory = Directory::new();
    let plan = only_copy_in_a_state(&directory, Stop::Clean).await;
    let _members = [0, 1, 2].map(|index| plan.start(index, &directory.path().join(Plan::name(index))));
    assert_all_have_the_key(&plan).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn accepted_loss_keeps_the_writes_of_a_member_that_waits_for_its_log() {
    let directory = Directory::new();
    let plan = only_copy_in_a_state(&directory, Stop::Kill).await;
    let data = |index| directory.path().join(Plan::name(index));
    let members = [0, 1, 2].map(|index| plan.start(index, &data(index)));
    eventually!(members[0].log().contains("can't start yet") || members[0].log().contains("has caught up"))
        .await;

    // If an election has followed the kill, the first state is known to have all lost entries, and nobody is asked.
    let second = data(1);
    let accept = ["accept-loss", second.to_str().unwrap()];
    eventually!(members[1].log().contains("has caught up") || ctl(&accept).await.code == Some(0)).await;
    assert_all_have_the_key(&plan).await;
}

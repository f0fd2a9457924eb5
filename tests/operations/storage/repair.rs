//! Programs whose files are damaged: they repair them, rejoin, or name the offline procedure.

use crate::support::{all_keys, put, restore_members, start_members};
use pintle_storage::Storage;
use pintle_testkit::eventually;
use pintle_tests::Directory;
use pintle_tests::member::{Plan, ctl, start_single};
use std::fs::{self, File};
use std::os::unix::fs::FileExt;
use std::path::Path;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_running_member_with_a_damaged_log_repairs_it_without_a_supervisor() {
    let directory = Directory::new();
    let data = directory.path().join("first");
    let (plan, member) = start_single(&directory).await;
    plan.storage().txn(put("key", "value")).await.unwrap();
    ctl(&["accept-loss", data.to_str().unwrap()]).await.assert_failure("in use");

    damage_log(&data);
    eventually!(member.log().contains("repairing damaged data"), "the scrub finds the damage").await;
    plan.healthy().await;
    assert_eq!(all_keys(&plan.storage()).await.len(), 1);
}

/// Changes the first record after the header of the newest segment.
fn damage_log(data: &Path) {
    let segment = pintle_testkit::visible_entries(&data.join("log")).into_iter().max().unwrap();
    File::options().write(true).open(segment).unwrap().write_all_at(b"damage", 40).unwrap();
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

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_newest_directory_is_restored_after_a_majority_has_lost_its_logs() {
    let directory = Directory::new();
    let plan = Plan::new(3, "majority");
    let data = [0, 1, 2].map(|index| directory.path().join(Plan::name(index)));
    let mut members = start_members(&plan, &directory).await;
    members.pop().unwrap().stop().await;
    eventually!(ctl(&["--endpoints", &plan.clients[0], "put", "key", "kept"]).await.code == Some(0)).await;
    for member in members {
        member.stop().await;
    }

    // Only the state of the first member has the write. The third member is whole, but has missed it.
    fs::remove_dir_all(data[0].join("log")).unwrap();
    fs::remove_dir_all(data[1].join("state")).unwrap();
    damage_log(&data[1]);
    let [without_log, damaged, whole] = [0, 1, 2].map(|index| plan.start(index, &data[index]));
    let (code, log) = without_log.ended().await;
    assert!(code != Some(0) && log.contains("mount it") && log.contains("--save FILE"), "{log}");
    eventually!(damaged.log().contains("waits for a majority") && damaged.log().contains("--save FILE"))
        .await;
    damaged.stop().await;
    whole.stop().await;

    let [first, second, third] = data.each_ref().map(|path| path.to_str().unwrap());
    ctl(&["accept-loss", second]).await.assert_failure("several members");
    let backup = directory.path().join("newest.db");
    let save = ["accept-loss", third, first, second, "--save", backup.to_str().unwrap()];
    let output = ctl(&save).await.assert_success();
    assert!(output.contains(&format!("Saved {first} at")), "{output}");
    ctl(&save).await.assert_failure("exists already");

    let restored = Plan::new(3, "restored");
    let _members = restore_members(&backup, &restored, &directory).await;
    assert!(restored.ctl("get key").await.assert_success().contains("kept"));
}

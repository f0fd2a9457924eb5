//! `defrag --purge-log`: no file keeps a compacted value.

use crate::support::start_members;
use pintle_storage::Storage;
use pintle_testkit::eventually;
use pintle_tests::member::Plan;
use pintle_tests::{Directory, files_contain};

#[tokio::test]
async fn compacted_value_is_removed_from_leader_and_followers() {
    let directory = Directory::new();
    let plan = Plan::new(3, "purged");
    let members = start_members(&plan, &directory).await;

    // Long enough to be compressed, once all members have begun with that.
    let has_new_format = |index| {
        let identity = std::fs::read_to_string(directory.path().join(Plan::name(index)).join("member.json"));
        identity.unwrap().contains(r#""format": 2"#)
    };
    eventually!((0..3).all(has_new_format)).await;
    let earlier = "earlier-value".repeat(100);

    plan.ctl(&format!("put key {earlier}")).await.assert_success();
    plan.ctl("put key current-value").await.assert_success();
    let revision = plan.storage().revision().await.unwrap();
    plan.ctl(&format!("compaction --physical {}", revision.get())).await.assert_success();
    plan.ctl("defrag").await.assert_success();
    assert!(files_contain(directory.path(), &earlier));

    plan.ctl("defrag --purge-log").await.assert_success();
    assert!(!files_contain(directory.path(), "earlier-value"));

    drop(members);
    let _members = start_members(&plan, &directory).await;
    assert_eq!(plan.ctl("get key").await.assert_success(), "key\ncurrent-value\n");
    assert_eq!(plan.storage().revision().await.unwrap(), revision);
}

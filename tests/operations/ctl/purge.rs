//! `defrag --purge-log`: no file keeps a compacted value.

use crate::support::start_members;
use pintle_storage::Storage;
use pintle_testkit::eventually;
use pintle_tests::member::{Plan, good};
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

    good(plan.ctl(&format!("put key {earlier}")).await);
    good(plan.ctl("put key current-value").await);
    let revision = plan.storage().revision().await.unwrap();
    good(plan.ctl(&format!("compaction --physical {}", revision.get())).await);
    good(plan.ctl("defrag").await);
    assert!(files_contain(directory.path(), &earlier));

    good(plan.ctl("defrag --purge-log").await);
    assert!(!files_contain(directory.path(), "earlier-value"));

    drop(members);
    let _members = start_members(&plan, &directory).await;
    assert_eq!(good(plan.ctl("get key").await), "key\ncurrent-value\n");
    assert_eq!(plan.storage().revision().await.unwrap(), revision);
}

//! Members beside those of the previous release, and the way back to it. `tests/api/watches` has the upgrade of a whole
//! cluster under load, and `../releases/tenants.rs` that with users.

use crate::releases::formats;
use crate::support::{all_keys, json_output, restore_member, restore_members};
use pintle_skip::releases::PREVIOUS_RELEASE;
use pintle_storage::{Error, Op, Storage, Txn};
use pintle_testkit::eventually;
use pintle_testkit::process::Process;
use pintle_tests::member::Plan;
use pintle_tests::{Directory, pintle, released};
use std::path::Path;
use std::time::Duration;

async fn put(plan: &Plan, key: String) {
    put_value(plan, key, &[7; 1000]).await;
}

async fn put_value(plan: &Plan, key: String, value: &[u8]) {
    let txn = Txn::new().then(Op::put(key, value.to_vec()));
    // While a member restarts, its clients use another one; a new leader may have to be elected.
    while let Err(error) = plan.storage().txn(txn.clone()).await {
        assert!(matches!(error, Error::NotApplied(_) | Error::Unknown(_)), "{error}");
    }
}

/// Each of the two programs reads the files and log entries of the other.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn members_are_upgraded_and_downgraded() {
    let directory = Directory::new();
    let Some(old) = released(PREVIOUS_RELEASE, &directory) else { return };
    let plan = Plan::new(3, "upgraded");
    let cluster = plan.initial_cluster();
    let data = |index: usize| directory.path().join(index.to_string());
    let start = |program: &Path, index| {
        plan.start_program(program, index, &data(index), &["--initial-cluster", &cluster])
    };

    let mut members: Vec<Option<Process>> = (0..3).map(|index| Some(start(&old, index))).collect();
    wait_for_version(&plan, 3).await;
    let lease = plan.storage().lease_grant(Duration::from_secs(3600), None).await.unwrap();

    let steps = [(0, pintle()), (1, pintle()), (2, pintle()), (0, old.as_path())];
    for (step, (index, program)) in steps.into_iter().enumerate() {
        members[index].take().unwrap().stop().await;
        // Only long log entries are compressed.
        put_value(&plan, format!("without-{step}"), &vec![7; 64 << 10]).await;
        members[index] = Some(start(program, index));
        plan.healthy().await;

        assert_eq!(plan.storage().lease_keep_alive(lease.id).await.unwrap().ttl, lease.ttl);
        let log = members[index].as_ref().unwrap().log();
        assert!(!log.contains("set aside"), "{log}");
    }

    assert_eq!(all_keys(&plan.storage()).await.len(), steps.len());
    // It fails if the members have different hashes.
    plan.ctl("endpoint hashkv").await.assert_success();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn previous_release_rebuilds_a_new_cluster_from_its_log() {
    let directory = Directory::new();
    let Some(old) = released(PREVIOUS_RELEASE, &directory) else { return };
    let plan = Plan::new(1, "founded");
    let data = directory.path().join("data");

    let member = plan.start_with(0, &data, &[]);
    wait_for_version(&plan, 3).await;
    put(&plan, "founded".to_owned()).await;
    member.stop().await;
    std::fs::remove_dir_all(data.join("state")).unwrap();

    let _member = plan.start_program(&old, 0, &data, &[]);
    wait_for_version(&plan, 3).await;
    assert_eq!(all_keys(&plan.storage()).await.len(), 1);
}

/// Release 0.4 is the last one that can hold a cluster below version 3. A member of this release can't be in one cluster
/// with members of 0.4, so all of them stop first.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn members_that_release_0_4_held_back_are_upgraded_together_without_the_limit() {
    let directory = Directory::new();
    let Some(old) = released("dd422fa", &directory) else { return };
    let plan = Plan::new(3, "held-back");
    let cluster = plan.initial_cluster();
    let data = |index: usize| directory.path().join(index.to_string());
    let limited = ["--initial-cluster", &cluster, "--max-cluster-version=1"];

    let members = [0, 1, 2].map(|index| plan.start_program(&old, index, &data(index), &limited));
    wait_for_version(&plan, 1).await;
    for index in 0..3 {
        put(&plan, format!("before-{index}")).await;
    }
    for member in members {
        member.stop().await;
    }

    let upgraded = [0, 1, 2].map(|index| plan.start(index, &data(index)));
    wait_for_version(&plan, 3).await;

    for member in &upgraded {
        assert!(!member.log().contains("set aside"), "{}", member.log());
    }
    assert_eq!(all_keys(&plan.storage()).await.len(), 3);
    plan.ctl("endpoint hashkv").await.assert_success();
}

/// The previous release continues at the revision that this one has chosen after a restore.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn restored_member_is_downgraded() {
    let directory = Directory::new();
    let Some(old) = released(PREVIOUS_RELEASE, &directory) else { return };
    let plan = Plan::new(1, "restored");
    let data = directory.path().join("restored-0");

    let members = restore_members(&formats::fixture(PREVIOUS_RELEASE, "backup.db"), &plan, &directory).await;
    put(&plan, "restored".to_owned()).await;
    let revision = plan.storage().revision().await.unwrap();
    drop(members);
    // Without its state database, the member applies the first revision again.
    std::fs::remove_dir_all(data.join("state")).unwrap();

    let _member = plan.start_program(&old, 0, &data, &[]);
    plan.healthy().await;
    assert_eq!(plan.storage().revision().await.unwrap(), revision);
    assert_eq!(all_keys(&plan.storage()).await.len(), formats::KEYS + 1);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn previous_release_starts_on_a_restored_directory_above_its_revisions() {
    let directory = Directory::new();
    let Some(old) = released(PREVIOUS_RELEASE, &directory) else { return };
    let plan = Plan::new(1, "restored");
    let data = directory.path().join("data");
    restore_member(&formats::fixture(PREVIOUS_RELEASE, "backup.db"), &plan, 0, &data).await;

    for (written, program) in [old.as_path(), pintle()].into_iter().enumerate() {
        let member = plan.start_program(program, 0, &data, &[]);
        plan.healthy().await;
        assert_eq!(all_keys(&plan.storage()).await.len(), formats::KEYS + written);
        put(&plan, format!("written-{written}")).await;
        assert!(plan.storage().revision().await.unwrap().get() > 1_000_000_000);
        member.stop().await;
    }
}

/// Waits until all members report this cluster version.
async fn wait_for_version(plan: &Plan, version: u32) {
    plan.healthy().await;
    eventually!({
        let statuses = json_output(plan.ctl("endpoint status -w json").await);
        statuses.as_array().unwrap().iter().all(|status| status["Status"]["clusterVersion"] == version)
    })
    .await;
}

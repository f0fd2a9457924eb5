//! Upgrade of a storage cluster from earlier releases: leases, and the cluster version. `tests/api/watches`
//! has the upgrade of a whole cluster under load.

use crate::support::{all_keys, json_output};
use pintle_storage::{Error, Op, Storage, Txn};
use pintle_testkit::eventually;
use pintle_testkit::process::Process;
use pintle_tests::member::Plan;
use pintle_tests::{Directory, pintle, released};
use std::path::Path;
use std::process::Command;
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

/// Members of both releases work together, and the remaining time of a lease is committed only when all
/// members can apply that.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn members_are_upgraded_one_by_one() {
    let directory = Directory::new();
    let Some(old) = released("82dc5ff", &directory) else { return };
    let plan = Plan::new(3, "upgraded");
    let cluster = plan.initial_cluster();
    let flags = ["--initial-cluster", &cluster];
    let data = |index: usize| directory.path().join(index.to_string());
    let start = |program: &Path, index| plan.start_program(program, index, &data(index), &flags);

    let mut members: Vec<Option<Process>> = (0..3).map(|index| Some(start(&old, index))).collect();
    plan.healthy().await;
    let lease = plan.storage().lease_grant(Duration::from_secs(3600), None).await.unwrap();
    plan.storage().txn(Txn::new().then(Op::put_leased("leased", "x", lease.id))).await.unwrap();

    for index in [0, 1, 2] {
        put(&plan, format!("before-{index}")).await;
        members[index].take().unwrap().stop().await;
        put(&plan, format!("without-{index}")).await;
        members[index] = Some(start(pintle(), index));
        plan.healthy().await;
        put(&plan, format!("after-{index}")).await;
        assert_eq!(plan.storage().lease_keep_alive(lease.id).await.unwrap().ttl, lease.ttl);
    }

    // The first release has used version 1.
    let newest = "this cluster version; it is in use now version=3";
    eventually!(members.iter().flatten().any(|member| member.log().contains(newest))).await;
    assert_eq!(all_keys(&plan.storage()).await.len(), 10);

    // The old program rejects the data without changing it.
    members[0].take().unwrap().stop().await;
    // The reason depends on how far the member had got with the new cluster version.
    let reasons =
        ["it has format 2", "this version understands up to", "a command that this version does not know"];
    let downgraded = start(&old, 0);
    eventually!(reasons.iter().any(|reason| downgraded.log().contains(reason))).await;
    drop(downgraded);

    members[0] = Some(start(pintle(), 0));
    plan.healthy().await;
    let log = members[0].as_ref().unwrap().log();
    assert!(!log.contains("set aside"), "{log}");
}

/// The way back stays open while a member limits the cluster version.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_limit_of_the_cluster_version_permits_a_downgrade() {
    let directory = Directory::new();
    let Some(old) = released("82dc5ff", &directory) else { return };
    let plan = Plan::new(1, "limited");
    let data = directory.path().join("data");

    let member = plan.start_program(&old, 0, &data, &[]);
    put(&plan, "old".to_owned()).await;
    member.stop().await;

    let member = plan.start_with(0, &data, &["--max-cluster-version=1"]);
    wait_for_versions(&plan, 1, 1).await;
    // Longer than the leader's check interval of one second.
    tokio::time::sleep(Duration::from_millis(1500)).await;
    put(&plan, "limited".to_owned()).await;
    wait_for_versions(&plan, 1, 1).await;
    member.stop().await;

    let member = plan.start_program(&old, 0, &data, &[]);
    put(&plan, "downgraded".to_owned()).await;
    member.stop().await;

    let _member = plan.start_with(0, &data, &[]);
    wait_for_versions(&plan, 3, 4).await;
    assert_eq!(all_keys(&plan.storage()).await.len(), 3);
}

/// Log, snapshots and state database stay readable for release 0.1.0 until the cluster version rises.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn data_is_compressed_only_when_the_way_back_is_given_up() {
    let directory = Directory::new();
    let Some(old) = released("f0955a3", &directory) else { return };
    let plan = Plan::new(1, "compressed");
    let data = directory.path().join("data");
    let write_all_files = async |key: &str| {
        put(&plan, format!("{key}-in-snapshot")).await;
        plan.ctl("defrag --purge-log").await.assert_success();
        put(&plan, format!("{key}-in-log")).await;
    };

    let member = plan.start_with(0, &data, &["--max-cluster-version=2"]);
    wait_for_versions(&plan, 2, 2).await;
    write_all_files("limited").await;
    member.stop().await;

    let check = Command::new(&old).args(["ctl", "check"]).arg(&data).output().unwrap();
    assert!(check.status.success(), "{check:?}");
    let member = plan.start_program(&old, 0, &data, &[]);
    plan.healthy().await;
    write_all_files("downgraded").await;
    assert_eq!(all_keys(&plan.storage()).await.len(), 4);
    member.stop().await;

    let member = plan.start_with(0, &data, &[]);
    wait_for_versions(&plan, 3, 4).await;
    write_all_files("compressed").await;
    member.stop().await;

    let rejected = plan.start_program(&old, 0, &data, &[]);
    eventually!(rejected.log().contains("it has format 2, but this version supports only 1")).await;
    drop(rejected);

    let member = plan.start_with(0, &data, &[]);
    plan.healthy().await;
    assert_eq!(all_keys(&plan.storage()).await.len(), 6);
    assert!(!member.log().contains("set aside"), "{}", member.log());
}

/// Release 0.2.0 has cluster version 3. Each of the two programs reads the compressed files and log entries of the other.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn members_of_version_3_are_upgraded_and_downgraded() {
    upgrade_and_downgrade_at_version_3("77a1644").await;
}

/// Without users, release 0.3.0 has cluster version 3 too. `../releases/tenants.rs` has its upgrade with users.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn members_of_release_0_3_0_are_upgraded_and_downgraded() {
    upgrade_and_downgrade_at_version_3("df989f4").await;
}

async fn upgrade_and_downgrade_at_version_3(release: &str) {
    let directory = Directory::new();
    let Some(old) = released(release, &directory) else { return };
    let plan = Plan::new(3, "version-3");
    let cluster = plan.initial_cluster();
    let flags = ["--initial-cluster", &cluster, "--max-cluster-version=3"];
    let data = |index: usize| directory.path().join(index.to_string());
    let start = |program: &Path, index| plan.start_program(program, index, &data(index), &flags);

    let mut members: Vec<Option<Process>> = (0..3).map(|index| Some(start(&old, index))).collect();
    wait_for_versions(&plan, 3, 3).await;

    let steps = [(0, pintle()), (1, pintle()), (2, pintle()), (0, old.as_path())];
    for (step, (index, program)) in steps.into_iter().enumerate() {
        members[index].take().unwrap().stop().await;
        // Only long log entries are compressed.
        put_value(&plan, format!("without-{step}"), &vec![7; 64 << 10]).await;
        members[index] = Some(start(program, index));
        plan.healthy().await;

        let log = members[index].as_ref().unwrap().log();
        assert!(!log.contains("set aside"), "{log}");
    }

    assert_eq!(all_keys(&plan.storage()).await.len(), steps.len());
    // It fails if the members have different hashes.
    plan.ctl("endpoint hashkv").await.assert_success();
}

/// Waits until the first member reports this cluster version, and this limit.
async fn wait_for_versions(plan: &Plan, in_use: u32, max: u32) {
    plan.healthy().await;
    eventually!({
        let statuses = json_output(plan.ctl("endpoint status -w json").await);
        let status = &statuses[0]["Status"];
        assert_eq!(status["maxClusterVersion"], max);

        let version = status["clusterVersion"].as_u64().unwrap();
        assert!(version <= u64::from(in_use), "{statuses}");
        version == u64::from(in_use)
    })
    .await;
}

//! Members: list, status, leadership and changes.

use crate::support::{json_output, start_members};
use pintle_testkit::eventually;
use pintle_tests::Directory;
use pintle_tests::member::{Plan, ctl, start_single};

/// ID of the member at this index, in hexadecimal.
async fn id(plan: &Plan, index: usize) -> String {
    let listed = json_output(plan.ctl("member list -w json").await);
    let members = listed["members"].as_array().unwrap();
    let member = members.iter().find(|member| member["name"] == Plan::name(index)).unwrap();
    format!("{:x}", member["ID"].as_u64().unwrap())
}

async fn leader(plan: &Plan) -> u64 {
    let statuses = json_output(plan.ctl("endpoint status -w json").await);
    statuses[0]["Status"]["leader"].as_u64().unwrap()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn members_can_be_listed_added_promoted_and_removed() {
    let directory = Directory::new();
    let all = Plan::new(4, "members");
    let mut plan = all.clone();
    plan.peers.truncate(3);
    plan.clients.truncate(3);
    let _members = start_members(&plan, &directory).await;

    let output = plan.ctl("endpoint status -w table").await.assert_success();
    assert!(output.contains("| IS LEADER |") && output.matches(" true ").count() == 1, "{output}");
    let simple = plan.ctl("endpoint status").await.assert_success();
    assert_eq!(simple.lines().count(), 3, "{simple}");
    let first = plan.clients[0].as_str();
    let health = ctl(&["--endpoints", first, "endpoint", "health", "--cluster"]).await.assert_success();
    assert_eq!(health.matches("is healthy").count(), 3);

    let is_first_leader = format!("{:x}", leader(&plan).await) == id(&plan, 0).await;
    let next = id(&plan, if is_first_leader { 1 } else { 0 }).await;
    let output = plan.ctl(&format!("move-leader {next}")).await.assert_success();
    assert!(output.ends_with(&format!("to {next}\n")), "{output}");
    assert_eq!(format!("{:x}", leader(&plan).await), next);

    for line in ["compact 1000000", "compaction 1000000"] {
        plan.ctl(line).await.assert_failure("required revision is a future revision");
    }
    plan.ctl("member remove 77").await.assert_failure("member not found");

    let output = ctl(&["--endpoints", first, "defrag", "--cluster"]).await.assert_success();
    assert_eq!(output.matches("Finished defragmenting").count(), 3, "{output}");

    // A member is added as a learner, starts with the printed configuration, and is promoted.
    let output = plan
        .reconfigure(&format!("member add member-3 --peer-urls {} --learner", all.peers[3]))
        .await
        .assert_success();
    let initial = output.lines().find_map(|line| line.strip_prefix("ETCD_INITIAL_CLUSTER=\"")).unwrap();
    let initial = initial.trim_end_matches('"');
    assert!(
        output.contains("ETCD_INITIAL_CLUSTER_STATE=\"existing\"") && output.contains("member promote"),
        "{output}"
    );

    let flags = ["--initial-cluster", initial, "--initial-cluster-state", "existing"];
    let joined = all.start_with(3, &directory.path().join(Plan::name(3)), &flags);
    let added = loop {
        let listed = json_output(plan.ctl("member list -w json").await);
        let members = listed["members"].as_array().unwrap();
        if let Some(member) = members.iter().find(|member| member["name"] == "member-3") {
            assert_eq!(member["isLearner"], true);
            break format!("{:x}", member["ID"].as_u64().unwrap());
        }
    };

    loop {
        let ended = plan.ctl(&format!("member promote {added}")).await;
        if ended.code == Some(0) {
            break;
        }
        ended.assert_failure("in sync with leader");
    }
    all.healthy().await;
    all.ctl("hashkv").await.assert_success();

    let output = plan.reconfigure(&format!("member remove {added}")).await.assert_success();
    assert!(output.contains("removed from cluster"), "{output}");
    drop(joined);
    assert_eq!(plan.ctl("member list").await.assert_success().lines().count(), 3);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn status_of_the_cluster_needs_no_quorum() {
    let directory = Directory::new();
    let plan = Plan::new(3, "minority");
    let mut members = start_members(&plan, &directory).await;
    members.truncate(1);

    let survivor = plan.clients[0].as_str();
    let status =
        ctl(&["--endpoints", survivor, "--command-timeout=5s", "endpoint", "status", "--cluster"]).await;
    status.assert_failure("no quorum has confirmed its member list");
    status.assert_failure("2 members returned no status");
    status.assert_failure("docs/operations/recover.md");
    assert!(status.stdout.starts_with(survivor), "{status:#?}");

    let defrag = ctl(&["--endpoints", survivor, "--command-timeout=5s", "defrag", "--cluster"]).await;
    defrag.assert_failure("help: `pintle ctl endpoint status --cluster`");
    assert_eq!(defrag.stdout, "");

    // The survivor names its last leader until its election timer runs out.
    let has_no_leader = async || {
        let status = ctl(&["--endpoints", survivor, "endpoint", "status"]).await.assert_success();
        if status.contains("etcdserver: no leader") { Ok(()) } else { Err(status) }
    };
    eventually!(has_no_leader().await).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn member_without_a_leader_is_passed_over() {
    let (lonely_directory, directory) = (Directory::new(), Directory::new());
    let lonely = Plan::new(2, "lonely");
    let mut members = start_members(&lonely, &lonely_directory).await;
    members.truncate(1);
    let (healthy, _member) = start_single(&directory).await;

    let endpoints = format!("{},{}", lonely.clients[0], healthy.clients[0]);
    ctl(&["--endpoints", &endpoints, "put", "key", "value"]).await.assert_success();
    assert_eq!(healthy.ctl("get key").await.assert_success(), "key\nvalue\n");
}

#[tokio::test]
async fn unreachable_endpoint_returns_an_error_with_help() {
    let plan = Plan::new(1, "none");
    let ended = plan.ctl("member list").await;
    ended.assert_failure("can't reach");
    ended.assert_failure("help: check --endpoints");
    plan.ctl("endpoint health").await.assert_failure("unhealthy cluster");
    plan.ctl("member remove xyz").await.assert_failure("hexadecimal");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn member_with_data_starts_with_an_outdated_initial_cluster() {
    let directory = Directory::new();
    let data = directory.path().join("data");
    let mut plan = Plan::new(1, "moving");
    let first_address = plan.initial_cluster();
    let member = plan.start(0, &data);
    plan.healthy().await;

    plan.peers = Plan::new(1, "moving").peers;
    let own_id = id(&plan, 0).await;
    plan.ctl(&format!("member update {own_id} --peer-urls {}", plan.peers[0])).await.assert_success();
    member.stop().await;

    for initial_cluster in [&first_address, "other=http://127.0.0.1:1"] {
        let member = plan.start_with(0, &data, &["--initial-cluster", initial_cluster]);
        plan.healthy().await;

        assert_eq!(id(&plan, 0).await, own_id, "{initial_cluster}");
        assert!(member.log().contains("ignoring --initial-cluster"), "{}", member.log());
        member.stop().await;
    }
}

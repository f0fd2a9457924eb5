//! The users and tenants of earlier releases keep their keys, rights and limits: in their files, during a rolling upgrade,
//! and on the way back. `data/README.md` describes the files.

use super::formats;
use crate::support::json_output;
use pintle_skip::releases::PREVIOUS_RELEASE;
use pintle_testkit::eventually;
use pintle_testkit::process::Process;
use pintle_tests::member::{Plan, ctl};
use pintle_tests::program::ProgramOutput;
use pintle_tests::{Directory, pintle, released};
use std::path::Path;
use std::time::Duration;

/// The releases with users: 0.3.0 to 0.5.0.
const WRITERS: [&str; 3] = ["df989f4", "dd422fa", "30f378b"];
/// Limit of each tenant, in bytes.
const LIMIT: usize = 10_000;
/// The tenants in the files of the release.
const STORED_TENANTS: [&str; 2] = ["blue", "green"];
/// Subject of the tenant `red` in the files of 0.5.0. It has an ID, because a removed tenant had its name.
const SUBJECT_OF_RED: &str = "/O=pintle:tenant:981c318dbc1e3abf/CN=red";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn members_are_upgraded_and_downgraded() {
    let directory = Directory::new();
    let Some(old) = released(PREVIOUS_RELEASE, &directory) else { return };
    let plan = Plan::new(3, "tenants");
    let cluster = plan.initial_cluster();
    let flags = ["--initial-cluster", &cluster, "--bcrypt-cost=4"];
    let data = |index: usize| directory.path().join(index.to_string());
    let start = |program: &Path, index| plan.start_program(program, index, &data(index), &flags);
    let all = plan.clients.join(",");

    let mut members: Vec<Option<Process>> = (0..3).map(|index| Some(start(&old, index))).collect();
    plan.healthy().await;
    for line in ["user add root:secret", "auth enable"] {
        plan.ctl(line).await.assert_success();
    }
    let mut tenants = vec!["first".to_owned()];
    add_tenant(&all, "first").await;

    let steps =
        [pintle(), old.as_path()].into_iter().flat_map(|program| [0, 1, 2].map(|index| (index, program)));
    for (step, (index, program)) in steps.enumerate() {
        let own = &plan.clients[index];
        let other = &plan.clients[(index + 1) % 3];
        // In each direction, one member starts with a snapshot that the other program has written.
        if index == 1 {
            run_as("root", own, "defrag --purge-log").await.assert_success();
        }
        members[index].take().unwrap().stop().await;

        wait_until_healthy(other).await;
        let name = format!("without-{step}");
        add_tenant(other, &name).await;
        tenants.push(name);

        let member = members[index].insert(start(program, index));
        wait_until_healthy(&all).await;
        for name in &tenants {
            assert_tenant_works(own, name).await;
        }
        // It fails if the members have different hashes.
        run_as("root", &all, "endpoint hashkv").await.assert_success();
        assert!(!member.log().contains("set aside"), "{}", member.log());
    }
}

#[tokio::test]
async fn name_is_used_again_during_an_upgrade_and_keeps_its_id() {
    let directory = Directory::new();
    let Some(old) = released(PREVIOUS_RELEASE, &directory) else { return };
    let plan = Plan::new(2, "tenants");
    let flags = ["--initial-cluster", &plan.initial_cluster(), "--bcrypt-cost=4"];
    let start = |program: &Path, index: usize| {
        plan.start_program(program, index, &directory.path().join(index.to_string()), &flags)
    };
    let (_upgraded, behind) = (start(pintle(), 0), start(&old, 1));
    plan.healthy().await;
    for line in ["user add root:secret", "auth enable"] {
        plan.ctl(line).await.assert_success();
    }

    for line in ["tenant add blue --no-certificate --allow-open-peer-urls", "tenant remove blue --yes"] {
        run_as("root", &plan.clients[1], line).await.assert_success();
    }
    let subject = required_subject(&plan.clients[0], "blue").await;
    assert!(subject.starts_with("/O=pintle:tenant:"), "{subject}");
    assert_eq!(required_subject(&plan.clients[1], "blue").await, subject);

    behind.stop().await;
    let _second = start(pintle(), 1);
    wait_until_healthy(&plan.clients.join(",")).await;
    assert_eq!(required_subject(&plan.clients[1], "blue").await, subject);
}

#[tokio::test]
async fn data_directory_opens() {
    // Without its state database, the member reads the snapshot and the log.
    for (writer, has_state) in WRITERS.into_iter().flat_map(|writer| [(writer, true), (writer, false)]) {
        let directory = Directory::new();
        formats::unpack(writer, "tenants.tar.gz", &directory);
        let data = directory.path().join("data");
        if !has_state {
            std::fs::remove_dir_all(data.join("state")).unwrap();
        }

        assert_has_stored_tenants(writer, &Plan::new(1, "formats"), &data).await;
    }
}

#[tokio::test]
async fn backup_is_restored() {
    for writer in WRITERS {
        assert_backup_is_restored(writer).await;
    }
}

async fn assert_backup_is_restored(writer: &str) {
    let directory = Directory::new();
    let data = directory.path().join("data");
    let plan = Plan::new(1, "formats");
    let backup = formats::fixture(writer, "tenants.db");

    let restore = ["snapshot", "restore", backup.to_str().unwrap(), "--data-dir", data.to_str().unwrap()];
    let member = ["--name", &Plan::name(0), "--initial-advertise-peer-urls", &plan.peers[0]];
    ctl(&[&restore[..], &member, &["--initial-cluster-token", plan.token()]].concat()).await.assert_success();

    assert_has_stored_tenants(writer, &plan, &data).await;
}

async fn assert_has_stored_tenants(writer: &str, plan: &Plan, data: &Path) {
    let _member = plan.start_with(0, data, &[]);
    let endpoint = &plan.clients[0];
    wait_until_healthy(endpoint).await;

    for name in STORED_TENANTS {
        assert_tenant_works(endpoint, name).await;
    }
    let statuses = json_output(run_as("root", endpoint, "endpoint status -w json").await);
    assert_eq!(statuses[0]["Status"]["clusterVersion"], 4);

    if writer == "30f378b" {
        assert_eq!(required_subject(endpoint, "red").await, SUBJECT_OF_RED);
    }
}

/// Adds a tenant with the name of a removed one, unless it exists. Returns the subject that its certificates need.
async fn required_subject(endpoint: &str, name: &str) -> String {
    let add = format!("tenant add {name} --no-certificate --allow-open-peer-urls");
    let added = run_as("root", endpoint, &add).await;
    assert_eq!(added.code, Some(0), "{added:#?}");

    let subject = added.stderr.split_whitespace().find(|word| word.starts_with("/O="));
    subject.unwrap_or_else(|| panic!("no subject in {added:#?}")).to_owned()
}

/// Adds a tenant with a password and one key.
async fn add_tenant(endpoints: &str, name: &str) {
    let add = format!("tenant add {name} --limit {LIMIT} --adopt --no-certificate --allow-open-peer-urls");
    for line in [format!("user add {name}:secret"), add] {
        run_as("root", endpoints, &line).await.assert_success();
    }
    run_as(name, endpoints, &format!("put /{name}/key value")).await.assert_success();
}

/// Asserts that a tenant has its key, and writes only below its prefix and within its limit.
async fn assert_tenant_works(endpoint: &str, name: &str) {
    let run = async |line: &str| run_as(name, endpoint, line).await;
    let key = format!("/{name}/key");

    assert_eq!(run(&format!("get {key}")).await.assert_success(), format!("{key}\nvalue\n"));
    run(&format!("put /{name}/small value")).await.assert_success();
    run(&format!("put /{name}/large {}", "x".repeat(2 * LIMIT)))
        .await
        .assert_failure("database space exceeded");
    run("put /other/key value").await.assert_failure("permission denied");
    ctl(&["--endpoints", endpoint, "get", &key]).await.assert_failure("user name is empty");
}

async fn wait_until_healthy(endpoints: &str) {
    eventually!(every = Duration::from_millis(100), {
        let health = run_as("root", endpoints, "endpoint health").await;
        if health.code == Some(0) { Ok(()) } else { Err(format!("{health:#?}")) }
    })
    .await;
}

/// Runs `pintle ctl` as a user, with a command line that is split at white space.
async fn run_as(user: &str, endpoints: &str, line: &str) -> ProgramOutput {
    let mut words = vec!["--endpoints", endpoints, "--user", user, "--password", "secret"];
    words.extend(line.split_whitespace());
    ctl(&words).await
}

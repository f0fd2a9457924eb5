//! A run goes on through failed requests, broken watches and killed servers. Each exit reports, and cleans up.

use super::{Ended, RUN_MAX, Running, count, load, run, try_run};
use pintle_meta::{Object, Value};
use pintle_testkit::{eventually, process};
use pintle_tests::{Connection, Directory, Identity, Protocol, Server, pintle, program};
use std::sync::Arc;
use std::time::Duration;
use tokio::process::Command;
use tokio::time::sleep;

/// Twenty writes, each an event for six watchers.
const WATCH: &str = "watch --watchers 6 --connections 2 --objects 4 --rate 20 --seconds 1";
/// It lasts until it gets a signal.
const ENDLESS: &str = "watch --watchers 6 --connections 2 --objects 1 --rate 20 --seconds 3600";

fn start_with(flags: &[&str]) -> Server {
    Server::start_with(Arc::new(Directory::new()), &[&["--no-controllers", "--in-memory"], flags].concat())
}

fn with_fault(rule: &str) -> Server {
    start_with(&["--faults", &format!("rules: [{{{rule}}}]")])
}

fn failures(results: &Value) -> i64 {
    results["failures"].as_map().unwrap().iter().map(|(_, count)| count.as_int().unwrap()).sum()
}

fn assert_no_violation(results: &Value) {
    let counts =
        ["missed", "repeated", "outOfOrder"].map(|name| results["watch"]["violations"][name].as_int());
    assert_eq!(counts, [Some(0); 3], "{:?}", results["watch"]);
}

async fn objects_of_load(admin: &mut Connection, resource: &str) -> Vec<Value> {
    let path = format!("/api/v1/{resource}?labelSelector=app.kubernetes.io/managed-by%3Dpintle-load");
    admin.get(&path, &[]).await.json().items_at(&["items"]).to_vec()
}

/// Waits until the only object of a run has changed three times.
async fn wait_for_writes(admin: &mut Connection) {
    let mut versions = Vec::new();
    eventually!({
        let objects = objects_of_load(admin, "configmaps").await;
        versions.extend(objects.iter().map(|object| object.resource_version().to_owned()));
        versions.dedup();
        versions.len() > 3
    })
    .await;
}

#[tokio::test]
async fn failed_writes_are_counted_and_owe_no_events() {
    // The second kind is stored, although its client gets an error.
    for (fault, deliveries) in [("serverError", 6 * 18), ("lostResponse", 6 * 20)] {
        let server =
            with_fault(&format!("fault: {fault}, verbs: [update], resources: [configmaps], count: 2"));
        let Ended { code, results, stdout } = try_run(&server, WATCH).await;

        assert_eq!((code, failures(&results), count(&results)), (Some(1), 2, deliveries), "{stdout}");
        assert_no_violation(&results);
        server.stop().await;
    }
}

#[tokio::test]
async fn search_cleans_up_if_nobody_reads_its_steps() {
    let server = start_with(&[]);
    let (reader, writer) = std::io::pipe().unwrap();
    drop(reader);
    let mut command = load(&server, &format!("{WATCH} --find-rate --max-rate 20 --max-p99 1m"));
    let child = command.stdout(std::process::Stdio::null()).stderr(writer).kill_on_drop(true).status();

    assert_eq!(tokio::time::timeout(RUN_MAX, child).await.unwrap().unwrap().code(), Some(0));
    let mut admin = server.connect(Identity::Admin, Protocol::H2).await;
    assert_eq!(objects_of_load(&mut admin, "configmaps").await, []);
    server.stop().await;
}

#[tokio::test]
async fn lease_is_renewed_again_after_a_lost_response() {
    let server = with_fault("fault: lostResponse, verbs: [update], namespaces: ['load-*'], count: 1");
    let ended = try_run(&server, "requests lease --clients 1 --count 10 --rate 100 --max-errors 1").await;

    assert_eq!(
        (ended.code, failures(&ended.results), count(&ended.results)),
        (Some(0), 1, 9),
        "{}",
        ended.stdout
    );
    server.stop().await;
}

#[tokio::test]
async fn watchers_resume_after_their_end_and_list_after_410() {
    for encoding in ["json", "protobuf"] {
        let watch = format!("{WATCH} --encoding {encoding} --allow-errors");
        let ending = with_fault("fault: watchEnd, resources: [configmaps], count: 3");
        let expiring = with_fault("fault: watchExpiry, resources: [configmaps], count: 3");
        let (resumed, listed) = tokio::join!(run(&ending, &watch), try_run(&expiring, &watch));

        assert_eq!((count(&resumed), resumed["watch"]["brokenWatches"].as_int()), (6 * 20, Some(3)));

        let Ended { code, results, stdout } = listed;
        let replaced = results["watch"]["eventsReplacedByLists"].as_int().unwrap();
        assert_eq!((code, failures(&results), count(&results) + replaced), (Some(0), 3, 6 * 20), "{stdout}");
        assert!(replaced >= 3 && stdout.contains("ended with 410"), "{stdout}");
    }
}

#[tokio::test]
async fn watches_beyond_the_limit_of_streams_end_the_run_with_advice() {
    let server = start_with(&["--", "--http2-max-streams-per-connection=100"]);
    run(&server, "watch --watchers 1250 --objects 1 --rate 1 --seconds 1").await;

    let too_few = "watch --watchers 101 --objects 1 --connections 1 --request-timeout 30s";
    let ended = program::run(load(&server, too_few), "", 2 * RUN_MAX).await;
    assert!(ended.code == Some(1) && ended.stderr.contains("help: raise --connections"), "{ended:#?}");
    server.stop().await;
}

#[tokio::test]
async fn runs_at_the_same_time_count_and_delete_only_their_own() {
    let (server, mut admin) = Server::in_memory().with_admin().await;
    let first = Running::start(&server, ENDLESS);
    wait_for_writes(&mut admin).await;

    assert_eq!(count(&run(&server, WATCH).await), 6 * 20);
    wait_for_writes(&mut admin).await;

    let Ended { code, results, stdout } = first.interrupt().await;
    assert!(code == Some(130) && stdout.contains("INCOMPLETE") && count(&results) > 0, "{code:?}: {stdout}");
    assert_eq!(results["watch"]["writes"]["failed"].as_int(), Some(0));
    assert_no_violation(&results);

    assert_eq!(objects_of_load(&mut admin, "configmaps").await, []);
    let namespaces = objects_of_load(&mut admin, "namespaces").await;
    assert!(
        namespaces.len() == 2 && namespaces.iter().all(|it| it.deletion_timestamp().is_some()),
        "{namespaces:?}"
    );
    server.stop().await;
}

#[tokio::test]
async fn stall_of_the_generator_is_reported() {
    let (server, mut admin) = Server::in_memory().with_admin().await;
    let running = Running::start(&server, ENDLESS);
    wait_for_writes(&mut admin).await;

    pintle_launcher::pause(running.pid()).unwrap();
    sleep(Duration::from_secs(2)).await;
    process::signal(running.pid(), process::Signal::CONT);
    wait_for_writes(&mut admin).await;

    // A slow machine can only make these longer.
    let Ended { results, stdout, .. } = running.interrupt().await;
    for percentiles in
        [&results["generator"]["delayMilliseconds"], &results["watch"]["writes"]["latencyMilliseconds"]]
    {
        assert!(matches!(percentiles["max"], Value::Float(1000.0..)), "{stdout}");
    }
    server.stop().await;
}

#[tokio::test]
async fn run_goes_through_a_killed_leader_and_a_killed_api_server() {
    let server =
        Server::start_with(Arc::new(Directory::new()), &["--no-controllers", "--nodes=3", "--apiservers=2"]);
    let mut admin = server.connect(Identity::Admin, Protocol::H2).await;

    // Without a flag, it finds both API servers in the kubeconfig, their processes, `pintle dev` and its three members.
    let found = try_run(&server, "requests get --clients 1 --namespaces 1 --count 1").await.results;
    let processes = found.items_at(&["processes"]);
    assert_eq!((found.items_at(&["servers"]).len(), processes.len()), (2, 6), "{found:?}");
    let pid = |process: &Value| u32::try_from(process["pid"].as_int().unwrap()).unwrap();

    let plot = server.kubeconfig().with_file_name("kills.html");
    let running = Running::start(&server, &format!("{ENDLESS} --plot {}", plot.display()));
    wait_for_writes(&mut admin).await;

    let name = format!(" storage-{}", 1 + leader_among_members_of(pid(&processes[0])).await);
    let leader = processes.iter().find(|process| process.text_at(&["name"]).ends_with(&name)).unwrap();
    for victim in [leader, &processes[1]] {
        process::signal(pid(victim), process::Signal::KILL);
        wait_for_writes(&mut admin).await;
    }

    let Ended { results, stdout, .. } = running.interrupt().await;
    assert_no_violation(&results);
    let plot = std::fs::read_to_string(plot).unwrap();
    let picture = plot.split_once("<svg").unwrap().1;
    for victim in [leader, &processes[1]] {
        assert!(picture.contains(&format!("{} ended", victim.text_at(&["name"]))), "{stdout}");
    }
    assert!(picture.contains("lost the connection to"), "{stdout}");
}

/// The place of the leader in the `--etcd-servers` of an API server.
async fn leader_among_members_of(apiserver: u32) -> usize {
    let command_line = pintle_benches::usage::command_line(apiserver).unwrap();
    let flag = |name| pintle_benches::usage::flag(&command_line, name).unwrap();

    let mut leader = None;
    eventually!({
        let mut ctl = Command::new(pintle());
        ctl.args(["ctl", "endpoint", "status", "--endpoints", flag("--etcd-servers")]);
        ctl.args([
            "--cacert",
            flag("--etcd-cafile"),
            "--cert",
            flag("--etcd-certfile"),
            "--key",
            flag("--etcd-keyfile"),
        ]);
        let status = program::run(ctl, "", RUN_MAX).await.stdout;

        let is_leader =
            |url: &str| status.lines().any(|line| line.starts_with(url) && line.contains(" true,"));
        leader = flag("--etcd-servers").split(',').position(is_leader);
        leader.is_some()
    })
    .await;
    leader.unwrap()
}

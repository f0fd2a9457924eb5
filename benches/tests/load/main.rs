//! Tests of `pintle-load` with a server: each type of load executes and counts its requests.
#![allow(clippy::unwrap_used, reason = "a failed step is a failed test")]

mod expensive;
mod faults;
mod soak;
mod storage_bench;
mod verdicts;

use pintle_meta::value::parse;
use pintle_meta::{Object, Value};
use pintle_testkit::process;
use pintle_tests::program::{self, ProgramOutput};
use pintle_tests::{Identity, Protocol, Server};
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;
use tokio::process::{Child, Command};
use tokio::time::timeout;

/// Timeout of a run; all runs are short.
const RUN_MAX: Duration = Duration::from_secs(60);

/// `pintle-load` with these arguments, for this server.
fn load(server: &Server, arguments: &str) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_pintle-load"));
    command.env("KUBECONFIG", server.kubeconfig()).args(arguments.split_whitespace());
    command
}

/// A run that writes a JSON file.
struct Running {
    process: Child,
    file: PathBuf,
}

struct Ended {
    code: Option<i32>,
    stdout: String,
    results: Value,
}

impl Running {
    fn start(server: &Server, arguments: &str) -> Running {
        let file = server.kubeconfig().with_file_name(format!("load-{}.json", rand::random::<u64>()));
        let mut command = load(server, arguments);
        command
            .arg("--json-file")
            .arg(&file)
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .kill_on_drop(true);
        Running { process: command.spawn().unwrap(), file }
    }

    fn pid(&self) -> u32 {
        self.process.id().unwrap()
    }

    async fn interrupt(self) -> Ended {
        process::signal(self.pid(), process::Signal::INT);
        self.wait().await
    }

    async fn wait(self) -> Ended {
        let output = timeout(RUN_MAX, self.process.wait_with_output()).await.unwrap().unwrap();
        let json = std::fs::read(&self.file).unwrap_or_else(|error| panic!("{error}: {output:?}"));
        let stdout = String::from_utf8(output.stdout).unwrap();
        Ended { code: output.status.code(), stdout, results: parse(&json).unwrap() }
    }
}

async fn try_run(server: &Server, arguments: &str) -> Ended {
    Running::start(server, arguments).wait().await
}

/// JSON output of a successful run.
async fn run(server: &Server, arguments: &str) -> Value {
    let Ended { code, stdout, results } = try_run(server, arguments).await;
    assert!(code == Some(0) && results["failures"].is_empty(), "{arguments}: {code:?}: {stdout}");
    assert!(stdout.contains(results.text_at(&["title"])), "{arguments}: {stdout}");
    results
}

/// Runs `pintle-load clean`, which must succeed.
async fn clean(server: &Server) -> ProgramOutput {
    let cleaned = program::run(load(server, "clean"), "", RUN_MAX).await;
    assert_eq!(cleaned.code, Some(0), "{cleaned:#?}");
    cleaned
}

fn count(results: &Value) -> i64 {
    results["count"].as_int().unwrap()
}

#[tokio::test]
async fn all_types_of_load_count_their_requests() {
    let server = Server::start();

    let few = "--clients 4 --connections 2 --namespaces 2";
    for kind in ["configmap", "pod"] {
        for encoding in ["json", "protobuf"] {
            for verb in ["create", "get", "update", "patch"] {
                let arguments = format!("{verb} {few} --count 20 --kind {kind} --encoding {encoding}");
                let results = run(&server, &arguments).await;
                assert_eq!(count(&results), 20, "{verb} {kind} {encoding}");
            }
        }
    }
    assert_eq!(count(&run(&server, &format!("lease {few} --count 20")).await), 20);

    // CPU time, memory and plots.
    let plot = server.kubeconfig().with_file_name("plot.html");
    let pid = std::process::id();
    let arguments = format!("list --kind pod --count 50 --rounds 4 --pid {pid} --plot {}", plot.display());
    let results = run(&server, &arguments).await;
    assert!(count(&results) == 4 && results["cpuSeconds"] != Value::Null, "{results:?}");
    assert!(results["bytes"].as_int() > Some(4 * 50 * 1000), "{results:?}");
    assert!(is_page(&plot));
    run(&server, &format!("fill {few} --kind pod --count 50")).await;
    let pages = run(&server, "requests list --kind pod --rounds 2 --limit 20").await;
    assert!(count(&pages) >= 2, "{pages:?}");
    for encoding in ["json", "protobuf"] {
        let list = format!("list --kind pod --rounds 2 --encoding {encoding}");
        let plain = run(&server, &list).await;
        let streamed = run(&server, &format!("{list} --streaming")).await;
        // Events have the same objects as a list, and each has its type.
        assert!(
            count(&streamed) == 2 && streamed["bytes"].as_int() > plain["bytes"].as_int(),
            "{streamed:?}"
        );
    }

    let arguments =
        "watch --all-watchers 6 --narrow-watchers 4 --connections 3 --objects 10 --rate 20 --seconds 2 --by";
    for by in ["namespace", "name", "node"] {
        let results = run(&server, &format!("{arguments} {by} --stuck 1 --slow 1")).await;
        // There are 40 changes. Each one is delivered to six watchers, and every tenth to some of the other four.
        assert_eq!(count(&results), 6 * 40 + 4 * 4, "{by}: {results:?}");
        for laggard in ["stuck", "slow"] {
            let fates = ["caughtUp", "dropped"].map(|fate| results["watch"][laggard][fate].as_int().unwrap());
            assert_eq!(fates[0] + fates[1], 1, "{:?}", results["watch"]);
        }
    }

    run(&server, "idle --watchers 20 --connections 2 --seconds 1").await;

    clean(&server).await;
    server.stop().await;
}

#[tokio::test]
async fn generated_and_copied_crds_go_through_all_phases() {
    let server = Server::start();
    let directory = server.kubeconfig().with_file_name("published");
    std::fs::create_dir(&directory).unwrap();
    let crd = "kind: CustomResourceDefinition
spec:
  group: example.k8s.io
  scope: Cluster
  names: {plural: gates, kind: Gate}
  versions:
  - {name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object, required: [spec]}}}";
    std::fs::write(directory.join("gates.yaml"), crd).unwrap();

    for source in ["--size 5000".to_owned(), format!("--from {}", directory.display())] {
        let results =
            run(&server, &format!("definitions --count 3 --settle-seconds 0 --keep {source}")).await;
        let served = |name: &str| {
            let mut phases = results.items_at(&["definitions", "phases"]).iter();
            phases.find(|phase| phase.text_at(&["name"]) == name).unwrap()["served"].as_int().unwrap()
        };
        assert_eq!(["install", "create objects", "OpenAPI v2", "start informers"].map(served), [3, 3, 1, 3]);
        assert!(served("OpenAPI v3") > 3, "{results:?}");
        assert_eq!(results["definitions"]["plainLists"].as_int(), Some(0));
    }
    server.stop().await;
}

#[tokio::test]
async fn informers_list_if_the_server_has_no_streaming_lists() {
    let flags = ["--in-memory", "--", "--feature-gates=WatchList=false"];
    let server = Server::start_with(std::sync::Arc::new(pintle_tests::Directory::new()), &flags);

    let results = run(&server, "definitions --count 2 --size 2000 --settle-seconds 0").await;
    assert_eq!(results["definitions"]["plainLists"].as_int(), Some(2));
    server.stop().await;
}

#[tokio::test]
async fn namespaces_and_crds_of_others_are_neither_used_nor_deleted() {
    const CRDS: &str = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions";
    let server = Server::start();
    let mut connection = server.connect(Identity::Admin, Protocol::H2).await;

    let crd = r#"{"metadata":{"name":"balancers.load.example.com"},"spec":{"group":"load.example.com","scope":"Cluster",
        "names":{"plural":"balancers","kind":"Balancer"},
        "versions":[{"name":"v1","served":true,"storage":true,"schema":{"openAPIV3Schema":{"type":"object"}}}]}}"#;
    for (path, object) in [
        ("/api/v1/namespaces", r#"{"metadata":{"name":"load-0"}}"#),
        ("/api/v1/namespaces", r#"{"metadata":{"name":"load-balancers"}}"#),
        (CRDS, crd),
    ] {
        let created = connection.post(path, object).await;
        assert_eq!(created.status, 201, "{}", created.text());
    }

    run(&server, "create --clients 1 --namespaces 1 --count 3 --keep").await;
    run(&server, "definitions --count 1 --size 2000 --only-install --settle-seconds 0 --keep").await;
    let cleaned = clean(&server).await;
    assert!(cleaned.stdout.contains("of 1 namespaces"), "{cleaned:#?}");

    let mut get = async |path: &str| parse(&connection.get(path, &[]).await.body).unwrap();
    let is_kept = |object: Value| object.kind() != "Status" && object.deletion_timestamp().is_none();
    assert!(is_kept(get("/api/v1/namespaces/load-0").await));
    assert!(is_kept(get("/api/v1/namespaces/load-balancers").await));
    assert!(is_kept(get(&format!("{CRDS}/balancers.load.example.com")).await));
    let own = get("/api/v1/namespaces?labelSelector=pintle-load/run").await;
    assert_eq!(own.items_at(&["items"]).iter().cloned().map(is_kept).collect::<Vec<_>>(), [false]);
    assert!(!is_kept(get(&format!("{CRDS}/things0.set0.load.example.com")).await));
    assert!(get("/api/v1/namespaces/load-0/configmaps").await["items"].is_empty());
    server.stop().await;
}

#[tokio::test]
async fn cluster_replaces_pods_as_its_real_users_and_clean_deletes_its_nodes() {
    let server = Server::start();
    let mut connection = server.connect(Identity::Admin, Protocol::H2).await;
    assert_eq!(connection.post("/api/v1/nodes", r#"{"metadata":{"name":"other"}}"#).await.status, 201);
    let mut list = async |path: &str| parse(&connection.get(path, &[]).await.body).unwrap()["items"].clone();

    let results =
        run(&server, "cluster --nodes 2 --pods-per-node 1 --pod-rate 3 --events 5 --seconds 1 --keep").await;
    assert!(count(&results) >= 3 * 23, "{results:?}");
    assert_eq!(results["cluster"]["start of a Pod"]["count"].as_int(), Some(3), "{results:?}");

    let events = list("/api/v1/events").await;
    let is_of_load = |event: &&Value| event.text_at(&["metadata", "namespace"]).starts_with("load-");
    assert_eq!(events.items_at(&[]).iter().filter(is_of_load).count(), 5 + 3 * 7);

    let pods = list("/api/v1/pods").await;
    assert_eq!(pods.items_at(&[]).len(), 2);
    for pod in pods.items_at(&[]) {
        assert_eq!(pod.text_at(&["status", "phase"]), "Running");
        assert!(pod.name().ends_with("-3") || pod.name().ends_with("-4"), "{}", pod.name());
    }

    let replica_sets = list("/apis/apps/v1/replicasets").await;
    assert_eq!(replica_sets.items_at(&[]).len(), 2);
    for replica_set in replica_sets.items_at(&[]) {
        assert_eq!(replica_set["status"]["readyReplicas"].as_int(), Some(1), "{replica_set:?}");
    }

    // A run without --keep deletes its own Node, and no other.
    run(&server, "cluster --nodes 1 --pods-per-node 1 --seconds 1").await;
    assert_eq!(list("/api/v1/nodes").await.items_at(&[]).len(), 3);

    clean(&server).await;
    let nodes = list("/api/v1/nodes").await;
    assert_eq!(nodes.items_at(&[]).iter().map(Object::name).collect::<Vec<_>>(), ["other"]);
    assert!(list("/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases").await.is_empty());
    server.stop().await;
}

#[tokio::test]
async fn unreachable_server_is_reported() {
    let mut command = Command::new(env!("CARGO_BIN_EXE_pintle-load"));
    command.args(["get", "--server", "https://127.0.0.1:1", "--insecure-skip-tls-verify", "--count", "1"]);
    let ended = program::run(command, "", RUN_MAX).await;

    assert_eq!(ended.code, Some(1), "{ended:#?}");
    assert!(ended.stderr.contains("cannot connect to 127.0.0.1:1"), "{ended:#?}");
    assert!(ended.stderr.contains("help:"), "{ended:#?}");
}

fn is_page(path: &Path) -> bool {
    let page = std::fs::read_to_string(path).unwrap();
    page.starts_with("<!doctype html>") && page.contains("<svg")
}

#[tokio::test]
async fn matrix_passes_a_sample_and_fails_beyond_a_limit() {
    for (flags, code, verdict) in [
        (
            "--verbs=event --formats=metadata,table --shapes=many-values --clients=50",
            0,
            "all 2 cells have passed",
        ),
        (
            "--sample=6 --seed=1 --clients=200 --seconds=1 \
             --verbs=get,list,watch,event,create,update,patch,apply,delete,status,scale \
             --shapes=built-in,large,many-values,late-defaults,aliases,columns,rules",
            0,
            "all 6 cells have passed",
        ),
        (
            "--verbs=openapi-v2,openapi-v3 --formats=json --crds=3 --clients=20 --seconds=1",
            0,
            "all 2 cells have passed",
        ),
        (
            "--verbs=list,streaming-list --formats=json --shapes=webhook --objects=100 --clients=20 --seconds=1",
            0,
            "all 2 cells have passed",
        ),
        (
            "--verbs=create --formats=json --shapes=many-users --users=3 --clients=20 --seconds=1",
            0,
            "all 1 cells have passed",
        ),
        ("--verbs=get --formats=json --shapes=rules --clients=1 --threads=1", 1, "FAILED: threads"),
    ] {
        let mut command = Command::new(env!("CARGO_BIN_EXE_pintle-load"));
        command.args(["matrix", "--pintle"]).arg(pintle_tests::pintle()).args(flags.split(' '));

        let ended = program::run(command, "", 5 * RUN_MAX).await;
        assert_eq!(ended.code, Some(code), "{ended:#?}");
        assert!(ended.stdout.contains(verdict), "{ended:#?}");
    }
}

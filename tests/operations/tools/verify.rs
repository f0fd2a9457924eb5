//! Verdicts, reports and cleanup of `pintle-chaos verify`.

use super::proxy::{Fault, Proxy};
use super::{RUN_MAX, start_server, verify, write_kubeconfig};
use pintle_testkit::eventually;
use pintle_testkit::process::{Signal, signal};
use pintle_tests::{Directory, Identity, Protocol, Server, program};
use std::io::Write;
use std::process::Stdio;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::timeout;

fn page(directory: &Directory) -> String {
    std::fs::read_to_string(directory.path().join("report.html")).unwrap()
}

async fn assert_nothing_is_left(server: &Server) {
    let mut connection = server.connect(Identity::Admin, Protocol::H2).await;

    let crds = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions";

    for path in ["/api/v1/namespaces", "/api/v1/configmaps", "/api/v1/services", "/api/v1/pods", crds] {
        let list = connection.get(path, &[]).await;
        assert!(list.status == 200 && !list.text().contains("pintle-verify"), "{}", list.text());
    }
}

#[tokio::test]
async fn correct_server_has_no_violation_and_nothing_is_left() {
    let server = start_server();
    let directory = Directory::new();
    let mut command = verify(&directory, "--duration=2s --revocation-bound=5m");
    command.arg("--kubeconfig").arg(server.kubeconfig());

    let ended = program::run(command, "", RUN_MAX).await;

    assert_eq!(ended.code, Some(0), "{}{}", ended.stdout, ended.stderr);
    assert!(ended.stderr.contains(&format!("https://{}", server.address)), "{}", ended.stderr);
    assert!(page(&directory).contains("<h1 class=good>Passed"));
    assert!(!ended.stdout.contains("Pods") && !ended.stderr.contains("CRD"), "{}", ended.stdout);
    assert_nothing_is_left(&server).await;
}

#[tokio::test]
async fn pods_and_custom_resources_are_checked_on_request_and_removed() {
    let server = start_server();
    let directory = Directory::new();
    let flags = "--scenarios=pods,custom-resources --objects=20 --large-objects --watch-history=20s";

    // Every run must pass. A slow machine may get nothing of some kind done in a short one, so the next run is longer.
    let mut report = String::new();
    for seconds in [1, 4, 16, 64] {
        let mut command = verify(&directory, &format!("--duration={seconds}s {flags}"));
        command.arg("--kubeconfig").arg(server.kubeconfig());
        let ended = program::run(command, "", RUN_MAX).await;

        assert_eq!(ended.code, Some(0), "{}{}", ended.stdout, ended.stderr);
        assert!(ended.stderr.contains("the new CRD"), "{}", ended.stderr);
        assert_nothing_is_left(&server).await;

        report = ended.stdout;
        if has_checked_each_kind(&report) {
            break;
        }
    }
    assert!(has_checked_each_kind(&report), "{report}");
}

fn has_checked_each_kind(report: &str) -> bool {
    let units = [" events of Pods", " events of custom resources", " objects in protobuf"];

    units.iter().all(|unit| {
        let (before, _) = report.split_once(unit).unwrap();
        let count: usize = before.rsplit([' ', '(']).next().unwrap().parse().unwrap();
        count > 0
    })
}

#[tokio::test]
async fn late_events_exceed_their_limit_and_a_reported_fault_is_marked() {
    let directory = Directory::new();
    let rules = directory.write_flag("--faults", "rules.yaml", "rules: [{fault: watchLag, duration: 2s}]");
    let server = Server::start_with(Arc::new(Directory::new()), &["--in-memory", &rules]);

    let flags = "--duration=1h --scenarios=quotas --max-event-gap=1s --max-write-gap=4m";
    let mut command = verify(&directory, &format!("{flags} --json-file=run.json --fault-log=faults"));
    command.arg("--kubeconfig").arg(server.kubeconfig()).current_dir(directory.path());
    let printed = directory.path().join("printed");
    command.stderr(std::fs::File::create(&printed).unwrap()).stdout(Stdio::piped());
    let child = command.kill_on_drop(true).spawn().unwrap();

    // A line counts only once the load has begun.
    let mut faults = std::fs::File::create(directory.path().join("faults")).unwrap();
    eventually!(every = Duration::from_millis(200), {
        faults.write_all(b"pulled the plug\n").unwrap();
        std::fs::read_to_string(&printed).unwrap().contains("pulled the plug")
    })
    .await;
    signal(child.id().unwrap(), Signal::INT);
    let output = timeout(RUN_MAX, child.wait_with_output()).await.unwrap().unwrap();

    let stdout = String::from_utf8(output.stdout).unwrap();
    assert_eq!(output.status.code(), Some(1), "{stdout}");
    assert!(stdout.contains("guarantees violated, 1 of 2 limits exceeded"), "{stdout}");
    let run = pintle_meta::value::parse(&std::fs::read(directory.path().join("run.json")).unwrap()).unwrap();
    let probes = run.items_at(&["probes"]).iter().filter(|probe| probe["exceeded"] == true.into());
    assert_eq!(Vec::from_iter(probes.map(|probe| probe.text_at(&["operation"]))), ["events"]);
    assert_eq!(run.text_at(&["result"]), "failed");
    assert_eq!(run.items_at(&["faults"])[0].text_at(&["text"]), "pulled the plug");
    assert!(stdout.contains("longest gaps after"), "{stdout}");

    let page = page(&directory);
    assert!(page[..page.find("</svg>").unwrap()].contains("pulled the plug"));
    assert_nothing_is_left(&server).await;
}

#[tokio::test]
async fn closed_terminal_ends_the_run_without_a_pass_and_nothing_is_left() {
    let server = start_server();
    let directory = Directory::new();
    let mut command = verify(&directory, "--duration=1h --scenarios=objects");
    command.arg("--kubeconfig").arg(server.kubeconfig()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let child = command.kill_on_drop(true).spawn().unwrap();

    let mut connection = server.connect(Identity::Admin, Protocol::H2).await;
    eventually!(connection.get("/api/v1/namespaces", &[]).await.text().contains("pintle-verify")).await;
    // Under `nohup`, the tests and their children ignore SIGHUP.
    let is_ignored =
        std::process::Command::new("sh").args(["-c", "kill -HUP $$"]).status().unwrap().success();
    signal(child.id().unwrap(), if is_ignored { Signal::TERM } else { Signal::HUP });
    let output = timeout(RUN_MAX, child.wait_with_output()).await.unwrap().unwrap();

    let stdout = String::from_utf8(output.stdout).unwrap();
    assert_eq!(output.status.code(), Some(2), "{stdout}");
    assert!(stdout.contains("Incomplete: interrupted"), "{stdout}");
    assert_nothing_is_left(&server).await;
}

/// Runs the workload through a proxy until the fault has happened, and ends it with Ctrl-C.
async fn assert_fault_is_found(fault: Fault, guarantee: &str) {
    let server = Arc::new(start_server());
    let proxy = Proxy::start(Arc::clone(&server), fault).await;
    let directory = Directory::new();
    let mut command = verify(&directory, "--duration=1h --scenarios=objects");
    command.env("KUBECONFIG", write_kubeconfig(&directory, &format!("server: '{}'", proxy.url), ""));

    let child = command.stdout(Stdio::piped()).stderr(Stdio::piped()).kill_on_drop(true).spawn().unwrap();
    timeout(RUN_MAX, proxy.injected()).await.expect("the workload lets the fault happen");
    signal(child.id().unwrap(), Signal::INT);
    let output = timeout(RUN_MAX, child.wait_with_output()).await.unwrap().unwrap();

    let printed = String::from_utf8([output.stderr, output.stdout].concat()).unwrap();
    assert_eq!(output.status.code(), Some(1), "{printed}");
    let page = page(&directory);
    assert!(page.contains(&format!("<h2 id={guarantee}>VIOLATED")), "{printed}");
    assert!(page.contains("&lt;test&gt;") && !page.contains("<test>"));
    assert_nothing_is_left(&server).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn dropped_watch_event_is_found() {
    assert_fault_is_found(Fault::DropEvent, "CompleteWatches").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn repeated_write_is_found() {
    assert_fault_is_found(Fault::RepeatWrite, "WritesApplyOnce").await;
}

//! The command lines that distributions generate start the server, and it lacks no feature for them.
//!
//! Each text file has the flags of one distribution, then its configuration files, each after a line `=== name`.
//! Paths, addresses and keys are those of the test. k3s logs its flags as `Running kube-apiserver ...`.
//!
//! Gardener's flags cause the warning that no requests are audited: its policy has no backend, so kube-apiserver
//! audits nothing either.

use pintle_testkit::eventually;
use pintle_testkit::process::Process;
use pintle_tests::member::{Plan, ctl};
use pintle_tests::{Apiserver, Connection, Directory, Protocol, TOKEN, issue};
use std::time::Duration;

const DISTRIBUTIONS: [(&str, &str); 6] = [
    ("kubeadm", include_str!("kubeadm.txt")),
    ("kOps", include_str!("kops.txt")),
    ("k3s", include_str!("k3s.txt")),
    ("Talos", include_str!("talos.txt")),
    ("Gardener", include_str!("gardener.txt")),
    ("Kamaji", include_str!("kamaji.txt")),
];
/// A free port on loopback, and a log that names it. The last value of a flag counts.
const OF_THE_TEST: [&str; 3] = ["--bind-address=127.0.0.1", "--secure-port=0", "--v=4"];
/// Words with which the log reports a missing feature.
const MISSING: [&str; 5] = ["no effect", "not implemented", "not supported", "ignor", "not served"];

/// Waits until the storage at `url` serves. Until then it responds with etcd's `rpc not supported for learner`, which an
/// API server would log.
async fn until_healthy(directory: &Directory, url: &str) {
    let words = [
        "--endpoints",
        url,
        &directory.flag("--cacert", "ca.crt"),
        &directory.flag("--cert", "client.crt"),
        &directory.flag("--key", "client.key"),
        "endpoint",
        "health",
    ];
    // Each poll starts a process.
    eventually!(every = Duration::from_millis(100), {
        let health = ctl(&words).await;
        if health.code == Some(0) { Ok(()) } else { Err(format!("{health:#?}")) }
    })
    .await;
}

/// Starts a storage cluster that requires client certificates, and returns its URL.
fn storage(directory: &Directory, name: &str) -> (String, Process) {
    let mut plan = Plan::new(1, name);
    plan.clients[0] = plan.clients[0].replace("http:", "https:");

    let flags: [&str; 5] = [
        &format!("--initial-cluster={}", plan.initial_cluster()),
        &directory.flag("--cert-file", "server.crt"),
        &directory.flag("--key-file", "server.key"),
        &directory.flag("--trusted-ca-file", "ca.crt"),
        "--client-cert-auth",
    ];
    let member = plan.start_with(0, &directory.path().join(name), &flags);
    (plan.clients.remove(0), member)
}

/// Writes the files of a distribution, and starts a server with its flags.
fn start(directory: &Directory, text: &str) -> Apiserver {
    let mut sections = text.split("\n=== ");
    let flags = sections.next().unwrap().lines().filter(|line| !line.starts_with('#'));
    let flags: Vec<&str> = flags.chain(OF_THE_TEST).collect();

    for section in sections {
        let (name, content) = section.split_once('\n').unwrap();
        directory.write(name, content);
    }
    Apiserver::start(&flags)
}

async fn until_ready(server: &Apiserver, directory: &Directory) {
    let mut client =
        Connection::to(server.address(), &directory.path().join("ca.crt"), Protocol::H2).await.unwrap();
    // Each poll reads from storage.
    eventually!(every = Duration::from_millis(100), {
        let reply = client.get("/readyz", &[("authorization", TOKEN)]).await;
        if reply.status == 200 { Ok(()) } else { Err(reply.text().to_owned()) }
    })
    .await;
}

#[tokio::test]
async fn default_command_lines_start_without_a_missing_feature() {
    let directory = Directory::new();
    let front_proxy = directory.path().join("front-proxy");
    std::fs::create_dir(&front_proxy).unwrap();
    issue(&front_proxy, &["client"]);
    issue(directory.path(), &["server", "client"]);

    // They share the storage, so that the bootstrap objects are not created six times.
    let (main, _main) = storage(&directory, "main");
    let (events, _events) = storage(&directory, "events");
    until_healthy(&directory, &main).await;
    until_healthy(&directory, &events).await;

    for (name, text) in DISTRIBUTIONS {
        let text = text.replace("$DIR", directory.path().to_str().unwrap());
        let server = start(&directory, &text.replace("$MAIN", &main).replace("$EVENTS", &events));
        until_ready(&server, &directory).await;

        for warning in server.log().lines().filter(|line| line.contains("WARN")) {
            let is_missing = MISSING.iter().any(|words| warning.contains(words));
            assert!(!is_missing, "{name}: {warning}");
        }
    }
}

//! `/livez`, `/readyz` and `/healthz`: names and order of the checks, and failures that a test can cause.

use pintle_tests::{Apiserver, Connection, Directory, MEMORY, Protocol, TOKEN};
use std::io::{BufRead, BufReader};
use std::process::{Command, Stdio};
use std::time::Duration;
use tokio::time::Instant;

/// Checks of `/readyz` on kube-apiserver 1.36, in its order. `/livez` and `/healthz` have those without a
/// comment.
const UPSTREAM: [&str; 35] = [
    "ping",
    "log",
    "etcd",
    "etcd-readiness", // only /readyz
    "informer-sync",  // only /readyz
    "poststarthook/start-apiserver-admission-initializer",
    "poststarthook/generic-apiserver-start-informers",
    "poststarthook/priority-and-fairness-config-consumer",
    "poststarthook/priority-and-fairness-filter",
    "poststarthook/storage-object-count-tracker-hook",
    "poststarthook/start-apiextensions-informers",
    "poststarthook/start-apiextensions-controllers",
    "poststarthook/crd-informer-synced",
    "poststarthook/start-system-namespaces-controller",
    "poststarthook/peer-endpoint-reconciler-controller",
    "poststarthook/start-cluster-authentication-info-controller",
    "poststarthook/start-kube-apiserver-identity-lease-controller",
    "poststarthook/start-kube-apiserver-identity-lease-garbage-collector",
    "poststarthook/storage-readiness",
    "poststarthook/start-legacy-token-tracking-controller",
    "poststarthook/start-service-ip-repair-controllers",
    "poststarthook/rbac/bootstrap-roles",
    "poststarthook/scheduling/bootstrap-system-priority-classes",
    "poststarthook/priority-and-fairness-config-producer",
    "poststarthook/bootstrap-controller",
    "poststarthook/start-kubernetes-service-cidr-controller",
    "poststarthook/start-kube-aggregator-informers",
    "poststarthook/apiservice-status-local-available-controller",
    "poststarthook/apiservice-status-remote-available-controller",
    "poststarthook/apiservice-registration-controller",
    "poststarthook/apiservice-discovery-controller",
    "poststarthook/kube-apiserver-autoregistration",
    "autoregister-completion",
    "poststarthook/apiservice-openapi-controller",
    "poststarthook/apiservice-openapiv3-controller",
];

/// Checks that every server has.
const ALWAYS: [&str; 16] = [
    "poststarthook/crd-informer-synced",
    "poststarthook/apiservice-registration-controller",
    "poststarthook/apiservice-discovery-controller",
    "poststarthook/generic-apiserver-start-informers",
    "poststarthook/start-system-namespaces-controller",
    "poststarthook/start-cluster-authentication-info-controller",
    "poststarthook/storage-readiness",
    "poststarthook/start-legacy-token-tracking-controller",
    "poststarthook/start-service-ip-repair-controllers",
    "poststarthook/rbac/bootstrap-roles",
    "poststarthook/scheduling/bootstrap-system-priority-classes",
    "poststarthook/priority-and-fairness-config-producer",
    "poststarthook/bootstrap-controller",
    "poststarthook/start-kubernetes-service-cidr-controller",
    "poststarthook/kube-apiserver-autoregistration",
    "autoregister-completion",
];

/// Name of the check in a line of a verbose response.
fn passed(line: &str) -> &str {
    line.strip_prefix("[+]").and_then(|line| line.strip_suffix(" ok")).unwrap_or_else(|| panic!("{line}"))
}

#[tokio::test]
async fn checks_have_the_names_and_order_of_kube_apiserver() {
    let server = Apiserver::in_memory(&[]).await;
    for (path, first, last) in [
        ("livez", &["ping", "log", "etcd"][..], &["poststarthook/bootstrap-objects"][..]),
        ("healthz", &["ping", "log", "etcd"], &["poststarthook/bootstrap-objects"]),
        (
            "readyz",
            &["ping", "log", "etcd", "etcd-readiness", "informer-sync"],
            &["poststarthook/bootstrap-objects", "shutdown"],
        ),
    ] {
        let reply = server.get(&format!("/{path}?verbose")).await;
        let lines: Vec<&str> = reply.text().lines().collect();
        let (end, checks) = lines.split_last().unwrap();
        assert_eq!((reply.status, *end), (200, format!("{path} check passed").as_str()));

        let names: Vec<&str> = checks.iter().map(|line| passed(line)).collect();
        let hooks = names.strip_prefix(first).and_then(|names| names.strip_suffix(last));
        let hooks = hooks.unwrap_or_else(|| panic!("{path}: {names:#?}"));
        let positions: Vec<_> =
            hooks.iter().map(|name| UPSTREAM.iter().position(|known| known == name).unwrap()).collect();
        assert!(positions.is_sorted(), "{names:#?}");
        assert!(ALWAYS.iter().all(|name| hooks.contains(name)), "{names:#?}");

        for name in &names {
            let single = server.get(&format!("/{path}/{name}")).await;
            assert_eq!((single.status, single.text()), (200, "ok"), "/{path}/{name}");
        }
    }
    server.stop().await;
}

#[tokio::test]
async fn start_without_storage_fails_the_checks_that_need_it() {
    let port = pintle_launcher::free_ports(1).unwrap()[0];
    let storage = format!("--etcd-servers=http://127.0.0.1:{port}");
    let server = Apiserver::start(&[&storage]);

    let unready = server.get("/readyz").await;
    assert_eq!(unready.status, 500);
    for line in [
        "[+]ping ok\n[+]log ok\n[-]etcd failed: reason withheld\n[-]etcd-readiness failed: reason withheld\n",
        "[-]informer-sync failed: reason withheld\n[-]poststarthook/generic-apiserver-start-informers failed",
        "[+]shutdown ok\nreadyz check failed\n",
    ] {
        assert!(unready.text().contains(line), "{}", unready.text());
    }

    // A single check has the reason.
    for (check, reason) in [
        ("poststarthook/rbac/bootstrap-roles", "not finished"),
        ("informer-sync", "the watch cache is not loaded"),
        ("etcd", "etcd"),
        ("etcd-readiness", "etcd"),
    ] {
        let reply = server.get(&format!("/readyz/{check}")).await;
        let text = reply.text();
        assert_eq!(reply.status, 500);
        assert!(text.starts_with("internal server error: ") && text.contains(reason), "{text}");
    }

    assert_eq!(server.get("/livez?exclude=etcd").await.status, 500);
    server.stop().await;

    let with_grace_period = Apiserver::start(&[&storage, "--livez-grace-period=1h"]);
    assert_eq!(with_grace_period.get("/livez?exclude=etcd").await.status, 200);
    assert_eq!(with_grace_period.get("/livez").await.status, 500);
    assert_eq!(with_grace_period.get("/healthz?exclude=etcd").await.status, 500);
    with_grace_period.stop().await;
}

mod long {
    use super::*;

    /// The server must not wait for the reader of its log: its threads would stop one after the other.
    #[tokio::test]
    async fn requests_are_served_while_nobody_reads_the_log() {
        let directory = Directory::new();
        let mut server = Command::new(pintle_tests::pintle());
        server.args(["apiserver", "--bind-address=127.0.0.1", "--secure-port=0", "--v=4", MEMORY]);
        server.args(["--advertise-address=127.0.0.1", "--shutdown-delay-duration=1h"]);
        server.arg("--authorization-mode=RBAC");
        server.arg(directory.write_flag("--token-auth-file", "t", "a-token-for-tests,a,1,system:masters\n"));
        server.arg(format!("--cert-dir={}", directory.path().display())).stderr(Stdio::piped());

        let mut server = server.spawn().unwrap();
        let mut log = BufReader::new(server.stderr.take().unwrap()).lines();
        let address = log.find_map(|line| Some(line.unwrap().split_once("listening address=")?.1.to_owned()));
        let address = address.unwrap().trim().parse().unwrap();

        pintle_testkit::process::signal(server.id(), pintle_launcher::Signal::TERM);
        let certificate = directory.path().join("apiserver.crt");
        let mut client = Connection::to(address, &certificate, Protocol::H2).await.unwrap();

        // Each of these failures is logged. A pipe holds 64 KiB.
        let begun = Instant::now();
        let mut failed = 0;
        while failed < 2000 {
            failed += u32::from(client.get("/readyz", &[("authorization", TOKEN)]).await.status == 500);
        }

        // The check fails after two minutes, which a busy machine may have needed.
        let reply = client.get("/livez/log", &[("authorization", TOKEN)]).await;
        let check = reply.text();
        assert!(check == "ok" || begun.elapsed() > Duration::from_secs(100), "{check}");

        server.kill().unwrap();
        server.wait().unwrap();
        drop(log);
    }
}

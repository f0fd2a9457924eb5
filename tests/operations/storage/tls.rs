//! TLS files with http URLs, and TLS on Unix sockets.

use crate::support::start_members;
use pintle_tests::member::{Plan, ctl};
use pintle_tests::{Directory, issue, issue_clients};

/// As in etcd, TLS files are ignored for http URLs, and the log says so.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn tls_files_are_ignored_for_http_urls() {
    let directory = Directory::new();
    issue(directory.path(), &["server"]);
    let flag = |name: &str, file: &str| format!("--{name}={}", directory.path().join(file).display());
    let plan = Plan::new(3, "certificates");
    let mut members = start_members(&plan, &directory).await;

    let flags = [
        "--initial-cluster",
        &plan.initial_cluster(),
        &flag("peer-cert-file", "server.crt"),
        &flag("peer-key-file", "server.key"),
        &flag("peer-trusted-ca-file", "ca.crt"),
        "--peer-client-cert-auth",
    ];
    members.remove(0).stop().await;
    let restarted = plan.start_with(0, &directory.path().join(Plan::name(0)), &flags);
    plan.healthy().await;

    // The restarted member itself responds, and is not only listed.
    ctl(&["--endpoints", &plan.clients[0], "endpoint", "health"]).await.assert_success();
    let log = restarted.log();
    assert!(log.contains("--peer-client-cert-auth are ignored for this URL"), "{log}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn unixs_socket_admits_only_the_allowed_clients() {
    let directory = Directory::new();
    issue_clients(directory.path(), &[("client", "client", "users"), ("other", "other", "users")]);
    std::fs::rename(directory.path().join("ca.crt"), directory.path().join("client-ca.crt")).unwrap();
    issue(directory.path(), &["server"]);

    let flag = |name: &str, file: &str| format!("--{name}={}", directory.path().join(file).display());
    let socket = format!("unixs://{}/127.0.0.1:2379", directory.path().display());
    let plan = Plan::new(1, "socket");
    let flags = [
        "--listen-client-urls",
        &socket,
        "--client-cert-allowed-cn=client",
        &flag("cert-file", "server.crt"),
        &flag("key-file", "server.key"),
        &flag("trusted-ca-file", "client-ca.crt"),
    ];
    let _member = plan.start_with(0, &directory.path().join("data"), &flags);
    plan.healthy().await;

    let put_as = async |name: &str, timeout: &str| {
        let certificate = flag("cert", &format!("{name}.crt"));
        let key = flag("key", &format!("{name}.key"));
        let ca = flag("cacert", "ca.crt");
        ctl(&["--endpoints", &socket, "--command-timeout", timeout, &ca, &certificate, &key, "put", "a", "b"])
            .await
    };
    put_as("client", "45s").await.assert_success();
    assert_eq!(put_as("other", "1s").await.code, Some(1));
}

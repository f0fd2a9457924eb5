//! TLS files with http URLs, and TLS on Unix sockets.

use pintle_tests::member::{Plan, ctl, good};
use pintle_tests::{Directory, issue, issue_clients};

/// As in etcd, TLS files are ignored for http URLs, and the log says so.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn tls_files_are_ignored_for_http_urls() {
    let directory = Directory::new();
    issue(directory.path(), &["server"]);
    let file = |name: &str| directory.path().join(name).display().to_string();
    let plan = Plan::new(3, "certificates");
    let path = |index: usize| directory.path().join(index.to_string());
    let mut members: Vec<_> = (0..3).map(|index| plan.start(index, &path(index))).collect();
    plan.healthy().await;
    let initial = plan.initial_cluster();
    let certificate = file("server.crt");
    let key = file("server.key");
    let ca = file("ca.crt");
    let flags = [
        "--initial-cluster",
        &initial,
        "--peer-cert-file",
        &certificate,
        "--peer-key-file",
        &key,
        "--peer-trusted-ca-file",
        &ca,
        "--peer-client-cert-auth",
    ];
    members.remove(0).stop().await;
    let restarted = plan.start_with(0, &path(0), &flags);
    plan.healthy().await;
    // The restarted member itself responds, and is not only listed.
    let one = ["--endpoints", &plan.clients[0], "endpoint", "health"];
    good(ctl(&one).await);
    assert!(
        restarted.log().contains("--peer-client-cert-auth are ignored for this URL"),
        "{}",
        restarted.log()
    );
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
        ctl(&[
            "--endpoints",
            &socket,
            "--command-timeout",
            timeout,
            &flag("cacert", "ca.crt"),
            &certificate,
            &key,
            "put",
            "a",
            "b",
        ])
        .await
    };
    good(put_as("client", "45s").await);
    assert_eq!(put_as("other", "1s").await.code, Some(1));
}

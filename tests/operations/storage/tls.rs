//! TLS files with http URLs.

use pintle_tests::member::{Plan, good};
use pintle_tests::{Directory, issue};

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
    let (initial, certificate, key, ca) =
        (plan.initial_cluster(), file("server.crt"), file("server.key"), file("ca.crt"));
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
    good(pintle_tests::member::ctl(&one).await);
    assert!(
        restarted.log().contains("--peer-client-cert-auth are ignored for this URL"),
        "{}",
        restarted.log()
    );
}

//! What an API server reports at its default level of logging.

use pintle_tests::{Apiserver, Cluster, Directory, Protocol, pintle, program};
use std::time::Duration;
use tokio::process::Command;

async fn init(directory: &Directory, validity: &str) {
    let mut command = Command::new(pintle());
    command.args(["init", "127.0.0.1", "--validity", validity, &directory.flag("--directory", "cluster")]);
    program::run(command, "", Duration::from_secs(120)).await.assert_success();
}

/// No connection uses this certificate, so nothing else would load it again.
#[tokio::test]
async fn expiring_certificate_is_announced_until_it_is_renewed() {
    let directory = Directory::new();
    init(&directory, "24h").await;
    let certificate = directory.flag("--proxy-client-cert-file", "cluster/pki/scheduler.crt");
    let key = directory.flag("--proxy-client-key-file", "cluster/pki/scheduler.key");
    let mut api = Cluster::start_with(&["--embedded-storage=memory", &certificate, &key]).await;

    let days_left = async |api: &mut Cluster| {
        let metrics = api.send("GET", "/metrics", "").await;
        let samples = metrics.text().lines().filter(|line| line.contains("scheduler.crt"));
        let ends = samples.map(|line| line.rsplit(' ').next().unwrap().parse::<f64>().unwrap() as i64);
        Vec::from_iter(ends.map(|end| (end - jiff::Timestamp::now().as_second() + 43_200) / 86_400))
    };
    assert_eq!(days_left(&mut api).await, [1]);
    api.server.until_logged("a certificate expires soon", 1).await;

    init(&directory, "2400h").await;
    api.server.until_logged("TLS files reloaded", 1).await;
    assert_eq!(days_left(&mut api).await, [100]);
}

#[tokio::test]
async fn changed_range_of_services_is_reported() {
    let directory = Directory::new();
    let storage = directory.flag("--embedded-storage", "data");
    let api = Cluster::start_with(&[&storage, "--service-cluster-ip-range=10.96.0.0/16"]).await;
    assert!(!api.server.log().contains("stays in force"));
    api.server.stop().await;

    let api = Cluster::start_with(&[&storage, "--service-cluster-ip-range=10.200.0.0/16"]).await;
    api.server.until_logged("stays in force", 1).await;
}

#[tokio::test]
async fn reason_of_a_401_is_logged_once_and_without_the_token() {
    let server = Apiserver::in_memory(&["--enable-bootstrap-token-auth"]).await;
    for _ in 0..20 {
        let mut connection = server.connect(Protocol::H2).await;
        assert_eq!(connection.get("/api", &[("authorization", "Bearer wrong-but-secret")]).await.status, 401);
    }

    server.until_logged("credential rejected", 1).await;
    let log = server.log();
    let warnings = log.lines().filter(|line| line.contains("WARN") && line.contains("credential rejected"));
    assert!((1..10).contains(&warnings.count()) && !log.contains("wrong-but-secret"), "{log}");
}

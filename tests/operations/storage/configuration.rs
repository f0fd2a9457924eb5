//! Flags and environment variables of etcd, also those for automatic compaction.

use crate::support::{json_output, put, run, start_members};
use pintle_storage::{Error, KeyRange, RangeRequest, Revision, Storage};
use pintle_testkit::eventually;
use pintle_testkit::process::Process;
use pintle_tests::member::{Plan, start_single};
use pintle_tests::{Directory, issue, pintle};
use serde_json::json;
use std::process::Command;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

/// Time limit for the compaction of history that is older than a second.
const COMPACTED_MAX: Duration = Duration::from_secs(60);

/// Without the variables that `member add` prints, the new member would start its own cluster.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn member_joins_with_the_environment_that_member_add_prints() {
    let directory = Directory::new();
    let all = Plan::new(3, "variables");
    let mut first = all.clone();
    first.peers.truncate(2);
    first.clients.truncate(2);
    let _members = start_members(&first, &directory).await;

    let output = first
        .reconfigure(&format!("member add member-2 --peer-urls {}", all.peers[2]))
        .await
        .assert_success();
    let variables = output.lines().filter(|line| line.starts_with("ETCD_")).map(|line| {
        let (name, value) = line.split_once('=').unwrap();
        (name.to_owned(), value.trim_matches('"').to_owned())
    });

    let mut command = Command::new(pintle());
    command.arg("storage").envs(variables);
    command.env("ETCD_DATA_DIR", directory.path().join("2")).env("ETCD_LISTEN_PEER_URLS", &all.peers[2]);
    command.env("ETCD_LISTEN_CLIENT_URLS", &all.clients[2]).env("ETCD_NONSENSE", "hidden");
    command.env("ETCD_ADVERTISE_CLIENT_URLS", &all.clients[2]).env("ETCD_DISCOVERY_PASSWORD", "hidden");
    let joined = Process::spawn(command, directory.path().join("2.log"));

    all.healthy().await;
    let members = all.ctl("member list").await.assert_success();
    assert_eq!(members.matches(", started, ").count(), 3, "{members}");

    let log = joined.log();
    assert!(log.contains("ETCD_INITIAL_CLUSTER_STATE"), "{log}");
    assert!(log.contains("no flag has their name: ETCD_NONSENSE"), "{log}");
    assert!(!log.contains("hidden"), "{log}");
}

/// Flags of the manifest that kubeadm writes, with its certificates. HyperShift also serves metrics over TLS.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn member_starts_with_the_flags_of_kubeadm() {
    let directory = Directory::new();
    issue(directory.path(), &["server", "client"]);
    let file = |name: &str| directory.path().join(name).display().to_string();
    let plan = Plan::new(2, "etcd-cluster");
    let secure = |url: &str| url.replace("http://", "https://");
    let client = secure(&plan.clients[0]);
    let peer = secure(&plan.peers[0]);
    let metrics = secure(&plan.clients[1]);

    let mut command = Command::new(pintle());
    command.arg("storage").args([
        format!("--advertise-client-urls={client}"),
        format!("--cert-file={}", file("server.crt")),
        "--client-cert-auth=true".to_owned(),
        format!("--data-dir={}", file("data")),
        "--feature-gates=InitialCorruptCheck=true".to_owned(),
        "--experimental-initial-corrupt-check=true".to_owned(),
        "--experimental-watch-progress-notify-interval=5s".to_owned(),
        format!("--initial-advertise-peer-urls={peer}"),
        format!("--initial-cluster=node={peer}"),
        format!("--key-file={}", file("server.key")),
        format!("--listen-client-urls={client}"),
        format!("--listen-metrics-urls=http://127.0.0.1:0,{metrics}"),
        format!("--listen-peer-urls={peer}"),
        "--name=node".to_owned(),
        format!("--peer-cert-file={}", file("server.crt")),
        "--peer-client-cert-auth=true".to_owned(),
        format!("--peer-key-file={}", file("server.key")),
        format!("--peer-trusted-ca-file={}", file("ca.crt")),
        "--snapshot-count=10000".to_owned(),
        "--quota-backend-bytes=8589934592".to_owned(),
        "--cipher-suites=TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256,TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384"
            .to_owned(),
        "--tls-min-version=TLS1.2".to_owned(),
        format!("--trusted-ca-file={}", file("ca.crt")),
    ]);
    let member = Process::spawn(command, directory.path().join("member.log"));

    let ca = file("ca.crt");
    let certificate = file("client.crt");
    let key = file("client.key");
    let health = ["ctl", "--endpoints", &client, "--cacert", &ca, "--cert", &certificate, "--key", &key];
    eventually!(run(pintle(), &[&health[..], &["endpoint", "health"]].concat()).await.code == Some(0)).await;
    assert!(member.log().contains("--snapshot-count is accepted but has no effect"), "{}", member.log());

    let curl =
        ["--silent", "--insecure", &format!("{metrics}/metrics"), "--cert", &certificate, "--key", &key];
    assert!(run("curl", &curl).await.assert_success().contains("etcd_server_has_leader"));
    assert_ne!(run("curl", &curl[..3]).await.code, Some(0), "a client certificate is required");
}

#[tokio::test]
async fn unsupported_flags_fail_before_the_data_directory_is_created() {
    let directory = Directory::new();
    let data = directory.path().join("data");
    let data_flag = format!("--data-dir={}", data.display());
    let cases = [
        ("--auto-tls", "certificates are not generated"),
        ("--discovery-srv=example.com", "would bootstrap a separate cluster"),
        ("--wal-dir=/wal", "the Raft log is in the directory `log`"),
        ("--no-such-flag", "unknown flag: --no-such-flag"),
        ("--heartbeat-interval=soon", "invalid value 'soon'"),
        ("--auto-compaction-retention=soon", "--auto-compaction-retention=soon"),
        (
            "--initial-cluster=default=http://localhost:2380,b=http://localhost:2380",
            "names http://localhost:2380 twice, for b and default",
        ),
        ("--initial-cluster=default=http://localhost:2380,b=http://localhost", "missing port"),
    ];

    for (flag, part) in cases {
        run(pintle(), &["storage", &data_flag, flag]).await.assert_failure(part);
        assert!(!data.exists(), "{flag}");
    }
}

/// Variables for an etcd must not configure the members of `pintle dev`, which get all their settings as
/// flags.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn flags_take_precedence_over_the_environment() {
    let directory = Directory::new();
    let (plan, member) = start_single(&directory).await;
    member.stop().await;

    let mut command = Command::new(pintle());
    command.env("ETCD_NAME", "other").env("ETCD_INITIAL_CLUSTER_TOKEN", plan.token());
    command.args(["storage", "--name", "member-0", "--data-dir"]).arg(directory.path().join("first"));
    command.args(["--listen-peer-urls", &plan.peers[0], "--initial-advertise-peer-urls", &plan.peers[0]]);
    command.args(["--listen-client-urls", &plan.clients[0], "--advertise-client-urls", &plan.clients[0]]);
    let member = Process::spawn(command, directory.path().join("again.log"));

    plan.healthy().await;
    assert!(plan.ctl("member list").await.assert_success().contains("member-0"));
    assert!(member.log().contains("sets the same flags: ETCD_NAME"), "{}", member.log());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn configuration_file_with_all_sections_is_accepted() {
    let directory = Directory::new();
    let plan = Plan::new(1, "file");
    let http_only = Plan::new(1, "file");
    let settings = json!({
        "data-dir": directory.path().join("data"),
        "disk-reserve-bytes": 0,
        "listen-client-urls": plan.clients[0],
        "listen-client-http-urls": http_only.clients[0],
        "advertise-client-urls": plan.clients[0],
        "listen-peer-urls": plan.peers[0],
        "initial-advertise-peer-urls": plan.peers[0],
        "experimental-initial-corrupt-check": true,
        "experimental-watch-progress-notify-interval": 5_000_000_000_u64,
        "socket-options": {"reuse-address": true, "reuse-port": true},
        "client-transport-security": {"allowed-cn": null, "skip-client-san-verification": false},
        "discovery-config": {"token": "", "client": {"endpoints": [], "auth": {"username": ""}}},
    });

    let file = directory.write("config", &settings.to_string());
    let mut command = Command::new(pintle());
    command.args(["storage", "--config-file"]).arg(&file);
    let _member = Process::spawn(command, directory.path().join("log"));
    plan.healthy().await;

    let mut socket = TcpStream::connect(http_only.clients[0].trim_start_matches("http://")).await.unwrap();
    socket.write_all(b"GET /version HTTP/1.0\r\n\r\n").await.unwrap();
    let mut response = String::new();
    socket.read_to_string(&mut response).await.unwrap();
    assert!(response.contains("etcdserver"), "{response}");
    assert_eq!(http_only.ctl("put key value").await.code, Some(1));
}

/// Tools for defragmentation divide by it.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn status_has_a_quota_by_default() {
    let directory = Directory::new();
    let (plan, _member) = start_single(&directory).await;

    let endpoints = json_output(plan.ctl("endpoint status -w json").await);
    let status = &endpoints[0]["Status"];
    assert!(status["dbSizeQuota"].as_u64() > status["dbSize"].as_u64(), "{status}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn history_older_than_the_retention_is_compacted() {
    let directory = Directory::new();
    let plan = Plan::new(1, "compaction");
    let _member = plan.start_with(0, &directory.path().join("data"), &["--auto-compaction-retention=1s"]);
    plan.healthy().await;

    let storage = plan.storage();
    let mut last = Revision::new(0);
    for number in 0..10_u8 {
        last = storage.txn(put("key", vec![number])).await.unwrap().revision;
    }

    let mut request = RangeRequest::new(KeyRange::all());
    request.revision = Some(Revision::new(last.get() - 1));
    eventually!(
        within = COMPACTED_MAX,
        matches!(storage.range(request.clone()).await, Err(Error::Compacted { .. }))
    )
    .await;

    request.revision = None;
    assert_eq!(storage.range(request).await.unwrap().kvs.len(), 1, "the last revision stays");
}

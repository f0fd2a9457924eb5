//! TLS files with http URLs, TLS on Unix sockets, and revocation lists.

use crate::support::{get, start_members};
use http_body_util::BodyExt;
use pintle_testkit::eventually;
use pintle_tests::member::{Plan, ctl};
use pintle_tests::{Connection, Directory, Protocol, issue, issue_clients, request, revoke};
use std::net::SocketAddr;
use std::time::Duration;
use tokio::time::timeout;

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

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn revoked_certificate_loses_its_streams_and_both_ports() {
    let directory = Directory::new();
    let pki = directory.path();
    issue(pki, &["server", "alice", "bob"]);
    revoke(pki, "ca", &[]).await.assert_success();

    let mut plan = Plan::new(1, "revocation");
    plan.clients[0] = plan.clients[0].replace("http:", "https:");
    plan.peers[0] = plan.peers[0].replace("http:", "https:");
    let flags = [
        ("--cert-file", "server.crt"),
        ("--key-file", "server.key"),
        ("--trusted-ca-file", "ca.crt"),
        ("--client-crl-file", "crl.pem"),
        ("--peer-cert-file", "server.crt"),
        ("--peer-key-file", "server.key"),
        ("--peer-trusted-ca-file", "ca.crt"),
        ("--peer-crl-file", "crl.pem"),
    ];
    let flags = flags.map(|(flag, file)| directory.flag(flag, file));
    let _member = plan.start_with(0, &pki.join("data"), &flags.each_ref().map(String::as_str));

    // In TLS 1.3, a client learns only with its first request that it was rejected.
    let connect = async |url: &str, name: &str| {
        let address: SocketAddr = url.trim_start_matches("https://").parse().unwrap();
        let certificate = pki.join(format!("{name}.crt"));
        let trusted = pki.join("ca.crt");
        let mut client =
            Connection::with_certificate(address, &trusted, &certificate, Protocol::H2).await.ok()?;
        client.send(request("GET", "/version", &[], "")).await.ok()?;
        Some(client)
    };
    let urls = [&plan.clients[0], &plan.peers[0]];
    for url in urls {
        eventually!(connect(url, "alice").await.is_some()).await;
    }
    let mut alice = connect(urls[0], "alice").await.unwrap();
    let mut bob = connect(urls[0], "bob").await.unwrap();
    eventually!(bob.get("/health", &[]).await.status == 200).await;

    // A gRPC message with the WatchCreateRequest for the key "a".
    let create: &'static [u8] = b"\0\0\0\0\x05\x0a\x03\x0a\x01a";
    let watch = request("POST", "/etcdserverpb.Watch/Watch", &[("content-type", "application/grpc")], create);
    let mut events = alice.open(watch).await.unwrap().into_body();
    assert!(events.frame().await.unwrap().unwrap().is_data());

    revoke(pki, "ca", &["alice"]).await.assert_success();
    assert!(timeout(Duration::from_secs(60), events.collect()).await.unwrap().is_err());
    for url in urls {
        eventually!(connect(url, "alice").await.is_none()).await;
        assert!(connect(url, "bob").await.is_some(), "{url}");
    }

    let revoked = format!("pintle_crl_revoked_certificates{{file=\"{}/crl.pem\"}} 1", pki.display());
    eventually!(bob.get("/metrics", &[]).await.text().contains(&revoked)).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn member_with_a_revoked_certificate_gets_no_entries() {
    let directory = Directory::new();
    let pki = directory.path();
    issue(pki, &["member-0", "member-1", "member-2"]);
    revoke(pki, "ca", &[]).await.assert_success();

    let mut plan = Plan::new(3, "revoked-member");
    plan.peers = plan.peers.iter().map(|url| url.replace("http:", "https:")).collect();
    let start = |index: usize| {
        let name = Plan::name(index);
        let flags = [
            format!("--initial-cluster={}", plan.initial_cluster()),
            directory.flag("--peer-cert-file", &format!("{name}.crt")),
            directory.flag("--peer-key-file", &format!("{name}.key")),
            directory.flag("--peer-trusted-ca-file", "ca.crt"),
            directory.flag("--peer-crl-file", "crl.pem"),
        ];
        plan.start_with(index, &pki.join(name), &flags.each_ref().map(String::as_str))
    };
    let _members = [0, 1, 2].map(start);
    plan.healthy().await;

    revoke(pki, "ca", &["member-2"]).await.assert_success();
    let revoked = format!("pintle_crl_revoked_certificates{{file=\"{}/crl.pem\"}} 1", pki.display());
    for url in &plan.clients[..2] {
        eventually!(get(url, "/metrics").await.text().contains(&revoked)).await;
    }

    let run = async |index: usize, words: &[&str]| {
        ctl(&[&["--endpoints", &plan.clients[index]], words].concat()).await
    };
    eventually!(run(0, &["put", "key", "confidential"]).await.code == Some(0)).await;
    eventually!(run(1, &["get", "key"]).await.stdout.contains("confidential")).await;
    assert_eq!(run(2, &["get", "key", "--consistency=s"]).await.assert_success(), "");
}

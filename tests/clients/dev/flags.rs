//! `--load`, `--reset`, `--kubeconfig`, `--audit`, `--front-proxy`, and the flags after `--`.

use pintle_testkit::eventually;
use pintle_tests::program::{self, ProgramOutput};
use pintle_tests::{Directory, Identity, Protocol, Server, pintle};
use std::sync::Arc;
use std::time::Duration;

const MANIFESTS: &str = include_str!("../../../crates/testing/tests/manifests.yaml");
const FOO: &str = "/apis/example.com/v1/namespaces/shop/foos/foo";

async fn status(server: &Server, path: &str) -> u16 {
    server.connect(Identity::Admin, Protocol::H2).await.get(path, &[]).await.status
}

async fn run(directory: &Directory, flags: &[&str]) -> ProgramOutput {
    let mut command = tokio::process::Command::new(pintle());
    command.args(["dev", "--port=0", "--data-dir"]).arg(directory.path()).args(flags);
    program::run(command, "", Duration::from_secs(60)).await
}

#[tokio::test]
async fn loaded_objects_stay_until_a_reset_with_valid_flags() {
    let directory = Arc::new(Directory::new());
    let input = Directory::new();
    input.write("all.yaml", MANIFESTS);
    input.write("README.md", "not: [a manifest");
    let load = format!("--load={}", input.path().display());

    for _ in 0..2 {
        let server = Server::start_with(Arc::clone(&directory), &[&load]);
        assert_eq!(status(&server, FOO).await, 200);
        assert_eq!(status(&server, "/api/v1/namespaces/shop/pods/web").await, 200);
        server.stop().await;
    }

    run(&directory, &["--reset", "--load=missing"]).await.assert_failure("missing: No such file");
    run(&directory, &["--reset", "--", "--authorization-mode=Any"])
        .await
        .assert_failure("is not a valid mode");

    for (flags, expected) in [(&[][..], 200), (&["--reset"], 404)] {
        let server = Server::start_with(Arc::clone(&directory), flags);
        assert_eq!(status(&server, FOO).await, expected);
        server.stop().await;
    }
    assert!(run(&directory, &["--help"]).await.assert_success().contains("--reset"));
}

#[tokio::test]
async fn manifest_that_the_server_rejects_ends_the_start_with_its_place() {
    let directory = Directory::new();
    let manifests = "---\n{apiVersion: v1, kind: ConfigMap, metadata: {name: A}}\n\
                     ---\n{apiVersion: a.io/v1, kind: A, metadata: {name: a}}";
    let file = directory.write("a.yaml", manifests);

    let ended = run(&directory, &["--in-memory", &format!("--load={}", file.display())]).await;
    ended.assert_failure(r#"a.yaml:1: ConfigMap "A": ConfigMap "A" is invalid"#);
    ended.assert_failure(r#"a.yaml:3: A "a": a.io/v1 has no such kind"#);
}

#[tokio::test]
async fn kubeconfig_flag_replaces_only_its_own_file() {
    let directory = Arc::new(Directory::new());
    let home = Directory::new();
    let foreign = home.write("config", "kind: Config\n");
    let ended = run(&directory, &[&format!("--kubeconfig={}", foreign.display())]).await;
    ended.assert_failure("was not written by `pintle dev`");
    assert_eq!(std::fs::read_to_string(foreign).unwrap(), "kind: Config\n");

    let own = home.path().join("new/config");
    let kubeconfig = format!("--kubeconfig={}", own.display());
    for _ in 0..2 {
        let server = Server::start_with(Arc::clone(&directory), &["--in-memory", &kubeconfig]);
        assert!(std::fs::read_to_string(&own).unwrap().contains(&server.address.to_string()));
        server.stop().await;
    }
}

#[tokio::test]
async fn flags_after_the_dashes_replace_those_of_the_development_server() {
    let flags =
        ["--in-memory", "--no-controllers", "--", "--authorization-mode=AlwaysAllow", "--watch-cache"];
    let server = Server::start_with(Arc::new(Directory::new()), &flags);

    // Anonymous requests are only off if AlwaysAllow is the single mode.
    let anonymous = server.connect(Identity::Anonymous, Protocol::H2).await.get("/version", &[]).await;
    assert_eq!(anonymous.status, 401);
    eventually!(server.log().contains("--watch-cache has no effect")).await;
}

#[tokio::test]
async fn audit_records_the_bodies_of_writes_except_secrets() {
    let directory = Arc::new(Directory::new());
    let server = Server::start_with(Arc::clone(&directory), &["--in-memory", "--no-controllers", "--audit"]);
    let mut admin = server.connect(Identity::Admin, Protocol::H2).await;
    let log = || std::fs::read_to_string(directory.path().join("audit.log")).unwrap_or_default();

    let secret = r#"{"metadata":{"name":"recipe"},"stringData":{"spice":"saffron"}}"#;
    let account = r#"{"metadata":{"name":"cook","labels":{"soup":"leek"}}}"#;
    assert_eq!(admin.post("/api/v1/namespaces/default/secrets", secret).await.status, 201);
    assert_eq!(admin.post("/api/v1/namespaces/default/serviceaccounts", account).await.status, 201);

    eventually!(log().contains("recipe") && log().contains("leek")).await;
    assert!(!log().contains("spice"), "{}", log());
}

#[tokio::test]
async fn front_proxy_can_be_turned_off() {
    let flags = ["--in-memory", "--no-controllers", "--front-proxy=false"];
    let server = Server::start_with(Arc::new(Directory::new()), &flags);

    let path = "/api/v1/namespaces/kube-system/configmaps/extension-apiserver-authentication";
    let trust = server.connect(Identity::Admin, Protocol::H2).await.get(path, &[]).await;

    assert!(trust.text().contains("client-ca-file"), "{}", trust.text());
    assert!(!trust.text().contains("requestheader"), "{}", trust.text());
}

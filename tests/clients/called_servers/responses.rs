//! Denials of admission webhooks arrive, however the server frames them and whichever way leads to it.

use super::{MEMORY, Program, add_webhook, at_url, certificates, denial, has, source};
use crate::languages::python;
use pintle_tests::{Apiserver, Cluster, Directory, program};
use std::time::Duration;
use tokio::process::Command;

/// Time limit for a build, which includes Go's library.
const BUILD_MAX: Duration = Duration::from_secs(600);

/// Calls a webhook once for each name, with a path as envtest writes it. It denies with the path that it gets.
async fn check(webhook: &Program, directory: &Directory, names: &[&str], path: &str) {
    let mut cluster = Cluster::start().await;
    let url = format!("https://127.0.0.1:{}//review/", webhook.port);
    add_webhook(&mut cluster, at_url(&url, directory)).await;

    for name in names {
        let message = denial(&mut cluster, name).await;
        assert!(message.starts_with(&format!("{path}?timeout=")), "{name}: {message}");
    }
}

#[tokio::test]
async fn python_http_server_ends_responses_with_the_connection() {
    if !has("python3") {
        return;
    }
    let directory = certificates();
    let webhook = Program::script("python3", "webhook.py", &[], &directory).await;
    check(&webhook, &directory, &["plain", "gzip", "continue"], "/review").await;
}

#[tokio::test]
async fn flask_redirects_and_streams() {
    let Some(python) = python() else { return };
    let directory = certificates();
    let webhook = Program::script(python, "flask_webhook.py", &[], &directory).await;
    check(&webhook, &directory, &["plain", "streamed"], "/review/").await;
}

#[tokio::test]
async fn node_sends_chunks_hints_and_trailers() {
    if !has("node") {
        return;
    }
    let directory = certificates();
    let webhook = Program::script("node", "webhook.mjs", &[], &directory).await;
    check(&webhook, &directory, &["plain", "hints", "trailer"], "/review").await;
}

#[tokio::test]
async fn node_refuses_streams_and_ends_connections_of_http2() {
    if !has("node") {
        return;
    }
    let directory = certificates();
    let webhook = Program::script("node", "webhook.mjs", &["h2"], &directory).await;
    let names = ["plain", "unprocessed", "refused", "goaway", "hints", "trailer"];
    check(&webhook, &directory, &names, "/review").await;
}

#[tokio::test]
async fn go_is_called_with_http2() {
    let go = std::env::var("GO").unwrap_or_else(|_| "go".to_owned());
    if Command::new(&go).arg("version").output().await.is_err() {
        pintle_tests::skip("install Go, or set GO");
        return;
    }

    let directory = certificates();
    let binary = directory.path().join("webhook");
    let mut build = Command::new(go);
    build.env("CGO_ENABLED", "0").args(["build", "-o"]).arg(&binary).arg(source("webhook.go"));
    let built = program::run(build, "", BUILD_MAX).await;
    assert_eq!(built.code, Some(0), "{}", built.stderr);

    let webhook = Program::start(Command::new(binary), &directory).await;
    let names = ["plain", "goaway", "hints", "gzip", "large-header", "large-body"];
    check(&webhook, &directory, &names, "/review").await;
}

#[tokio::test]
async fn https_proxy_of_the_environment_resolves_the_name_of_a_webhook() {
    if !has("node") {
        return;
    }

    let directory = certificates();
    let webhook = Program::script("node", "webhook.mjs", &[], &directory).await;
    let proxy = Program::script("node", "proxy.mjs", &[], &directory).await;

    let proxy_url = format!("user:p%40ss@127.0.0.1:{}", proxy.port);
    let server =
        Apiserver::ready_with_env(&[MEMORY], &[("HTTPS_PROXY", &proxy_url), ("NO_PROXY", ".svc")]).await;
    let mut cluster = Cluster { client: server.connect(pintle_tests::Protocol::H2).await, server };

    let url = format!("https://webhook.local:{}/a", webhook.port);
    add_webhook(&mut cluster, at_url(&url, &directory)).await;
    assert!(denial(&mut cluster, "plain").await.starts_with("/a?"));
}

//! Format, level and streams of the log, and the lines about slow requests.

use pintle_meta::Value;
use pintle_meta::value::parse;
use pintle_testkit::eventually;
use pintle_tests::member::Plan;
use pintle_tests::program::RunningProgram;
use pintle_tests::{Apiserver, Directory, MEMORY, Protocol, Reply, TOKEN, pintle, request};
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::time::sleep;

/// Part of a line of the level `debug`.
const REJECTED: &str = "resp=401";

async fn put_level(server: &Apiserver, token: &str, method: &str, level: &str) -> Reply {
    let request = request(method, "/debug/flags/v", &[("authorization", token)], level.to_owned());
    server.connect(Protocol::H2).await.send(request).await.unwrap()
}

async fn send_invalid_token(server: &Apiserver) {
    let invalid = [("authorization", "Bearer invalid")];
    assert_eq!(server.connect(Protocol::H2).await.get("/api", &invalid).await.status, 401);
}

/// Waits for a line with all these parts, and returns it.
async fn line_with(server: &Apiserver, parts: &[&str]) -> String {
    let has_all_parts = |line: &&str| parts.iter().all(|part| line.contains(part));
    eventually!(server.log().lines().find(has_all_parts).map(str::to_owned), "no {parts:?} in the log").await
}

#[tokio::test]
async fn level_can_be_changed_while_the_server_runs() {
    let directory = Directory::new();
    let users = "a-token-for-tests,admin,1,system:masters\nuser,user,2\n";
    let users = directory.write_flag("--token-auth-file", "users.csv", users);
    let server = Apiserver::in_memory(&[&users]).await;

    let reply = put_level(&server, TOKEN, "PUT", "0").await;
    assert_eq!((reply.status, reply.text()), (200, "successfully set klog.logging.verbosity to 0\n"));
    assert_eq!(reply.header("content-type"), "text/plain");
    send_invalid_token(&server).await;

    assert_eq!(put_level(&server, TOKEN, "PUT", "4").await.status, 200);
    send_invalid_token(&server).await;
    line_with(&server, &[REJECTED]).await;
    assert_eq!(server.log().matches(REJECTED).count(), 1);

    let reply = put_level(&server, TOKEN, "PUT", "high").await;
    let text = "failed set klog.logging.verbosity high: strconv.ParseInt: parsing \"high\": invalid syntax\n";
    assert_eq!((reply.status, reply.text()), (400, text));
    assert_eq!(put_level(&server, TOKEN, "GET", "").await.status, 406);
    assert_eq!(put_level(&server, "Bearer user", "PUT", "9").await.status, 403);
    assert!(server.get("/debug/flags").await.text().contains("<tr>v<br>"));

    let server = Apiserver::start(&[MEMORY, "--profiling=false"]);
    assert_eq!(put_level(&server, TOKEN, "PUT", "0").await.status, 404);
}

fn assert_json_lines(log: &str) {
    let lines: Vec<Value> = log.lines().map(|line| parse(line.as_bytes()).unwrap()).collect();
    assert!(!lines.is_empty());
    for line in lines {
        let has_all_keys =
            ["timestamp", "level", "message", "target"].iter().all(|key| line.get(key).is_some());
        assert!(has_all_keys, "{line:?}");
    }
}

#[tokio::test]
async fn json_lines_can_be_parsed() {
    let server = Apiserver::in_memory(&["--logging-format=json"]).await;
    assert_json_lines(&server.log());

    let directory = Directory::new();
    let plan = Plan::new(1, "json");
    let flags = ["--initial-cluster", &plan.initial_cluster(), "--log-format=json", "--log-level=debug"];
    let member = plan.start_with(0, &directory.path().join("member"), &flags);
    plan.healthy().await;
    assert_json_lines(&member.log());
}

#[tokio::test]
async fn split_log_writes_information_to_standard_output() {
    let directory = Directory::new();
    let mut command = tokio::process::Command::new(pintle());
    command.args([
        "apiserver",
        MEMORY,
        "--bind-address=127.0.0.1",
        "--secure-port=0",
        "--authorization-mode=RBAC",
    ]);
    command.args(["--advertise-address=127.0.0.1", "--log-text-split-stream", "--log-flush-frequency=100ms"]);
    command.arg("--log-text-info-buffer-size=64Ki").arg(format!("--cert-dir={}", directory.path().display()));
    let mut log = RunningProgram::start(command);
    while !log.line().await.contains("serving address=") {}
}

#[tokio::test]
async fn slow_requests_are_logged_with_their_stages() {
    const CONTINUE: &[u8] = b"HTTP/1.1 100 Continue\r\n\r\n";
    let server = Apiserver::in_memory(&[]).await;
    let body = r#"{"metadata":{"name":"slow"}}"#;
    let head = format!(
        "POST /api/v1/namespaces?fieldValidation=Strict HTTP/1.1\r\nhost: a\r\nauthorization: {TOKEN}\r\n\
         content-type: application/json\r\ncontent-length: {}\r\nconnection: close\r\n\
         expect: 100-continue\r\n\r\n",
        body.len()
    );
    let mut client = server.tls("http/1.1").await;
    client.write_all(head.as_bytes()).await.unwrap();
    client.flush().await.unwrap();

    // The server's clock has started when it asks for the body.
    let mut interim = [0; CONTINUE.len()];
    client.read_exact(&mut interim).await.unwrap();
    assert_eq!(interim, CONTINUE);

    // Longer than the time from which requests are logged.
    sleep(Duration::from_millis(700)).await;
    client.write_all(body.as_bytes()).await.unwrap();
    let mut response = Vec::new();
    client.read_to_end(&mut response).await.unwrap();
    assert!(response.starts_with(b"HTTP/1.1 201"));

    let line = line_with(&server, &["slow request", "POST"]).await;
    for part in ["path=\"/api/v1/namespaces\"", "status=201", "authorization ", "read body ", "storage "] {
        assert!(line.contains(part), "no {part:?} in {line}");
    }
}

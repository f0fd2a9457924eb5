//! The log of requests, `/statusz`, `/flagz` and `/debug/pprof`.

use crate::fixtures::{CONFIG_MAPS, WEBHOOKS, webhook_configuration, webhook_for};
use pintle_testkit::eventually;
use pintle_tests::{Apiserver, Directory, Protocol, Reply, TOKEN};
use serde_json::json;
use tokio::net::TcpListener;

const USER_TOKEN: &str = "Bearer token-of-alice";

/// Starts a server with the administrator, and the user `alice` without rights.
async fn start(directory: &Directory, flags: &[&str]) -> Apiserver {
    let users = "a-token-for-tests,admin,1,system:masters\ntoken-of-alice,alice,2\n";
    let users = directory.write_flag("--token-auth-file", "users.csv", users);
    Apiserver::in_memory(&[&[users.as_str()], flags].concat()).await
}

async fn get(server: &Apiserver, path: &str, token: &str, header: (&str, &str)) -> Reply {
    server.connect(Protocol::H2).await.get(path, &[("authorization", token), header]).await
}

/// Waits for a line that has all these parts.
async fn wait_for_line(server: &Apiserver, parts: &[&str]) {
    eventually!(has_line(server, parts), "no line has {parts:?}").await;
}

fn has_line(server: &Apiserver, parts: &[&str]) -> bool {
    server.log().lines().any(|line| parts.iter().all(|part| line.contains(part)))
}

#[tokio::test]
async fn each_request_has_one_line_and_disabled_pages_are_not_found() {
    let directory = Directory::new();
    let gates = "--feature-gates=ComponentFlagz=false,ComponentStatusz=false";
    let server = start(&directory, &["--v=3", "--profiling=false", gates]).await;

    get(&server, "/api", "Bearer not-a-token", ("user-agent", "stranger/1")).await;
    get(&server, CONFIG_MAPS, USER_TOKEN, ("audit-id", "denied")).await;
    get(&server, &format!("{CONFIG_MAPS}?limit=1"), TOKEN, ("user-agent", "lister/1")).await;
    get(&server, "/a%0Ab", TOKEN, ("user-agent", "say \"hi\"")).await;

    wait_for_line(&server, &["HTTP", "userAgent=\"stranger/1\"", "srcIP=127.0.0.1:", "resp=401"]).await;
    wait_for_line(&server, &["audit-ID=\"denied\"", "user=\"alice\"", "resp=403"]).await;
    wait_for_line(&server, &["verb=\"LIST\"", "configmaps?limit=1\"", "lister/1", "resp=200", "bytes="])
        .await;
    wait_for_line(&server, &[r#"URI="/a\nb""#, r#"userAgent="say \"hi\"""#, "resp=404"]).await;
    let log = server.log();
    assert_eq!(log.matches("userAgent=\"stranger/1\"").count(), 1);
    assert!(!log.contains("not-a-token") && !log.contains("token-of-alice"));

    for path in ["/statusz", "/flagz", "/debug/pprof/", "/debug/pprof/heap"] {
        assert_eq!(server.get(path).await.status, 404, "{path}");
    }
    assert!(!server.get("/").await.text().contains("/statusz"));
}

#[tokio::test]
async fn pages_are_served_to_authorized_users() {
    let directory = Directory::new();
    let server = start(&directory, &["--request-timeout=120s"]).await;
    for path in ["/statusz", "/flagz", "/debug/pprof/", "/debug/pprof/profile"] {
        assert_eq!(get(&server, path, USER_TOKEN, ("accept", "*/*")).await.status, 403, "{path}");
    }

    let paths = "Paths: /flagz /healthz /livez /metrics /readyz /statusz /version\n";
    assert!(server.get("/statusz").await.text().ends_with(paths));
    assert!(server.get("/flagz").await.text().contains("\nrequest-timeout=2m0s\n"));
    assert_eq!(get(&server, "/flagz", TOKEN, ("accept", "application/json")).await.status, 406);

    let media_type = "application/json;g=config.k8s.io;v=v1alpha1;as=Flagz";
    let reply = get(&server, "/flagz", TOKEN, ("accept", media_type)).await;
    assert_eq!(reply.header("content-type"), media_type);
    assert!(reply.header("warning").contains("deprecated"));
    assert_eq!(reply.json().text_at(&["flags", "secure-port"]), "0");

    // A profile is long-running: the timeout of requests does not end it.
    let profile = server.get("/debug/pprof/profile?seconds=1&timeout=1ms").await;
    assert_eq!(profile.status, 200);
    assert!(profile.body.starts_with(b"\x1f\x8b"));
}

/// Sum of the durations of creates of ConfigMaps in a histogram.
fn create_seconds(metrics: &str, histogram: &str) -> f64 {
    let name = format!("{histogram}_sum{{");
    let parts = [name.as_str(), "resource=\"configmaps\"", "verb=\"POST\""];
    let lines = metrics.lines().filter(|line| parts.iter().all(|part| line.contains(part)));
    lines.map(|line| line.rsplit_once(' ').unwrap().1.parse::<f64>().unwrap()).sum()
}

#[tokio::test]
async fn slow_webhook_is_named_in_the_log_and_left_out_of_the_sli() {
    let directory = Directory::new();
    let server = start(&directory, &["--webhook-circuit-breaker=false"]).await;
    let silent = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let client = json!({"url": format!("https://{}/", silent.local_addr().unwrap())});
    let settings = json!({
        "name": "silent.example.com", "clientConfig": client, "timeoutSeconds": 1, "failurePolicy": "Ignore",
    });
    server.create(WEBHOOKS, &webhook_configuration("a", webhook_for("configmaps", &settings))).await;

    let line =
        ["slow request", "user=\"admin\"", "address=127.0.0.1:", "slowest_webhook=\"silent.example.com\""];
    eventually!({
        server.post(CONFIG_MAPS, r#"{"metadata":{"generateName":"a-"}}"#).await;

        let metrics = server.get("/metrics").await;
        let total = create_seconds(metrics.text(), "apiserver_request_duration_seconds");
        let sli = create_seconds(metrics.text(), "apiserver_request_sli_duration_seconds");
        let is_reported = has_line(&server, &line) && sli > 0.0 && total - sli > 0.5;
        if is_reported { Ok(()) } else { Err(format!("{total} s, SLI {sli} s")) }
    })
    .await;
}

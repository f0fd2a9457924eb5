//! Webhooks decide again when their cached response has expired, and no more often.

use super::{Cluster, END_MAX, SECRETS, TestServer, Watch, config, grant};
use futures_util::future::join_all;
use pintle_config::{
    AuthorizationMode, AuthorizationWebhookConfig, Config, Egress, EgressSelector, FailurePolicy,
    TokenWebhookConfig,
};
use serde_json::{Value as Json, json};
use std::cell::{Cell, RefCell};
use std::path::PathBuf;
use std::time::Duration;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader, DuplexStream, duplex};
use tokio::time::sleep;
use tokio_util::task::TaskTracker;

const TTL: Duration = Duration::from_secs(30);
/// Time in which the calls are counted, in lifetimes of the cache.
const LIFETIMES: u32 = 4;
const WATCHES: usize = 20;

thread_local! {
    /// `status` of the webhook's responses. Anything but an object is an invalid response.
    static STATUS: RefCell<Json> = const { RefCell::new(Json::Null) };
    static CALLS: Cell<u32> = const { Cell::new(0) };
}

/// Lets the server reach the webhook, which runs on the thread of the test. Returns its kubeconfig file.
fn connect_webhook(config: &mut Config) -> PathBuf {
    config.egress = EgressSelector::all(Egress::InProcess(|_| {
        let (client, server) = duplex(1 << 16);
        TaskTracker::new().spawn(serve(server));
        Box::pin(async { Ok(client) })
    }));

    let kubeconfig = json!({
        "apiVersion": "v1", "kind": "Config", "current-context": "c",
        "contexts": [{"name": "c", "context": {"cluster": "a"}}],
        "clusters": [{"name": "a", "cluster": {"server": "http://webhook.invalid/review"}}],
    });
    let path = config.tls.key.with_file_name("webhook.json");
    std::fs::write(&path, kubeconfig.to_string()).unwrap();
    path
}

/// Responds to one request over HTTP/1.1. That takes a while, so that checks overlap.
async fn serve(stream: DuplexStream) -> std::io::Result<()> {
    let mut stream = BufReader::new(stream);
    let mut length = 0;
    let mut line = String::new();
    while stream.read_line(&mut line).await? > "\r\n".len() {
        if let Some(value) = line.to_lowercase().strip_prefix("content-length:") {
            length = value.trim().parse().unwrap();
        }
        line.clear();
    }
    stream.read_exact(&mut vec![0; length]).await?;

    CALLS.set(CALLS.get() + 1);
    sleep(Duration::from_millis(100)).await;
    let body = STATUS.with_borrow(|status| json!({"status": status}).to_string());
    let head = format!("HTTP/1.1 200 OK\r\nconnection: close\r\ncontent-length: {}\r\n\r\n", body.len());
    stream.write_all((head + &body).as_bytes()).await
}

/// Opens watches, and checks that they stay and share the calls while the webhook allows them, and while it fails.
async fn watches_that_share_calls(server: &TestServer, token: &str) -> Vec<Watch> {
    let mut watches = Vec::new();
    for _ in 0..WATCHES {
        watches.push(Watch::open(server, token, SECRETS).await);
    }

    let allowing = STATUS.with_borrow(Json::clone);
    for status in [allowing.clone(), json!("invalid"), allowing] {
        STATUS.set(status);
        CALLS.set(0);
        sleep(LIFETIMES * TTL).await;
        assert!((2..=LIFETIMES).contains(&CALLS.get()), "{} calls", CALLS.get());
    }

    join_all(watches.iter_mut().map(Watch::assert_stays)).await;
    watches
}

/// Starts a server that asks the webhook before RBAC, and caches its responses for `ttl`.
async fn start_with_authorizer(cluster: &Cluster, ttl: Duration) -> TestServer {
    let mut config = config(cluster);
    config.authorization.modes = vec![AuthorizationMode::Webhook, AuthorizationMode::Rbac];
    config.authorization.webhook = Some(AuthorizationWebhookConfig {
        name: "default".to_owned(),
        config_file: connect_webhook(&mut config),
        version: "v1".to_owned(),
        authorized_ttl: ttl,
        unauthorized_ttl: ttl,
        timeout: Duration::from_secs(3),
        failure_policy: FailurePolicy::Deny,
        match_conditions: Vec::new(),
    });
    cluster.start(config).await
}

#[tokio::test(flavor = "local", start_paused = true)]
async fn equal_watches_share_the_calls_of_an_authorizer_without_a_cache() {
    let cluster = Cluster::new();
    let server = start_with_authorizer(&cluster, Duration::ZERO).await;

    // Their calls, one after the other, would take 30 s.
    STATUS.set(json!({"allowed": true}));
    let mut watches = Vec::new();
    for _ in 0..150 {
        watches.push(Watch::open(&server, "alice", SECRETS).await);
    }
    STATUS.set(json!({"allowed": false}));
    join_all(watches.into_iter().map(Watch::assert_ends)).await;
}

#[tokio::test(flavor = "local", start_paused = true)]
async fn authorizer_ends_watches_by_a_denial_and_not_by_its_failure_policy() {
    let cluster = Cluster::new();
    let server = start_with_authorizer(&cluster, TTL).await;

    STATUS.set(json!({"allowed": true}));
    let watches = watches_that_share_calls(&server, "alice").await;
    STATUS.set(json!({"allowed": false}));
    join_all(watches.into_iter().map(|watch| watch.assert_ends_within(TTL + END_MAX))).await;

    // A webhook without an opinion can still deny what RBAC allows.
    grant(&server, "reader", "User/bob", "watch", "secrets").await;
    let mut watch = Watch::open(&server, "bob", SECRETS).await;
    watch.assert_stays().await;
    STATUS.set(json!({"denied": true}));
    watch.assert_ends_within(TTL + END_MAX).await;
}

#[tokio::test(flavor = "local", start_paused = true)]
async fn token_webhook_ends_watches_by_a_rejection_or_by_taking_a_group() {
    const TOKEN: &str = "only-the-webhook-knows-it";
    let cluster = Cluster::new();
    let mut config = config(&cluster);
    let config_file = connect_webhook(&mut config);
    config.authentication.webhook =
        Some(TokenWebhookConfig { config_file, version: "v1".to_owned(), cache_ttl: TTL });
    let server = cluster.start(config).await;
    grant(&server, "reader", "Group/readers", "watch", "secrets").await;
    let member_of =
        |groups: &[&str]| json!({"authenticated": true, "user": {"username": "carol", "groups": groups}});

    STATUS.set(member_of(&["readers"]));
    let watches = watches_that_share_calls(&server, TOKEN).await;
    STATUS.set(json!({"authenticated": false, "error": format!("{TOKEN} is locked")}));
    join_all(watches.into_iter().map(|watch| watch.assert_ends_within(TTL + END_MAX))).await;
    assert_eq!(cluster.log.count(TOKEN), 0);

    STATUS.set(member_of(&["readers"]));
    let mut watch = Watch::open(&server, TOKEN, SECRETS).await;
    STATUS.set(member_of(&["others", "readers"]));
    watch.assert_stays().await;
    STATUS.set(member_of(&["others"]));
    watch.assert_ends_within(TTL + END_MAX).await;
}

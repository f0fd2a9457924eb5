//! The end of a watch with its access, for what needs the wall clock, sockets or another server. The tests in
//! `crates/server/apiserver` have the other credentials and rights, and the times.

use super::authorization_webhook::TOKENS;
use super::jwt::{self, SigningKey};
use super::oidc::Provider;
use super::user;
use crate::aggregation::{EXAMPLE, Extension, register};
use crate::fixtures::{
    CRDS, RBAC, SECRETS, SERVICE_ACCOUNTS, crd_with_schema, named, open_schema, role, rule, to_meta,
};
use futures_util::StreamExt;
use http_body_util::BodyExt;
use pintle_meta::Object;
use pintle_meta::time::Time;
use pintle_testkit::eventually;
use pintle_tests::{Apiserver, Cluster, Directory, Protocol, Scrape, request};
use serde_json::json;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::task::JoinSet;
use tokio::time::timeout;
use tokio_tungstenite::client_async;
use tokio_tungstenite::tungstenite::Message;
use tokio_tungstenite::tungstenite::client::IntoClientRequest;

const ISSUER: &str = "https://kubernetes.example";
const WATCH: &str = "watch=true&timeoutSeconds=3600";
/// Seconds from the making of a token to its end.
const LIFETIME: i64 = 10;
/// Only a watch that stays open reaches it.
const END_TIMEOUT: Duration = Duration::from_secs(120);

/// Opens a watch over HTTP/1.1. Its task returns when the response has ended without an error.
async fn watch(server: &Apiserver, token: &str, path: &str, watches: &mut JoinSet<()>) {
    let bearer = format!("Bearer {token}");
    let mut connection = server.connect(Protocol::H1).await;
    let watch = request("GET", &format!("{path}?{WATCH}"), &[("authorization", &bearer)], "");
    let response = connection.open(watch).await.unwrap();
    assert_eq!(response.status(), 200, "{path}");

    watches.spawn(async move {
        response.into_body().collect().await.unwrap();
        drop(connection);
    });
}

async fn watch_over_websocket(server: &Apiserver, watches: &mut JoinSet<()>) {
    let mut request = format!("wss://localhost{SECRETS}?{WATCH}").into_client_request().unwrap();
    request.headers_mut().insert("authorization", "Bearer t1".parse().unwrap());
    let (mut socket, _) = client_async(request, server.tls("http/1.1").await).await.unwrap();

    watches
        .spawn(async move { while !matches!(socket.next().await.unwrap().unwrap(), Message::Close(_)) {} });
}

async fn watch_through_tunnel(server: &Apiserver, watches: &mut JoinSet<()>) {
    let mut stream = server.tls("http/1.1").await;
    let head = format!(
        "GET {EXAMPLE}/upgrade?{WATCH} HTTP/1.1\r\nHost: a\r\nAuthorization: Bearer t1\r\nConnection: Upgrade\r\n\
         Upgrade: echo\r\n\r\n"
    );
    stream.write_all(head.as_bytes()).await.unwrap();
    let mut status = [0; 12];
    stream.read_exact(&mut status).await.unwrap();
    assert_eq!(&status, b"HTTP/1.1 101");

    watches.spawn(async move { while stream.read_u8().await.is_ok() {} });
}

/// Lets a group watch everything, by a binding with the name of the group.
async fn let_watch(cluster: &mut Cluster, group: &str) {
    let binding = json!({
        "metadata": {"name": group}, "roleRef": {"kind": "ClusterRole", "name": "watcher"},
        "subjects": [{"kind": "Group", "name": group}],
    });
    cluster.ok("POST", &format!("{RBAC}/clusterrolebindings"), &binding).await;
}

#[tokio::test]
async fn watches_of_each_kind_end_with_an_expired_token_or_a_deleted_binding() {
    let directory = Directory::new();
    let key = SigningKey::generate();
    let provider = Provider::start(Some(&[&key])).await;
    let extension = Extension::start().await;
    let mut cluster = Cluster::in_memory(&[
        &directory.write_flag("--token-auth-file", "tokens.csv", TOKENS),
        &directory.write_flag("--service-account-signing-key-file", "tokens.key", &key.pem),
        &directory.flag("--service-account-key-file", "tokens.key"),
        &format!("--service-account-issuer={ISSUER}"),
        &format!("--oidc-issuer-url={}", provider.url()),
        &format!("--oidc-ca-file={}", provider.ca().display()),
        "--oidc-client-id=kubernetes",
        "--oidc-signing-algs=ES256",
        "--oidc-groups-claim=groups",
        "--enable-bootstrap-token-auth",
    ])
    .await;

    register(&mut cluster, &extension, "example.com", "v1").await;
    // The extension has the group of the fixtures.
    let crd = crd_with_schema("things", "Cluster", "Thing", &open_schema()).to_string();
    cluster.ok("POST", CRDS, &crd.replace("example.com", "example.org")).await;
    let things = "/apis/example.org/v1/things";
    let account = cluster.ok("POST", SERVICE_ACCOUNTS, &named("app")).await;
    cluster.ok("POST", &format!("{RBAC}/clusterroles"), &role("watcher", &rule("watch", "*", "*", ""))).await;
    for group in ["dev", "sso", "system:serviceaccounts", "system:bootstrappers"] {
        let_watch(&mut cluster, group).await;
    }
    cluster.server.until(things, 200).await;
    eventually!(!user(&cluster.server, &provider.token(&key)).await.is_empty()).await;

    let mut watches = JoinSet::new();
    watch(&cluster.server, "t1", things, &mut watches).await;
    watch(&cluster.server, "t1", &format!("{EXAMPLE}/stream"), &mut watches).await;
    watch_over_websocket(&cluster.server, &mut watches).await;
    watch_through_tunnel(&cluster.server, &mut watches).await;
    cluster.ok("DELETE", &format!("{RBAC}/clusterrolebindings/dev"), "").await;

    let token = provider.token_with(&key, &json!({"exp": jwt::now() + LIFETIME, "groups": ["sso"]}));
    watch(&cluster.server, &token, SECRETS, &mut watches).await;

    // These tokens are accepted for a minute after their expiry.
    let claims = json!({
        "iss": ISSUER, "aud": [ISSUER], "exp": jwt::now() + LIFETIME - 60, "sub": "system:serviceaccount:default:app",
        "kubernetes.io": {"namespace": "default", "serviceaccount": {"name": "app", "uid": account.uid()}},
    });
    watch(&cluster.server, &key.sign(&to_meta(&claims)), SECRETS, &mut watches).await;

    let data = json!({
        "token-id": "abcdef", "token-secret": "0123456789abcdef", "usage-bootstrap-authentication": "true",
        "expiration": Time::from_unix(jwt::now() + LIFETIME).to_string(),
    });
    let secret = json!({
        "metadata": {"name": "bootstrap-token-abcdef"}, "type": "bootstrap.kubernetes.io/token", "stringData": data,
    });
    cluster.ok("POST", "/api/v1/namespaces/kube-system/secrets", &secret).await;
    eventually!(!user(&cluster.server, "abcdef.0123456789abcdef").await.is_empty()).await;
    watch(&cluster.server, "abcdef.0123456789abcdef", SECRETS, &mut watches).await;

    let before = Scrape::of(&cluster.server).await;
    timeout(END_TIMEOUT, watches.join_all()).await.expect("a watch is still open");
    let after = Scrape::of(&cluster.server).await;

    let ended = |reason| after.sum("pintle_watch_access_ended_total", &[("reason", reason)]);
    assert_eq!((ended("authorization"), ended("credential")), (4.0, 3.0));
    for (name, result) in
        [("authentication_attempts", "error"), ("authorization_attempts_total", "no-opinion")]
    {
        let labels = [("result", result)];
        assert_eq!(after.sum(name, &labels), before.sum(name, &labels), "{name}");
    }
    cluster.server.stop().await;
}

//! Webhook that reviews tokens.

use super::user;
use crate::fixtures::with;
use pintle_testkit::eventually;
use pintle_tests::{Apiserver, Directory, Planned, WebhookServer};
use serde_json::{Value as Json, json};

async fn start(directory: &Directory, webhook: &WebhookServer, flags: &[&str]) -> Apiserver {
    let config = webhook.kubeconfig(directory.path(), "webhook.yaml");
    let flag = format!("--authentication-token-webhook-config-file={}", config.display());
    Apiserver::in_memory(&[&[flag.as_str()], flags].concat()).await
}

/// TokenReview with this status.
fn review(version: &str, status: Json) -> Planned {
    let api_version = format!("authentication.k8s.io/{version}");
    let review = json!({"apiVersion": api_version, "kind": "TokenReview", "status": status});
    Planned::Body(200, review.to_string())
}

/// Status that accepts a token as that of this user.
fn accepted(user: &str) -> Json {
    json!({"authenticated": true, "user": {"username": user}})
}

#[tokio::test]
async fn only_valid_responses_accept_a_token() {
    let directory = Directory::new();
    let webhook = WebhookServer::start(review("v1", accepted("jane"))).await;
    let flags = ["--authentication-token-webhook-version=v1", "--api-audiences=kubernetes"];
    let server = start(&directory, &webhook, &flags).await;

    assert_eq!(user(&server, "good").await, "jane");
    let spec = r#""spec":{"token":"good","audiences":["kubernetes"]}"#;
    let received = webhook.received();
    assert!(received.len() == 1 && received[0].contains(spec), "{received:?}");

    for (token, planned) in [
        ("other-version", review("v1beta1", accepted("jane"))),
        ("garbage", Planned::Body(200, "<html>".to_owned())),
        ("empty", Planned::Body(200, String::new())),
        ("other-kind", Planned::Body(200, r#"{"kind":"Status","status":"Success"}"#.to_owned())),
        ("huge", review("v1", accepted(&"x".repeat(4 << 20)))),
        ("other-audience", review("v1", with(accepted("jane"), &json!({"audiences": ["x"]})))),
        ("repeated-in-an-error", Planned::Body(403, "repeated-in-an-error".to_owned())),
        ("refused", review("v1", json!({"authenticated": false}))),
    ] {
        webhook.plan(&[planned]);
        assert_eq!(user(&server, token).await, "", "{token}");
    }
    assert!(!server.log().contains("repeated-in-an-error"), "the log has a token");
    server.stop().await;
}

#[tokio::test]
async fn responses_are_cached_but_errors_are_not() {
    let directory = Directory::new();
    let webhook = WebhookServer::start(review("v1beta1", json!({}))).await;
    let server = start(&directory, &webhook, &[]).await;

    for _ in 0..2 {
        assert_eq!(user(&server, "refused").await, "");
    }
    assert_eq!(webhook.received().len(), 1);

    webhook.plan(&[review("v1beta1", json!({"error": "locked"}))]);
    for _ in 0..2 {
        assert_eq!(user(&server, "locked").await, "");
    }
    assert_eq!(webhook.received().len(), 2);

    webhook.plan(&[Planned::Body(500, "oh".to_owned()), review("v1beta1", accepted("jane"))]);
    assert_eq!(user(&server, "new").await, "jane", "accepted by the second attempt");
    server.stop().await;
}

#[tokio::test]
async fn webhook_without_a_response_delays_no_other_credentials() {
    let directory = Directory::new();
    let webhook = WebhookServer::start(Planned::Never).await;
    let server = start(&directory, &webhook, &[]).await;

    let others = async {
        eventually!(!webhook.received().is_empty()).await;
        server.get("/api/v1/namespaces").await.status
    };
    tokio::select! {
        found = user(&server, "slow") => panic!("there was no response about {found:?}"),
        status = others => assert_eq!(status, 200),
    }

    drop(webhook);
    assert_eq!(user(&server, "while-down").await, "");
    assert_eq!(server.get("/api/v1/namespaces").await.status, 200);
    server.stop().await;
}

#[tokio::test]
async fn server_name_with_a_port_is_only_compared_with_the_certificate() {
    let directory = Directory::new();
    let webhook = WebhookServer::start_with_tls(review("v1beta1", accepted("jane")), directory.path()).await;

    for (authority, expected) in [("", "jane"), ("ca.crt", "")] {
        let cluster = json!({
            "server": format!("https://{}", webhook.address()), "tls-server-name": "webhook.local:443",
            "certificate-authority": authority, "insecure-skip-tls-verify": authority.is_empty(),
        });
        let kubeconfig = json!({
            "apiVersion": "v1", "kind": "Config", "current-context": "c",
            "contexts": [{"name": "c", "context": {"cluster": "a"}}],
            "clusters": [{"name": "a", "cluster": cluster}],
        });
        let flag = "--authentication-token-webhook-config-file";
        let flag = directory.write_flag(flag, "kubeconfig", &kubeconfig.to_string());
        let server = Apiserver::in_memory(&[&flag]).await;

        assert_eq!(user(&server, "good").await, expected);
    }
}

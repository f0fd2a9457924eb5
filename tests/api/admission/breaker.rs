//! Webhooks that are unreachable, refuse connections or hang, with and without the circuit breaker.

use super::responses::{RawBackend, deny, response};
use super::{Backend, configure, dead_webhook, start};
use crate::fixtures::{SECRETS, named};
use pintle_meta::Value;
use pintle_tests::Planned;
use serde_json::json;
use std::time::Duration;

const STATES: &str = "/debug/admission/webhooks";
const DRY_RUN: &str = "/api/v1/namespaces/default/configmaps?dryRun=All";

fn is_open(page: &Value) -> bool {
    page.items_at(&["webhooks"])[0].text_at(&["circuitBreaker"]) == "Open"
}

#[tokio::test]
async fn unreachable_webhook_opens_the_breaker_until_a_probe_succeeds() {
    let mut cluster = start(&[]).await;
    let mut backend = RawBackend::bind().await;
    configure(&mut cluster, "validating", "a", backend.webhook("", &json!({"timeoutSeconds": 2}))).await;
    let strict = json!({"timeoutSeconds": 2, "failurePolicy": "Fail", "rules": super::rules("secrets")});
    configure(&mut cluster, "validating", "b", backend.webhook("", &strict)).await;

    // As the renewal of a Lease: the request's time ends before the webhook's.
    let late = cluster.send("POST", &format!("{DRY_RUN}&timeout=1s"), &named("a")).await;
    assert_eq!((late.status, late.header("content-type")), (504, "text/plain; charset=utf-8"));
    let head = r#"{"metadata":{},"status":"Failure","message":"Timeout: request did not complete within the allotted"#;
    assert!(late.text().starts_with(head), "{}", late.text());

    let page = cluster.until(STATES, is_open).await;
    assert_eq!(page.items_at(&["webhooks"])[0].text_at(&["lastError"]), "no connection within 2s");

    // The webhook with the policy Ignore is still called, so a request with less time than its timeout is not admitted.
    assert_eq!(cluster.send("POST", &format!("{DRY_RUN}&timeout=1s"), &named("a")).await.status, 504);
    let message = cluster.error(500, "POST", SECRETS, &named("s")).await;
    assert!(message.contains("circuit breaker open"), "{message}");

    let metrics = cluster.server.get("/metrics").await;
    let is_gauge = |line: &&str| line.starts_with("pintle_admission_webhook_circuit_breaker_open{");
    assert!(metrics.text().lines().find(is_gauge).unwrap().ends_with(" 1"));

    backend.serve(|_, review| response("200 OK", "", deny(review)));
    cluster.until(STATES, |page| !is_open(page)).await;
    cluster.error(403, "POST", DRY_RUN, &named("a")).await;
    cluster.error(403, "POST", SECRETS, &named("s")).await;
}

#[tokio::test]
async fn webhook_that_accepts_connections_is_called_however_many_calls_time_out() {
    let mut cluster = start(&[]).await;
    let backend = Backend::start(Planned::Never).await;
    let settings = json!({"failurePolicy": "Ignore", "timeoutSeconds": 2});
    configure(&mut cluster, "validating", "a", backend.webhook("configmaps", &settings)).await;
    for _ in 0..3 {
        assert_eq!(cluster.send("POST", DRY_RUN, &named("slow")).await.header("warning"), "");
    }

    backend.server.plan(&[Planned::Computed(deny)]);
    cluster.error(403, "POST", DRY_RUN, &named("forbidden")).await;
}

#[tokio::test]
async fn webhook_that_refuses_connections_is_always_called() {
    let mut cluster = start(&[]).await;
    let webhook = dead_webhook("configmaps", &json!({"timeoutSeconds": 1}));
    configure(&mut cluster, "validating", "a", webhook).await;

    for _ in 0..6 {
        let message = cluster.error(500, "POST", DRY_RUN, &named("a")).await;
        assert!(message.ends_with("connection refused") && !message.contains("breaker"), "{message}");
        tokio::time::sleep(Duration::from_millis(500)).await;
    }
}

#[tokio::test]
async fn webhook_that_returns_errors_is_always_called() {
    let mut cluster = start(&[]).await;
    let backend = Backend::start(Planned::Body(500, "broken".to_owned())).await;
    configure(&mut cluster, "validating", "a", backend.webhook("configmaps", &json!({}))).await;
    for _ in 0..10 {
        cluster.error(500, "POST", DRY_RUN, &named("a")).await;
    }
    assert_eq!(backend.requests().len(), 10);
}

#[tokio::test]
async fn flag_turns_the_breaker_off() {
    let mut cluster = start(&["--webhook-circuit-breaker=false"]).await;
    let backend = RawBackend::bind().await;
    configure(&mut cluster, "validating", "a", backend.webhook("", &json!({"timeoutSeconds": 1}))).await;
    for _ in 0..6 {
        assert_eq!(cluster.send("POST", DRY_RUN, &named("a")).await.header("warning"), "");
    }
    assert!(!is_open(&cluster.ok("GET", STATES, "").await));
}

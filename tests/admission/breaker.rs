//! Webhooks that refuse connections or hang, with and without the circuit breaker.

use crate::{Backend, CONFIG_MAPS, allow, configure, dead_webhook, named, start};
use pintle_meta::Value;
use pintle_tests::{Cluster, Planned};
use serde_json::json;

const STATES: &str = "/debug/admission/webhooks";
const DRY_RUN: &str = "/api/v1/namespaces/default/configmaps?dryRun=All";

fn is_open(page: &Value) -> bool {
    page.items_at(&["webhooks"])[0].text_at(&["circuitBreaker"]) == "Open"
}

/// Sends requests until the breaker is in this state.
async fn call_until(cluster: &mut Cluster, path: &str, open: bool) {
    for _ in 0..600 {
        cluster.send("POST", path, &named("probe")).await;
        if is_open(&cluster.ok("GET", STATES, "").await) == open {
            return;
        }
        tokio::time::sleep(std::time::Duration::from_millis(100)).await;
    }
    panic!("the circuit breaker did not change: {}", cluster.server.log());
}

#[tokio::test]
async fn unreachable_webhook_opens_the_breaker_and_its_failure_policy_decides() {
    let mut cluster = start(&[]).await;
    configure(
        &mut cluster,
        "validating",
        "a",
        dead_webhook("configmaps", &json!({"failurePolicy": "Ignore"})),
    )
    .await;
    configure(&mut cluster, "validating", "b", dead_webhook("secrets", &json!({}))).await;
    cluster.ok("POST", CONFIG_MAPS, &named("first")).await;
    let page = cluster.until(STATES, is_open).await;
    assert!(page.items_at(&["webhooks"])[0].text_at(&["lastError"]).contains("refused"), "{page:?}");

    let reply = cluster.send("POST", CONFIG_MAPS, &named("second")).await;
    assert_eq!(reply.status, 201);
    assert!(reply.header("warning").contains("was skipped: circuit breaker open"), "{reply:?}");
    let message = cluster.error(500, "POST", "/api/v1/namespaces/default/secrets", &named("s")).await;
    assert!(message.contains("circuit breaker open"), "{message}");
    let metrics = cluster.server.get("/metrics").await;
    let mut gauges = metrics
        .text()
        .lines()
        .filter(|line| line.starts_with("pintle_admission_webhook_circuit_breaker_open{"));
    assert!(gauges.next().unwrap().ends_with(" 1"));
}

#[tokio::test]
async fn hanging_webhook_stops_delaying_requests_with_a_short_timeout_and_recovers() {
    let (mut cluster, backend) = (start(&[]).await, Backend::start(Planned::Never).await);
    configure(
        &mut cluster,
        "validating",
        "a",
        backend.webhook("configmaps", &json!({"failurePolicy": "Ignore"})),
    )
    .await;
    // As the renewal of a Lease: the request's time ends before the webhook's.
    let hurried = format!("{DRY_RUN}&timeout=4s");
    cluster.error(504, "POST", &hurried, &named("a")).await;
    call_until(&mut cluster, &hurried, true).await;
    for _ in 0..3 {
        cluster.ok("POST", &hurried, &named("a")).await;
    }

    backend.server.plan(&[Planned::Made(allow)]);
    call_until(&mut cluster, DRY_RUN, false).await;
    assert_eq!(cluster.send("POST", DRY_RUN, &named("a")).await.header("warning"), "");
}

#[tokio::test]
async fn webhook_that_answers_with_errors_is_always_called() {
    let (mut cluster, backend) =
        (start(&[]).await, Backend::start(Planned::Body(500, "broken".to_owned())).await);
    configure(&mut cluster, "validating", "a", backend.webhook("configmaps", &json!({}))).await;
    for _ in 0..10 {
        cluster.error(500, "POST", DRY_RUN, &named("a")).await;
    }
    assert_eq!(backend.requests().len(), 10);
}

#[tokio::test]
async fn flag_turns_the_breaker_off() {
    let (mut cluster, backend) =
        (start(&["--webhook-circuit-breaker=false"]).await, Backend::start(Planned::Never).await);
    let settings = json!({"failurePolicy": "Ignore", "timeoutSeconds": 1});
    configure(&mut cluster, "validating", "a", backend.webhook("configmaps", &settings)).await;
    for _ in 0..7 {
        assert_eq!(cluster.send("POST", DRY_RUN, &named("a")).await.header("warning"), "");
    }
    assert!(!is_open(&cluster.ok("GET", STATES, "").await));
}

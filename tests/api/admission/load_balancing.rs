//! `WebhookRoundTripLoadBalancing`: the address of a webhook's Service is chosen for each call.

use super::{allow, configure, start, webhook_at};
use crate::fixtures::{CONFIG_MAPS, SERVICES, ca_bundle, named, with};
use pintle_testkit::eventually;
use pintle_tests::{Directory, Planned, WebhookServer};
use serde_json::json;

#[tokio::test]
async fn call_follows_the_service_although_a_connection_is_open() {
    let mut cluster = start(&["--emulated-version=1.37"]).await;
    let directory = Directory::new();
    let server = WebhookServer::start_as_service(Planned::Computed(allow), directory.path()).await;

    let spec = json!({"type": "ExternalName", "externalName": "127.0.0.1"});
    cluster.ok("POST", SERVICES, &json!({"metadata": {"name": "webhook"}, "spec": spec})).await;
    let service = json!({"namespace": "default", "name": "webhook", "port": server.address().port()});
    let client = json!({"clientConfig": {"service": service, "caBundle": ca_bundle(&directory)}});
    let webhook = with(webhook_at(server.address(), "configmaps"), &client);
    configure(&mut cluster, "validating", "balanced", webhook).await;

    let dry_run = format!("{CONFIG_MAPS}?dryRun=All");
    cluster.ok("POST", &dry_run, &named("a")).await;
    assert_eq!(server.received().len(), 1);

    // The watch cache may see the deletion a moment later.
    cluster.ok("DELETE", &format!("{SERVICES}/webhook"), "").await;
    eventually!(cluster.status("POST", &dry_run, &named("a")).await == 500).await;
    let error = cluster.error(500, "POST", &dry_run, &named("a")).await;
    assert!(error.contains(r#"service "webhook" not found"#), "{error}");
}

//! Pintle's API server on etcd.

use super::checks::{self, Watch};
use super::{Api, config_map};
use crate::support::CONFIG_MAPS;
use pintle_meta::{Object, Value};
use pintle_tests::Implementation::{Pintle, Stock};
use pintle_tests::{ControlPlane, Etcd};
use serde_json::json;

#[tokio::test]
async fn api_server_runs_on_etcd() {
    if !ControlPlane::is_installed() || !Etcd::is_installed() {
        return;
    }

    let plane = ControlPlane::new().await;
    let etcd = plane.start_storage(Stock).await;
    let mut api = plane.start_apiserver(Pintle, &[]).await;

    checks::storage_requires_client_certificate(&plane).await;
    checks::writes_are_stored_and_watched(&mut api).await;
    checks::pages_are_one_snapshot(&mut api).await;
    let etcd = checks::server_outlives_storage(&plane, &mut api, etcd, Stock).await;

    // Kill both, so that only etcd's files remain.
    let before = api.ok("GET", CONFIG_MAPS, "").await;
    drop(api);
    drop(etcd);
    let _etcd = plane.start_storage(Stock).await;
    let mut api = plane.start_apiserver(Pintle, &[]).await;
    let after = api.ok("GET", CONFIG_MAPS, "").await;
    assert_eq!(after.items_at(&["items"]), before.items_at(&["items"]));

    // A server learns of the writes of another one only from etcd.
    let mut other = plane.start_apiserver(Pintle, &[]).await;
    let mut watch = Watch::open(&mut api, CONFIG_MAPS, after.resource_version()).await;
    let created = other.ok("POST", CONFIG_MAPS, &config_map("from-other", "other")).await;
    assert_eq!(watch.next("ADDED").await, created);
    checks::lists_are_consistent(&mut other, &mut api).await;
    many_quotas_are_never_exceeded(&mut api, &mut other).await;
}

/// Two servers create objects under more quotas than a transaction of etcd has operations.
async fn many_quotas_are_never_exceeded(api: &mut Api, other: &mut Api) {
    const NAMESPACE: &str = "/api/v1/namespaces/quotas";
    let count = if pintle_skip::is_long_run() { 1_000 } else { 130 };
    api.ok("POST", "/api/v1/namespaces", r#"{"metadata": {"name": "quotas"}}"#).await;

    let quotas = format!("{NAMESPACE}/resourcequotas");
    for number in 1..=count {
        let hard = json!({"configmaps": if number == count { "3" } else { "9" }});
        let quota = json!({"metadata": {"name": format!("q{number}")}, "spec": {"hard": hard}});
        let status = json!({"status": {"hard": hard, "used": {"configmaps": "0"}}});
        api.ok("POST", &quotas, &quota.to_string()).await;
        api.ok("PATCH", &format!("{quotas}/q{number}/status"), &status.to_string()).await;
    }

    let create_three = async |api: &mut Api, prefix: &str| {
        let mut codes = Vec::new();
        for number in 0..3 {
            let object = config_map(&format!("{prefix}{number}"), "quotas");
            codes.push(api.status("POST", &format!("{NAMESPACE}/configmaps"), &object).await);
        }
        codes
    };
    let (mut codes, more) = tokio::join!(create_three(api, "a"), create_three(other, "b"));
    codes.extend(more);
    codes.sort_unstable();
    assert_eq!(codes, [201, 201, 201, 403, 403, 403]);

    let charged = api.ok("GET", &quotas, "").await;
    let is_three = |quota: &&Value| quota.text_at(&["status", "used", "configmaps"]) == "3";
    assert_eq!(charged.items_at(&["items"]).iter().filter(is_three).count(), count);
}

//! A scrape has the metrics of kube-apiserver that `docs/reference/metrics.md` does not exclude, and Pintle's own.

use crate::fixtures::{
    ADMISSION, API_SERVICES, CONFIG_MAPS, CRDS, PODS, SERVICE_ACCOUNTS, WEBHOOKS, core_rule, crd_version,
    crd_with_versions, named, pod_spec, webhook_conversion, webhook_for, with,
};
use pintle_testkit::published_metrics::{
    assert_labels_are_listed, matches, not_served, pintle_only, published,
};
use pintle_tests::{Apiserver, Scrape};
use serde_json::{Value as Json, json};
use std::collections::BTreeSet;

/// Sends requests that reach policies, pod security, and webhooks and an extension server that are down.
pub(super) async fn use_extensions(server: &Apiserver) {
    let create = async |path: &str, name: &str, members: Json, status: u16| {
        let object = with(json!({"metadata": {"name": name}}), &members);
        let reply = server.post(path, object.to_string()).await;
        assert_eq!(reply.status, status, "{path}: {}", reply.text());
    };

    let dead = json!({"url": "https://127.0.0.1:1/"});
    let webhook = |name: &str, policy: &str, condition: &str| {
        let settings = json!({
            "name": format!("{name}.example.com"), "clientConfig": dead, "failurePolicy": policy,
            "matchConditions": [{"name": "c", "expression": condition}],
        });
        webhook_for("pods", &settings)
    };
    let webhooks = [
        webhook("a", "Ignore", "true"),
        webhook("b", "Ignore", "false"),
        webhook("c", "Ignore", "object.absent == 1"),
        webhook("d", "Fail", "true"),
    ];
    create(WEBHOOKS, "a", json!({"webhooks": webhooks}), 201).await;

    let constraints = json!({"resourceRules": [core_rule("CREATE", "pods")]});
    let validating = json!({"matchConstraints": constraints, "validations": [{"expression": "false"}]});
    let mutation =
        json!({"patchType": "ApplyConfiguration", "applyConfiguration": {"expression": "Object{}"}});
    let mutating =
        json!({"matchConstraints": constraints, "reinvocationPolicy": "Never", "mutations": [mutation]});
    for (resource, spec) in [
        ("validatingadmissionpolicies", validating),
        ("validatingadmissionpolicybindings", json!({"policyName": "a", "validationActions": ["Warn"]})),
        ("mutatingadmissionpolicies", mutating),
        ("mutatingadmissionpolicybindings", json!({"policyName": "a"})),
    ] {
        create(&format!("{ADMISSION}/{resource}"), "a", json!({"spec": spec}), 201).await;
    }
    create(SERVICE_ACCOUNTS, "default", json!({"secrets": []}), 201).await;
    create(PODS, "a", json!({"spec": pod_spec()}), 500).await;

    let versions = ["v1", "v2"].map(|name| crd_version(name, &json!({"type": "object"})));
    let mut crd = crd_with_versions("foos", "Cluster", "Foo", &versions);
    crd["spec"]["conversion"] = webhook_conversion(&dead);
    server.create(CRDS, &crd).await;
    create("/apis/example.com/v2/foos", "a", json!({"apiVersion": "example.com/v2", "kind": "Foo"}), 500)
        .await;

    let extension = json!({
        "group": "a.io", "version": "v1", "groupPriorityMinimum": 1, "versionPriority": 1,
        "service": {"namespace": "a", "name": "a"},
    });
    create(API_SERVICES, "v1.a.io", json!({"spec": extension}), 201).await;
    server.until("/apis/coordination.k8s.io/v1/namespaces/kube-system/leases/pintle-api-services", 200).await;
}

#[tokio::test]
async fn scrape_has_the_published_types_and_labels() {
    let server = Apiserver::in_memory(&[]).await;
    server.create(CONFIG_MAPS, &named("a")).await;
    server.get("/api/v1/namespaces/default/endpoints").await;
    server.get("/api/v1/namespaces/default/configmaps?watch=1&timeoutSeconds=1&resourceVersion=1").await;
    let initial_events = "sendInitialEvents=true&allowWatchBookmarks=true&resourceVersionMatch=NotOlderThan";
    server.get(&format!("/api/v1/namespaces?watch=1&timeoutSeconds=1&{initial_events}")).await;
    use_extensions(&server).await;

    let mut scrape = Scrape::of(&server).await;
    let health = Scrape::at(&server, "/metrics/slis").await;
    assert_eq!(
        health.types.keys().collect::<Vec<_>>(),
        ["kubernetes_healthcheck", "kubernetes_healthchecks_total"]
    );
    assert!(scrape.types.keys().all(|name| !health.types.contains_key(name)));
    scrape.0.types.extend(health.0.types);
    scrape.0.with_help.extend(health.0.with_help);
    scrape.0.samples.extend(health.0.samples);

    // These need a configuration file, audit policy, invalid stored label, timeout, or slow client.
    let conditional = [
        "pintle_extension_request_duration_seconds",
        "pintle_history_oldest_timestamp_seconds",
        "aggregator_discovery_nopeer_requests_total",
        "apiserver_audit_error_total",
        "apiserver_audit_level_total",
        "apiserver_authentication_config_controller_automatic_reload_last_timestamp_seconds",
        "apiserver_authentication_config_controller_automatic_reloads_total",
        "apiserver_authorization_config_controller_automatic_reload_last_timestamp_seconds",
        "apiserver_authorization_config_controller_automatic_reloads_total",
        "apiserver_authorization_match_condition_evaluation_errors_total",
        "apiserver_authorization_match_condition_evaluation_seconds",
        "apiserver_authorization_match_condition_exclusions_total",
        "apiserver_client_certificate_expiration_seconds",
        "apiserver_egress_dialer_dial_duration_seconds",
        "apiserver_egress_dialer_dial_failure_count",
        "apiserver_egress_dialer_dial_start_total",
        "apiserver_encryption_config_controller_automatic_reload_last_timestamp_seconds",
        "apiserver_encryption_config_controller_automatic_reloads_total",
        "apiserver_encryption_config_controller_last_config_info",
        "apiserver_envelope_encryption_dek_source_cache_size",
        "apiserver_envelope_encryption_invalid_key_id_from_status_total",
        "apiserver_envelope_encryption_key_id_hash_last_timestamp_seconds",
        "apiserver_envelope_encryption_key_id_hash_status_last_timestamp_seconds",
        "apiserver_envelope_encryption_key_id_hash_total",
        "apiserver_envelope_encryption_kms_operations_latency_seconds",
        "apiserver_externaljwt_fetch_keys_data_timestamp",
        "apiserver_externaljwt_fetch_keys_request_total",
        "apiserver_externaljwt_fetch_keys_success_timestamp",
        "apiserver_externaljwt_request_duration_seconds",
        "apiserver_externaljwt_sign_request_total",
        "apiserver_flowcontrol_rejected_requests_total",
        "apiserver_flowcontrol_request_wait_duration_seconds",
        "apiserver_peer_discovery_sync_errors_total",
        "apiserver_peer_proxy_errors_total",
        "apiserver_request_terminations_total",
        "apiserver_rerouted_request_total",
        "apiserver_storage_data_key_generation_duration_seconds",
        "apiserver_storage_transformation_duration_seconds",
        "apiserver_storage_transformation_operations_total",
        "apiserver_terminated_watchers_total",
        "pintle_connection_balance_rounds_total",
        "pintle_crl_next_update_timestamp_seconds",
        "pintle_crl_number",
        "pintle_crl_reload_failed",
        "pintle_crl_revoked_certificates",
        "pintle_encryption_last_count_timestamp_seconds",
        "pintle_encryption_stored_values",
        "pintle_encryption_unmatched_resources",
        "pintle_watch_latency_seconds",
        "pod_security_errors_total",
        "pod_security_exemptions_total",
    ];

    for name in scrape.types.keys() {
        assert!(scrape.with_help.contains(name), "{name} has no help text");
    }
    for sample in &scrape.samples {
        assert_labels_are_listed(&sample.name, sample.labels.keys().map(String::as_str));
    }
    server.stop().await;

    let published = published();
    let patterns = not_served();
    let mut expected = pintle_only();
    expected.extend(published.iter().map(|row| row.name.as_str()));
    expected.retain(|name| !patterns.iter().any(|pattern| matches(pattern, name)));
    for name in &expected {
        assert!(scrape.types.contains_key(*name) || conditional.contains(name), "{name} is missing");
    }
    for name in scrape.types.keys() {
        let is_of_process = name.starts_with("process_") || name.starts_with("go_");
        assert!(is_of_process || expected.contains(name.as_str()), "{name} is not expected");
    }

    for row in &published {
        let wanted: BTreeSet<_> = row.labels.iter().map(String::as_str).collect();
        for sample in scrape.of_metric(&row.name) {
            let labels = sample.labels.keys().map(String::as_str).filter(|label| *label != "le");
            assert_eq!(labels.collect::<BTreeSet<_>>(), wanted, "{}", row.name);
        }
    }
}

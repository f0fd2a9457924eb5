//! Traces of deletes, of warnings about other objects, and of rejections by quotas and flow control.

use super::{Fixture, assert_in_order, assert_lacks};
use crate::fixtures::{CONFIG_MAPS, find_condition, plain_pod};
use pintle_meta::Value;
use serde_json::{Value as Json, json};

const SHOP: &str = "/api/v1/namespaces/shop";
const FLOW_CONTROL: &str = "/apis/flowcontrol.apiserver.k8s.io/v1";

pub(super) async fn check(fixture: &mut Fixture) {
    fixture.cluster.ok("POST", "/api/v1/namespaces", r#"{"metadata":{"name":"shop"}}"#).await;

    deletes_show_what_is_stored(fixture).await;
    command_deletes_nothing(fixture).await;
    only_text_is_folded(fixture).await;
    long_trace_ends_with_the_response(fixture).await;
    warning_names_pods_only_to_their_readers(fixture).await;
    quota_is_named_only_to_its_readers(fixture).await;
    rejection_by_flow_control_has_its_reason(fixture).await;
}

async fn deletes_show_what_is_stored(fixture: &mut Fixture) {
    let path = format!("{CONFIG_MAPS}/kept");
    let kept = json!({"metadata": {"name": "kept", "finalizers": ["example.com/keep"]}});
    fixture.cluster.ok("POST", CONFIG_MAPS, &kept).await;
    assert_eq!(fixture.request_traced("mark", "", "DELETE", &path, &json!({})).await.status, 200);
    assert_in_order(&fixture.trace_of("mark").await, &[r#""name":"write""#, "configmaps/default/kept"]);

    let mut marked: Json =
        serde_json::from_slice(&fixture.cluster.send("GET", &path, "").await.body).unwrap();
    marked["metadata"]["finalizers"] = json!([]);
    assert_eq!(fixture.request_traced("finish", "", "PUT", &path, &marked).await.status, 200);
    assert_in_order(&fixture.trace_of("finish").await, &[r#""name":"delete""#, "configmaps/default/kept"]);

    let path = format!("{CONFIG_MAPS}/menu");
    fixture.request_traced("dry", "", "DELETE", &path, &json!({"dryRun": ["All"]})).await;
    assert_in_order(&fixture.trace_of("dry").await, &["delete, skipped by the dry run", "200 OK"]);
    fixture.cluster.ok("GET", &path, "").await;
}

async fn command_deletes_nothing(fixture: &mut Fixture) {
    let path = format!("{CONFIG_MAPS}/menu");
    let live = fixture.cluster.ok("GET", &path, "").await;

    for arguments in ["delete configmaps menu", "delete cm/menu"] {
        let ended = fixture.trace(arguments, "").await;
        assert_eq!(ended.code, Some(0), "{ended:?}");
        assert_in_order(&ended.stdout, &["DELETE", &path, "delete, skipped by the dry run", "200 OK"]);
    }
    assert_eq!(fixture.cluster.ok("GET", &path, "").await, live);

    let absent = fixture.trace("delete cm absent", "").await;
    assert_eq!(absent.code, Some(1), "{absent:?}");
    assert_in_order(&absent.stderr, &["rejected in the stage `storage`", "check the name"]);
}

async fn only_text_is_folded(fixture: &Fixture) {
    let folded = fixture.trace("delete cm menu", "").await;
    assert_in_order(
        &folded.stdout,
        &["flow control", "allowed", "mutating admission", "unchanged", "200 OK"],
    );
    assert_lacks(&folded.stdout, &["FlowSchema", "NamespaceLifecycle"]);

    let pod =
        "apiVersion: v1\nkind: Pod\nmetadata: {name: web}\nspec: {containers: [{name: app, image: app}]}";
    let created = fixture.trace("--create -f -", pod).await;
    assert_in_order(&created.stdout, &["+ imagePullPolicy, terminationMessagePath", "+ tolerations"]);
    assert_lacks(&created.stdout, &["imagePullPolicy: Always", "NoExecute"]);

    for arguments in ["delete cm menu --all-steps", "delete cm menu -o json"] {
        let complete = fixture.trace(arguments, "").await;
        assert_in_order(&complete.stdout, &["FlowSchema exempt", "NamespaceLifecycle"]);
    }
}

async fn long_trace_ends_with_the_response(fixture: &mut Fixture) {
    let path = format!("{SHOP}/configmaps");
    for _ in 0..101 {
        fixture.cluster.ok("POST", &path, r#"{"metadata":{"generateName":"item-"}}"#).await;
    }

    assert_eq!(fixture.request_traced("collection", "", "DELETE", &path, &json!({})).await.status, 200);
    assert_in_order(&fixture.trace_of("collection").await, &["FlowSchema exempt", "200 OK"]);
}

async fn warning_names_pods_only_to_their_readers(fixture: &mut Fixture) {
    let traces = json!({"nonResourceURLs": ["/debug/trace"], "verbs": ["get"]});
    let readable = json!({"apiGroups": [""], "resources": ["namespaces", "configmaps"], "verbs": ["get"]});
    fixture.grant("clerk", json!([traces, readable])).await;

    let pods = format!("{SHOP}/pods");
    fixture.cluster.ok("POST", &pods, &plain_pod("payroll")).await;
    // A consistent list, so that the plugin finds the pod in the watch cache.
    assert_eq!(fixture.cluster.names(&pods).await, ["payroll"]);

    let labels = json!({"pod-security.kubernetes.io/enforce": "restricted"});
    let namespace = json!({"metadata": {"name": "shop", "labels": labels}});
    fixture.request_traced("enforce", "", "PUT", &format!("{SHOP}?dryRun=All"), &namespace).await;
    assert_in_order(&fixture.trace_of("enforce").await, &["warning: payroll"]);

    let seen = fixture.get_as("clerk", "/debug/trace?auditID=enforce").await;
    assert_lacks(seen.text(), &["payroll"]);
    assert_in_order(seen.text(), &["you may not read pods"]);
}

async fn quota_is_named_only_to_its_readers(fixture: &mut Fixture) {
    let hard = json!({"configmaps": "0"});
    let quotas = format!("{SHOP}/resourcequotas");
    let quota = json!({"metadata": {"name": "budget"}, "spec": {"hard": hard}});
    fixture.cluster.ok("POST", &quotas, &quota).await;
    let status = json!({"status": {"hard": hard, "used": hard}});
    fixture.cluster.ok("PATCH", &format!("{quotas}/budget/status"), &status).await;
    assert_eq!(fixture.cluster.names(&quotas).await, ["budget"]);

    let object = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "more"}});
    let ended = fixture.trace("--context shop -f -", &object.to_string()).await;
    assert_in_order(&ended.stdout, &[SHOP, "ResourceQuota", "rejected", "exceeded quota: budget", "403"]);

    assert_eq!(fixture.send_traced("quota", "", &format!("{SHOP}/configmaps"), &object).await.status, 403);
    assert_in_order(
        &fixture.trace_of("quota").await,
        &["ResourceQuota", "rejected", "exceeded quota: budget"],
    );
    let seen = fixture.get_as("clerk", "/debug/trace?auditID=quota").await;
    assert_lacks(seen.text(), &["budget"]);
    assert_in_order(seen.text(), &["you may not read resourcequotas"]);
}

async fn rejection_by_flow_control_has_its_reason(fixture: &mut Fixture) {
    let limited = json!({
        "nominalConcurrencyShares": 0,
        "borrowingLimitPercent": 0,
        "limitResponse": {"type": "Queue", "queuing": {"queues": 1, "handSize": 1, "queueLengthLimit": 1}},
    });
    let level = json!({"metadata": {"name": "closed"}, "spec": {"type": "Limited", "limited": limited}});
    let levels = format!("{FLOW_CONTROL}/prioritylevelconfigurations");
    fixture.cluster.ok("POST", &levels, &level).await;

    let rule = json!({
        "subjects": [{"kind": "User", "user": {"name": "flood"}}],
        "nonResourceRules": [{"verbs": ["*"], "nonResourceURLs": ["*"]}],
    });
    let spec = json!({"priorityLevelConfiguration": {"name": "closed"}, "rules": [rule]});
    let schemas = format!("{FLOW_CONTROL}/flowschemas");
    fixture.cluster.ok("POST", &schemas, &json!({"metadata": {"name": "flood"}, "spec": spec})).await;
    let is_in_effect = |schema: &Value| find_condition(schema, "status", "False").is_some();
    fixture.cluster.until(&format!("{schemas}/flood"), is_in_effect).await;

    // It waits for a quarter of its time limit. On a starved server, the whole limit may pass first.
    let path = "/version?timeout=2s";
    let mut status = 504;
    while status == 504 {
        status = fixture.request_traced("flood", "flood", "GET", path, &json!({})).await.status;
    }
    assert_in_order(
        &fixture.trace_of("flood").await,
        &[
            "FlowSchema flood",
            "rejected",
            "priority level: closed",
            "reason: time-out",
            "429 Too Many Requests",
        ],
    );
}

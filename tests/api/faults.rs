//! Injected API faults: what each one does to the client and to the stored object, and which servers have none.

use crate::fixtures::{CONFIG_MAPS, named};
use pintle_meta::Object;
use pintle_tests::{Apiserver, Cluster, JsonLines, MEMORY, Protocol, TOKEN, pintle, program, request};
use serde_json::json;
use std::time::Duration;

const FAULTS: &str = "/debug/faults";
const OBJECT: &str = "/api/v1/namespaces/default/configmaps/a";

async fn start(setting: &str) -> Cluster {
    let server = Apiserver::ready_with_env(&[MEMORY], &[("PINTLE_FAULTS", setting)]).await;
    server.until_logged("injects API faults", 1).await;
    Cluster { client: server.connect(Protocol::H2).await, server }
}

async fn set(cluster: &mut Cluster, rules: &str) {
    cluster.send("PUT", FAULTS, &format!("rules: [{rules}]")).await.assert_contains(200, "replaced");
}

async fn watch(cluster: &mut Cluster, after: &str) -> JsonLines {
    let path = format!("{CONFIG_MAPS}?watch=true&resourceVersion={after}");
    JsonLines::new(cluster.client.open(request("GET", &path, &[("authorization", TOKEN)], "")).await.unwrap())
}

#[tokio::test]
async fn only_a_lost_response_stores_the_write() {
    let mut cluster = start("none").await;
    let rules = ["tooManyRequests", "serverError", "lostResponse"]
        .map(|fault| format!("{{fault: {fault}, verbs: [create], count: 1}}"));
    set(&mut cluster, &rules.join(",")).await;
    cluster.error(400, "PUT", FAULTS, "rules: [{fault: typo}]").await;

    for (code, retry_after, stored) in [(429, "1", 404), (500, "", 404), (504, "", 200), (409, "", 200)] {
        let reply = cluster.send("POST", CONFIG_MAPS, &named("a")).await;
        assert_eq!((reply.status, reply.header("retry-after")), (code, retry_after));
        assert_eq!(cluster.status("GET", OBJECT, "").await, stored);
    }

    set(&mut cluster, "{fault: conflict}, {fault: serverError, users: [nobody]}").await;
    let before = cluster.ok("GET", OBJECT, "").await;
    let mut events = watch(&mut cluster, before.meta_text("resourceVersion")).await;
    let metadata = json!({"resourceVersion": before.meta_text("resourceVersion")});
    cluster.error(409, "PATCH", OBJECT, &json!({"metadata": metadata, "data": {"b": "c"}})).await;
    let event = events.next().await.unwrap().unwrap();
    assert_eq!((event.text_at(&["type"]), &event["object"]["data"]), ("MODIFIED", &before["data"]));
    cluster.ok("PATCH", OBJECT, &json!({"data": {"b": "c"}})).await;
    cluster.error(404, "PATCH", &format!("{CONFIG_MAPS}/missing"), "{}").await;

    assert_eq!(
        cluster.ok("GET", &format!("{FAULTS}?format=json"), "").await.items_at(&["injections"]).len(),
        5
    );
    cluster.send("GET", FAULTS, "").await.assert_contains(200, "serverError users=nobody (never matched)");
}

#[tokio::test]
async fn new_rules_reach_open_watches_and_lists_are_stale_only_where_allowed() {
    let mut cluster = start("none").await;
    let first = cluster.ok("POST", CONFIG_MAPS, &named("a")).await;
    let first = first.meta_text("resourceVersion");

    let mut ending = watch(&mut cluster, first).await;
    set(
        &mut cluster,
        "{fault: watchEnd, count: 1}, {fault: watchExpiry, count: 1}, {fault: watchLag, duration: 1s}",
    )
    .await;
    let last = cluster.ok("POST", CONFIG_MAPS, &named("b")).await;
    assert_eq!(ending.next().await.unwrap(), None);
    let expired = watch(&mut cluster, first).await.next().await.unwrap().unwrap();
    assert_eq!(expired["object"]["code"].as_int(), Some(410));
    assert_eq!(watch(&mut cluster, first).await.next().await.unwrap().unwrap()["object"], last);

    set(&mut cluster, "{fault: staleList}").await;
    for (version, count) in [("", 2), ("0", 1), (first, 1), (last.meta_text("resourceVersion"), 2)] {
        assert_eq!(
            cluster.names(&format!("{CONFIG_MAPS}?resourceVersion={version}")).await.len(),
            count,
            "{version}"
        );
    }
}

#[tokio::test]
async fn preset_fails_the_writes_of_a_controller_and_not_those_of_its_test() {
    let mut cluster = start("mixed").await;
    for _ in 0..20 {
        cluster.ok("POST", CONFIG_MAPS, &named("a")).await;
        cluster.ok("PUT", OBJECT, &named("a")).await;
        cluster.ok("DELETE", OBJECT, "").await;
    }

    let owner = json!({"apiVersion": "v1", "kind": "Pod", "name": "owner", "uid": "1"});
    cluster
        .error(500, "POST", CONFIG_MAPS, &json!({"metadata": {"name": "a", "ownerReferences": [owner]}}))
        .await;
    let created = cluster.ok("POST", CONFIG_MAPS, &named("a")).await;
    let metadata = json!({"name": "a", "resourceVersion": created.meta_text("resourceVersion"), "finalizers": ["example.com/a"]});
    cluster.error(409, "PUT", OBJECT, &json!({"metadata": metadata})).await;
}

#[tokio::test]
async fn no_request_turns_faults_on_and_no_reachable_server_has_them() {
    let mut cluster = Cluster::start().await;
    assert_eq!(cluster.status("PUT", FAULTS, "rules: [{fault: serverError}]").await, 404);
    cluster.ok("GET", CONFIG_MAPS, "").await;

    let mut command = tokio::process::Command::new(pintle());
    command.args(["apiserver", MEMORY, "--advertise-address=127.0.0.1", "--authorization-mode=RBAC"]);
    command.env("PINTLE_FAULTS", "none");
    program::run(command, "", Duration::from_secs(120)).await.assert_failure("can't listen on 0.0.0.0");
}

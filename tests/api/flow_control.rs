//! API Priority and Fairness as clients and operators see it. The administrator impersonates the other users.

use crate::fixtures::{CONFIG_MAPS, WEBHOOKS, ca_bundle, find_condition, webhook_configuration, webhook_for};
use futures_util::future::join_all;
use pintle_meta::{Object, Value};
use pintle_testkit::eventually;
use pintle_tests::{
    Apiserver, Cluster, Connection, Directory, MEMORY, Planned, Protocol, Reply, Scrape, TOKEN, Tls,
    WebhookServer, member, request,
};
use serde_json::{Value as Json, json};
use std::time::Duration;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::task::JoinSet;

const SCHEMAS: &str = "/apis/flowcontrol.apiserver.k8s.io/v1/flowschemas";
const LEVELS: &str = "/apis/flowcontrol.apiserver.k8s.io/v1/prioritylevelconfigurations";
const DUMPS: &str = "/debug/api_priority_and_fairness";
const SCHEMA_UID: &str = "x-kubernetes-pf-flowschema-uid";
const LEVEL_UID: &str = "x-kubernetes-pf-prioritylevel-uid";
const TOO_MANY: &str = "Too many requests, please try again later.\n";

/// Creates a FlowSchema that sends all requests of a user to the level of the same name.
async fn create_schema(cluster: &mut Cluster, user: &str) -> Value {
    let resources = json!({
        "verbs": ["*"], "apiGroups": ["*"], "resources": ["*"], "clusterScope": true, "namespaces": ["*"],
    });
    let rule = json!({
        "subjects": [{"kind": "User", "user": {"name": user}}],
        "resourceRules": [resources], "nonResourceRules": [{"verbs": ["*"], "nonResourceURLs": ["*"]}],
    });
    let spec = json!({
        "priorityLevelConfiguration": {"name": user}, "distinguisherMethod": {"type": "ByUser"}, "rules": [rule],
    });
    cluster.ok("POST", SCHEMAS, &json!({"metadata": {"name": user}, "spec": spec})).await
}

/// Creates a level that has no seats and borrows none, and waits until the FlowSchema of its name has found it.
async fn create_level(cluster: &mut Cluster, name: &str, limit_response: Json) -> Value {
    let limited =
        json!({"nominalConcurrencyShares": 0, "borrowingLimitPercent": 0, "limitResponse": limit_response});
    let level = json!({"metadata": {"name": name}, "spec": {"type": "Limited", "limited": limited}});
    let level = cluster.ok("POST", LEVELS, &level).await;
    until_dangling(cluster, name, "False").await;
    level
}

async fn until_dangling(cluster: &mut Cluster, name: &str, status: &str) -> Value {
    let has_status = |schema: &Value| find_condition(schema, "status", status).is_some();
    cluster.until(&format!("{SCHEMAS}/{name}"), has_status).await
}

async fn send_as(connection: &mut Connection, user: &str, method: &str, path: &str, body: &str) -> Reply {
    let headers =
        [("authorization", TOKEN), ("impersonate-user", user), ("content-type", "application/json")];
    connection.send(request(method, path, &headers, body.to_owned())).await.unwrap()
}

/// Sends the head of a write of `ann`, and never its body.
async fn post_without_body(server: &Apiserver) -> Tls {
    let head = format!(
        "POST {CONFIG_MAPS} HTTP/1.1\r\nHost: localhost\r\nAuthorization: {TOKEN}\r\nImpersonate-User: ann\r\n\
         Content-Type: application/json\r\nContent-Length: 100\r\n\r\n"
    );
    let mut connection = server.tls("http/1.1").await;
    connection.write_all(head.as_bytes()).await.unwrap();
    connection.flush().await.unwrap();
    connection
}

/// Waits until a page has a line that begins with `start`, whatever the width of its columns is.
async fn until_line(cluster: &mut Cluster, path: &str, start: &str) -> String {
    eventually!({
        let reply = cluster.send("GET", path, "").await;
        let mut lines =
            reply.text().lines().map(|line| line.split_whitespace().collect::<Vec<_>>().join(" "));
        let line = lines.find(|line| line.starts_with(start));
        line.ok_or_else(|| format!("{path} has no line {start:?}:\n{}", reply.text()))
    })
    .await
}

fn managers(object: &Value) -> Vec<&str> {
    let mut names: Vec<&str> =
        object.meta_list("managedFields").iter().map(|entry| entry.text_at(&["manager"])).collect();
    names.sort_unstable();
    names
}

/// The parts share a server, since its start costs more than they do.
#[tokio::test]
async fn flow_schemas_and_levels_take_effect() {
    // A request then waits for a minute.
    let flags = [MEMORY, "--request-timeout=10m", "--authorization-mode=AlwaysAllow"];
    let mut cluster = Cluster::start_with(&flags).await;

    check_classification(&mut cluster).await;
    check_rejections(&mut cluster).await;
    check_waits_hold_no_seat(&mut cluster).await;
}

async fn check_classification(cluster: &mut Cluster) {
    let schema = create_schema(cluster, "ann").await;
    let dangling = until_dangling(cluster, "ann", "True").await;
    assert_eq!(
        dangling.items_at(&["status", "conditions"])[0].text_at(&["message"]),
        r#"This FlowSchema references the PriorityLevelConfiguration object named "ann" but there is no such object"#
    );

    let fallback = cluster.ok("GET", &format!("{SCHEMAS}/global-default"), "").await;
    let reply = send_as(&mut cluster.client, "ann", "GET", "/version", "").await;
    assert_eq!(reply.header(SCHEMA_UID), fallback.uid());

    let level = create_level(cluster, "ann", json!({"type": "Reject"})).await;
    for path in ["/version", "/no/such/path", CONFIG_MAPS, &format!("{CONFIG_MAPS}?watch=1&timeoutSeconds=1")]
    {
        let reply = send_as(&mut cluster.client, "ann", "GET", path, "").await;
        assert_eq!(reply.header(SCHEMA_UID), schema.uid(), "{path}");
        assert_eq!(reply.header(LEVEL_UID), level.uid(), "{path}");
    }

    let log = send_as(&mut cluster.client, "ann", "GET", "/api/v1/namespaces/default/pods/web/log", "").await;
    assert!(!log.headers.contains_key(SCHEMA_UID));

    let nominal = r#"apiserver_flowcontrol_nominal_limit_seats{priority_level="workload-low"} 245"#;
    until_line(cluster, "/metrics", nominal).await;
}

async fn check_rejections(cluster: &mut Cluster) {
    let schema = create_schema(cluster, "bob").await;
    let queuing = json!({"queues": 1, "handSize": 1, "queueLengthLimit": 1});
    create_level(cluster, "bob", json!({"type": "Queue", "queuing": queuing})).await;

    let mut connection = cluster.server.connect(Protocol::H2).await;
    let mut queued = JoinSet::new();
    queued.spawn(async move { send_as(&mut connection, "bob", "GET", CONFIG_MAPS, "").await });
    let requests = format!("{DUMPS}/dump_requests?includeRequestDetails=1");
    let line = until_line(cluster, &requests, "bob, bob, 0, 0, bob, ").await;
    let details =
        format!("1, 0, 0s, 0001-01-01T00:00:00Z, bob, list, {CONFIG_MAPS}, default, , v1, configmaps,");
    assert!(line.ends_with(&details), "{line}");
    until_line(cluster, &format!("{DUMPS}/dump_queues"), "bob, 0, 1, 0, 0, 0.00000000ss, 1, 1, 0.00300000ss")
        .await;

    let reply = send_as(&mut cluster.client, "bob", "GET", CONFIG_MAPS, "").await;
    assert_eq!((reply.status, reply.text(), reply.header("retry-after")), (429, TOO_MANY, "1"));
    assert_eq!(reply.header(SCHEMA_UID), schema.uid());

    queued.abort_all();
    until_line(cluster, &format!("{DUMPS}/dump_priority_levels"), "bob, 0, true, false, 0, 0, 0, 2, 0, 1")
        .await;
    let series = r#"apiserver_flowcontrol_rejected_requests_total{flow_schema="bob",priority_level="bob""#;
    until_line(cluster, "/metrics", &format!(r#"{series},reason="queue-full"}} 1"#)).await;
    let series = r#"apiserver_request_total{code="429",component="apiserver",dry_run="",group="",resource="configmaps""#;
    until_line(cluster, "/metrics", series).await;

    cluster.ok("DELETE", &format!("{LEVELS}/bob"), "").await;
    until_dangling(cluster, "bob", "True").await;
    let series = r#"priority_level="bob""#;
    eventually!(
        !cluster.send("GET", "/metrics", "").await.text().contains(series),
        "the series of a deleted level stay"
    )
    .await;
}

/// The level of `ann` runs one request at a time.
async fn check_waits_hold_no_seat(cluster: &mut Cluster) {
    let labels = r#"{flow_schema="ann",priority_level="ann"}"#;
    let requests = format!("apiserver_flowcontrol_current_executing_requests{labels}");
    let no_seat = format!("apiserver_flowcontrol_current_executing_seats{labels} 0");

    let _without_body = post_without_body(&cluster.server).await;
    until_line(cluster, "/metrics", &format!("{requests} 1")).await;
    until_line(cluster, "/metrics", &no_seat).await;
    assert_eq!(send_as(&mut cluster.client, "ann", "GET", "/version", "").await.status, 200);

    let directory = Directory::new();
    let webhook = WebhookServer::start_with_tls(Planned::Never, directory.path()).await;
    let client = json!({"url": format!("https://{}/", webhook.address()), "caBundle": ca_bundle(&directory)});
    let entry = webhook_for("configmaps", &json!({"timeoutSeconds": 30, "clientConfig": client}));
    cluster.ok("POST", WEBHOOKS, &webhook_configuration("slow", entry)).await;

    let mut connection = cluster.server.connect(Protocol::H2).await;
    let write = send_as(&mut connection, "ann", "POST", CONFIG_MAPS, r#"{"metadata":{"name":"slow"}}"#);
    let read = async {
        eventually!(!webhook.received().is_empty()).await;
        send_as(&mut cluster.client, "ann", "GET", "/version", "").await
    };
    tokio::select! {
        biased;
        reply = read => assert_eq!(reply.status, 200),
        reply = write => panic!("the write did not wait for its webhook: {}", reply.text()),
    }
}

#[tokio::test]
async fn restart_restores_the_default_objects_that_are_not_taken_over() {
    let directory = Directory::new();
    let (plan, _member) = member::start_single(&directory).await;
    let storage = plan.etcd_servers();
    let mut cluster = Cluster::start_with(&[&storage]).await;

    let untouched = until_dangling(&mut cluster, "exempt", "False").await;
    let upstream = ["consumer", "producer"].map(|role| format!("api-priority-and-fairness-config-{role}-v1"));
    assert_eq!(managers(&untouched), upstream);

    let annotations = |value: &str| json!({"apf.kubernetes.io/autoupdate-spec": value});
    let patch = |value: &str| {
        let metadata = json!({"annotations": annotations(value)});
        json!({"metadata": metadata, "spec": {"matchingPrecedence": 77}})
    };
    cluster.ok("PATCH", &format!("{SCHEMAS}/system-nodes"), &patch("true")).await;
    cluster.ok("PATCH", &format!("{SCHEMAS}/kube-scheduler"), &patch("false")).await;
    cluster.ok("DELETE", &format!("{SCHEMAS}/probes"), "").await;
    let metadata = json!({"name": "obsolete", "annotations": annotations("true")});
    let obsolete = json!({"metadata": metadata, "spec": {"priorityLevelConfiguration": {"name": "system"}}});
    cluster.ok("POST", SCHEMAS, &obsolete).await;
    cluster.server.kill();

    // The objects are maintained also without priority and fairness.
    let flags = [
        storage.as_str(),
        "--enable-priority-and-fairness=false",
        "--max-mutating-requests-inflight=1",
        "--authorization-mode=AlwaysAllow",
    ];
    let mut cluster = Cluster::start_with(&flags).await;
    for (name, precedence) in [("system-nodes", 500), ("kube-scheduler", 77), ("probes", 2)] {
        let schema = cluster.ok("GET", &format!("{SCHEMAS}/{name}"), "").await;
        assert_eq!(schema["spec"]["matchingPrecedence"].as_int(), Some(precedence), "{name}");
    }
    assert_eq!(cluster.status("GET", &format!("{SCHEMAS}/obsolete"), "").await, 404);
    assert_eq!(cluster.ok("GET", &format!("{SCHEMAS}/exempt"), "").await, untouched);

    check_plain_limit(&mut cluster).await;
}

/// The server allows one write at a time.
async fn check_plain_limit(cluster: &mut Cluster) {
    let dump = cluster.send("GET", &format!("{DUMPS}/dump_queues"), "").await;
    assert_eq!((dump.status, dump.headers.contains_key(SCHEMA_UID)), (404, false));

    let mut first = BufReader::new(post_without_body(&cluster.server).await).lines();
    let mut second = BufReader::new(post_without_body(&cluster.server).await).lines();
    let status_line = tokio::select! {
        line = first.next_line() => line,
        line = second.next_line() => line,
    };
    assert_eq!(status_line.unwrap().unwrap(), "HTTP/1.1 429 Too Many Requests");

    assert_eq!(send_as(&mut cluster.client, "ann", "GET", CONFIG_MAPS, "").await.status, 200);
    cluster.ok("POST", CONFIG_MAPS, r#"{"metadata":{"name":"of-a-master"}}"#).await;
}

#[tokio::test]
async fn server_without_storage_has_the_mandatory_levels() {
    let port = pintle_launcher::free_ports(1).unwrap()[0];
    let storage = format!("--etcd-servers=http://127.0.0.1:{port}");
    let server = Apiserver::start(&[&storage, "--authorization-mode=AlwaysAllow"]);
    let mut connection = server.connect(Protocol::H2).await;

    for (path, status) in [("/livez/ping", 200), ("/readyz", 500)] {
        let reply = send_as(&mut connection, "probe", "GET", path, "").await;
        assert_eq!((reply.status, reply.headers.contains_key(SCHEMA_UID)), (status, true), "{path}");
    }
    let levels = server.get(&format!("{DUMPS}/dump_priority_levels")).await;
    let names: Vec<&str> = levels.text().lines().filter_map(|line| line.split(',').next()).collect();
    assert_eq!(names, ["PriorityLevelName", "catch-all", "exempt"]);
}

/// Lets each connection write a Lease of its own, after a pause as between two heartbeats. Returns whether the server
/// has ever held a heartbeat.
async fn renew_leases(server: &Apiserver, connections: &mut [Connection], namespace: &str) -> bool {
    tokio::time::sleep(Duration::from_secs(1)).await;

    let renewals = connections.iter_mut().enumerate().map(async |(node, connection)| {
        let name = format!("node-{node}");
        let path = format!("/apis/coordination.k8s.io/v1/namespaces/{namespace}/leases/{name}");
        let written = connection.send_as_admin("PUT", &path, &json!({"metadata": {"name": name}})).await;
        assert_eq!(written.status, 201, "{}", written.text());
        assert_eq!(connection.send_as_admin("DELETE", &path, "").await.status, 200);
    });
    join_all(renewals).await;

    let metrics = server.get("/metrics").await;
    !metrics.text().contains("\npintle_held_node_heartbeats_total 0\n")
}

#[tokio::test]
async fn only_the_leases_of_nodes_are_held_unless_that_is_turned_off() {
    for is_on in [true, false] {
        let server = Apiserver::in_memory(&[&format!("--batch-node-heartbeats={is_on}")]).await;
        let unheld = if is_on { "kube-system" } else { "kube-node-lease" };
        for namespace in ["kube-system", "kube-node-lease"] {
            server.until(&format!("/api/v1/namespaces/{namespace}"), 200).await;
        }
        let mut kubelets = join_all((0..20).map(|_| server.connect(Protocol::H2))).await;

        for _ in 0..2 {
            assert!(!renew_leases(&server, &mut kubelets, unheld).await);
        }
        if is_on {
            eventually!(renew_leases(&server, &mut kubelets, "kube-node-lease").await).await;
        }
    }
}

#[tokio::test]
async fn hold_of_a_heartbeat_is_a_wait_in_a_queue() {
    let server = Apiserver::in_memory(&["--authorization-mode=AlwaysAllow"]).await;
    server.until("/api/v1/namespaces/kube-node-lease", 200).await;
    let mut kubelets = join_all((0..20).map(|_| server.connect(Protocol::H2))).await;

    let mut sent = 0.0;
    while Scrape::of(&server).await.sum("pintle_held_node_heartbeats_total", &[]) == 0.0 {
        assert!(sent < 2000.0, "no heartbeat is held");
        tokio::time::sleep(Duration::from_secs(1)).await;

        let renewals = kubelets.iter_mut().enumerate().map(async |(node, connection)| {
            let name = format!("node-{node}-{sent}");
            let path = format!("/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases/{name}");
            let lease = json!({"metadata": {"name": name}}).to_string();
            assert_eq!(send_as(connection, "kubelet", "PUT", &path, &lease).await.status, 201);
        });
        join_all(renewals).await;
        sent += 20.0;
    }

    let leases = [("resource", "leases"), ("verb", "PUT")];
    let scrape = eventually!({
        let scrape = Scrape::of(&server).await;
        (scrape.sum("apiserver_request_sli_duration_seconds_count", &leases) == sent).then_some(scrape)
    })
    .await;
    let duration = scrape.sum("apiserver_request_duration_seconds_sum", &leases);
    let sli = scrape.sum("apiserver_request_sli_duration_seconds_sum", &leases);
    let queued = scrape.sum("apiserver_flowcontrol_request_wait_duration_seconds_sum", &[]);
    assert!(queued > 0.0 && (duration - sli - queued).abs() < 0.001, "{duration} s: {sli} s and {queued} s");
}

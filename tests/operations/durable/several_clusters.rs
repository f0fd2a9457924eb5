//! `--etcd-servers-overrides`: Events, Leases, Services and custom resources in a second storage cluster.

use super::config_map;
use super::replaced::grow_to;
use crate::support::CONFIG_MAPS;
use pintle_meta::{Object, Value};
use pintle_storage::{KeyRange, Op, RangeRequest, Storage, Txn};
use pintle_testkit::eventually;
use pintle_testkit::process::Process;
use pintle_tests::member::{Plan, ctl};
use pintle_tests::{Apiserver, Cluster, Directory, JsonLines, TOKEN, request};
use serde_json::json;
use std::path::Path;
use std::time::Duration;

const EVENTS: &str = "/api/v1/namespaces/default/events";
const LEASES: &str = "/apis/coordination.k8s.io/v1/namespaces/default/leases";
const WITHOUT_SECOND: &str = "/readyz?exclude=etcd-override-0&exclude=etcd-override-readiness-0";
const SERVER_KEYS: [&str; 2] = ["/registry/peerserverleases/", "/registry/masterleases/"];
const RELOADING: &str = "reloading the resources";
const EVENT: &str = r#"{"metadata":{"name":"e"},"involvedObject":{"namespace":"default"}}"#;
const CRDS: &str = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions";
const TABS: &str = "/apis/example.com/v1/namespaces/default/tabs";
const CRD: &str = r#"{"metadata":{"name":"tabs.example.com"},"spec":{"group":"example.com","scope":"Namespaced",
    "names":{"plural":"tabs","kind":"Tab"},"versions":[{"name":"v1","served":true,"storage":true,
    "schema":{"openAPIV3Schema":{"type":"object"}}}]}}"#;
const TAB: &str = r#"{"apiVersion":"example.com/v1","kind":"Tab","metadata":{"name":"a"}}"#;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn outage_of_a_cluster_stops_only_its_resources() {
    let directory = Directory::new();
    let second = Plan::new(1, "second");
    let flags = ["--embedded-storage=memory", &overrides(&second, &[])];

    // The server starts without the second cluster.
    let server = Apiserver::start(&flags);
    server.until(WITHOUT_SECOND, 200).await;
    assert_eq!(server.post(CONFIG_MAPS, config_map("before")).await.status, 201);
    assert_eq!(server.get("/readyz").await.status, 500);

    let member = second.start(0, &directory.path().join("second"));
    server.until("/readyz", 200).await;
    assert_eq!(server.post(EVENTS, EVENT).await.status, 201);
    assert_eq!(server.post(LEASES, named("l")).await.status, 201);
    assert_eq!(server.get("/apis/events.k8s.io/v1/namespaces/default/events/e").await.status, 200);
    assert_eq!(count(&second, "/registry/events/default/e").await, 1);
    assert_eq!(count(&second, "/registry/leases/default/l").await, 1);
    assert_eq!(count(&second, "/registry/configmaps/").await, 0);

    drop(member);
    server.until("/livez/etcd-override-0", 500).await;
    assert_eq!(server.get("/livez?exclude=etcd").await.status, 200);
    server.until(WITHOUT_SECOND, 200).await;
    assert!(server.get("/api/v1/componentstatuses/etcd-1").await.text().contains(r#""status":"False""#));
    assert_eq!(server.post(CONFIG_MAPS, config_map("meanwhile")).await.status, 201);

    // It comes back without its data, which the server notices.
    let _member = second.start(0, &directory.path().join("empty"));
    server.until_logged(RELOADING, 1).await;
    server.until("/readyz", 200).await;
    assert_eq!(server.get(&format!("{LEASES}/l?resourceVersion=0")).await.status, 404);
    assert_eq!(server.get(&format!("{CONFIG_MAPS}/meanwhile")).await.status, 200);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn server_is_ready_without_the_cluster_of_a_custom_resource() {
    let directory = Directory::new();
    let second = Plan::new(1, "second");
    let flag = format!("--etcd-servers-overrides=example.com/tabs#{}", second.clients[0]);

    let server = Apiserver::ready(&["--embedded-storage=memory", &flag]).await;

    let member = second.start(0, &directory.path().join("second"));
    server.until("/readyz/etcd-override-readiness-0", 200).await;

    drop(member);
    server.until("/readyz/etcd-override-0", 500).await;
    for path in ["/readyz", "/livez", "/healthz"] {
        let response = server.get(&format!("{path}?verbose")).await;
        assert_eq!(response.status, 200, "{}", response.text());
        assert!(response.text().contains("[+]etcd-override-0 ignored"), "{}", response.text());
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn loss_of_events_and_leases_needs_no_restart() {
    let directory = Directory::new();
    let second = Plan::new(1, "second");
    let mut member = second.start(0, &directory.path().join("0"));
    let flags = ["--embedded-storage=memory", "--controllers=true", &overrides(&second, &[])];
    let mut cluster = Cluster::start_with(&flags).await;

    for loss in 1..=2 {
        cluster.ok("POST", EVENTS, EVENT).await;
        cluster.ok("POST", LEASES, &named("lost")).await;
        drop(member);
        member = second.start(0, &directory.path().join(loss.to_string()));
        cluster.server.until_logged(RELOADING, loss).await;
        cluster.server.until("/readyz", 200).await;

        assert!(cluster.names(EVENTS).await.is_empty());
        assert!(cluster.names(&format!("{LEASES}?resourceVersion=0")).await.is_empty());
    }

    // The garbage collector watches the new Leases.
    orphan_is_kept(&mut cluster, "owner").await;
    assert_eq!(cluster.server.log().matches("listening address=").count(), 1);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn controllers_work_across_clusters() {
    let directory = Directory::new();
    let second = Plan::new(1, "second");
    let _member = second.start(0, &directory.path().join("second"));
    let flags = ["--embedded-storage=memory", "--controllers=true", &overrides(&second, &["/services"])];
    let mut cluster = Cluster::start_with(&flags).await;

    let service = r#"{"metadata":{"name":"s"},"spec":{"type":"NodePort","ports":[{"port":80}]}}"#;
    cluster.ok("POST", "/api/v1/namespaces/default/services", service).await;
    assert_eq!(count(&second, "/registry/ranges/servicenodeports").await, 1);

    // First the revisions of the second cluster are lower than those of the main one, and then higher.
    quota_counts_leases(&mut cluster).await;
    orphan_is_kept(&mut cluster, "behind").await;
    let main_revision: u64 = cluster.ok("GET", CONFIG_MAPS, "").await.resource_version().parse().unwrap();
    grow_to(&second, main_revision + 200).await;
    orphan_is_kept(&mut cluster, "ahead").await;

    cluster.ok("POST", "/apis/coordination.k8s.io/v1/namespaces/limited/leases", &named("late")).await;
    cluster.ok("POST", "/api/v1/namespaces/limited/events", &EVENT.replace("default", "limited")).await;
    cluster.ok("DELETE", "/api/v1/namespaces/limited", "").await;
    cluster.until("/api/v1/namespaces/limited", is_not_found).await;
    assert_eq!(count(&second, "/registry/leases/limited/").await, 0);
    assert_eq!(count(&second, "/registry/events/limited/").await, 0);
}

/// Leaves the namespace `limited` with room for one more Lease.
async fn quota_counts_leases(cluster: &mut Cluster) {
    const NAME: &str = "count/leases.coordination.k8s.io";
    const LIMITED: &str = "/apis/coordination.k8s.io/v1/namespaces/limited/leases";
    const QUOTAS: &str = "/api/v1/namespaces/limited/resourcequotas";
    // As the watch cache has it, which admission reads.
    let quota = format!("{QUOTAS}/q?resourceVersion=0");
    let has_one = |quota: &Value| quota.text_at(&["status", "used", NAME]) == "1";

    cluster.ok("POST", "/api/v1/namespaces", &named("limited")).await;
    cluster.ok("POST", LIMITED, &named("a")).await;
    let limit = json!({"metadata": {"name": "q"}, "spec": {"hard": {NAME: "2"}}});
    cluster.ok("POST", QUOTAS, &limit.to_string()).await;
    cluster.until(&quota, has_one).await;

    cluster.ok("POST", LIMITED, &named("b")).await;
    assert!(cluster.error(403, "POST", LIMITED, &named("c")).await.contains("exceeded quota"));
    cluster.ok("DELETE", &format!("{LIMITED}/a"), "").await;
    cluster.until(&format!("{QUOTAS}/q"), has_one).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn custom_resource_works_in_another_cluster_and_without_a_cache() {
    let directory = Directory::new();
    let second = Plan::new(1, "second");
    let _member = second.start(0, &directory.path().join("second"));
    let flag = format!("--etcd-servers-overrides=example.com/tabs#{}", second.clients[0]);
    let mut cluster =
        Cluster::in_memory(&["--controllers=true", "--watch-cache-sizes=tabs.example.com#0", &flag]).await;

    // The server is ready without the second cluster.
    cluster.server.until("/readyz/etcd-override-readiness-0", 200).await;
    cluster.ok("POST", CRDS, CRD).await;
    cluster.server.until(TABS, 200).await;
    let empty = cluster.ok("GET", TABS, "").await;
    cluster.ok("POST", TABS, TAB).await;
    assert_eq!(count(&second, "/registry/example.com/tabs/default/a").await, 1);

    // The revisions of the second cluster are lower than that of the CRD.
    let watch = format!("{TABS}?watch=true&timeoutSeconds=300&resourceVersion={}", empty.resource_version());
    let watch = cluster.client.open(request("GET", &watch, &[("authorization", TOKEN)], "")).await.unwrap();
    let first = JsonLines::new(watch).next().await.unwrap().expect("the watch has an event");
    assert_eq!(first.text_at(&["type"]), "ADDED");

    // A cache would ignore the limit of such a list.
    cluster.ok("POST", TABS, &TAB.replace(r#""a""#, r#""b""#)).await;
    assert_eq!(cluster.names(&format!("{TABS}?resourceVersion=0&limit=1")).await, ["a"]);

    orphan_of_kind_is_kept(&mut cluster, "owner", TABS, ("example.com/v1", "Tab")).await;

    cluster.ok("POST", "/api/v1/namespaces", &named("short")).await;
    cluster.ok("POST", &TABS.replace("default", "short"), TAB).await;
    cluster.ok("DELETE", "/api/v1/namespaces/short", "").await;
    cluster.until("/api/v1/namespaces/short", is_not_found).await;
    assert_eq!(count(&second, "/registry/example.com/tabs/short/").await, 0);

    let crd = format!("{CRDS}/tabs.example.com");
    cluster.ok("DELETE", &crd, "").await;
    cluster.until(&crd, is_not_found).await;
    assert_eq!(count(&second, "/registry/example.com/").await, 0);
}

async fn orphan_is_kept(cluster: &mut Cluster, name: &str) {
    orphan_of_kind_is_kept(cluster, name, LEASES, ("coordination.k8s.io/v1", "Lease")).await;
}

/// A ConfigMap owns an object of `collection`, which owns another ConfigMap. The first owner orphans it, and the
/// second does not.
async fn orphan_of_kind_is_kept(cluster: &mut Cluster, name: &str, collection: &str, kind: (&str, &str)) {
    let owned_by = |owner: &Value, (api_version, kind): (&str, &str)| {
        let reference = json!({
            "apiVersion": owner.text_at(&["apiVersion"]), "kind": owner.text_at(&["kind"]),
            "name": owner.name(), "uid": owner.uid(), "blockOwnerDeletion": true,
        });
        let metadata = json!({"name": format!("{}-1", owner.name()), "ownerReferences": [reference]});
        json!({"apiVersion": api_version, "kind": kind, "metadata": metadata}).to_string()
    };

    let owner = cluster.ok("POST", CONFIG_MAPS, &named(name)).await;
    let middle = cluster.ok("POST", collection, &owned_by(&owner, kind)).await;
    let dependent = cluster.ok("POST", CONFIG_MAPS, &owned_by(&middle, ("v1", "ConfigMap"))).await;
    let owner = format!("{CONFIG_MAPS}/{name}");
    let middle = format!("{collection}/{}", middle.name());

    cluster.ok("DELETE", &owner, r#"{"propagationPolicy":"Orphan"}"#).await;
    cluster.until(&owner, is_not_found).await;
    assert!(cluster.ok("GET", &middle, "").await.owner_references().is_empty());

    cluster.ok("DELETE", &middle, r#"{"propagationPolicy":"Foreground"}"#).await;
    cluster.until(&middle, is_not_found).await;
    assert_eq!(cluster.status("GET", &format!("{CONFIG_MAPS}/{}", dependent.name()), "").await, 404);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn objects_that_were_left_behind_are_reported_and_can_be_moved() {
    let directory = Directory::new();
    let main = Plan::new(1, "main");
    let second = Plan::new(1, "second");
    let _members =
        [main.start(0, &directory.path().join("main")), second.start(0, &directory.path().join("second"))];
    let servers = format!("--etcd-servers={}", main.clients[0]);
    let move_to_second = format!("move-resources --to={}", second.clients[0]);

    let mut cluster = Cluster::start_with(&[&servers]).await;
    cluster.ok("POST", EVENTS, EVENT).await;
    let lease = cluster.ok("POST", LEASES, &named("l")).await;
    until_count(&main, SERVER_KEYS[0], |keys| keys > 0).await;
    cluster.server.stop().await;
    // A key that the server could not delete in time expires.
    for prefix in SERVER_KEYS {
        until_count(&main, prefix, |keys| keys == 0).await;
    }

    // The Leases are moved in time, and the Events are forgotten.
    second.healthy().await;
    main.ctl(&format!("{move_to_second} coordination.k8s.io/leases")).await.assert_success();
    let mut cluster = Cluster::start_with(&[&servers, &overrides(&second, &[])]).await;
    assert_eq!(cluster.ok("GET", &format!("{LEASES}/l"), "").await.uid(), lease.uid());

    // A version from before the move, and one that only a cluster with a higher revision can have had.
    for version in [lease.resource_version(), "5000000"] {
        let watch = format!("{LEASES}?watch=true&timeoutSeconds=60&resourceVersion={version}");
        let expired = cluster.send("GET", &watch, "").await;
        assert!(expired.text().contains(r#""code":410"#), "{version}: {}", expired.text());
    }

    cluster.server.until_logged("objects were left behind", 1).await;
    assert!(cluster.server.log().contains("resource=/events objects=1 found_in=etcd-0 served_from=etcd-1"));
    assert!(cluster.names(EVENTS).await.is_empty());
    main.ctl(&format!("{move_to_second} --merge /events")).await.assert_success();
    assert_eq!(cluster.names(EVENTS).await, ["e"]);
    assert_eq!(count(&main, "/registry/events/").await, 0);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn objects_move_out_of_a_cluster_with_billions_of_revisions() {
    let directory = Directory::new();
    let main = Plan::new(1, "main");
    let second = Plan::new(1, "second");
    let main_member = main.start(0, &directory.path().join("main"));
    let second_member = second.start(0, &directory.path().join("second"));
    main.healthy().await;
    second.healthy().await;

    main.ctl("put /registry/events/default/e event").await.assert_success();
    main.ctl("put /registry/leases/default/l lease").await.assert_success();
    let _main = restore(&main, main_member, &directory.path().join("old"), "3000000000").await;
    let move_to_second = format!("move-resources --to={}", second.clients[0]);

    main.ctl(&format!("{move_to_second} --keep-revision /events")).await.assert_success();
    assert_eq!(count(&second, "/registry/events/").await, 1);

    // The key of a running API server does not stop a dry run.
    let storage = main.storage();
    let lease = storage.lease_grant(Duration::from_secs(3600), None).await.unwrap().id;
    storage.txn(Txn::new().then(Op::put_leased(format!("{}a", SERVER_KEYS[0]), "", lease))).await.unwrap();
    let move_leases = format!("{move_to_second} coordination.k8s.io/leases");
    main.ctl(&move_leases).await.assert_failure("an API server is running");
    let rejected = main.ctl(&format!("{move_leases} --dry-run")).await;
    rejected.assert_failure("revisions behind");

    let (_, help) = rejected.stderr.split_once("--bump-revision=").unwrap();
    let (bump, _) = help.split_once(' ').unwrap();
    let _second = restore(&second, second_member, &directory.path().join("raised"), bump).await;
    assert!(
        main.ctl(&format!("{move_leases} --dry-run"))
            .await
            .assert_success()
            .starts_with("would move 1 objects")
    );
    assert_eq!(count(&second, "/registry/leases/").await, 0);

    storage.lease_revoke(lease).await.unwrap();
    let seen = storage.revision().await.unwrap();
    main.ctl(&move_leases).await.assert_success();
    let moved =
        second.storage().range(RangeRequest::new(KeyRange::prefix("/registry/leases/"))).await.unwrap();
    assert!(moved.kvs[0].mod_revision > seen);
    assert_eq!(count(&main, "/registry/").await, 0);
}

/// Replaces a member by one in `directory` that has its data, and a revision that is higher by `bump`.
async fn restore(plan: &Plan, member: Process, directory: &Path, bump: &str) -> Process {
    let backup = directory.with_extension("db").display().to_string();
    plan.ctl(&format!("snapshot save {backup}")).await.assert_success();
    drop(member);

    let mut restored = Plan::new(1, "restored");
    restored.peers.clone_from(&plan.peers);
    restored.clients.clone_from(&plan.clients);
    let flags = [
        format!("--data-dir={}", directory.display()),
        format!("--bump-revision={bump}"),
        format!("--name={}", Plan::name(0)),
        format!("--initial-advertise-peer-urls={}", plan.peers[0]),
        format!("--initial-cluster-token={}", restored.token()),
    ];
    let mut words = vec!["snapshot", "restore", &backup, "--mark-compacted"];
    words.extend(flags.iter().map(String::as_str));
    ctl(&words).await.assert_success();

    let member = restored.start(0, directory);
    restored.healthy().await;
    member
}

/// The flag that puts Events, Leases and `more` resources into this cluster.
fn overrides(plan: &Plan, more: &[&str]) -> String {
    let resources = ["/events", "coordination.k8s.io/leases"].iter().chain(more);
    let entries: Vec<String> = resources.map(|resource| format!("{resource}#{}", plan.clients[0])).collect();
    format!("--etcd-servers-overrides={}", entries.join(","))
}

async fn count(plan: &Plan, prefix: &'static str) -> u64 {
    plan.storage().range(RangeRequest::new(KeyRange::prefix(prefix)).count_only()).await.unwrap().count
}

async fn until_count(plan: &Plan, prefix: &'static str, condition: impl Fn(u64) -> bool) {
    eventually!(condition(count(plan, prefix).await), "{prefix}").await;
}

fn named(name: &str) -> String {
    json!({"metadata": {"name": name}}).to_string()
}

fn is_not_found(document: &Value) -> bool {
    document.text_at(&["reason"]) == "NotFound"
}

//! Deletion of a CRD: what watchers, its conditions and the metrics show.

use super::{crd, custom_object};
use crate::fixtures::{ADMISSION, CRDS, find_condition, open_schema};
use http_body_util::BodyExt;
use pintle_meta::value::parse;
use pintle_meta::{Object, Value};
use pintle_testkit::eventually;
use pintle_tests::{Cluster, Directory, Protocol, Scrape, TOKEN, member, request};

const FOOS: &str = "/apis/example.com/v1/foos";
const DEFINITION: &str = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions/foos.example.com";

/// Creates the CRD and `count` objects.
async fn create_foos(cluster: &mut Cluster, count: usize) {
    cluster.ok("POST", CRDS, &crd("foos", "Cluster", &open_schema())).await;
    for number in 0..count {
        cluster.ok("POST", FOOS, &custom_object("Foos", &format!("f{number}"))).await;
    }
}

fn terminating(crd: &Value) -> (&str, &str) {
    let found = find_condition(crd, "type", "Terminating").unwrap();
    (found.text_at(&["status"]), found.text_at(&["reason"]))
}

#[tokio::test]
async fn watchers_of_all_servers_get_the_deletion_of_each_object() {
    const COUNT: usize = 10;

    let directory = Directory::new();
    let (storage, _member) = member::start_single(&directory).await;
    let flag = storage.etcd_servers();
    let mut servers = [Cluster::start_with(&[&flag]).await, Cluster::start_with(&[&flag]).await];
    create_foos(&mut servers[0], COUNT).await;

    let mut watches = Vec::new();
    for cluster in &mut servers {
        let list = cluster.ok("GET", &format!("{FOOS}?limit=1"), "").await;
        let path = format!("{FOOS}?watch=1&resourceVersion={}", list.resource_version());
        let mut connection = cluster.server.connect(Protocol::H2).await;
        let response = connection.open(request("GET", &path, &[("authorization", TOKEN)], "")).await.unwrap();
        watches.push((connection, response.into_body()));
    }

    servers[0].ok("DELETE", DEFINITION, "").await;
    for cluster in &servers {
        cluster.server.until(FOOS, 404).await;
    }

    for (_connection, events) in watches {
        let events = events.collect().await.unwrap().to_bytes();
        let events = std::str::from_utf8(&events).unwrap().lines();
        let types: Vec<Value> = events.map(|line| parse(line.as_bytes()).unwrap()["type"].clone()).collect();
        assert_eq!(types, vec![Value::from("DELETED"); COUNT]);
    }
    for cluster in servers {
        cluster.server.stop().await;
    }
}

#[tokio::test]
async fn first_delete_ignores_the_propagation_policy() {
    let mut cluster = Cluster::start().await;
    for options in [r#"{"propagationPolicy":"Foreground"}"#, r#"{"propagationPolicy":"Orphan"}"#] {
        create_foos(&mut cluster, 1).await;
        let deleted = cluster.ok("DELETE", DEFINITION, options).await;
        assert_eq!(deleted.finalizers().collect::<Vec<_>>(), ["customresourcecleanup.apiextensions.k8s.io"]);
        assert_eq!(terminating(&deleted), ("True", "InstanceDeletionPending"));
        cluster.server.until(DEFINITION, 404).await;
        cluster.server.until(FOOS, 404).await;
    }
    cluster.server.stop().await;
}

#[tokio::test]
async fn crd_with_another_finalizer_reports_that_its_objects_are_gone() {
    let mut cluster = Cluster::start().await;
    create_foos(&mut cluster, 1).await;
    cluster.ok("PATCH", DEFINITION, r#"{"metadata":{"finalizers":["example.com/hold"]}}"#).await;
    cluster.ok("DELETE", DEFINITION, "").await;

    let held = cluster.until(DEFINITION, |crd| crd.finalizers().count() == 1).await;
    assert_eq!(terminating(&held), ("False", "InstanceDeletionCompleted"));
    assert!(cluster.names(FOOS).await.is_empty());
    cluster.server.stop().await;
}

#[tokio::test]
async fn objects_are_counted_as_long_as_their_crd_exists() {
    let mut cluster = Cluster::start().await;
    create_foos(&mut cluster, 2).await;
    // A consistent list waits for the watch cache, which has the numbers.
    assert_eq!(cluster.names(FOOS).await.len(), 2);
    let scrape = Scrape::of(&cluster.server).await;
    let by_name = scrape.sum("apiserver_storage_objects", &[("resource", "foos.example.com")]);
    let by_group =
        scrape.sum("apiserver_resource_objects", &[("group", "example.com"), ("resource", "foos")]);
    assert_eq!((by_name, by_group), (2.0, 2.0));

    cluster.ok("DELETE", DEFINITION, "").await;
    cluster.server.until("/apis/example.com/v1", 404).await;
    let scrape = Scrape::of(&cluster.server).await;
    for metric in ["apiserver_storage_objects", "apiserver_resource_objects"] {
        let mut samples = scrape.of_metric(metric);
        assert!(samples.all(|sample| !sample.label("resource").starts_with("foos")), "{metric}");
    }
    cluster.server.stop().await;
}

#[tokio::test]
async fn deletion_ends_with_its_crd_while_the_status_of_another_is_rejected() {
    const POLICY: &str = r#"{"metadata":{"name":"zoos"},"spec":{"validations":[{"expression":"false"}],
        "matchConstraints":{"resourceRules":[{"apiGroups":["*"],"apiVersions":["*"],"operations":["UPDATE"],
        "resources":["customresourcedefinitions/status"],"resourceNames":["zoos.example.com"]}]}}}"#;
    const BINDING: &str =
        r#"{"metadata":{"name":"zoos"},"spec":{"policyName":"zoos","validationActions":["Deny"]}}"#;
    const RELEASE: &str = r#"{"metadata":{"finalizers":null}}"#;

    let mut cluster = Cluster::start().await;
    let held = format!("{FOOS}/f0");
    create_foos(&mut cluster, 1).await;
    cluster.ok("PATCH", &held, r#"{"metadata":{"finalizers":["example.com/hold"]}}"#).await;
    cluster.ok("DELETE", DEFINITION, "").await;
    cluster.until(&held, |object| object.deletion_timestamp().is_some()).await;

    cluster.ok("POST", &format!("{ADMISSION}/validatingadmissionpolicies"), POLICY).await;
    cluster.ok("POST", &format!("{ADMISSION}/validatingadmissionpolicybindings"), BINDING).await;
    cluster.ok("POST", CRDS, &crd("zoos", "Cluster", &open_schema())).await;
    let zoos = format!("{CRDS}/zoos.example.com");
    eventually!(cluster.status("PATCH", &format!("{zoos}/status?dryRun=All"), "{}").await == 422).await;
    // The controller has a status to write, even if it was faster than the policy.
    cluster.ok("PATCH", &zoos, r#"{"spec":{"names":{"shortNames":["z"]}}}"#).await;

    // Its name follows that of the rejected one.
    cluster.ok("POST", CRDS, &crd("zulus", "Cluster", &open_schema())).await;
    cluster.server.until("/apis/example.com/v1/zulus", 200).await;

    cluster.ok("PATCH", DEFINITION, RELEASE).await;
    create_foos(&mut cluster, 0).await;
    let new = r#"{"apiVersion":"example.com/v1","kind":"Foos","metadata":{"name":"new"}}"#;
    eventually!(cluster.status("POST", FOOS, new).await == 201).await;
    cluster.ok("PATCH", &held, RELEASE).await;
    assert_eq!(cluster.names(FOOS).await, ["new"]);

    cluster.ok("DELETE", DEFINITION, "").await;
    cluster.server.until(DEFINITION, 404).await;
    cluster.server.stop().await;
}

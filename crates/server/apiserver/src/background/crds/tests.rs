//! CRDs in a running server: their resources are served, and their objects are deleted with them.

use super::*;
use crate::background::cleanup;
use crate::test_log::TestLog;
use pintle_context::{DryRun, EndpointLabels, Scope, VerbLabel};
use pintle_handlers::{loopback, test_server};
use pintle_meta::value::parse;
use pintle_meta::{Object, ObjectMut};
use pintle_storage::memory::Memory;
use pintle_storage::{Op, Storage, Txn};
use pintle_testkit::eventually;
use serde_json::json;
use tokio_util::sync::{CancellationToken, DropGuard};
use tokio_util::task::TaskTracker;

/// Server that runs the CRD controller.
struct Cluster {
    server: Arc<Server>,
    _shutdown: DropGuard,
}

impl Cluster {
    async fn start(storage: Arc<dyn Storage>) -> Cluster {
        let halt = CancellationToken::new();
        let tasks = TaskTracker::new();
        let server = test_server(storage, &tasks, halt.clone());
        server.storage.cache.wait_ready().await;
        tasks.spawn(halt.clone().run_until_cancelled_owned(run(Arc::clone(&server))));
        tasks.spawn(
            halt.clone().run_until_cancelled_owned(cleanup::forget_replaced_resources(Arc::clone(&server))),
        );

        tasks.spawn(halt.clone().run_until_cancelled_owned(cleanup::drop_unused_values(Arc::clone(&server))));

        let cluster = Cluster { server, _shutdown: halt.drop_guard() };
        while cluster.server.apis.crds.wait_for("example.com", "none").await.is_err() {
            tokio::task::yield_now().await;
        }
        cluster
    }

    async fn define(&self, plural: &str, kind: &str) {
        let schema = json!({"type": "object", "x-kubernetes-preserve-unknown-fields": true});
        let version =
            json!({"name": "v1", "served": true, "storage": true, "schema": {"openAPIV3Schema": schema}});
        let names = json!({"plural": plural, "kind": kind});
        let spec = json!({"group": "example.com", "scope": "Cluster", "names": names, "versions": [version]});
        let crd = json!({"metadata": {"name": format!("{plural}.example.com")}, "spec": spec});

        let crd = parse(crd.to_string().as_bytes()).unwrap();
        loopback::create(&self.server, &endpoint(&self.server).unwrap(), crd).await.unwrap();
    }

    async fn delete_crd(&self, plural: &str) {
        let name = format!("{plural}.example.com");
        loopback::delete_named(&self.server, &endpoint(&self.server).unwrap(), "", &name).await.unwrap();
    }

    /// Endpoint of a custom resource, as a request finds it.
    async fn served(&self, plural: &str) -> Option<ResourceEndpoint> {
        let is_served = self.server.apis.crds.wait_for("example.com", plural).await.unwrap();
        if !is_served {
            return None;
        }
        self.server.served().preferred("example.com", plural)
    }

    async fn until_deleted(&self, plural: &str) {
        let name = format!("{plural}.example.com");
        let crds = endpoint(&self.server).unwrap();
        while loopback::get_stored(&self.server, &crds, &named(&name)).await.unwrap().is_some() {
            sleep(Duration::from_millis(1)).await;
        }
    }
}

#[tokio::test]
async fn custom_resource_is_served_as_soon_as_its_crd_is_created() {
    let cluster = Cluster::start(Arc::new(Memory::new())).await;
    for _ in 0..3 {
        assert!(cluster.served("tabs").await.is_none());
        cluster.define("tabs", "Tab").await;
        let tabs = cluster.served("tabs").await.unwrap();

        let object = parse(br#"{"metadata":{"name":"a"},"spec":{"b":1,"a":2}}"#).unwrap();
        let created = loopback::create(&cluster.server, &tabs, object).await.unwrap();
        assert_eq!(
            (created.api_version(), created.kind(), created.generation()),
            ("example.com/v1", "Tab", 1)
        );

        cluster.delete_crd("tabs").await;
        cluster.until_deleted("tabs").await;
    }
}

#[tokio::test(start_paused = true)]
async fn schema_of_an_unchanged_crd_is_freed_after_each_pause() {
    let cluster = Cluster::start(Arc::new(Memory::new())).await;
    cluster.define("tabs", "Tab").await;
    sleep(NAMING_TIMEOUT).await;

    for name in ["a", "b", "c"] {
        let tabs = cluster.served("tabs").await.unwrap();
        let labels = EndpointLabels { verb: VerbLabel::Post, scope: Scope::Object, dry_run: DryRun::No };
        tabs.metrics(&cluster.server.monitoring.requests, labels);
        loopback::create(&cluster.server, &tabs, named(name)).await.unwrap();

        let schema = Arc::downgrade(&tabs.version().schema.open().unwrap().compiled());
        assert_ne!(schema.strong_count(), 0);

        // Also while the resource is in use, as by an idle watch.
        sleep(Duration::from_secs(15 * 60)).await;
        assert_eq!(schema.strong_count(), 0, "{name}");
    }
}

#[tokio::test]
async fn crd_waits_for_the_finalizers_of_its_objects() {
    let cluster = Cluster::start(Arc::new(Memory::new())).await;
    cluster.define("tabs", "Tab").await;
    let tabs = cluster.served("tabs").await.unwrap();
    let object = parse(br#"{"metadata":{"name":"a","finalizers":["example.com/hold"]}}"#).unwrap();
    loopback::create(&cluster.server, &tabs, object.clone()).await.unwrap();

    cluster.delete_crd("tabs").await;
    let held = loop {
        let held = loopback::get_stored(&cluster.server, &tabs, &object).await.unwrap().unwrap();
        if held.deletion_timestamp().is_some() {
            break held;
        }
        sleep(Duration::from_millis(1)).await;
    };

    let terminating = cluster.served("tabs").await.unwrap();
    let other = parse(br#"{"metadata":{"name":"b"}}"#).unwrap();
    let rejected = loopback::create(&cluster.server, &terminating, other).await.unwrap_err();
    assert_eq!(
        rejected.message,
        r#"tabs.example.com "b" is forbidden: create not allowed while custom resource definition is terminating"#
    );

    let mut released = held;
    released.set_finalizers([]);
    loopback::update(&cluster.server, &terminating, released).await.unwrap();
    cluster.until_deleted("tabs").await;
}

#[tokio::test]
async fn object_of_a_deleted_crd_is_never_stored() {
    let cluster = Cluster::start(Arc::new(Memory::new())).await;
    cluster.define("tabs", "Tab").await;
    // As a request that began before the deletion.
    let tabs = cluster.served("tabs").await.unwrap();

    cluster.delete_crd("tabs").await;
    cluster.until_deleted("tabs").await;
    while cluster.server.served().preferred("example.com", "tabs").is_some() {
        sleep(Duration::from_millis(1)).await;
    }

    let object = parse(br#"{"metadata":{"name":"a"}}"#).unwrap();
    let rejected = loopback::create(&cluster.server, &tabs, object.clone()).await.unwrap_err();
    assert_eq!(rejected.code, 404, "{rejected}");

    cluster.define("tabs", "Other").await;
    assert!(cluster.served("tabs").await.is_some());
    let rejected = loopback::create(&cluster.server, &tabs, object.clone()).await.unwrap_err();
    assert_eq!(rejected.code, 503, "{rejected}");
    assert!(loopback::get_stored(&cluster.server, &tabs, &object).await.unwrap().is_none());
}

#[tokio::test(start_paused = true)]
async fn history_of_a_deleted_crd_leaves_although_a_request_has_held_it() {
    let cluster = Cluster::start(Arc::new(Memory::new())).await;
    let cache = &cluster.server.storage.cache;
    cluster.define("tabs", "Tab").await;
    let tabs = cluster.served("tabs").await.unwrap();
    loopback::create(&cluster.server, &tabs, named("a")).await.unwrap();

    let held = cache.resource("example.com/tabs");
    cluster.delete_crd("tabs").await;
    cluster.until_deleted("tabs").await;
    sleep(RESYNC_INTERVAL).await;
    let changes = cache.stats().changes;

    drop(held);
    sleep(RESYNC_INTERVAL).await;
    assert_eq!(cache.stats().changes, changes - 2, "the creation and the deletion of the object");
}

#[tokio::test(start_paused = true)]
async fn condition_reports_the_objects_that_are_left() {
    let cluster = Cluster::start(Arc::new(Memory::new())).await;
    cluster.define("tabs", "Tab").await;
    // As a request that began before the deletion.
    let tabs = cluster.served("tabs").await.unwrap();
    let object = parse(br#"{"metadata":{"name":"a","finalizers":["example.com/hold"]}}"#).unwrap();
    loopback::create(&cluster.server, &tabs, object).await.unwrap();
    cluster.delete_crd("tabs").await;

    let crds = endpoint(&cluster.server).unwrap();
    let name = named("tabs.example.com");
    loop {
        let crd = loopback::get_stored(&cluster.server, &crds, &name).await.unwrap().unwrap();
        if crd.items_at(&["status", "conditions"])[2].text_at(&["reason"]) == "InstanceDeletionCheck" {
            break;
        }
        sleep(RETRY_DELAY / 2).await;
    }

    let late = parse(br#"{"metadata":{"name":"b"}}"#).unwrap();
    assert_eq!(loopback::create(&cluster.server, &tabs, late).await.unwrap_err().code, 503);
}

#[tokio::test]
async fn object_that_passed_outdated_checks_is_never_stored() {
    let cluster = Cluster::start(Arc::new(Memory::new())).await;
    cluster.define("tabs", "Tab").await;
    // As a request that began before the change.
    let tabs = cluster.served("tabs").await.unwrap();

    let crds = endpoint(&cluster.server).unwrap();
    let mut crd =
        loopback::get_stored(&cluster.server, &crds, &named("tabs.example.com")).await.unwrap().unwrap();
    let versions = crd.entry_at(&["spec", "versions"]).unwrap().as_list_mut().unwrap();
    let required = versions.make_mut()[0].entry_at(&["schema", "openAPIV3Schema", "required"]).unwrap();
    *required = parse(br#"["spec"]"#).unwrap();
    loopback::update(&cluster.server, &crds, crd).await.unwrap();

    assert_eq!(loopback::create(&cluster.server, &tabs, named("a")).await.unwrap_err().code, 503);
    let tabs = cluster.served("tabs").await.unwrap();
    assert_eq!(loopback::create(&cluster.server, &tabs, named("a")).await.unwrap_err().code, 422);
}

#[tokio::test]
async fn freed_names_are_accepted() {
    let cluster = Cluster::start(Arc::new(Memory::new())).await;
    cluster.define("tabs", "Tab").await;
    assert!(cluster.served("tabs").await.is_some());

    cluster.define("others", "Tab").await;
    assert!(cluster.served("others").await.is_none());

    cluster.delete_crd("tabs").await;
    cluster.until_deleted("tabs").await;
    eventually!(cluster.served("others").await.is_some()).await;
}

#[tokio::test]
async fn second_server_serves_the_resource_without_a_wrong_404() {
    let storage: Arc<dyn Storage> = Arc::new(Memory::new());
    let one = Cluster::start(Arc::clone(&storage)).await;
    let other = Cluster::start(storage).await;

    for plural in ["as", "bs", "cs"] {
        one.define(plural, &plural.to_uppercase()).await;
        assert!(other.served(plural).await.is_some(), "{plural}");
    }
}

#[tokio::test(start_paused = true)]
async fn own_crd_is_named_at_once_if_its_watch_event_comes_before_the_response_of_storage() {
    let storage = Arc::new(Memory::new());
    let cluster = Cluster::start(storage.clone()).await;
    let crd = r#"{"apiVersion":"apiextensions.k8s.io/v1","kind":"CustomResourceDefinition",
        "metadata":{"name":"tabs.example.com","uid":"u"},"spec":{"group":"example.com","scope":"Cluster",
        "names":{"plural":"tabs","kind":"Tab"},"versions":[{"name":"v1","served":true,"storage":true,
        "schema":{"openAPIV3Schema":{"type":"object"}}}]},"status":{"storedVersions":["v1"]}}"#;
    let put = Op::put("/registry/apiextensions.k8s.io/customresourcedefinitions/tabs.example.com", crd);
    let response = storage.txn(Txn::new().then(put)).await.unwrap();

    sleep(NAMING_TIMEOUT / 4).await;
    assert!(cluster.server.served().preferred("example.com", "tabs").is_none());

    cluster.server.apis.crds.wrote(&endpoint(&cluster.server).unwrap().resource, response.revision);
    sleep(NAMING_TIMEOUT / 4).await;
    assert!(cluster.server.served().preferred("example.com", "tabs").is_some());
}

#[tokio::test(start_paused = true)]
async fn api_services_stay_while_a_crd_cannot_be_decoded() {
    const INVALID: &str = "/registry/apiextensions.k8s.io/customresourcedefinitions/others.example.com";
    let storage = Arc::new(Memory::new());
    let cluster = Cluster::start(storage.clone()).await;
    let api_services = cluster.server.served().preferred(API_REGISTRATION_GROUP, "apiservices").unwrap();
    let name = named("v1.example.com");
    let exists =
        async || loopback::get_stored(&cluster.server, &api_services, &name).await.unwrap().is_some();

    cluster.define("tabs", "Tab").await;
    eventually!(every = RETRY_DELAY, exists().await).await;

    storage.txn(Txn::new().then(Op::put(INVALID, "invalid"))).await.unwrap();
    cluster.delete_crd("tabs").await;
    cluster.until_deleted("tabs").await;
    sleep(10 * RETRY_DELAY).await;
    assert!(exists().await);

    storage.txn(Txn::new().then(Op::delete(INVALID))).await.unwrap();
    eventually!(every = RETRY_DELAY, !exists().await).await;
}

#[tokio::test(start_paused = true)]
async fn unreadable_crd_and_api_service_are_logged_once() {
    let log = TestLog::capture();

    let storage = Arc::new(Memory::new());
    let invalid = Op::put("/registry/apiregistration.k8s.io/apiservices/v1.example.com", "invalid");
    let crd = Op::put("/registry/apiextensions.k8s.io/customresourcedefinitions/as.example.com", "invalid");
    storage.txn(Txn::new().then(invalid).then(crd)).await.unwrap();
    let cluster = Cluster::start(storage).await;
    let api_services = crate::background::api_services::run(Arc::clone(&cluster.server));
    timeout(10 * RETRY_DELAY, api_services).await.unwrap_err();

    assert_eq!(log.count("CRD decoding failed"), 1);
    assert_eq!(log.count("APIService decoding failed"), 1);
}

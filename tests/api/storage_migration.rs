//! Storage version migration, with the requests and the role of kube-controller-manager 1.36. That of 1.34 uses
//! `storagemigration.k8s.io/v1alpha1`, which is not served.
//!
//! Upstream: k8s.io/kubernetes/pkg/controller/storageversionmigrator

use crate::fixtures::{CONFIG_MAPS, CRDS, crd_version, crd_with_versions, named};
use pintle_meta::value::parse;
use pintle_meta::{Object, Value};
use pintle_storage::{KeyRange, Op, RangeRequest, Storage, Txn};
use pintle_testkit::eventually;
use pintle_testkit::process::Process;
use pintle_tests::member::{self, Plan};
use pintle_tests::{Cluster, Directory, JsonLines, Reply, TOKEN, request};
use serde_json::{Value as Json, json};

const CONTROLLER: &str = "system:serviceaccount:kube-system:storage-version-migrator-controller";
const MIGRATIONS: &str = "/apis/storagemigration.k8s.io/v1beta1/storageversionmigrations";
const JSON: &str = "application/json";
const APPLY: &str = "application/apply-patch+yaml";
const TIME: &str = "2026-01-01T00:00:00Z";

/// The controller, with its server and storage.
struct Migrator {
    cluster: Cluster,
    storage: Plan,
    _member: Process,
    _directory: Directory,
}

impl Migrator {
    async fn start() -> Migrator {
        let directory = Directory::new();
        let (storage, member) = member::start_single(&directory).await;
        let cluster = Cluster::start_with(&[
            &storage.etcd_servers(),
            "--storage-media-type=application/json",
            "--feature-gates=StorageVersionMigrator=true",
            "--runtime-config=storagemigration.k8s.io/v1beta1=true",
        ])
        .await;
        Migrator { cluster, storage, _member: member, _directory: directory }
    }

    /// Sends a request as the controller, again after a 503.
    async fn send(&mut self, method: &str, path: &str, content_type: &str, body: &str) -> Reply {
        let headers =
            [("authorization", TOKEN), ("impersonate-user", CONTROLLER), ("content-type", content_type)];
        eventually!({
            let reply =
                self.cluster.client.send(request(method, path, &headers, body.to_owned())).await.unwrap();
            if reply.status == 503 { Err(reply.message()) } else { Ok(reply) }
        })
        .await
    }

    async fn ok(&mut self, method: &str, path: &str, content_type: &str, body: &str) -> Value {
        let reply = self.send(method, path, content_type, body).await;
        assert_eq!(reply.status, 200, "{method} {path}: {}", reply.text());
        reply.json()
    }

    /// Upstream: storageversionmigrator.ResourceVersionController.getLatestResourceVersion
    async fn latest_version(&mut self, group_version: &str, plural: &str) -> u64 {
        let discovery = self.ok("GET", &format!("/apis/{group_version}"), JSON, "").await;
        let resources = discovery.items_at(&["resources"]);
        let resource = resources.iter().find(|resource| resource.text_at(&["name"]) == plural).unwrap();
        for verb in ["update", "patch", "list"] {
            assert!(resource.texts_at(&["verbs"]).any(|listed| listed == verb), "{verb}");
        }

        let path = format!("/apis/{group_version}/namespaces/@fake:svm_ns%21/{plural}?limit=1");
        self.ok("GET", &path, JSON, "").await.resource_version().parse().unwrap()
    }

    /// Applies nothing but the preconditions.
    ///
    /// Upstream: storageversionmigrator.SVMController.runMigration
    async fn migrate(&mut self, collection: &str, object: &Value) -> Reply {
        let metadata = json!({"uid": object.uid(), "resourceVersion": object.resource_version()});
        let patch = json!({"apiVersion": object.api_version(), "kind": object.kind(), "metadata": metadata});

        let path = format!("{collection}/{}?fieldManager=storage-version-migrator-controller", object.name());
        self.send("PATCH", &path, APPLY, &patch.to_string()).await
    }

    /// Sets the condition `StorageMigrating` of the CRD, and these other members of its status.
    ///
    /// Upstream: storageversionmigrator.MigrationRunnerController.finishCRDMigration
    async fn set_migrating(&mut self, is_migrating: &str, mut status: Json) -> Value {
        let path = format!("{CRDS}/foos.example.com");
        let crd = self.ok("GET", &path, JSON, "").await;

        status["conditions"] = json!([{
            "type": "StorageMigrating", "status": is_migrating, "reason": "Test", "message": "test",
            "lastTransitionTime": TIME, "observedGeneration": crd.generation(),
        }]);
        let patch = json!({
            "apiVersion": crd.api_version(), "kind": crd.kind(), "status": status,
            "metadata": {"name": crd.name(), "resourceVersion": crd.resource_version()},
        });
        self.ok("PATCH", &format!("{path}/status?fieldManager=runner&force=true"), APPLY, &patch.to_string())
            .await
    }

    async fn stored(&self, key: &str) -> Value {
        let found =
            self.storage.storage().range(RangeRequest::new(KeyRange::key(key.to_owned()))).await.unwrap();
        parse(found.kvs[0].bytes().unwrap()).unwrap()
    }
}

#[tokio::test]
async fn built_in_object_is_rewritten_in_the_storage_version() {
    const KEY: &str = "/registry/horizontalpodautoscalers/default/web";
    const AUTOSCALERS: &str = "/apis/autoscaling/v2/namespaces/default/horizontalpodautoscalers";
    let mut migrator = Migrator::start().await;

    // With managed fields, so that the apply has none to add.
    let managed = json!({
        "manager": "test", "operation": "Update", "apiVersion": "autoscaling/v1", "time": TIME,
        "fieldsType": "FieldsV1", "fieldsV1": {"f:spec": {"f:maxReplicas": {}}},
    });
    let old = json!({
        "apiVersion": "autoscaling/v1", "kind": "HorizontalPodAutoscaler",
        "metadata": {
            "name": "web", "namespace": "default", "uid": "1", "creationTimestamp": TIME,
            "managedFields": [managed],
        },
        "spec": {
            "scaleTargetRef": {"apiVersion": "apps/v1", "kind": "Deployment", "name": "web"},
            "maxReplicas": 3,
        },
    });
    migrator.storage.storage().txn(Txn::new().then(Op::put(KEY, old.to_string()))).await.unwrap();
    let before = migrator.cluster.ok("GET", &format!("{AUTOSCALERS}/web"), "").await;

    // The controller waits until the garbage collector's watch has reached the latest version, which is that of
    // another resource.
    migrator.cluster.ok("POST", CONFIG_MAPS, &named("later")).await;
    let latest = migrator.latest_version("autoscaling/v2", "horizontalpodautoscalers").await;
    let query =
        format!("allowWatchBookmarks=true&timeoutSeconds=3&resourceVersion={}", before.resource_version());
    let path = format!("{AUTOSCALERS}?watch=true&{query}");
    // A server that is starved until the timeout ends the watch without a bookmark.
    let bookmark = eventually!({
        let watch = request("GET", &path, &[("authorization", TOKEN)], "");
        JsonLines::new(migrator.cluster.client.open(watch).await.unwrap()).next().await.unwrap()
    })
    .await;
    assert_eq!(bookmark.text_at(&["type"]), "BOOKMARK");
    assert!(bookmark["object"].resource_version().parse::<u64>().unwrap() >= latest, "{bookmark:?}");

    let reply = migrator.migrate(AUTOSCALERS, &before).await;
    assert_eq!(reply.status, 200, "{}", reply.text());
    let after = reply.json();
    assert_eq!(migrator.stored(KEY).await.api_version(), "autoscaling/v2");
    assert_eq!(after["spec"], before["spec"]);

    let again = migrator.migrate(AUTOSCALERS, &after).await.json();
    assert_eq!(again.resource_version(), after.resource_version());
    migrator.cluster.server.stop().await;
}

#[tokio::test]
async fn custom_objects_are_rewritten_and_the_old_version_can_be_removed() {
    const FOOS: &str = "/apis/example.com/v2/namespaces/default/foos";
    const KEY: &str = "/registry/example.com/foos/default/kept";
    let mut migrator = Migrator::start().await;
    let crd_path = format!("{CRDS}/foos.example.com");
    let new_foo =
        |name: &str| json!({"apiVersion": "example.com/v2", "kind": "Foo", "metadata": {"name": name}});

    let mut versions = ["v1", "v2"].map(|name| crd_version(name, &json!({"type": "object"})));
    migrator.cluster.ok("POST", CRDS, &crd_with_versions("foos", "Namespaced", "Foo", &versions)).await;
    let kept = migrator.cluster.ok("POST", FOOS, &new_foo("kept")).await;
    let deleted = migrator.cluster.ok("POST", FOOS, &new_foo("deleted")).await;

    versions[0]["storage"] = json!(false);
    versions[1]["storage"] = json!(true);
    migrator.cluster.ok("PATCH", &crd_path, &json!({"spec": {"versions": versions}})).await;
    let only_v2 = json!({"spec": {"versions": [versions[1]]}});
    migrator.cluster.error(422, "PATCH", &crd_path, &only_v2).await;
    assert_eq!(migrator.stored(KEY).await.api_version(), "example.com/v1");

    // The controller updates the stored versions only if the condition has kept the generation.
    let crd = migrator.set_migrating("True", json!({})).await;
    let conditions = crd.items_at(&["status", "conditions"]);
    let migrating = conditions.iter().find(|condition| condition.text_at(&["type"]) == "StorageMigrating");
    assert_eq!(migrating.unwrap()["observedGeneration"].as_int(), Some(crd.generation()));

    let latest = migrator.latest_version("example.com/v2", "foos").await;
    let resource = json!({"group": "example.com", "resource": "foos"});
    let mut migration = json!({"metadata": {"name": "foos"}, "spec": {"resource": resource}});
    let created = migrator.cluster.ok("POST", MIGRATIONS, &migration).await;
    let running = json!({
        "type": "Running", "status": "True", "reason": "Test", "message": "", "lastTransitionTime": TIME,
    });
    migration["metadata"]["resourceVersion"] = json!(created.resource_version());
    migration["status"] = json!({"resourceVersion": latest.to_string(), "conditions": [running]});
    migrator.ok("PUT", &format!("{MIGRATIONS}/foos/status"), JSON, &migration.to_string()).await;

    let migrated = migrator.migrate(FOOS, &kept).await.json();
    assert_eq!(migrator.stored(KEY).await.api_version(), "example.com/v2");
    assert_eq!(migrated.generation(), kept.generation());

    // Any other error than a conflict would fail the migration.
    assert_eq!(migrator.migrate(FOOS, &kept).await.status, 409);
    migrator.cluster.ok("DELETE", &format!("{FOOS}/deleted"), "").await;
    assert_eq!(migrator.migrate(FOOS, &deleted).await.status, 409);
    migrator.cluster.ok("POST", FOOS, &new_foo("deleted")).await;
    assert_eq!(migrator.migrate(FOOS, &deleted).await.status, 409);

    migrator.set_migrating("False", json!({"storedVersions": ["v2"]})).await;
    migrator.cluster.ok("PATCH", &crd_path, &only_v2).await;
    assert_eq!(migrator.cluster.names(FOOS).await, ["deleted", "kept"]);
    migrator.cluster.server.stop().await;
}

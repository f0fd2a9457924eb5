//! Tests of writes whose result depends on several stages.

mod namespaces;
mod protobuf_responses;
mod several_clusters;

use super::attempt;
use super::clients::loopback;
use super::context::WriteContext;
use super::context::options::WriteOptions;
use super::stages::live::LiveObject;
use super::verbs::actions::{self, Action};
use super::verbs::apply::ApplyConfiguration;
use super::verbs::delete::{self, DeleteOptions, Deleted};
use crate::server::Server;
use crate::test_server::test_server;
use pintle_config::StoredAs;
use pintle_context::Query;
use pintle_meta::value::parse;
use pintle_meta::{Object, ObjectMut, Status, Value};
use pintle_resources::ResourceEndpoint;
use pintle_schema::decode;
use pintle_storage::memory::Memory;
use pintle_storage::{Op, Storage, Txn};
use serde_json::json;
use std::sync::Arc;
use tokio_util::sync::{CancellationToken, DropGuard};
use tokio_util::task::TaskTracker;

const ZONE: &str = "topology.kubernetes.io/zone";

struct Cluster {
    server: Arc<Server>,
    storage: Arc<Memory>,
    _shutdown: DropGuard,
}

impl Cluster {
    /// Starts a server with the node `m` in the zone `z`, and the namespace `n` with a service account for
    /// pods.
    async fn start() -> Cluster {
        Cluster::storing(StoredAs::Json).await
    }

    async fn storing(stored_as: StoredAs) -> Cluster {
        let halt = CancellationToken::new();
        let storage = Arc::new(Memory::new());
        let mut server = test_server(storage.clone(), &TaskTracker::new(), halt.clone());
        Arc::get_mut(&mut server).unwrap().config.stored_as = stored_as;
        server.storage.cache.wait_ready().await;

        let cluster = Cluster { server, storage, _shutdown: halt.drop_guard() };
        for (plural, object) in [
            ("nodes", json!({"metadata": {"name": "m", "labels": {ZONE: "z"}}})),
            ("namespaces", json!({"metadata": {"name": "n"}})),
            ("serviceaccounts", json!({"metadata": {"name": "default", "namespace": "n"}})),
        ] {
            cluster.create("", plural, &object.to_string()).await.unwrap();
        }
        cluster
    }

    fn endpoint(&self, group: &str, plural: &str) -> ResourceEndpoint {
        self.server.served().preferred(group, plural).unwrap()
    }

    async fn create(&self, group: &str, plural: &str, object: &str) -> Result<Value, Status> {
        loopback::create(&self.server, &self.endpoint(group, plural), parse(object.as_bytes()).unwrap()).await
    }

    async fn delete(&self, plural: &str, object: &Value, options: &str) -> Deleted {
        let write = WriteContext::loopback(&self.server, &self.endpoint("", plural), object).unwrap();
        let (options, _) = DeleteOptions::of(&parse(options.as_bytes()).unwrap());
        delete::delete_object(&write, object.name(), &options).await.unwrap()
    }
}

#[tokio::test]
async fn create_with_taken_name_and_generate_name_returns_the_error_for_generated_names() {
    let cluster = Cluster::start().await;
    let twice = async |metadata: serde_json::Value| {
        let map = json!({"metadata": metadata}).to_string();
        cluster.create("", "configmaps", &map).await.unwrap();
        cluster.create("", "configmaps", &map).await.unwrap_err().message
    };

    assert_eq!(twice(json!({"namespace": "n", "name": "a"})).await, "configmaps \"a\" already exists");
    let message =
        "configmaps \"b\" already exists, the server was not able to generate a unique name for the object";
    assert_eq!(twice(json!({"namespace": "n", "name": "b", "generateName": "b-"})).await, message);
}

#[tokio::test]
async fn update_with_uid_of_a_missing_object_conflicts() {
    let cluster = Cluster::start().await;
    let leases = cluster.endpoint("coordination.k8s.io", "leases");
    let put = async |metadata: serde_json::Value| {
        let lease = parse(json!({"metadata": metadata}).to_string().as_bytes()).unwrap();
        loopback::update(&cluster.server, &leases, lease).await.map(drop)
    };

    let error = put(json!({"name": "l", "namespace": "n", "uid": "gone"})).await.unwrap_err();
    assert_eq!(error.code, 409);
    assert!(error.message.ends_with("UID in precondition: gone, UID in object meta: "), "{error}");
    assert_eq!(put(json!({"name": "l", "namespace": "n"})).await, Ok(()));
}

#[tokio::test]
async fn background_delete_drops_the_orphan_finalizer_in_one_write() {
    let cluster = Cluster::start().await;
    let map = r#"{"metadata":{"name":"a","namespace":"n","finalizers":["orphan"]}}"#;
    let map = cluster.create("", "configmaps", map).await.unwrap();

    let options = r#"{"propagationPolicy":"Background"}"#;
    let Deleted::Gone(LiveObject { object: mut gone, .. }) =
        cluster.delete("configmaps", &map, options).await
    else {
        panic!("the object still exists")
    };

    let revision = |object: &Value| object.resource_version().parse::<u64>().unwrap();
    assert_eq!(revision(&gone), revision(&map) + 1, "the deletion is the only write");
    gone.set_meta("resourceVersion", map.resource_version());
    assert_eq!(gone, map);
}

#[tokio::test]
async fn namespace_delete_without_orphans_is_a_foreground_delete() {
    let cluster = Cluster::start().await;
    let namespace = parse(br#"{"metadata":{"name":"n"}}"#).unwrap();
    let options = r#"{"orphanDependents":false}"#;
    let Deleted::Pending(marked) = cluster.delete("namespaces", &namespace, options).await else {
        panic!("the namespace was deleted at once")
    };
    assert_eq!(marked.object.finalizers().collect::<Vec<_>>(), ["foregroundDeletion"]);
}

#[tokio::test]
async fn apply_to_scale_validates_uid_and_metadata() {
    let cluster = Cluster::start().await;
    let deployment = r#"{"metadata":{"name":"d","namespace":"n"},"spec":{"selector":{"matchLabels":{"a":"b"}},
        "template":{"metadata":{"labels":{"a":"b"}},"spec":{"containers":[{"name":"c","image":"i"}]}}}}"#;
    let deployment = cluster.create("apps", "deployments", deployment).await.unwrap();
    let scales = cluster.endpoint("apps", "deployments").with_subresource("scale").unwrap();

    let apply = async |field: &str, value: serde_json::Value| {
        let metadata = json!({"name": "d", "namespace": "n", field: value});
        let scale = json!({
            "kind": "Scale", "apiVersion": "autoscaling/v1", "metadata": metadata, "spec": {"replicas": 3},
        });
        let scale = scale.to_string();
        let write = WriteContext::loopback(&cluster.server, &scales, &deployment).unwrap();
        let config = ApplyConfiguration::read(scale.as_bytes(), &Query::parse("force=true"));
        attempt::update(&write, &config, &WriteOptions::default()).await.map(drop)
    };

    let error = apply("uid", json!("other")).await.unwrap_err();
    let message = format!(
        "Operation cannot be fulfilled on deployments/scale.apps \"d\": Precondition failed: UID in precondition: \
         other, UID in object meta: {}",
        deployment.uid()
    );
    assert_eq!(error.message, message);

    let error = apply("labels", json!({"a": "no value"})).await.unwrap_err();
    assert!(error.message.starts_with("Scale.autoscaling \"d\" is invalid: metadata.labels: "), "{error}");
    assert_eq!(apply("uid", json!(deployment.uid())).await, Ok(()));
}

#[tokio::test]
async fn only_the_binding_subresource_of_pods_sets_the_zone_label() {
    let cluster = Cluster::start().await;
    let pods = cluster.endpoint("", "pods");
    let bindings = cluster.endpoint("", "bindings");
    let of_pod = pods.clone().with_subresource("binding").unwrap();

    for (name, endpoint, zone) in [("p", &of_pod, Some("z")), ("q", &bindings, None)] {
        let metadata = json!({"name": name, "namespace": "n"});
        let pod = json!({"metadata": metadata, "spec": {"containers": [{"name": "c", "image": "i"}]}});
        let pod = cluster.create("", "pods", &pod.to_string()).await.unwrap();

        let binding = json!({"metadata": metadata, "target": {"kind": "Node", "name": "m"}}).to_string();
        let binding = decode::json(binding.as_bytes(), of_pod.document_schema()).unwrap().value;
        let write = WriteContext::loopback(&cluster.server, &of_pod, &pod).unwrap();
        actions::carry_out(write, Action::Bind, binding, endpoint.clone(), &WriteOptions::default())
            .await
            .unwrap();

        let bound = loopback::get_stored(&cluster.server, &pods, &pod).await.unwrap().unwrap();
        assert_eq!(bound.text_at(&["spec", "nodeName"]), "m");
        assert_eq!(bound.labels().and_then(|labels| labels.get(ZONE)?.as_str()), zone, "{name}");
    }
}

#[tokio::test]
async fn stored_negative_grace_period_can_be_shortened() {
    let cluster = Cluster::start().await;
    let pod = r#"{"apiVersion":"v1","kind":"Pod","metadata":{"name":"p","namespace":"n","uid":"u",
        "deletionTimestamp":"2020-01-01T00:00:00Z","deletionGracePeriodSeconds":-1},
        "spec":{"nodeName":"m","containers":[{"name":"c","image":"i"}]}}"#;
    cluster.storage.txn(Txn::new().then(Op::put("/registry/pods/n/p", pod))).await.unwrap();

    let deleted =
        cluster.delete("pods", &parse(pod.as_bytes()).unwrap(), r#"{"gracePeriodSeconds":0}"#).await;
    assert!(matches!(deleted, Deleted::Gone(_)));
}

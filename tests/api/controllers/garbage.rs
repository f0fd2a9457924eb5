//! Garbage collection by owner references.

use super::{NO_FINALIZERS, create, create_foo, create_garbage, deny, reference, start};
use crate::fixtures::{CONFIG_MAPS, CRDS, DEPLOYMENTS, PODS, crd_version, crd_with_versions, pod_spec, with};
use pintle_meta::{Object, Value};
use pintle_tests::Cluster;
use serde_json::{Value as Json, json};

const DEPLOYMENT: &str = "/apis/apps/v1/namespaces/default/deployments/d";
const SET: &str = "/apis/apps/v1/namespaces/default/replicasets/s";

/// Creates a Deployment, its ReplicaSet, and the Pods of that. The last Pod has a finalizer.
async fn create_tree(cluster: &mut Cluster) {
    let template = json!({"metadata": {"labels": {"a": "b"}}, "spec": pod_spec()});
    let spec = json!({"selector": {"matchLabels": {"a": "b"}}, "template": template});
    let deployment = create(cluster, DEPLOYMENTS, json!({"name": "d"}), spec.clone()).await;

    let metadata = json!({"name": "s", "ownerReferences": [reference(&deployment)]});
    let set = create(cluster, SET.trim_end_matches("/s"), metadata, spec).await;

    for (name, finalizers) in [("a", json!([])), ("held", json!(["example.com/hold"]))] {
        let metadata = json!({"name": name, "ownerReferences": [reference(&set)], "finalizers": finalizers});
        create(cluster, PODS, metadata, pod_spec()).await;
    }
}

async fn delete(cluster: &mut Cluster, path: &str, policy: &str) {
    cluster.ok("DELETE", path, &json!({"propagationPolicy": policy})).await;
}

async fn config_map(cluster: &mut Cluster, name: &str, owners: &[Json]) -> Value {
    create(cluster, CONFIG_MAPS, json!({"name": name, "ownerReferences": owners}), Json::Null).await
}

#[tokio::test]
async fn owners_go_first_in_the_background_and_last_in_the_foreground() {
    let mut cluster = start().await;
    for (policy, owners) in [("Background", 404), ("Foreground", 200)] {
        create_tree(&mut cluster).await;
        delete(&mut cluster, DEPLOYMENT, policy).await;
        cluster.server.until(&format!("{PODS}/a"), 404).await;
        cluster.until(&format!("{PODS}/held"), |pod| pod.deletion_timestamp().is_some()).await;
        for owner in [DEPLOYMENT, SET] {
            assert_eq!(cluster.status("GET", owner, "").await, owners, "{policy}: {owner}");
        }

        cluster.ok("PATCH", &format!("{PODS}/held"), NO_FINALIZERS).await;
        cluster.server.until(DEPLOYMENT, 404).await;
        assert_eq!(cluster.status("GET", SET, "").await, 404);
    }
}

#[tokio::test]
async fn orphans_lose_their_reference_even_if_they_are_new() {
    let mut cluster = start().await;
    for round in 0..30 {
        let owner = config_map(&mut cluster, "owner", &[]).await;
        let name = format!("p{round}");
        create(&mut cluster, PODS, json!({"name": name, "ownerReferences": [reference(&owner)]}), pod_spec())
            .await;

        delete(&mut cluster, &format!("{CONFIG_MAPS}/owner"), "Orphan").await;
        cluster.until(&format!("{CONFIG_MAPS}/owner"), |found| found.kind() == "Status").await;
        assert_eq!(cluster.ok("GET", &format!("{PODS}/{name}"), "").await.owner_references(), []);
    }
}

#[tokio::test]
async fn one_living_owner_keeps_an_object_and_a_cycle_is_deleted() {
    let mut cluster = start().await;
    let a = config_map(&mut cluster, "a", &[]).await;
    let b = config_map(&mut cluster, "b", &[]).await;
    let shared = config_map(&mut cluster, "shared", &[reference(&a), reference(&b)]).await;

    delete(&mut cluster, &format!("{CONFIG_MAPS}/a"), "Foreground").await;
    cluster.server.until(&format!("{CONFIG_MAPS}/a"), 404).await;
    assert_eq!(cluster.ok("GET", &format!("{CONFIG_MAPS}/shared"), "").await.owner_references().len(), 1);

    let cycle = json!({"metadata": {"ownerReferences": [reference(&shared)]}});
    cluster.ok("PATCH", &format!("{CONFIG_MAPS}/b"), &cycle).await;
    delete(&mut cluster, &format!("{CONFIG_MAPS}/b"), "Foreground").await;
    for name in ["b", "shared"] {
        cluster.server.until(&format!("{CONFIG_MAPS}/{name}"), 404).await;
    }
}

#[tokio::test]
async fn owner_is_looked_up_in_the_scope_of_its_dependent() {
    let mut cluster = start().await;
    let roles = "/apis/rbac.authorization.k8s.io/v1/clusterroles";
    let role = create(&mut cluster, roles, json!({"name": "owner"}), Json::Null).await;
    config_map(&mut cluster, "of-role", &[reference(&role)]).await;
    let unknown = json!({"apiVersion": "a.io/v1", "kind": "A", "name": "a", "uid": "a"});
    config_map(&mut cluster, "of-unknown-kind", &[unknown]).await;

    let local = config_map(&mut cluster, "local", &[]).await;
    let owned = |name: &str| json!({"name": name, "ownerReferences": [reference(&local)]});
    create(&mut cluster, roles, owned("of-namespaced"), Json::Null).await;
    create(&mut cluster, CONFIG_MAPS, owned("near"), Json::Null).await;
    create(&mut cluster, "/api/v1/namespaces/kube-public/configmaps", owned("far"), Json::Null).await;
    cluster.server.until("/api/v1/namespaces/kube-public/configmaps/far", 404).await;
    cluster.ok("GET", &format!("{CONFIG_MAPS}/near"), "").await;

    let events = "/api/v1/events?fieldSelector=reason=OwnerRefInvalidNamespace";
    let events = cluster.until(events, |events| events.items_at(&["items"]).len() == 2).await;
    let [of_role, of_far] = events.items_at(&["items"]) else { unreachable!("there are two") };
    assert_eq!(of_role.namespace(), "default");
    assert_eq!(of_role.text_at(&["involvedObject", "name"]), "of-namespaced");
    let owner = format!("[v1/ConfigMap, namespace: kube-public, name: local, uid: {}]", local.uid());
    let message = format!("ownerRef {owner} does not exist in namespace \"kube-public\"");
    assert_eq!(of_far.text_at(&["message"]), message);

    delete(&mut cluster, &format!("{CONFIG_MAPS}/local"), "Background").await;
    cluster.server.until(&format!("{CONFIG_MAPS}/near"), 404).await;
    let garbage = create_garbage(&mut cluster, "last").await;
    cluster.server.until(&garbage, 404).await;
    assert_eq!(cluster.names(CONFIG_MAPS).await, ["kube-root-ca.crt", "of-role", "of-unknown-kind"]);
    cluster.ok("GET", &format!("{roles}/of-namespaced"), "").await;
}

#[tokio::test]
async fn dependents_of_custom_objects_go_with_their_crd() {
    let mut cluster = start().await;
    let owner = create_foo(&mut cluster, "default").await;
    config_map(&mut cluster, "dependent", &[reference(&owner)]).await;
    let garbage = create_garbage(&mut cluster, "later").await;
    cluster.server.until(&garbage, 404).await;

    cluster.ok("DELETE", &format!("{CRDS}/foos.example.com"), "").await;
    cluster.server.until(&format!("{CONFIG_MAPS}/dependent"), 404).await;
}

#[tokio::test]
async fn reference_with_an_unknown_kind_keeps_its_object_even_if_the_uid_was_deleted() {
    let mut cluster = start().await;
    let owner = config_map(&mut cluster, "owner", &[]).await;
    let mut unknown = reference(&owner);
    unknown["apiVersion"] = json!("extensions/v1beta1");
    config_map(&mut cluster, "kept", &[unknown]).await;
    let mut lower_case = reference(&owner);
    lower_case["kind"] = json!("configmap");
    config_map(&mut cluster, "lower-case", &[lower_case]).await;

    delete(&mut cluster, &format!("{CONFIG_MAPS}/owner"), "Background").await;
    cluster.server.until(&format!("{CONFIG_MAPS}/lower-case"), 404).await;
    let garbage = create_garbage(&mut cluster, "last").await;
    cluster.server.until(&garbage, 404).await;
    cluster.ok("GET", &format!("{CONFIG_MAPS}/kept"), "").await;
}

#[tokio::test]
async fn reference_with_an_invalid_name_keeps_its_object() {
    let mut cluster = start().await;
    let owner = config_map(&mut cluster, "owner", &[]).await;
    let mut invalid = reference(&owner);
    invalid["name"] = json!("%OWNER%");
    config_map(&mut cluster, "kept", &[invalid]).await;

    let garbage = create_garbage(&mut cluster, "last").await;
    cluster.server.until(&garbage, 404).await;
    cluster.ok("GET", &format!("{CONFIG_MAPS}/kept"), "").await;
}

#[tokio::test]
async fn policy_on_the_served_version_sees_the_deletes_of_the_collector() {
    let mut cluster = start().await;
    let version = |name: &str, is_served: bool| {
        with(crd_version(name, &json!({"type": "object"})), &json!({"served": is_served}))
    };
    let versions = [version("v1", false), version("v2", true)];
    cluster.ok("POST", CRDS, &crd_with_versions("foos", "Cluster", "Foo", &versions)).await;
    let rule = json!({
        "apiGroups": ["example.com"], "apiVersions": ["v2"], "operations": ["DELETE"], "resources": ["foos"],
    });
    deny(&mut cluster, rule, "oldObject.metadata.name != 'guarded'").await;

    let foos = "/apis/example.com/v2/foos";
    cluster.server.until(foos, 200).await;
    let owners = json!([{"apiVersion": "v1", "kind": "Node", "name": "absent", "uid": "absent"}]);
    for name in ["guarded", "plain"] {
        let metadata = json!({"name": name, "ownerReferences": owners});
        let object = json!({"apiVersion": "example.com/v2", "kind": "Foo", "metadata": metadata});
        cluster.ok("POST", foos, &object).await;
    }
    cluster.server.until(&format!("{foos}/plain"), 404).await;
    assert_eq!(cluster.names(foos).await, ["guarded"]);
}

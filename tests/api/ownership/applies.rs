//! Server-side apply with several field managers: managed fields, and what stays when a manager applies less.

use crate::fixtures::{CONFIG_MAPS, json_text, with};
use pintle_meta::Value;
use pintle_tests::{Connection, Identity, Protocol, Reply, Server, request};
use serde_json::{Value as Json, json};
use std::fmt::Display;

const AUTOSCALERS: &str = "/namespaces/default/horizontalpodautoscalers/h";

struct Client(Connection);

impl Client {
    async fn of(server: &Server) -> Client {
        Client(server.connect(Identity::Admin, Protocol::H2).await)
    }

    async fn patch(
        &mut self,
        kind: &str,
        path: &str,
        manager: &str,
        body: &(impl Display + ?Sized),
    ) -> Reply {
        let path = format!("{path}{}fieldManager={manager}", if path.contains('?') { '&' } else { '?' });
        let kind = format!("application/{kind}");
        self.0.send(request("PATCH", &path, &[("content-type", &kind)], body.to_string())).await.unwrap()
    }

    async fn apply(&mut self, path: &str, manager: &str, body: &(impl Display + ?Sized)) -> Value {
        object(&self.patch("apply-patch+yaml", path, manager, body).await)
    }

    /// Returns when the server's clock shows another second, the resolution of times in managed fields.
    async fn next_second(&mut self) {
        let mut times = Vec::new();
        while times.len() < 2 {
            let path = "/api/v1/namespaces/default/configmaps?dryRun=All";
            let created = object(&self.0.post(path, r#"{"metadata":{"name":"clock"}}"#).await);
            times.push(created.text_at(&["metadata", "creationTimestamp"]).to_owned());
            times.dedup();
        }
    }

    async fn merge(&mut self, path: &str, manager: &str, body: &(impl Display + ?Sized)) -> Value {
        object(&self.patch("merge-patch+json", path, manager, body).await)
    }
}

fn object(reply: &Reply) -> Value {
    assert!((200..300).contains(&reply.status), "{} {}", reply.status, reply.text());
    reply.json()
}

/// `fieldsV1` of the entry of `manager`.
fn managed_fields(object: &Value, manager: &str) -> String {
    let entries = object.at(&["metadata", "managedFields"]).and_then(Value::as_list).into_iter().flatten();
    let mut entries = entries.filter(|entry| entry.text_at(&["manager"]) == manager);
    let found = entries.next().map(|entry| entry["fieldsV1"].clone()).unwrap_or_default();
    assert!(entries.next().is_none(), "{manager} has more than one entry");
    json_text(&found)
}

#[tokio::test]
async fn apply_in_another_version_removes_omitted_fields() {
    let server = Server::in_memory();
    let mut client = Client::of(&server).await;
    let config = |version: &str, more: Json| {
        let target = json!({"kind": "Deployment", "name": "d", "apiVersion": "apps/v1"});
        json!({
            "apiVersion": format!("autoscaling/{version}"), "kind": "HorizontalPodAutoscaler",
            "metadata": {"name": "h"}, "spec": with(json!({"scaleTargetRef": target, "maxReplicas": 5}), &more),
        })
    };

    for (first, then) in [("v1", "v2"), ("v2", "v1"), ("v1", "v1")] {
        let path = |version: &str| format!("/apis/autoscaling/{version}{AUTOSCALERS}");
        let created = client.apply(&path(first), "helm", &config(first, json!({"minReplicas": 3}))).await;
        assert_eq!(created["spec"]["minReplicas"], Value::Int(3));
        let left = client.apply(&path(then), "helm", &config(then, json!({}))).await;
        assert_eq!(left["spec"]["minReplicas"], Value::Int(1), "applied in {first}, dropped in {then}");
    }
    server.stop().await;
}

#[tokio::test]
async fn granular_struct_is_managed_by_field() {
    let server = Server::in_memory();
    let mut client = Client::of(&server).await;
    let config = r#"{"apiVersion":"v1","kind":"PersistentVolume","metadata":{"name":"pv"},"spec":{
        "capacity":{"storage":"1Gi"},"accessModes":["ReadWriteOnce"],"hostPath":{"path":"/x"},
        "claimRef":{"namespace":"default","name":"c"}}}"#;
    let path = "/api/v1/persistentvolumes/pv";
    let created = client.apply(path, "git", config).await;
    let fields = managed_fields(&created, "git");
    assert!(fields.contains(r#""f:claimRef":{"f:name":{},"f:namespace":{}}"#), "{fields}");

    client.merge(path, "binder", r#"{"spec":{"claimRef":{"uid":"u1"}}}"#).await;
    for path in [path, "/api/v1/persistentvolumes/pv?force=true"] {
        let again = client.apply(path, "git", config).await;
        assert_eq!(again.text_at(&["spec", "claimRef", "uid"]), "u1");
    }
    server.stop().await;
}

#[tokio::test]
async fn list_map_items_may_omit_optional_keys() {
    let server = Server::in_memory();
    let mut client = Client::of(&server).await;
    let claims = "/apis/resource.k8s.io/v1/namespaces/default/resourceclaims";
    let request = json!({"name": "r", "exactly": {"deviceClassName": "c"}});
    client
        .0
        .create(claims, &json!({"metadata": {"name": "c"}, "spec": {"devices": {"requests": [request]}}}))
        .await;
    let status = format!("{claims}/c/status");
    let device = json!({"request": "r", "driver": "d.example.com", "pool": "p", "device": "dev"});
    let allocation = json!({"status": {"allocation": {"devices": {"results": [device]}}}});
    client.merge(&status, "scheduler", &allocation).await;

    let applied = r#"{"apiVersion":"resource.k8s.io/v1","kind":"ResourceClaim","metadata":{"name":"c"},
        "status":{"devices":[{"driver":"d.example.com","pool":"p","device":"dev"}]}}"#;
    let applied = client.apply(&status, "driver", applied).await;
    let key = r#""k:{\"device\":\"dev\",\"driver\":\"d.example.com\",\"pool\":\"p\"}""#;
    assert!(managed_fields(&applied, "driver").contains(key), "{}", managed_fields(&applied, "driver"));
    server.stop().await;
}

#[tokio::test]
async fn empty_list_in_place_of_an_absent_one_changes_nothing() {
    let server = Server::in_memory();
    let mut client = Client::of(&server).await;
    let roles = "/apis/rbac.authorization.k8s.io/v1/namespaces/default/roles";
    let role =
        r#"{"apiVersion":"rbac.authorization.k8s.io/v1","kind":"Role","metadata":{"name":"r"},"rules":[]}"#;
    let path = format!("{roles}/r");

    let first = client.apply(&path, "x", role).await;
    client.next_second().await;
    let applied = client.apply(&path, "x", role).await;
    assert_eq!(applied["metadata"], first["metadata"]);

    client.merge(&path, "y", r#"{"metadata":{"labels":{"a":"b"}},"rules":[]}"#).await;
    client.next_second().await;
    let before = client.0.get(&path, &[]).await;
    let again = client.merge(&path, "y", r#"{"rules":[]}"#).await;
    assert_eq!(again["metadata"], object(&before)["metadata"]);
    server.stop().await;
}

#[tokio::test]
async fn empty_list_conflicts_with_the_manager_of_its_items() {
    let server = Server::in_memory();
    let mut client = Client::of(&server).await;
    let path = "/apis/networking.k8s.io/v1/namespaces/default/networkpolicies/p";
    let policy = |ingress: Json| {
        let spec = json!({"ingress": ingress});
        json!({"apiVersion": "networking.k8s.io/v1", "kind": "NetworkPolicy", "metadata": {"name": "p"}, "spec": spec})
    };
    client.apply(path, "x", &policy(json!([{}]))).await;

    let rejected = client.patch("apply-patch+yaml", path, "y", &policy(json!([]))).await;
    rejected.assert_contains(409, ".spec.ingress");
    server.stop().await;
}

#[tokio::test]
async fn last_managed_fields_entry_of_a_manager_wins() {
    let server = Server::in_memory();
    let mut client = Client::of(&server).await;
    let map = r#"{"metadata":{"name":"m"},"data":{"a":"1","b":"2"}}"#;
    assert_eq!(client.0.post(CONFIG_MAPS, map).await.status, 201);

    let entry = |field: &str| {
        let fields = json!({"f:data": {field: {}}});
        json!({"manager": "x", "operation": "Update", "apiVersion": "v1", "fieldsType": "FieldsV1", "fieldsV1": fields})
    };
    let twice = json!({"metadata": {"managedFields": [entry("f:a"), entry("f:b")]}});
    let created = client.merge(&format!("{CONFIG_MAPS}/m"), "y", &twice).await;
    assert_eq!(managed_fields(&created, "x"), r#"{"f:data":{"f:b":{}}}"#);
    server.stop().await;
}

#[tokio::test]
async fn apply_returns_a_warning_for_each_duplicate_key() {
    let server = Server::in_memory();
    let mut client = Client::of(&server).await;
    let path = "/api/v1/namespaces/default/configmaps/twice";
    let config =
        "apiVersion: v1\nkind: ConfigMap\nmetadata:\n  name: twice\ndata:\n  a: b\n  a: c\n  d: e\n  d: f\n";

    let reply = client.patch("apply-patch+yaml", path, "x", config).await;
    assert_eq!(object(&reply)["data"]["a"], Value::from("c"));
    let warnings: Vec<&str> =
        reply.headers.get_all("warning").iter().map(|warning| warning.to_str().unwrap()).collect();
    let wanted = [
        r#"299 - "line 7: key \"a\" already set in map""#,
        r#"299 - "line 9: key \"d\" already set in map""#,
    ];
    assert_eq!(warnings, wanted);
    server.stop().await;
}

#[tokio::test]
async fn map_that_loses_its_last_member_is_empty_or_null_as_applied() {
    let server = Server::in_memory();
    let mut client = Client::of(&server).await;
    let path = "/apis/apps/v1/namespaces/default/deployments/d";
    let config = |context: Json| {
        let containers = json!([{"name": "c", "image": "i", "securityContext": context}]);
        let template = json!({"metadata": {"labels": {"a": "b"}}, "spec": {"containers": containers}});
        let spec = json!({"selector": {"matchLabels": {"a": "b"}}, "template": template});
        json!({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "d"}, "spec": spec})
    };

    client.apply(path, "x", &config(json!({"privileged": true}))).await;
    let left = client.apply(path, "x", &config(json!({}))).await;
    let container = &left["spec"]["template"]["spec"]["containers"].as_list().unwrap()[0];
    assert_eq!(container["securityContext"], Value::map());

    // An empty profile would be invalid.
    client.apply(path, "x", &config(json!({"seccompProfile": {"type": "RuntimeDefault"}}))).await;
    let left = client.apply(path, "x", &config(json!({"seccompProfile": null}))).await;
    assert_eq!(
        left.items_at(&["spec", "template", "spec", "containers"])[0]["securityContext"],
        Value::map()
    );
    server.stop().await;
}

//! A write of the status never changes the spec, and a write of the object never changes the status, in any version.

use crate::fixtures::collection_path;
use pintle_catalog::catalog;
use pintle_meta::value::to_json;
use pintle_meta::{KubernetesVersion, Value};
use pintle_samples::recordings;
use pintle_schema::resource::{Resource, Version};
use pintle_tests::Cluster;
use serde_json::{Value as Json, json};
use std::path::Path;

const AUTOSCALERS_V1: &str = "/apis/autoscaling/v1/namespaces/default/horizontalpodautoscalers";
const AUTOSCALERS_V2: &str = "/apis/autoscaling/v2/namespaces/default/horizontalpodautoscalers";

async fn send(cluster: &mut Cluster, method: &str, path: &str, body: &Json) -> Json {
    let body = if body.is_null() { String::new() } else { body.to_string() };
    let reply = cluster.send(method, path, &body).await;
    assert!(reply.status < 300, "{method} {path}: {}", reply.text());
    serde_json::from_slice(&reply.body).unwrap()
}

/// An autoscaler that changes in a conversion to v1 and back.
fn autoscaler() -> Json {
    let metric = |name: &str, percent: i64| {
        let target = json!({"type": "Utilization", "averageUtilization": percent});
        json!({"type": "Resource", "resource": {"name": name, "target": target}})
    };
    json!({
        "metadata": {"name": "a", "finalizers": ["example.com/keep"]},
        "spec": {
            "scaleTargetRef": {"apiVersion": "apps/v1", "kind": "Deployment", "name": "a"},
            "maxReplicas": 3,
            "metrics": [metric("cpu", 50), metric("memory", 60), metric("cpu", 70)],
            "behavior": {"scaleDown": {"selectPolicy": "Disabled"}},
        },
        "status": {
            "desiredReplicas": 1,
            "currentMetrics": [{"type": "Resource", "resource": {"name": "cpu", "current": {"averageUtilization": 7}}}],
            "conditions": [{"type": "AbleToScale", "status": "True"}],
        },
    })
}

#[tokio::test]
async fn autoscaler_of_v1_has_no_way_to_the_other_part() {
    let mut cluster = Cluster::start().await;
    let in_v1 = format!("{AUTOSCALERS_V1}/a");
    let in_v2 = format!("{AUTOSCALERS_V2}/a");
    send(&mut cluster, "POST", AUTOSCALERS_V2, &autoscaler()).await;
    let before = send(&mut cluster, "PUT", &format!("{in_v2}/status"), &autoscaler()).await;

    let mut copy = send(&mut cluster, "DELETE", &in_v1, &Json::Null).await;
    let marked = send(&mut cluster, "GET", &in_v2, &Json::Null).await;
    assert_eq!(marked["spec"], before["spec"]);
    assert_eq!(marked["status"], before["status"]);

    send(&mut cluster, "PATCH", &in_v1, &json!({"metadata": {"annotations": null}})).await;
    assert_eq!(send(&mut cluster, "GET", &in_v2, &Json::Null).await["status"], before["status"]);

    copy["metadata"] = json!({"name": "b", "annotations": copy["metadata"]["annotations"]});
    send(&mut cluster, "POST", AUTOSCALERS_V1, &copy).await;
    let created = send(&mut cluster, "GET", &format!("{AUTOSCALERS_V2}/b"), &Json::Null).await;
    assert_eq!(created["status"], json!({"desiredReplicas": 0, "currentMetrics": null}));
}

/// The patches come from the fixtures of Kubernetes; without them the test is skipped.
#[tokio::test]
async fn every_version_of_every_kind_keeps_them_apart() {
    let Some(fixtures) = recordings::fixtures() else { return };
    let mut cluster = Cluster::in_memory(&[
        "--runtime-config=api/all=true",
        "--feature-gates=AllAlpha=true,AllBeta=true",
        "--disable-admission-plugins=ServiceAccount,PodGroupWorkloadExists",
    ])
    .await;

    let examples = recordings::examples();
    let mut without_example = Vec::new();
    for resource in catalog().resources() {
        let versions: Vec<&Version> =
            existing_versions(resource).filter(|version| version.subresource("status").is_some()).collect();
        if versions.is_empty() {
            continue;
        }
        let Some((home, object)) = example(&examples, resource) else {
            without_example.push(resource.names.plural.as_str());
            continue;
        };

        let created = send(&mut cluster, "POST", &collection_path(resource, home, "default"), &object).await;
        let name = created["metadata"]["name"].as_str().unwrap();
        let home = format!("{}/{name}", collection_path(resource, home, "default"));
        for version in &versions {
            let path = format!("{}/{name}", collection_path(resource, version, "default"));
            check_status_write(&mut cluster, resource, &path, &home, &fixture(&fixtures, version)).await;
        }
        for version in &versions {
            let path = format!("{}/{name}", collection_path(resource, version, "default"));
            check_object_write(&mut cluster, &path, &fixture(&fixtures, version)).await;
        }
    }
    // It needs a key and a proof that its owner has signed.
    assert_eq!(without_example, ["podcertificaterequests"]);
}

/// Sends another spec to the status at `path`. `home` is the object in the version of its create.
async fn check_status_write(
    cluster: &mut Cluster,
    resource: &Resource,
    path: &str,
    home: &str,
    fixture: &Json,
) {
    let before = send(cluster, "GET", home, &Json::Null).await;

    let mut patch = json!({"spec": fixture["spec"]});
    for name in resource.strategy.conversion_annotations() {
        patch["metadata"]["annotations"][name] = "7".into();
    }
    send(cluster, "PATCH", &format!("{path}/status"), &patch).await;

    let after = send(cluster, "GET", home, &Json::Null).await;
    assert_eq!(after["spec"], before["spec"], "{path}");
    assert_eq!(after["metadata"]["annotations"], before["metadata"]["annotations"], "{path}");
}

/// Sends another status to the object at `path`.
async fn check_object_write(cluster: &mut Cluster, path: &str, fixture: &Json) {
    // The server itself writes the status of some kinds, at any time.
    let (before, reply) = loop {
        let before = send(cluster, "GET", path, &Json::Null).await;
        let metadata = json!({"resourceVersion": before["metadata"]["resourceVersion"]});
        let patch = json!({"metadata": metadata, "status": fixture["status"]});
        let reply = cluster.send("PATCH", path, &patch).await;
        if reply.status != 409 {
            break (before, reply);
        }
    };

    assert_eq!(reply.status, 200, "{path}: {}", reply.text());
    let after: Json = serde_json::from_slice(&reply.body).unwrap();
    assert_eq!(after["status"], before["status"], "{path}");
}

/// Versions that a server without `--emulated-version` can serve.
fn existing_versions(resource: &Resource) -> impl Iterator<Item = &Version> {
    resource.versions.iter().filter(|version| version.lifecycle.exists_in(KubernetesVersion::DEFAULT))
}

/// A valid object, and its version.
fn example<'a>(examples: &[Value], resource: &'a Resource) -> Option<(&'a Version, Json)> {
    let spec = match resource.names.plural.as_str() {
        "horizontalpodautoscalers" => return Some((resource.version("v2")?, autoscaler())),
        "devicetaintrules" => json!({"taint": {"key": "example.com/a", "effect": "NoSchedule"}}),
        "podgroups" => {
            let workload = json!({"workloadName": "a", "podGroupTemplateName": "a"});
            json!({"podGroupTemplateRef": {"workload": workload}, "schedulingPolicy": {"basic": {}}})
        }
        "resourcepoolstatusrequests" => json!({"driver": "example.com"}),
        "storageversionmigrations" => json!({"resource": {"group": "apps", "resource": "deployments"}}),
        "storageversions" => json!({}),
        plural => {
            let version = resource.version("v1")?;
            let name = format!("{}/{plural}", version.kind.api_version());
            let entry = examples.iter().find(|entry| entry.text_at(&["resource"]) == name)?;
            return Some((version, serde_json::from_slice(&to_json(&entry["object"])).unwrap()));
        }
    };
    Some((existing_versions(resource).next()?, json!({"metadata": {"name": "a.b"}, "spec": spec})))
}

/// An object with all fields set.
fn fixture(fixtures: &Path, version: &Version) -> Json {
    let kind = &version.kind;
    let group = match kind.group.as_str() {
        "" => "core",
        // These have no published one.
        "apiextensions.k8s.io" | "apiregistration.k8s.io" => {
            let status = json!({"conditions": [{"type": "A", "status": "True"}]});
            return json!({"spec": {"group": "other.example.com"}, "status": status});
        }
        group => group,
    };
    read(&fixtures.join(format!("{group}.{}.{}.json", kind.version, kind.kind)))
}

fn read(path: &Path) -> Json {
    let text = std::fs::read(path).unwrap_or_else(|error| panic!("{}: {error}", path.display()));
    serde_json::from_slice(&text).unwrap()
}

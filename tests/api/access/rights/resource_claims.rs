//! Admin access to devices, and the two writers of the status of a ResourceClaim.

use super::{Cluster, assert_fails, assert_succeeds};
use crate::fixtures::{CLAIMS, rule, with};
use pintle_tests::{Reply, TOKEN};
use serde_json::{Value as Json, json};

const GROUP: &str = "resource.k8s.io";
const TEMPLATES: &str = "/apis/resource.k8s.io/v1/namespaces/default/resourceclaimtemplates";
const DRIVER: &str = "system:serviceaccount:default:driver";
const NO_LABEL: &str = "adminAccess: Forbidden: admin access to devices requires the \
    `resource.kubernetes.io/admin-access: true` label on the containing namespace";
const ADMIN: [(&str, &str); 1] = [("authorization", TOKEN)];
const BOB: [(&str, &str); 1] = [("authorization", super::BOB)];

fn claim_spec(admin_access: bool) -> Json {
    let plain = json!({"name": "r", "exactly": {"deviceClassName": "c"}});
    let admin = json!({"name": "s", "exactly": {"deviceClassName": "c", "adminAccess": admin_access}});
    json!({"devices": {"requests": [plain, admin]}})
}

fn claim(name: &str, admin_access: bool, status: &Json) -> Json {
    json!({
        "apiVersion": "resource.k8s.io/v1", "kind": "ResourceClaim", "metadata": {"name": name},
        "spec": claim_spec(admin_access), "status": status,
    })
}

/// Status that allocates one device of each of the drivers `a.test` and `b.test`, on the node `n1`.
fn allocation(admin_access: bool) -> Json {
    let results = json!([
        {"request": "r", "driver": "a.test", "pool": "p", "device": "d"},
        {"request": "s", "driver": "b.test", "pool": "p", "device": "d", "adminAccess": admin_access},
    ]);
    let term = json!({"matchFields": [{"key": "metadata.name", "operator": "In", "values": ["n1"]}]});
    json!({"allocation": {"devices": {"results": results}, "nodeSelector": {"nodeSelectorTerms": [term]}}})
}

/// Status with a device of each of these drivers. Its data is an empty object.
fn devices(drivers: &[&str]) -> Json {
    let device = |driver: &&str| json!({"driver": driver, "pool": "p", "device": "d", "data": {}});
    let devices: Json = drivers.iter().map(device).collect();
    json!({"devices": devices})
}

/// Server with the claim `c`, whose status `bob` may write.
async fn start() -> Cluster {
    let cluster = Cluster::start(&[]).await;
    cluster.grant(&rule("update,patch", GROUP, "resourceclaims/status", "")).await;
    cluster.as_admin(&format!("POST {CLAIMS}"), &claim("c", false, &json!({}))).await;
    cluster
}

async fn patch_status(cluster: &Cluster, headers: &[(&str, &str)], status: &Json) -> Reply {
    let patch = json!({"status": status});
    cluster.send(headers, &format!("PATCH {CLAIMS}/c/status"), &patch).await
}

#[tokio::test]
async fn admin_access_needs_a_label_on_the_namespace() {
    let cluster = start().await;
    let template = json!({"metadata": {"name": "t"}, "spec": {"spec": claim_spec(true)}});
    let allocated = json!({"status": allocation(true)});
    let requests = "spec.devices.requests[1]";
    let writes = [
        (format!("POST {CLAIMS}"), claim("a", true, &json!({})), requests),
        (format!("APPLY {CLAIMS}/b"), claim("b", true, &json!({})), requests),
        (format!("POST {TEMPLATES}"), template, requests),
        (format!("PATCH {CLAIMS}/c/status"), allocated, "status.allocation.devices.results[1]"),
    ];
    let label = async |value: Option<&str>| {
        let patch = json!({"metadata": {"labels": {"resource.kubernetes.io/admin-access": value}}});
        cluster.as_admin("PATCH /api/v1/namespaces/default", &patch).await;
    };

    for value in [None, Some("false")] {
        label(value).await;
        for (line, object, path) in &writes {
            let error = format!("is invalid: {path}.{NO_LABEL}");
            assert_fails(&cluster.send(&ADMIN, line, object).await, 422, &error);
        }
    }

    label(Some("true")).await;
    for (line, object, _) in &writes {
        cluster.as_admin(line, object).await;
    }

    // Existing access is not checked again.
    label(None).await;
    cluster.as_admin(&format!("PATCH {CLAIMS}/a"), r#"{"metadata":{"labels":{"a":"b"}}}"#).await;
    assert_succeeds(&patch_status(&cluster, &ADMIN, &devices(&["a.test"])).await);
    cluster.server.stop().await;
}

#[tokio::test]
async fn allocation_and_consumers_need_the_cluster_wide_right_to_bind() {
    let cluster = start().await;
    let binds = rule("update,patch", GROUP, "resourceclaims/binding", "");
    cluster.grant_to("bob", "default", &binds).await;
    let allocated = claim("c", false, &allocation(false));

    for (method, verb) in [("PUT", "update"), ("PATCH", "patch"), ("APPLY", "patch")] {
        let reply = cluster.as_bob(&format!("{method} {CLAIMS}/c/status"), &allocated).await;
        let error = format!(
            "is invalid: status.allocation: Forbidden: changing status.allocation or status.reservedFor requires \
             resource=\"resourceclaims/binding\", verb=\"{verb}\" permission: resourceclaims.{GROUP} is forbidden: \
             User \"bob\" cannot {verb} resource \"resourceclaims/binding\" in API group \"{GROUP}\" at the \
             cluster scope"
        );
        assert_fails(&reply, 422, &error);
        assert_eq!(cluster.denied_checks(), [format!("{verb} {GROUP}/v1 resourceclaims/binding /")]);
    }

    assert_succeeds(&patch_status(&cluster, &ADMIN, &allocation(false)).await);
    let unchanged = with(allocation(false), &json!({"reservedFor": []}));
    assert_succeeds(&patch_status(&cluster, &BOB, &unchanged).await);
    let changes = [
        json!({"reservedFor": [{"resource": "pods", "name": "p", "uid": "1"}]}),
        json!({"allocation": null, "reservedFor": null}),
    ];
    for change in &changes {
        assert_fails(&patch_status(&cluster, &BOB, change).await, 422, "at the cluster scope");
    }

    cluster.grant(&binds).await;
    for change in &changes {
        assert_succeeds(&patch_status(&cluster, &BOB, change).await);
    }
    cluster.server.stop().await;
}

#[tokio::test]
async fn device_status_needs_the_right_for_each_modified_driver() {
    let cluster = start().await;
    cluster.grant(&rule("arbitrary-node:patch", GROUP, "resourceclaims/driver", "a.test")).await;
    let status = with(allocation(false), &devices(&["b.test"]));
    assert_succeeds(&patch_status(&cluster, &ADMIN, &status).await);

    assert_succeeds(&patch_status(&cluster, &BOB, &devices(&["a.test", "b.test"])).await);
    let mut changed = devices(&["b.test"]);
    changed["devices"][0]["data"] = json!({"a": 1});
    for status in [changed, devices(&[])] {
        let reply = patch_status(&cluster, &BOB, &status).await;
        let error = format!(
            "is invalid: status.devices: Forbidden: changing status.devices requires \
             resource=\"resourceclaims/driver\", verb=\"[arbitrary-node:patch]\" permission: resourceclaims.{GROUP} \
             \"b.test\" is forbidden: User \"bob\" cannot arbitrary-node:patch resource \"resourceclaims/driver\" in \
             API group \"{GROUP}\" in the namespace \"default\""
        );
        assert_fails(&reply, 422, &error);
        let check = format!("arbitrary-node:patch {GROUP}/v1 resourceclaims/driver default/b.test");
        assert_eq!(cluster.denied_checks(), [check]);
    }

    // A merge patch can't set a null.
    let mut status = with(allocation(false), &devices(&["a.test", "b.test"]));
    status["devices"][1]["data"] = json!({"a": null});
    let reply = cluster.as_bob(&format!("PUT {CLAIMS}/c/status"), &claim("c", false, &status)).await;
    assert_eq!(reply.status, 422);
    let check = format!("arbitrary-node:update {GROUP}/v1 resourceclaims/driver default/b.test");
    assert_eq!(cluster.denied_checks(), [check]);

    // Deallocation drops the status of all drivers.
    cluster.grant(&rule("patch", GROUP, "resourceclaims/binding", "")).await;
    assert_succeeds(&patch_status(&cluster, &BOB, &json!({"allocation": null})).await);
    cluster.server.stop().await;
}

#[tokio::test]
async fn driver_on_the_allocated_node_may_have_a_narrower_right() {
    let cluster = start().await;
    let rules = [
        rule("patch", GROUP, "resourceclaims/status", ""),
        rule("associated-node:patch", GROUP, "resourceclaims/driver", "a.test"),
    ];
    assert_succeeds(&patch_status(&cluster, &ADMIN, &allocation(false)).await);
    let patch = async |user: &str, node: &str, driver: &str| {
        let node = ("impersonate-extra-authentication.kubernetes.io%2fnode-name", node);
        patch_status(&cluster, &[ADMIN[0], ("impersonate-user", user), node], &devices(&[driver])).await
    };

    for (user, node, driver, verbs) in [
        (DRIVER, "n2", "a.test", "[arbitrary-node:patch]"),
        ("no-service-account", "n1", "a.test", "[arbitrary-node:patch]"),
        (DRIVER, "n1", "b.test", "[associated-node:patch arbitrary-node:patch]"),
    ] {
        for rule in &rules {
            cluster.grant_to(user, "default", rule).await;
        }
        patch(user, node, driver).await.assert_contains(422, verbs);
    }
    assert_succeeds(&patch(DRIVER, "n1", "a.test").await);
    cluster.server.stop().await;
}

#[tokio::test]
async fn missing_rights_are_reported_before_the_errors_of_validation() {
    let cluster = start().await;
    let status = with(allocation(true), &devices(&["c.test"]));
    let reply = patch_status(&cluster, &BOB, &status).await.json();

    let causes = reply.items_at(&["details", "causes"]);
    let fields: Vec<&str> = causes.iter().map(|cause| cause.text_at(&["field"])).collect();
    let admin_access = "status.allocation.devices.results[1].adminAccess";
    assert_eq!(fields, [admin_access, "status.allocation", "status.devices", "status.devices[0]"]);
    cluster.server.stop().await;
}

//! Admin access to devices, and the two writers of the status of a ResourceClaim.

use super::{Cluster, assert_fails, assert_succeeds, body, rule};
use pintle_tests::{Reply, TOKEN};

const GROUP: &str = "resource.k8s.io";
const CLAIMS: &str = "/apis/resource.k8s.io/v1/namespaces/default/resourceclaims";
const TEMPLATES: &str = "/apis/resource.k8s.io/v1/namespaces/default/resourceclaimtemplates";
const DRIVER: &str = "system:serviceaccount:default:driver";
const NO_LABEL: &str = "adminAccess: Forbidden: admin access to devices requires the \
    `resource.kubernetes.io/admin-access: true` label on the containing namespace";

fn spec(admin_access: bool) -> String {
    format!(
        r#"{{"devices":{{"requests":[{{"name":"r","exactly":{{"deviceClassName":"c"}}}},
            {{"name":"s","exactly":{{"deviceClassName":"c","adminAccess":{admin_access}}}}}]}}}}"#
    )
}

fn claim(name: &str, spec: &str, status: &str) -> String {
    format!(
        r#"{{"apiVersion":"{GROUP}/v1","kind":"ResourceClaim","metadata":{{"name":"{name}"}},"spec":{spec},
            "status":{{{status}}}}}"#
    )
}

/// Allocation of one device of each of the drivers `a.test` and `b.test`, on the node `n1`.
fn allocation(admin_access: bool) -> String {
    format!(
        r#""allocation":{{"devices":{{"results":[{{"request":"r","driver":"a.test","pool":"p","device":"d"}},
            {{"request":"s","driver":"b.test","pool":"p","device":"d","adminAccess":{admin_access}}}]}},
            "nodeSelector":{{"nodeSelectorTerms":[{{"matchFields":[
                {{"key":"metadata.name","operator":"In","values":["n1"]}}]}}]}}}}"#
    )
}

/// Status of the devices of these drivers, each with its data.
fn devices(drivers: &[(&str, &str)]) -> String {
    let device = |(driver, data): &(&str, &str)| {
        format!(r#"{{"driver":"{driver}","pool":"p","device":"d","data":{data}}}"#)
    };
    format!(r#""devices":[{}]"#, drivers.iter().map(device).collect::<Vec<_>>().join(","))
}

/// Server with the claim `c`, whose status `bob` may write.
async fn start() -> Cluster {
    let cluster = Cluster::start(&[]).await;
    cluster.grant(&rule("update,patch", GROUP, "resourceclaims/status", "")).await;
    cluster.as_admin(&format!("POST {CLAIMS}"), &claim("c", &spec(false), "")).await;
    cluster
}

async fn patch_status(cluster: &Cluster, headers: &[(&str, &str)], status: &str) -> Reply {
    cluster.send(headers, &format!("PATCH {CLAIMS}/c/status"), &format!(r#"{{"status":{{{status}}}}}"#)).await
}

const ADMIN: [(&str, &str); 1] = [("authorization", TOKEN)];
const BOB: [(&str, &str); 1] = [("authorization", super::BOB)];

#[tokio::test]
async fn admin_access_needs_a_label_on_the_namespace() {
    let cluster = start().await;
    let template = format!(r#"{{"metadata":{{"name":"t"}},"spec":{{"spec":{}}}}}"#, spec(true));
    let requests = "spec.devices.requests[1]";
    let writes = [
        (format!("POST {CLAIMS}"), claim("a", &spec(true), ""), requests),
        (format!("APPLY {CLAIMS}/b"), claim("b", &spec(true), ""), requests),
        (format!("POST {TEMPLATES}"), template, requests),
        (
            format!("PATCH {CLAIMS}/c/status"),
            format!(r#"{{"status":{{{}}}}}"#, allocation(true)),
            "status.allocation.devices.results[1]",
        ),
    ];
    let label = async |value: &str| {
        let patch =
            format!(r#"{{"metadata":{{"labels":{{"resource.kubernetes.io/admin-access":{value}}}}}}}"#);
        cluster.as_admin("PATCH /api/v1/namespaces/default", &patch).await;
    };

    for value in ["null", r#""false""#] {
        label(value).await;
        for (line, object, path) in &writes {
            let error = format!("is invalid: {path}.{NO_LABEL}");
            assert_fails(&cluster.send(&ADMIN, line, object).await, 422, &error);
        }
    }

    label(r#""true""#).await;
    for (line, object, _) in &writes {
        cluster.as_admin(line, object).await;
    }

    // Existing access is not checked again.
    label("null").await;
    cluster.as_admin(&format!("PATCH {CLAIMS}/a"), r#"{"metadata":{"labels":{"a":"b"}}}"#).await;
    assert_succeeds(&patch_status(&cluster, &ADMIN, &devices(&[("a.test", "{}")])).await);
    cluster.server.stop().await;
}

#[tokio::test]
async fn allocation_and_consumers_need_the_cluster_wide_right_to_bind() {
    let cluster = start().await;
    let binds = rule("update,patch", GROUP, "resourceclaims/binding", "");
    cluster.grant_to("bob", "default", &binds).await;
    let allocated = claim("c", &spec(false), &allocation(false));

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
    let unchanged = format!(r#"{},"reservedFor":[]"#, allocation(false));
    assert_succeeds(&patch_status(&cluster, &BOB, &unchanged).await);
    let changes = [
        r#""reservedFor":[{"resource":"pods","name":"p","uid":"1"}]"#,
        r#""allocation":null,"reservedFor":null"#,
    ];
    for change in changes {
        assert_fails(&patch_status(&cluster, &BOB, change).await, 422, "at the cluster scope");
    }

    cluster.grant(&binds).await;
    for change in changes {
        assert_succeeds(&patch_status(&cluster, &BOB, change).await);
    }
    cluster.server.stop().await;
}

#[tokio::test]
async fn device_status_needs_the_right_for_each_modified_driver() {
    let cluster = start().await;
    cluster.grant(&rule("arbitrary-node:patch", GROUP, "resourceclaims/driver", "a.test")).await;
    let status = format!("{},{}", allocation(false), devices(&[("b.test", "{}")]));
    assert_succeeds(&patch_status(&cluster, &ADMIN, &status).await);

    assert_succeeds(&patch_status(&cluster, &BOB, &devices(&[("a.test", "{}"), ("b.test", "{}")])).await);
    for other in [&[("b.test", r#"{"a":1}"#)][..], &[]] {
        let reply = patch_status(&cluster, &BOB, &devices(other)).await;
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
    let status =
        format!("{},{}", allocation(false), devices(&[("a.test", "{}"), ("b.test", r#"{"a":null}"#)]));
    let reply = cluster.as_bob(&format!("PUT {CLAIMS}/c/status"), &claim("c", &spec(false), &status)).await;
    assert_eq!(reply.status, 422);
    let check = format!("arbitrary-node:update {GROUP}/v1 resourceclaims/driver default/b.test");
    assert_eq!(cluster.denied_checks(), [check]);

    // Deallocation drops the status of all drivers.
    cluster.grant(&rule("patch", GROUP, "resourceclaims/binding", "")).await;
    assert_succeeds(&patch_status(&cluster, &BOB, r#""allocation":null"#).await);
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
        patch_status(&cluster, &[ADMIN[0], ("impersonate-user", user), node], &devices(&[(driver, "{}")]))
            .await
    };

    for (user, node, driver, verbs) in [
        (DRIVER, "n2", "a.test", "[arbitrary-node:patch]"),
        ("no-service-account", "n1", "a.test", "[arbitrary-node:patch]"),
        (DRIVER, "n1", "b.test", "[associated-node:patch arbitrary-node:patch]"),
    ] {
        cluster.grant_to(user, "default", &rules.join(",")).await;
        let reply = patch(user, node, driver).await;
        assert!(reply.status == 422 && reply.text().contains(verbs), "{}", reply.text());
    }
    assert_succeeds(&patch(DRIVER, "n1", "a.test").await);
    cluster.server.stop().await;
}

#[tokio::test]
async fn missing_rights_are_reported_before_the_errors_of_validation() {
    let cluster = start().await;
    let status = format!("{},{}", allocation(true), devices(&[("c.test", "{}")]));
    let reply = body(&patch_status(&cluster, &BOB, &status).await);

    let causes = reply.items_at(&["details", "causes"]);
    let fields: Vec<&str> = causes.iter().map(|cause| cause.text_at(&["field"])).collect();
    let admin_access = "status.allocation.devices.results[1].adminAccess";
    assert_eq!(fields, [admin_access, "status.allocation", "status.devices", "status.devices[0]"]);
    cluster.server.stop().await;
}

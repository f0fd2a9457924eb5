//! Inputs of authorization that are far larger than usual. Work that grows with the product of their
//! dimensions would not end.

use super::{Cluster, assert_fails, assert_succeeds};
use crate::fixtures::{RBAC, role_binding, rule};
use pintle_tests::TOKEN;
use serde_json::{Value as Json, json};

/// `count` values, separated by commas.
fn values(prefix: &str, count: usize) -> String {
    (0..count).map(|index| format!("{prefix}{index}")).collect::<Vec<_>>().join(",")
}

/// Rule with 10^12 permissions.
fn wide_rule() -> Json {
    rule(&values("v", 1000), &values("g", 1000), &values("r", 1000), &values("n", 1000))
}

#[tokio::test]
async fn wide_roles_are_rejected_with_a_short_message_or_stored() {
    let cluster = Cluster::start(&[]).await;
    cluster.grant(&rule("create", "rbac.authorization.k8s.io", "roles,rolebindings", "")).await;
    let roles = format!("POST {RBAC}/namespaces/default/roles");
    let wide = json!({"metadata": {"name": "wide"}, "rules": vec![wide_rule(); 10]});

    let rejected = cluster.as_bob(&roles, &wide).await;
    assert_fails(&rejected, 403, "\n(further permissions are not listed)");
    assert!(rejected.body.len() < 1 << 20, "{} bytes", rejected.body.len());

    cluster.grant(&wide_rule()).await;
    assert_succeeds(&cluster.as_bob(&roles, &wide).await);
    let bindings = format!("POST {RBAC}/namespaces/default/rolebindings");
    assert_succeeds(&cluster.as_bob(&bindings, &role_binding("wide", "Role", "wide", "jane")).await);
    cluster.server.stop().await;
}

#[tokio::test]
async fn each_of_many_blocking_owners_is_checked() {
    let cluster = Cluster::start(&["--enable-admission-plugins=OwnerReferencesPermissionEnforcement"]).await;
    cluster.grant(&rule("create", "", "configmaps", "")).await;
    cluster.grant(&rule("update", "", "configmaps/finalizers", "")).await;
    let create = async |last_kind: &str| {
        let owner = |kind: &str, name: &str| {
            json!({
                "apiVersion": "v1", "kind": kind, "name": name, "uid": name, "blockOwnerDeletion": true,
            })
        };
        let mut owners: Vec<Json> =
            values("o", 4000).split(',').map(|name| owner("ConfigMap", name)).collect();
        owners.push(owner(last_kind, "last"));
        let object = json!({"metadata": {"name": "c", "ownerReferences": owners}});
        cluster.as_bob("POST /api/v1/namespaces/default/configmaps", &object).await
    };

    assert_fails(&create("Secret").await, 403, "you can't set finalizers on: , <nil>");
    assert_succeeds(&create("ConfigMap").await);
    cluster.server.stop().await;
}

#[tokio::test]
async fn user_with_many_groups_and_extra_attributes_can_be_impersonated() {
    const COUNT: usize = 5000;
    let cluster = Cluster::start(&[]).await;
    let names: Vec<String> = (0..COUNT).map(|index| format!("impersonate-extra-{index}")).collect();
    let mut headers = vec![("authorization", TOKEN), ("impersonate-user", "jane")];
    for name in &names {
        headers.extend([(name.as_str(), "x"), ("impersonate-group", name.as_str())]);
    }

    let reply = cluster.send(&headers, "POST /apis/authentication.k8s.io/v1/selfsubjectreviews", "{}").await;
    let user = &reply.json()["status"]["userInfo"];
    assert_eq!(user.items_at(&["groups"]).len(), COUNT + 1);
    assert_eq!(user["extra"].as_map().unwrap().len(), COUNT);
    cluster.server.stop().await;
}

//! Nobody grants more rights than they have, except with the verbs `escalate` and `bind`.

use super::{Cluster, assert_fails, assert_succeeds};
use crate::fixtures::{RBAC, role, role_binding, rule};
use serde_json::Value as Json;

const GROUP: &str = "rbac.authorization.k8s.io";
const NOT_HELD: &str = "is attempting to grant RBAC permissions not currently held:\n\
    {APIGroups:[\"\"], Resources:[\"pods\"], Verbs:[\"list\" \"watch\"]}";

/// Server on which `bob` may get pods, and write roles and bindings.
async fn start() -> Cluster {
    let cluster = Cluster::start(&[]).await;
    cluster.grant(&rule("create,update,patch", GROUP, "*", "")).await;
    cluster.grant(&rule("get", "", "pods", "")).await;
    cluster
}

fn reads_pods() -> Json {
    rule("list,get,watch", "", "pods", "")
}

#[tokio::test]
async fn roles_need_their_rights_or_the_verb_escalate() {
    let cluster = start().await;
    for (resource, namespace, roles) in [
        ("roles", "default", format!("{RBAC}/namespaces/default/roles")),
        ("clusterroles", "", format!("{RBAC}/clusterroles")),
    ] {
        let create = format!("POST {roles}");
        assert_succeeds(&cluster.as_bob(&create, &role("old", &rule("get", "", "pods", ""))).await);

        // A POST has no name in its URL.
        let writes = [
            (create, "created", ""),
            (format!("PUT {roles}/new"), "new", "new"),
            (format!("PUT {roles}/old"), "old", "old"),
            (format!("PATCH {roles}/old"), "old", "old"),
        ];
        for (line, name, checked_name) in &writes {
            assert_fails(&cluster.as_bob(line, &role(name, &reads_pods())).await, 403, NOT_HELD);
            let check = format!("escalate {GROUP}/* {resource}/ {namespace}/{checked_name}");
            assert_eq!(cluster.denied_checks(), [check]);
        }

        cluster.grant(&rule("escalate", GROUP, resource, "")).await;
        for (line, name, _) in &writes {
            assert_succeeds(&cluster.as_bob(line, &role(name, &reads_pods())).await);
        }
    }
    cluster.server.stop().await;
}

#[tokio::test]
async fn bindings_need_the_rights_of_their_role_or_the_verb_bind() {
    let cluster = start().await;
    cluster.as_admin(&format!("POST {RBAC}/clusterroles"), &role("r", &reads_pods())).await;
    cluster.as_admin(&format!("POST {RBAC}/namespaces/default/roles"), &role("r", &reads_pods())).await;

    let in_namespace = format!("{RBAC}/namespaces/default/rolebindings");
    for (bindings, namespace, kind, resource) in [
        (in_namespace.clone(), "default", "Role", "roles"),
        (in_namespace, "default", "ClusterRole", "clusterroles"),
        (format!("{RBAC}/clusterrolebindings"), "", "ClusterRole", "clusterroles"),
    ] {
        cluster.as_admin(&format!("POST {bindings}"), &role_binding(resource, kind, "r", "eve")).await;
        let writes = [
            (format!("POST {bindings}"), role_binding(&format!("new-{resource}"), kind, "r", "jane")),
            (format!("PUT {bindings}/{resource}"), role_binding(resource, kind, "r", "jane")),
        ];
        for (line, binding) in &writes {
            assert_fails(&cluster.as_bob(line, binding).await, 403, NOT_HELD);
            assert_eq!(cluster.denied_checks(), [format!("bind {GROUP}/* {resource}/ {namespace}/r")]);
        }

        cluster.grant_to("bob", namespace, &rule("bind", GROUP, resource, "r")).await;
        for (line, binding) in &writes {
            assert_succeeds(&cluster.as_bob(line, binding).await);
        }
    }
    cluster.server.stop().await;
}

#[tokio::test]
async fn aggregation_rules_need_all_rights() {
    let cluster = start().await;
    let aggregated =
        r#"{"metadata":{"name":"a"},"aggregationRule":{"clusterRoleSelectors":[{"matchLabels":{"a":"b"}}]}}"#;
    let error = "must have cluster-admin privileges to use the aggregationRule";
    let create = format!("POST {RBAC}/clusterroles");
    assert_fails(&cluster.as_bob(&create, aggregated).await, 403, error);

    cluster.as_admin(&create, aggregated).await;
    let patch = format!("PATCH {RBAC}/clusterroles/a");
    assert_fails(&cluster.as_bob(&patch, r#"{"aggregationRule":null}"#).await, 403, error);
    cluster.server.stop().await;
}

#[tokio::test]
async fn errors_about_missing_roles_name_the_resource_of_the_request() {
    let cluster = start().await;
    let in_namespace = format!("POST {RBAC}/namespaces/default/rolebindings");
    let in_cluster = format!("POST {RBAC}/clusterrolebindings");
    for (line, kind, name, status, error) in [
        (&in_namespace, "Role", "x", 404, "rolebindings.rbac.authorization.k8s.io \"x\" not found"),
        (
            &in_cluster,
            "ClusterRole",
            "x",
            404,
            "clusterrolebindings.rbac.authorization.k8s.io \"x\" not found",
        ),
        (&in_cluster, "Role", "", 400, "Namespace parameter required."),
        (&in_cluster, "ClusterRole", "", 400, "Name parameter required."),
        (&in_namespace, "Role", "..", 400, "Name parameter invalid: \"..\": may not be '..'"),
        (&in_namespace, "Other", "x", 500, "unsupported role reference kind: \"Other\""),
    ] {
        assert_fails(&cluster.as_bob(line, &role_binding("b", kind, name, "bob")).await, status, error);
    }

    cluster.as_admin(&in_namespace, &role_binding("z", "Role", "second", "bob")).await;
    cluster.as_admin(&in_namespace, &role_binding("a", "ClusterRole", "first", "bob")).await;
    let reply =
        cluster.as_bob(&format!("POST {RBAC}/namespaces/default/roles"), &role("r", &reads_pods())).await;
    let errors = format!("[[roles.{GROUP} \"first\" not found, roles.{GROUP} \"second\" not found]]");
    assert_fails(&reply, 403, &format!("{NOT_HELD}; resolution errors: {errors}"));
    cluster.server.stop().await;
}

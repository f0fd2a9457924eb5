//! Users and admission of the writes that the server makes on its own.

use super::{bind_policy, create, create_garbage, managers, reference, start};
use crate::fixtures::{CONFIG_MAPS, NAMESPACES, core_rule};
use pintle_meta::value::parse;
use pintle_meta::{Object, Value};
use pintle_tests::{Cluster, Directory, TOKEN, request};
use serde_json::{Value as Json, json};

const CLUSTER_ROLES: &str = "/apis/rbac.authorization.k8s.io/v1/clusterroles";

/// Creates a policy that annotates the written objects with the name and groups of the user.
async fn annotate_writes(cluster: &mut Cluster, resources: &[&str]) {
    let rule = json!({
        "apiGroups": ["*"], "apiVersions": ["*"], "operations": ["CREATE", "UPDATE"], "resources": resources,
    });
    let expression = "Object{metadata: Object.metadata{annotations: \
        {'writer': request.userInfo.username + ' ' + request.userInfo.groups.join(' ')}}}";
    let mutation =
        json!({"patchType": "ApplyConfiguration", "applyConfiguration": {"expression": expression}});
    let policy = json!({
        "matchConstraints": {"resourceRules": [rule]}, "mutations": [mutation], "reinvocationPolicy": "Never",
    });
    bind_policy(cluster, "mutating", policy, json!({})).await;
}

fn writer(object: &Value) -> &str {
    object.text_at(&["metadata", "annotations", "writer"])
}

fn controller(name: &str) -> String {
    let groups = "system:serviceaccounts system:serviceaccounts:kube-system system:authenticated";
    format!("system:serviceaccount:kube-system:{name} {groups}")
}

#[tokio::test]
async fn controllers_write_as_their_service_accounts_in_every_authorization_mode() {
    tokio::join!(check_writers("RBAC"), check_writers("AlwaysDeny"));
}

async fn check_writers(mode: &str) {
    let mut cluster = Cluster::in_memory(&[
        "--controllers",
        "--enable-admission-plugins=OwnerReferencesPermissionEnforcement",
        &format!("--authorization-mode={mode}"),
    ])
    .await;
    annotate_writes(&mut cluster, &["serviceaccounts", "configmaps", "clusterroles"]).await;

    create(&mut cluster, NAMESPACES, json!({"name": "shop"}), Json::Null).await;
    for (object, name) in [
        ("serviceaccounts/default", "service-account-controller"),
        ("configmaps/kube-root-ca.crt", "root-ca-cert-publisher"),
    ] {
        let path = format!("{NAMESPACES}/shop/{object}");
        let created = cluster.server.until(&path, 200).await;
        assert!(created.text().contains(&format!("\"{}\"", controller(name))), "{mode}: {}", created.text());
    }

    // Passes the escalation check.
    let labels = json!({"aggregate": "true"});
    let rules = json!([{"apiGroups": [""], "resources": ["secrets"], "verbs": ["delete"]}]);
    let part = json!({"metadata": {"name": "part", "labels": labels}, "rules": rules});
    cluster.ok("POST", CLUSTER_ROLES, &part).await;

    let selectors = json!([{"matchLabels": labels}]);
    let role = json!({"metadata": {"name": "sum"}, "aggregationRule": {"clusterRoleSelectors": selectors}});
    cluster.ok("POST", CLUSTER_ROLES, &role).await;
    let role =
        cluster.until(&format!("{CLUSTER_ROLES}/sum"), |role| !role.items_at(&["rules"]).is_empty()).await;
    assert_eq!(writer(&role), controller("clusterrole-aggregation-controller"), "{mode}");
    assert!(managers(&role).contains(&["clusterrole-aggregation-controller", "Apply"]), "{role:?}");

    // Passes OwnerReferencesPermissionEnforcement.
    let owner = create(&mut cluster, CONFIG_MAPS, json!({"name": "owner"}), Json::Null).await;
    let dependent = json!({"name": "dependent", "ownerReferences": [reference(&owner)]});
    create(&mut cluster, CONFIG_MAPS, dependent, Json::Null).await;
    cluster.ok("DELETE", &format!("{CONFIG_MAPS}/owner?propagationPolicy=Orphan"), "").await;
    let orphan =
        cluster.until(&format!("{CONFIG_MAPS}/dependent"), |found| found.owner_references().is_empty()).await;
    assert_eq!(writer(&orphan), controller("generic-garbage-collector"), "{mode}");

    cluster.ok("DELETE", &format!("{NAMESPACES}/shop"), "").await;
    cluster.server.until(&format!("{NAMESPACES}/shop"), 404).await;

    let headers = [
        ("authorization", TOKEN),
        ("impersonate-user", "system:serviceaccount:kube-system:generic-garbage-collector"),
    ];
    let as_client = cluster.client.send(request("GET", CONFIG_MAPS, &headers, "")).await.unwrap();
    assert_eq!(as_client.status, if mode == "RBAC" { 200 } else { 403 });
}

#[tokio::test]
async fn audit_log_has_the_writes_of_controllers() {
    let directory = Directory::new();
    let user = "system:serviceaccount:kube-system:generic-garbage-collector";
    let rules = json!([{"level": "Request", "users": [user], "omitStages": ["RequestReceived"]}]);
    let policy = json!({"apiVersion": "audit.k8s.io/v1", "kind": "Policy", "rules": rules});
    let policy = directory.write_flag("--audit-policy-file", "policy.json", &policy.to_string());
    let log = directory.flag("--audit-log-path", "audit.log");
    let mut cluster = Cluster::in_memory(&["--controllers", &policy, &log]).await;

    let garbage = create_garbage(&mut cluster, "garbage").await;
    let read = || std::fs::read_to_string(directory.path().join("audit.log")).unwrap_or_default();
    cluster.until(&garbage, |_| read().ends_with('\n')).await;
    let event = parse(read().lines().next().unwrap().as_bytes()).unwrap();
    assert_eq!([event.text_at(&["verb"]), event.text_at(&["requestURI"])], ["delete", garbage.as_str()]);
    assert_eq!(event.text_at(&["requestObject", "propagationPolicy"]), "Background");
    assert_eq!(event["responseStatus"]["code"].as_int(), Some(200));
}

#[tokio::test]
async fn default_roles_and_bindings_need_the_mode_rbac() {
    let mut cluster = Cluster::in_memory(&["--authorization-mode=Node"]).await;

    for resource in ["clusterroles", "clusterrolebindings", "roles", "rolebindings"] {
        let list = cluster.ok("GET", &format!("/apis/rbac.authorization.k8s.io/v1/{resource}"), "").await;
        assert_eq!(list.items_at(&["items"]).len(), 0, "{resource}");
    }
    assert_eq!(cluster.server.get("/readyz/poststarthook/rbac/bootstrap-roles").await.status, 404);
}

#[tokio::test]
async fn rejected_service_account_is_created_later_and_holds_up_no_other() {
    let mut cluster = start().await;
    let rule = core_rule("CREATE", "serviceaccounts");
    let validation = json!({"expression": "request.namespace != 'closed'"});
    let policy = json!({"matchConstraints": {"resourceRules": [rule]}, "validations": [validation]});
    let binding =
        bind_policy(&mut cluster, "validating", policy, json!({"validationActions": ["Deny"]})).await;

    for name in ["closed", "open"] {
        create(&mut cluster, NAMESPACES, json!({"name": name}), Json::Null).await;
    }
    let account = |namespace: &str| format!("{NAMESPACES}/{namespace}/serviceaccounts/default");
    cluster.server.until(&account("open"), 200).await;
    assert_eq!(cluster.status("GET", &account("closed"), "").await, 404);

    cluster.ok("DELETE", &binding, "").await;
    cluster.server.until(&account("closed"), 200).await;
}

#[tokio::test]
async fn policies_see_the_loopback_writes_of_a_request() {
    let flags = [
        "--enable-admission-plugins=NamespaceAutoProvision",
        "--disable-admission-plugins=NamespaceLifecycle",
    ];
    let mut cluster = Cluster::in_memory(&flags).await;
    annotate_writes(&mut cluster, &["namespaces", "ipaddresses"]).await;

    let spec = json!({"ports": [{"port": 80}]});
    let service =
        create(&mut cluster, &format!("{NAMESPACES}/new/services"), json!({"name": "s"}), spec).await;
    let address =
        format!("/apis/networking.k8s.io/v1/ipaddresses/{}", service.text_at(&["spec", "clusterIP"]));
    for path in [format!("{NAMESPACES}/new"), address] {
        let created = cluster.ok("GET", &path, "").await;
        assert_eq!(writer(&created), "system:apiserver system:authenticated system:masters", "{path}");
    }
}

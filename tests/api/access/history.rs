//! What history and undelete add to the API: the users of writes, and a status that is stored with a create.

use crate::fixtures::{ADMISSION, RBAC, SECRETS, named, role, role_binding, rule};
use pintle_meta::{Object, Value};
use pintle_testkit::eventually;
use pintle_tests::{Cluster, Reply, TOKEN, request};
use serde_json::{Value as Json, json};

const TASKS: &str = "/apis/example.com/v1/namespaces/default/tasks";

async fn grant(api: &mut Cluster, user: &str, rules: Json) {
    api.ok("POST", &format!("{RBAC}/clusterroles"), &json!({"metadata": {"name": user}, "rules": rules}))
        .await;
    let binding = json!({
        "metadata": {"name": user}, "roleRef": {"kind": "ClusterRole", "name": user},
        "subjects": [{"kind": "User", "name": user}],
    });
    api.ok("POST", &format!("{RBAC}/clusterrolebindings"), &binding).await;
}

async fn send_as(api: &mut Cluster, token: &str, user: &str, method: &str, path: &str, body: &str) -> Reply {
    let headers = [
        ("authorization", token),
        ("impersonate-user", user),
        ("content-type", "application/json"),
        ("audit-id", "a-1"),
    ];
    api.client.send(request(method, path, &headers, body.to_owned())).await.unwrap()
}

#[tokio::test]
async fn constrained_impersonation_limits_history() {
    let directory = pintle_tests::Directory::new();
    let tokens =
        format!("{},admin,1,system:masters\ndeputy-token,deputy,2\n", TOKEN.trim_start_matches("Bearer "));
    let mut api =
        Cluster::in_memory(&[&directory.write_flag("--token-auth-file", "tokens.csv", &tokens)]).await;

    let everything = json!([{"apiGroups": ["*"], "resources": ["*"], "verbs": ["*"]}, {"nonResourceURLs": ["*"], "verbs": ["*"]}]);
    grant(&mut api, "boss", everything).await;
    let reads = ["impersonate-on:user-info:get", "impersonate-on:user-info:list"];
    let rules = json!([
        {"apiGroups": ["authentication.k8s.io"], "resources": ["users"], "verbs": ["impersonate:user-info"]},
        {"apiGroups": [""], "resources": ["configmaps"], "verbs": reads},
        {"nonResourceURLs": ["*"], "verbs": reads},
    ]);
    grant(&mut api, "deputy", rules).await;
    api.ok("POST", SECRETS, &json!({"metadata": {"name": "hidden"}})).await;
    api.ok("POST", "/api/v1/namespaces/default/configmaps", &json!({"metadata": {"name": "open"}})).await;

    let mut get = async |query: &str| {
        send_as(&mut api, "Bearer deputy-token", "boss", "GET", &format!("/debug/history?{query}"), "").await
    };
    for view in ["changes", "object", "deleted"] {
        assert_eq!(
            get(&format!("view={view}&resource=secrets&namespace=default&name=hidden")).await.status,
            403
        );
    }
    for scope in ["namespace=default", "allNamespaces=true"] {
        let listed = get(&format!("{scope}&since=0")).await.text().to_owned();
        assert!(listed.contains("configmaps/open") && !listed.contains("hidden"), "{listed}");
    }
}

#[tokio::test]
async fn history_of_all_namespaces_has_only_those_that_the_user_may_list() {
    let mut api = Cluster::start().await;
    grant(&mut api, "ann", json!([{"nonResourceURLs": ["*"], "verbs": ["get"]}])).await;
    let reader = role("reader", &rule("*", "*", "secrets", ""));
    api.ok("POST", &format!("{RBAC}/namespaces/default/roles"), &reader).await;
    let binding = role_binding("reader", "Role", "reader", "ann");
    api.ok("POST", &format!("{RBAC}/namespaces/default/rolebindings"), &binding).await;
    api.ok("POST", SECRETS, &named("open")).await;
    api.ok("POST", "/api/v1/namespaces/kube-public/secrets", &named("hidden")).await;

    let reply = send_as(&mut api, TOKEN, "ann", "GET", "/debug/history?allNamespaces=true&since=0", "").await;
    reply.assert_contains(200, "secrets/open");
    assert!(!reply.text().contains("hidden"), "{}", reply.text());
}

#[tokio::test]
async fn another_server_names_the_user_of_a_deletion() {
    let directory = pintle_tests::Directory::new();
    let (plan, _member) = pintle_tests::member::start_single(&directory).await;
    let mut writer = Cluster::start_with(&[&plan.etcd_servers()]).await;
    grant(&mut writer, "deploy", json!([{"apiGroups": [""], "resources": ["secrets"], "verbs": ["delete"]}]))
        .await;
    writer.ok("POST", SECRETS, &json!({"metadata": {"name": "db"}})).await;
    assert_eq!(
        send_as(&mut writer, TOKEN, "deploy", "DELETE", &format!("{SECRETS}/db"), "").await.status,
        200
    );
    // A server that stops stores the users of its last second.
    writer.server.stop().await;

    let mut reader = Cluster::start_with(&[&plan.etcd_servers()]).await;
    let report = reader.ok("GET", "/debug/history?allNamespaces=true&since=0&user=deploy", "").await;

    let [change] = report.items_at(&["changes"]) else { panic!("{report:?}") };
    let texts =
        |fields: &[&[&str]]| Vec::from_iter(fields.iter().map(|field| change.text_at(field).to_owned()));
    assert_eq!(
        texts(&[&["object"], &["action"], &["author", "user"], &["author", "auditID"]]),
        ["secrets/db", "deleted", "deploy", "a-1"]
    );
    assert!(!change["author"]["impersonator"].is_empty());
}

#[tokio::test]
async fn status_of_a_create_passes_the_checks_of_the_subresource() {
    let mut api = Cluster::start().await;
    let status = json!({"type": "object", "properties": {"phase": {"type": "string", "maxLength": 9}}});
    let schema = json!({"openAPIV3Schema": {"type": "object", "properties": {"status": status}}});
    let version = json!({"name": "v1", "served": true, "storage": true, "schema": schema, "subresources": {"status": {}}});
    let names = json!({"plural": "tasks", "kind": "Task"});
    let spec = json!({"group": "example.com", "scope": "Namespaced", "names": names, "versions": [version]});
    let crd = json!({"metadata": {"name": "tasks.example.com"}, "spec": spec});
    api.ok("POST", "/apis/apiextensions.k8s.io/v1/customresourcedefinitions", &crd).await;
    api.until(TASKS, |list| list.kind() == "TaskList").await;

    let task = |phase: &str| json!({"apiVersion": "example.com/v1", "kind": "Task", "metadata": {"generateName": "a"}, "status": {"phase": phase}});
    let with_status = format!("{TASKS}?withStatus=true");
    assert_eq!(api.ok("POST", TASKS, &task("Done")).await["status"], Value::Null);
    assert_eq!(api.ok("POST", &with_status, &task("Done")).await.text_at(&["status", "phase"]), "Done");
    assert!(api.error(422, "POST", &with_status, &task("much too long")).await.contains("status.phase"));

    grant(
        &mut api,
        "author",
        json!([{"apiGroups": ["example.com"], "resources": ["tasks"], "verbs": ["create"]}]),
    )
    .await;
    let refused = send_as(&mut api, TOKEN, "author", "POST", &with_status, &task("Done").to_string()).await;
    refused.assert_contains(403, "tasks/status");

    let rule = json!({"operations": ["UPDATE"], "apiGroups": ["*"], "apiVersions": ["*"], "resources": ["tasks/status"]});
    let spec =
        json!({"matchConstraints": {"resourceRules": [rule]}, "validations": [{"expression": "false"}]});
    api.ok(
        "POST",
        &format!("{ADMISSION}/validatingadmissionpolicies"),
        &json!({"metadata": {"name": "a"}, "spec": spec}),
    )
    .await;
    let binding =
        json!({"metadata": {"name": "a"}, "spec": {"policyName": "a", "validationActions": ["Deny"]}});
    api.ok("POST", &format!("{ADMISSION}/validatingadmissionpolicybindings"), &binding).await;
    eventually!(
        api.send("POST", &with_status, &task("Done")).await.text().contains("ValidatingAdmissionPolicy")
    )
    .await;
}

#[tokio::test]
async fn policy_of_the_manual_guards_marked_namespaces() {
    let page = include_str!("../../../docs/operations/history-on-kube-apiserver.md");
    let (yaml, _) = page.split_once("```yaml\n").unwrap().1.split_once("```").unwrap();
    let mut api = Cluster::start().await;
    for (document, plural) in
        yaml.split("---\n").zip(["validatingadmissionpolicies", "validatingadmissionpolicybindings"])
    {
        let applied =
            api.apply(&format!("{ADMISSION}/{plural}/deletion-guard?fieldManager=test"), document).await;
        assert_eq!(applied.status, 201, "{}", applied.text());
    }

    for (name, labels) in [("shop", json!({"deletion-guard": "on"})), ("lab", json!({}))] {
        api.ok("POST", "/api/v1/namespaces", &json!({"metadata": {"name": name, "labels": labels}})).await;
    }
    let marked = "/api/v1/namespaces/shop?dryRun=All";
    eventually!(api.send("DELETE", marked, "").await.text().contains("remove the label deletion-guard"))
        .await;
    api.ok("DELETE", "/api/v1/namespaces/lab", "").await;
}

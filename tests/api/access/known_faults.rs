//! Faults that API servers and proxies had: a test for each.

use crate::fixtures::{CONFIG_MAPS, PODS, named, role, role_binding, rule};
use pintle_tests::{Apiserver, Directory, Protocol, Reply, TOKEN, request};
use serde_json::{Value as Json, json};

const ROLES: &str = "/apis/rbac.authorization.k8s.io/v1/namespaces/default/roles";
const BINDINGS: &str = "/apis/rbac.authorization.k8s.io/v1/namespaces/default/rolebindings";
const JANE: &str = "Bearer jane";
const TOKENS: &str = "a-token-for-tests,admin,1,system:masters\njane,jane,2\n";

/// Server with the user `jane`, who has this rule in the namespace `default`.
async fn with_rights(files: &Directory, rule: &Json) -> Apiserver {
    let server = Apiserver::in_memory(&[&files.write_flag("--token-auth-file", "tokens.csv", TOKENS)]).await;
    server.create(ROLES, &role("jane", rule)).await;
    server.create(BINDINGS, &role_binding("jane", "Role", "jane", "jane")).await;
    server
}

async fn send(server: &Apiserver, method: &str, path: &str, headers: &[(&str, &str)], body: &str) -> Reply {
    let mut client = server.connect(Protocol::H1).await;
    client.send(request(method, path, headers, body.to_owned())).await.unwrap()
}

/// kubernetes/kubernetes#78741: a WebSocket is opened by GET, so the verb `get` was sufficient to run
/// commands.
#[tokio::test]
async fn exec_needs_the_verb_create() {
    let files = Directory::new();
    let server = with_rights(&files, &rule("get", "", "pods/exec,pods/attach,pods/portforward", "")).await;

    for subresource in ["exec", "attach", "portforward"] {
        let path = format!("{PODS}/p/{subresource}?command=id&stdout=true&ports=1");
        let rejected = send(&server, "GET", &path, &[("authorization", JANE)], "").await;
        rejected.assert_contains(403, r#"pods \"p\" is forbidden: ","#);
    }
    server.stop().await;
}

/// CVE-2019-11247, CVE-2022-3162: rights in a namespace gave access to cluster-scoped objects and to other
/// resources.
#[tokio::test]
async fn rights_in_a_namespace_do_not_reach_other_objects() {
    let files = Directory::new();
    let server = with_rights(&files, &rule("*", "*", "*", "")).await;
    server.create("/api/v1/nodes", &named("n")).await;

    for (path, status) in [
        ("/api/v1/namespaces/default/configmaps", 200),
        ("/api/v1/namespaces/default/nodes/n", 404),
        ("/api/v1/namespaces/default/nodes", 404),
        ("/api/v1/namespaces/default/configmaps/../../kube-system/configmaps", 404),
        ("/api/v1/namespaces/default/configmaps/..%2f..%2fkube-system%2fconfigmaps", 404),
        ("/api/v1/namespaces/../configmaps", 403),
        ("/api/v1/namespaces/kube-system/configmaps", 403),
    ] {
        let reply = send(&server, "GET", path, &[("authorization", JANE)], "").await;
        assert_eq!(reply.status, status, "{path}: {}", reply.text());
    }
    server.stop().await;
}

/// CVE-2022-2385, projectcapsule/capsule-proxy#188: one of two headers was checked and the other one used; a
/// `Connection` header removed those that name the user.
#[tokio::test]
async fn impersonation_headers_can_not_be_hidden() {
    let files = Directory::new();
    let server = with_rights(&files, &rule("get", "", "pods", "")).await;

    for headers in [
        &[("impersonate-user", "bob"), ("connection", "impersonate-user")][..],
        &[("impersonate-user", "bob"), ("impersonate-user", "admin")],
        &[
            ("impersonate-user", "bob"),
            ("impersonate-group", "dev"),
            ("connection", "Impersonate-Group, Impersonate-User"),
        ],
    ] {
        let reply =
            send(&server, "GET", CONFIG_MAPS, &[&[("authorization", TOKEN)], headers].concat(), "").await;
        reply.assert_contains(403, "User \\\"bob\\\"");
    }

    // Only the first user name is checked and used.
    let twice = [("authorization", JANE), ("impersonate-user", "jane"), ("impersonate-user", "admin")];
    let reply = send(&server, "GET", CONFIG_MAPS, &twice, "").await;
    assert!(reply.text().contains("User \\\"jane\\\" cannot impersonate"), "{}", reply.text());
    server.stop().await;
}

/// kubernetes/kubernetes#91621: the finalizer of a role could only be removed by a user with all its rights,
/// so that its owner could not be deleted.
#[tokio::test]
async fn finalizers_of_powerful_roles_can_be_removed() {
    let files = Directory::new();
    let server = with_rights(&files, &rule("get,patch", "rbac.authorization.k8s.io", "roles", "")).await;
    let mut powerful = role("power", &rule("*", "*", "*", ""));
    powerful["metadata"]["finalizers"] = json!(["example.com/a"]);
    server.create(ROLES, &powerful).await;

    let headers = [("authorization", JANE), ("content-type", "application/merge-patch+json")];
    let path = format!("{ROLES}/power");
    for (patch, status) in
        [(r#"{"metadata":{"labels":{"a":"b"}}}"#, 403), (r#"{"metadata":{"finalizers":null}}"#, 200)]
    {
        let reply = send(&server, "PATCH", &path, &headers, patch).await;
        assert_eq!(reply.status, status, "{patch}: {}", reply.text());
    }
    server.stop().await;
}

/// kubernetes/kubernetes#121635: after a start, users were denied until all bindings were loaded.
#[tokio::test]
async fn users_keep_their_rights_while_the_server_starts() {
    const COUNT: usize = 300;
    let files = Directory::new();
    let storage = files.flag("--embedded-storage", "storage");
    let tokens = files.write_flag("--token-auth-file", "tokens.csv", TOKENS);
    let server = Apiserver::ready(&[&storage, &tokens]).await;

    server.create(ROLES, &role("jane", &rule("list", "", "configmaps", ""))).await;
    let mut client = server.connect(Protocol::H2).await;
    for index in 0..COUNT {
        let binding = role_binding(&format!("b{index}"), "Role", "jane", "jane");
        let created = client.send_as_admin("POST", BINDINGS, &binding).await;
        assert_eq!(created.status, 201, "{}", created.text());
    }
    server.stop().await;

    let server = Apiserver::start(&[&storage, &tokens]);
    loop {
        let reply = send(&server, "GET", CONFIG_MAPS, &[("authorization", JANE)], "").await;
        // Clients repeat the request after the other statuses.
        assert!([200, 429, 503].contains(&reply.status), "{}: {}", reply.status, reply.text());
        if reply.status == 200 {
            break;
        }
    }
    server.stop().await;
}

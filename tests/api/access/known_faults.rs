//! Faults that API servers and proxies had: a test for each.

use super::ready;
use pintle_tests::{Apiserver, Directory, Protocol, Reply, TOKEN, request};

const ROLES: &str = "/apis/rbac.authorization.k8s.io/v1/namespaces/default/roles";
const BINDINGS: &str = "/apis/rbac.authorization.k8s.io/v1/namespaces/default/rolebindings";
const JANE: &str = "Bearer jane";

/// Server with the user `jane`, who has these rules in the namespace `default`.
async fn with_rights(files: &Directory, rules: &str, flags: &[&str]) -> Apiserver {
    let tokens = files.write("tokens.csv", "a-token-for-tests,admin,1,system:masters\njane,jane,2\n");
    let tokens = format!("--token-auth-file={}", tokens.display());
    let server = ready(&[&[tokens.as_str()], flags].concat()).await;
    create(&server, ROLES, &format!(r#"{{"metadata":{{"name":"jane"}},"rules":[{rules}]}}"#)).await;
    create(&server, BINDINGS, &binding("jane")).await;
    server
}

fn binding(name: &str) -> String {
    format!(
        r#"{{"metadata":{{"name":"{name}"}},"roleRef":{{"apiGroup":"rbac.authorization.k8s.io","kind":"Role","name":"jane"}},
            "subjects":[{{"apiGroup":"rbac.authorization.k8s.io","kind":"User","name":"jane"}}]}}"#
    )
}

async fn create(server: &Apiserver, path: &str, object: &str) {
    let created = server.post(path, object.to_owned()).await;
    assert_eq!(created.status, 201, "{path}: {}", created.text());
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
    let rules =
        r#"{"apiGroups":[""],"resources":["pods/exec","pods/attach","pods/portforward"],"verbs":["get"]}"#;
    let server = with_rights(&files, rules, &[]).await;
    for subresource in ["exec", "attach", "portforward"] {
        let path = format!("/api/v1/namespaces/default/pods/p/{subresource}?command=id&stdout=true&ports=1");
        let rejected = send(&server, "GET", &path, &[("authorization", JANE)], "").await;
        assert_eq!(rejected.status, 403, "{}", rejected.text());
        assert!(rejected.text().contains(r#"pods \"p\" is forbidden: ","#), "{}", rejected.text());
    }
    server.stop().await;
}

/// CVE-2019-11247, CVE-2022-3162: rights in a namespace gave access to cluster-scoped objects and to other
/// resources.
#[tokio::test]
async fn rights_in_a_namespace_do_not_reach_other_objects() {
    let files = Directory::new();
    let rules = r#"{"apiGroups":["*"],"resources":["*"],"verbs":["*"]}"#;
    let server = with_rights(&files, rules, &[]).await;
    create(&server, "/api/v1/nodes", r#"{"metadata":{"name":"n"}}"#).await;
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
    let server = with_rights(&files, r#"{"apiGroups":[""],"resources":["pods"],"verbs":["get"]}"#, &[]).await;
    let path = "/api/v1/namespaces/default/configmaps";
    for headers in [
        &[("impersonate-user", "bob"), ("connection", "impersonate-user")][..],
        &[("impersonate-user", "bob"), ("impersonate-user", "admin")],
        &[
            ("impersonate-user", "bob"),
            ("impersonate-group", "dev"),
            ("connection", "Impersonate-Group, Impersonate-User"),
        ],
    ] {
        let reply = send(&server, "GET", path, &[&[("authorization", TOKEN)], headers].concat(), "").await;
        assert!(reply.status == 403 && reply.text().contains("User \\\"bob\\\""), "{}", reply.text());
    }
    // Only the first user name is checked and used.
    let twice = [("authorization", JANE), ("impersonate-user", "jane"), ("impersonate-user", "admin")];
    let reply = send(&server, "GET", path, &twice, "").await;
    assert!(reply.text().contains("User \\\"jane\\\" cannot impersonate"), "{}", reply.text());
    server.stop().await;
}

/// kubernetes/kubernetes#91621: the finalizer of a role could only be removed by a user with all its rights,
/// so that its owner could not be deleted.
#[tokio::test]
async fn finalizers_of_powerful_roles_can_be_removed() {
    let files = Directory::new();
    let rules =
        r#"{"apiGroups":["rbac.authorization.k8s.io"],"resources":["roles"],"verbs":["get","patch"]}"#;
    let server = with_rights(&files, rules, &[]).await;
    let role = r#"{"metadata":{"name":"power","finalizers":["example.com/a"]},
        "rules":[{"apiGroups":["*"],"resources":["*"],"verbs":["*"]}]}"#;
    create(&server, ROLES, role).await;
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
    let storage = format!("--embedded-storage={}", files.path().join("storage").display());
    let tokens = files.write("tokens.csv", "a-token-for-tests,admin,1,system:masters\njane,jane,2\n");
    let flags = [storage, format!("--token-auth-file={}", tokens.display())];
    let flags: Vec<&str> = flags.iter().map(String::as_str).collect();
    let server = Apiserver::start(&flags);
    server.until("/readyz", 200).await;
    let rules = r#"{"apiGroups":[""],"resources":["configmaps"],"verbs":["list"]}"#;
    create(&server, ROLES, &format!(r#"{{"metadata":{{"name":"jane"}},"rules":[{rules}]}}"#)).await;
    let mut client = server.connect(Protocol::H2).await;
    let headers = [("authorization", TOKEN), ("content-type", "application/json")];
    for at in 0..COUNT {
        let created =
            client.send(request("POST", BINDINGS, &headers, binding(&format!("b{at}")))).await.unwrap();
        assert_eq!(created.status, 201, "{}", created.text());
    }
    server.stop().await;
    let server = Apiserver::start(&flags);
    loop {
        let path = "/api/v1/namespaces/default/configmaps";
        let reply = send(&server, "GET", path, &[("authorization", JANE)], "").await;
        // Clients repeat the request after the other statuses.
        assert!([200, 429, 503].contains(&reply.status), "{}: {}", reply.status, reply.text());
        if reply.status == 200 {
            break;
        }
    }
    server.stop().await;
}

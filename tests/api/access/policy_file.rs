//! `--authorization-mode=ABAC` with a policy file.

use pintle_tests::{Apiserver, Directory, MEMORY, Protocol, issue_clients, request};
use serde_json::json;

#[tokio::test]
async fn policies_of_the_file_allow_requests() {
    let files = Directory::new();
    issue_clients(files.path(), &[("alice", "alice", "dev")]);
    let spec = json!({"group": "dev", "namespace": "default", "resource": "configmaps", "readonly": true});
    let versioned =
        json!({"apiVersion": "abac.authorization.kubernetes.io/v1beta1", "kind": "Policy", "spec": spec});
    let unversioned = json!({"user": "alice", "namespace": "default", "resource": "secrets"});
    let policies = format!("# Developers\n{versioned}\n{unversioned}\n");
    let policies = files.write_flag("--authorization-policy-file", "policies.jsonl", &policies);
    let client_ca = files.flag("--client-ca-file", "ca.crt");
    let server = Apiserver::in_memory(&["--authorization-mode=ABAC", &policies, &client_ca]).await;

    let mut alice = server.connect_as(&files.path().join("alice.crt"), Protocol::H2).await;
    for (method, resource, status) in [
        ("GET", "configmaps", 200),
        ("POST", "configmaps", 403),
        ("POST", "secrets", 201),
        ("GET", "pods", 403),
    ] {
        let path = format!("/api/v1/namespaces/default/{resource}");
        let body = if method == "POST" { r#"{"metadata":{"name":"a"}}"# } else { "" };
        let request = request(method, &path, &[("content-type", "application/json")], body);
        let reply = alice.send(request).await.unwrap();
        assert_eq!(reply.status, status, "{method} {resource}: {}", reply.text());
        assert_eq!(reply.text().contains("No policy matched."), status == 403, "{}", reply.text());
    }
    server.stop().await;
}

#[tokio::test]
async fn server_exits_on_an_invalid_policy_file() {
    let files = Directory::new();
    let flag = files.write_flag("--authorization-policy-file", "policies.jsonl", "{}\n{\"user\":1}\n");
    let ended = Apiserver::run(&[MEMORY, "--authorization-mode=ABAC", &flag]).await;
    ended.assert_failure("line 2: user must be a string");
}

//! Files that configure authorization: `--authorization-config` at start and in reloads, and the policy file of ABAC.

use super::authorization_webhook::{HEAD, TOKENS, get};
use pintle_testkit::eventually;
use pintle_tests::{Apiserver, Directory, MEMORY, Protocol, issue_clients, request};
use serde_json::json;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// Time limit for the server to read a changed file.
const RELOAD_MAX: Duration = Duration::from_secs(30);
const ALLOW: &str = "authorizers: [{type: RBAC, name: rbac}, {type: AlwaysAllow, name: alwaysallow}]";
const RBAC: &str = "authorizers: [{type: RBAC, name: rbac}]";

#[tokio::test]
async fn authorizers_are_reloaded_from_the_file() {
    let directory = Directory::new();
    let tokens = directory.write_flag("--token-auth-file", "tokens.csv", TOKENS);
    let write = |text: &str| directory.write("config.yaml", &format!("{HEAD}{text}"));
    let file = write(RBAC);
    let server =
        Apiserver::in_memory(&[&format!("--authorization-config={}", file.display()), &tokens]).await;
    assert_eq!(get(&server, "/api/v1/nodes").await.status, 403);

    write(ALLOW);
    eventually!(within = RELOAD_MAX, get(&server, "/api/v1/nodes").await.status == 200).await;

    // Each is invalid: a type that was not there at the start, a missing type, an unknown field.
    for (text, error) in [
        (
            "authorizers: [{type: RBAC, name: rbac}, {type: Node, name: node}]",
            "authorizer type Node is not allowed",
        ),
        ("authorizers: [{type: AlwaysDeny, name: alwaysdeny}]", "missing required types: [RBAC]"),
        ("authorisers: []", "unknown field"),
    ] {
        write(text);
        eventually!(within = RELOAD_MAX, server.log().contains(error), "no {error:?} in the log").await;
        assert_eq!(get(&server, "/api/v1/nodes").await.status, 200, "the old authorizers stay");
    }

    // Another file with the same error is another failure, unless the very next read finds it.
    let begun = Instant::now();
    while server.log().matches("unknown field").count() < 2 {
        assert!(begun.elapsed() < RELOAD_MAX, "{}", server.log());
        write(&format!("authorisers: [] # {:?}", begun.elapsed()));
        sleep(Duration::from_millis(2200)).await;
    }
    server.stop().await;
}

#[tokio::test]
async fn server_exits_on_an_invalid_configuration() {
    let directory = Directory::new();
    for (text, error) in [
        (
            "authorizers: [{type: Webhook, name: a}]",
            "authorizers[0].webhook: Required value: required when type=Webhook",
        ),
        (
            "authorizers: [{type: Webhook, name: a, webhook: {matchConditions: [{expression: '1'}]}}]",
            "authorizers[0].matchConditions[0].expression: Invalid value: \"1\": must evaluate to bool but got int",
        ),
        ("authorizers: []", "at least one authorization mode must be defined"),
    ] {
        let file = directory.write("config.yaml", &format!("{HEAD}{text}"));
        let ended = Apiserver::run(&[MEMORY, &format!("--authorization-config={}", file.display())]).await;
        ended.assert_failure(error);
    }
}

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

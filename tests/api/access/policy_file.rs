//! `--authorization-mode=ABAC` with a policy file.

use super::{MEMORY, ready};
use pintle_tests::{Apiserver, Directory, Protocol, issue_clients, request};

#[tokio::test]
async fn policies_of_the_file_allow_requests() {
    let files = Directory::new();
    issue_clients(files.path(), &[("alice", "alice", "dev")]);
    let policies = files.write(
        "policies.jsonl",
        "# Developers\n\
         {\"apiVersion\":\"abac.authorization.kubernetes.io/v1beta1\",\"kind\":\"Policy\",\"spec\":{\"group\":\"dev\",\
         \"namespace\":\"default\",\"resource\":\"configmaps\",\"readonly\":true}}\n\
         {\"user\":\"alice\",\"namespace\":\"default\",\"resource\":\"secrets\"}\n",
    );
    let server = ready(&[
        "--authorization-mode=ABAC",
        &format!("--authorization-policy-file={}", policies.display()),
        &format!("--client-ca-file={}", files.path().join("ca.crt").display()),
    ])
    .await;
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
    let policies = files.write("policies.jsonl", "{}\n{\"user\":1}\n");
    let flag = format!("--authorization-policy-file={}", policies.display());
    let ended = Apiserver::run(&[MEMORY, "--authorization-mode=ABAC", &flag]).await;
    assert_eq!(ended.code, Some(1), "{ended:?}");
    assert!(ended.stderr.contains("line 2: user must be a string"), "{ended:?}");
}

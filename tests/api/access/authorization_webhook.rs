//! `--authorization-mode=Webhook` and webhooks of an AuthorizationConfiguration: decisions, caches, and
//! failures.

use pintle_tests::{Apiserver, Directory, Planned, Protocol, Reply, WebhookServer};
use serde_json::{Value as Json, json};
use std::path::Path;

/// Start of an AuthorizationConfiguration.
pub(crate) const HEAD: &str = "apiVersion: apiserver.config.k8s.io/v1\nkind: AuthorizationConfiguration\n";
/// Users besides the administrator.
pub(crate) const TOKENS: &str = "a-token-for-tests,admin,1,system:masters\nt1,alice,2,dev\n";

/// SubjectAccessReview with this status.
pub(crate) fn review(version: &str, status: Json) -> Planned {
    let api_version = format!("authorization.k8s.io/{version}");
    let review = json!({"apiVersion": api_version, "kind": "SubjectAccessReview", "status": status});
    Planned::Body(200, review.to_string())
}

/// Sends a GET as alice.
pub(crate) async fn get(server: &Apiserver, path: &str) -> Reply {
    server.connect(Protocol::H1).await.get(path, &[("authorization", "Bearer t1")]).await
}

#[tokio::test]
async fn webhook_decides_and_its_responses_are_cached() {
    let directory = Directory::new();
    let tokens = directory.write_flag("--token-auth-file", "tokens.csv", TOKENS);

    for (version, groups) in [("v1", "groups"), ("v1beta1", "group")] {
        let webhook = WebhookServer::start(review(version, json!({"allowed": true}))).await;
        let kubeconfig = webhook.kubeconfig(directory.path(), version);
        let config = format!("--authorization-webhook-config-file={}", kubeconfig.display());
        let version_flag = format!("--authorization-webhook-version={version}");
        let server =
            Apiserver::in_memory(&["--authorization-mode=Webhook", &config, &version_flag, &tokens]).await;

        let pods = "/api/v1/namespaces/default/pods?labelSelector=app%3Dweb";
        for _ in 0..2 {
            assert_eq!(get(&server, pods).await.status, 200);
        }
        let received = webhook.received();
        assert_eq!(received.len(), 1, "the second response is cached: {received:?}");
        for part in [
            format!(r#""apiVersion":"authorization.k8s.io/{version}""#),
            r#""resourceAttributes":{"namespace":"default","verb":"list","version":"v1","resource":"pods""#
                .to_owned(),
            r#""labelSelector":{"requirements":[{"key":"app","operator":"In","values":["web"]}]}"#.to_owned(),
            format!(r#""user":"alice","{groups}":["dev","system:authenticated"]"#),
        ] {
            assert!(received[0].contains(&part), "no {part} in {received:?}");
        }

        assert_eq!(get(&server, pods.split('?').next().unwrap()).await.status, 200);
        assert_eq!(webhook.received().len(), 1, "without the selector it is another question");

        webhook.plan(&[review(version, json!({"allowed": false, "reason": "not today"}))]);
        for _ in 0..2 {
            get(&server, "/api/v1/secrets").await.assert_contains(403, "at the cluster scope: not today");
        }
        assert_eq!(webhook.received().len(), 1);

        webhook.plan(&[review(version, json!({"allowed": true, "denied": true}))]);
        assert_eq!(get(&server, "/api/v1/nodes").await.status, 500);

        webhook.plan(&[Planned::Body(500, "oh".to_owned()), review(version, json!({"allowed": true}))]);
        assert_eq!(get(&server, "/metrics-of-alice").await.status, 404, "allowed by the second attempt");
        assert_eq!(webhook.received().len(), 3);

        // Members of system:masters are never checked.
        assert_eq!(server.get("/api/v1/nodes").await.status, 200);
        assert!(webhook.received().is_empty());
        server.stop().await;
    }
}

#[tokio::test]
async fn failure_policy_decides_when_the_webhook_fails() {
    let directory = Directory::new();
    let tokens = directory.write_flag("--token-auth-file", "tokens.csv", TOKENS);
    let failing = WebhookServer::start(Planned::Never).await;
    let allowing = WebhookServer::start(review("v1", json!({"allowed": true}))).await;
    let files =
        [failing.kubeconfig(directory.path(), "failing"), allowing.kubeconfig(directory.path(), "allowing")];

    // Nothing listens on port 1.
    let closed = std::fs::read_to_string(&files[0]).unwrap();
    let closed = directory.write("closed", &closed.replace(&failing.address().to_string(), "127.0.0.1:1"));

    let entry = |name: &str, file: &Path, policy: &str, timeout: &str| {
        format!(
            "- {{type: Webhook, name: {name}, webhook: {{timeout: {timeout}, subjectAccessReviewVersion: v1, \
             failurePolicy: {policy}, connectionInfo: {{type: KubeConfigFile, kubeConfigFile: {file:?}}}}}}}\n"
        )
    };
    let failures = [
        Planned::Never,
        Planned::Body(200, "<html>".to_owned()),
        Planned::Body(200, String::new()),
        Planned::Body(200, json!({"status": {"allowed": true, "reason": "x".repeat(4 << 20)}}).to_string()),
        Planned::Body(200, r#"{"status":{"allowed":"true"}}"#.to_owned()),
        Planned::Body(403, r#"{"kind":"Status","message":"no"}"#.to_owned()),
        review("v1beta1", json!({"allowed": true})),
    ];

    for (policy, status) in [("NoOpinion", 200), ("Deny", 500)] {
        for (name, file) in [("failing", &files[0]), ("closed", &closed)] {
            let authorizers = entry(name, file, policy, "1s") + &entry("allowing", &files[1], "Deny", "30s");
            let config = format!("{HEAD}authorizers:\n{authorizers}");
            let config = directory.write_flag("--authorization-config", "config.yaml", &config);
            let server = Apiserver::in_memory(&[&config, &tokens]).await;

            let planned = if name == "closed" { &failures[..1] } else { &failures[..] };
            for planned in planned {
                failing.plan(std::slice::from_ref(planned));
                let reply = get(&server, "/api/v1/nodes").await;
                assert_eq!(reply.status, status, "{policy}, {name}: {}", reply.text());
            }
            server.stop().await;
        }
    }
}

//! Rights that a request needs besides its own verb. RBAC decides, and a webhook behind it records the
//! attributes of each check that RBAC does not allow.

mod handlers;
mod impersonation;
mod large_inputs;
mod policy_params;
mod resource_claims;
mod roles;

use super::authorization_webhook::review;
use crate::fixtures::{RBAC, role, role_binding};
use pintle_meta::value::parse;
use pintle_tests::{Apiserver, Directory, Protocol, Reply, TOKEN, WebhookServer, request};
use serde_json::{Value as Json, json};
use std::fmt::Display;
use std::sync::atomic::{AtomicUsize, Ordering};

/// Authorization header of the user `bob`.
const BOB: &str = "Bearer bob";
const TOKENS: &str = "a-token-for-tests,admin,1,system:masters\nbob,bob,2,dev\n";

/// Server with the user `bob`, who has no rights yet.
struct Cluster {
    server: Apiserver,
    webhook: WebhookServer,
    grants: AtomicUsize,
    _files: Directory,
}

impl Cluster {
    async fn start(flags: &[&str]) -> Cluster {
        let files = Directory::new();
        let webhook = WebhookServer::start(review("v1", json!({"allowed": false}))).await;
        let tokens = files.write_flag("--token-auth-file", "tokens.csv", TOKENS);
        let kubeconfig = webhook.kubeconfig(files.path(), "webhook");
        let kubeconfig = format!("--authorization-webhook-config-file={}", kubeconfig.display());

        let common = [
            "--authorization-mode=RBAC,Webhook",
            "--authorization-webhook-version=v1",
            "--authorization-webhook-cache-unauthorized-ttl=0",
            &kubeconfig,
            &tokens,
        ];
        let server = Apiserver::in_memory(&[&common, flags].concat()).await;
        Cluster { server, webhook, grants: AtomicUsize::new(0), _files: files }
    }

    /// Sends `METHOD PATH`. `PATCH` is a merge patch, and `APPLY` a server-side apply.
    async fn send(&self, headers: &[(&str, &str)], line: &str, body: &(impl Display + ?Sized)) -> Reply {
        let (method, path) = line.split_once(' ').unwrap();
        let (method, content_type, query) = match method {
            "PATCH" => (method, "application/merge-patch+json", ""),
            "APPLY" => ("PATCH", "application/apply-patch+yaml", "?fieldManager=test&force=true"),
            _ => (method, "application/json", ""),
        };
        let headers = [headers, &[("content-type", content_type)]].concat();
        let request = request(method, &format!("{path}{query}"), &headers, body.to_string());

        // Forgets the checks of earlier requests.
        self.webhook.received();
        self.server.connect(Protocol::H2).await.send(request).await.unwrap()
    }

    async fn as_bob(&self, line: &str, body: &(impl Display + ?Sized)) -> Reply {
        self.send(&[("authorization", BOB)], line, body).await
    }

    /// Sends a request of the administrator, which must succeed.
    async fn as_admin(&self, line: &str, body: &(impl Display + ?Sized)) {
        assert_succeeds(&self.send(&[("authorization", TOKEN)], line, body).await);
    }

    /// Gives `bob` this rule in the whole cluster.
    async fn grant(&self, rule: &Json) {
        self.grant_to("bob", "", rule).await;
    }

    /// Gives a user this rule in a namespace, or in the whole cluster if it is "".
    async fn grant_to(&self, user: &str, namespace: &str, rule: &Json) {
        let name = format!("grant-{}", self.grants.fetch_add(1, Ordering::Relaxed));
        self.as_admin(&format!("POST {RBAC}/clusterroles"), &role(&name, rule)).await;

        let bindings = match namespace {
            "" => format!("POST {RBAC}/clusterrolebindings"),
            _ => format!("POST {RBAC}/namespaces/{namespace}/rolebindings"),
        };
        self.as_admin(&bindings, &role_binding(&name, "ClusterRole", &name, user)).await;
    }

    /// Checks of the last request that RBAC did not allow: `verb group/version resource/subresource
    /// namespace/name`.
    fn denied_checks(&self) -> Vec<String> {
        let describe = |review: &String| {
            let review = parse(review.as_bytes()).unwrap();
            let fields = ["verb", "group", "version", "resource", "subresource", "namespace", "name"];
            let [verb, group, version, resource, subresource, namespace, name] =
                fields.map(|field| review.text_at(&["spec", "resourceAttributes", field]));
            format!("{verb} {group}/{version} {resource}/{subresource} {namespace}/{name}")
        };
        self.webhook.received().iter().map(describe).collect()
    }
}

#[track_caller]
fn assert_succeeds(reply: &Reply) {
    assert!(matches!(reply.status, 200 | 201), "{}: {}", reply.status, reply.text());
}

/// Asserts the status code, and the end of the message.
#[track_caller]
fn assert_fails(reply: &Reply, status: u16, end: &str) {
    let message = reply.message();
    assert!(reply.status == status && message.ends_with(end), "{}: {message}", reply.status);
}

//! A watch ends when its credential or its right has ended, and at no other time.

mod credentials;
mod rights;
mod webhooks;

use super::cluster::Cluster;
use super::server::{TOKEN, TestServer, head};
use bytes::Bytes;
use h2::RecvStream;
use h2::client::SendRequest;
use pintle_config::Config;
use serde_json::json;
use std::time::Duration;
use tokio::time::timeout;

const RBAC: &str = "/apis/rbac.authorization.k8s.io/v1";
const SECRETS: &str = "/api/v1/namespaces/default/secrets";
/// Longest time from the end of an access to the end of its watch.
const END_MAX: Duration = Duration::from_secs(20);
const ENDED: &str = "watch has lost its access";

/// Settings with the static tokens `alice`, `bob` and `kubelet`.
fn config(cluster: &Cluster) -> Config {
    let config = cluster.config(1);
    let tokens = format!(
        "{TOKEN},admin,1,system:masters\nalice,alice,2\nbob,bob,3\nkubelet,system:node:n1,4,system:nodes\n"
    );
    std::fs::write(config.authentication.token_file.as_ref().unwrap(), tokens).unwrap();
    config
}

/// Creates a ClusterRole and a ClusterRoleBinding with this name. `subject` is `User/NAME` or `Group/NAME`.
async fn grant(server: &TestServer, name: &str, subject: &str, verb: &str, resource: &str) {
    let rule = json!({"verbs": [verb], "apiGroups": ["*"], "resources": [resource]});
    let role = json!({"metadata": {"name": name}, "rules": [rule]});
    server.ok("POST", &format!("{RBAC}/clusterroles"), role).await;

    let (kind, subject) = subject.split_once('/').unwrap();
    let binding = json!({
        "metadata": {"name": name}, "roleRef": {"kind": "ClusterRole", "name": name},
        "subjects": [{"kind": kind, "name": subject}],
    });
    server.ok("POST", &format!("{RBAC}/clusterrolebindings"), binding).await;
}

/// Deletes what [`grant`] has created.
async fn revoke(server: &TestServer, name: &str) {
    server.ok("DELETE", &format!("{RBAC}/clusterrolebindings/{name}"), "").await;
    server.ok("DELETE", &format!("{RBAC}/clusterroles/{name}"), "").await;
}

/// A watch that would last for a day.
struct Watch {
    target: String,
    events: RecvStream,
}

impl Watch {
    async fn open(server: &TestServer, token: &str, target: &str) -> Watch {
        Watch::open_on(server.connect().await, token, target, &[]).await
    }

    async fn open_on(
        mut connection: SendRequest<Bytes>,
        token: &str,
        target: &str,
        headers: &[(&'static str, &str)],
    ) -> Watch {
        let separator = if target.contains('?') { '&' } else { '?' };
        let target = format!("{target}{separator}watch=true&timeoutSeconds=86400");
        let mut request = head("GET", &target, token, "application/json");
        for (name, value) in headers {
            request.headers_mut().insert(*name, value.parse().unwrap());
        }

        let response = connection.send_request(request, true).unwrap().0.await.unwrap();
        assert_eq!(response.status(), 200, "{target}");
        Watch { target, events: response.into_body() }
    }

    /// The remaining events. The stream must end without an error.
    async fn read_to_end(&mut self) -> String {
        let mut text = String::new();
        while let Some(data) = self.events.data().await {
            let data = data.unwrap();
            self.events.flow_control().release_capacity(data.len()).unwrap();
            text += &String::from_utf8_lossy(&data);
        }
        assert!(!text.contains(r#""type":"ERROR""#), "{text}");
        text
    }

    async fn assert_ends_within(mut self, limit: Duration) {
        assert!(timeout(limit, self.read_to_end()).await.is_ok(), "{} is still open", self.target);
    }

    async fn assert_ends(self) {
        self.assert_ends_within(END_MAX).await;
    }

    async fn assert_stays(&mut self) {
        assert!(timeout(2 * END_MAX, self.read_to_end()).await.is_err(), "{} has ended", self.target);
    }
}

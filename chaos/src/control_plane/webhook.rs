//! An admission webhook that accepts requests and never responds.

use super::api::{Api, Response, config_map};
use super::plane::ControlPlane;
use crate::failure::Failure;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use rand::Rng;
use serde_json::{Value, json};
use std::io;
use std::sync::Arc;
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;
use tokio_rustls::TlsAcceptor;

const CONFIGURATIONS: &str = "/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations";
const NAME: &str = "pintle-chaos";
/// A collection whose writes the webhook gets, and the workload does not use.
const CANARIES: &str = "/api/v1/namespaces/kube-public/configmaps";

impl ControlPlane {
    /// The webhook gets the writes of the workload, which are delayed or fail. Writes of the probes must continue,
    /// and all others must succeed again when the webhook is removed.
    pub(super) async fn hang_webhook(&mut self) -> Result<(), Failure> {
        let environment = &self.cluster.environment;
        let listener = TcpListener::bind((environment.network.own_address(), 0)).await?;
        let url = format!("https://{}/", listener.local_addr()?);
        let authority = std::fs::read(&environment.certificates.pki.apiserver.authority)?;

        let mut webhook = JoinSet::new();
        webhook.spawn(accept(listener, Arc::clone(&environment.certificates.server).into()));

        let policy = if self.nemesis.random.random_bool(0.5) { "Fail" } else { "Ignore" };
        let configuration = configuration(&url, &authority, policy);
        self.until_success(0, "register a webhook", async |api| {
            api.apply(CONFIGURATIONS, &configuration).await
        })
        .await?;
        self.nemesis.note(format!("failurePolicy {policy}"));

        self.nemesis.sleep(2000..5000).await;
        self.nemesis.expect_progress().await;

        let write = async |api: &Api| api.apply(CANARIES, &config_map("canary", &url)).await;
        let follows_policy = |response: &Response| match policy {
            "Fail" => {
                response.body["message"].as_str().is_some_and(|text| text.contains("failed calling webhook"))
            }
            _ => response.is_success(),
        };
        self.poll(0, "follow the failure policy of a webhook", &write, follows_policy).await?;

        self.delete("remove a webhook", &format!("{CONFIGURATIONS}/{NAME}")).await?;
        for index in 0..self.servers.len() {
            self.until_success(index, "stop calling a removed webhook", &write).await?;
        }
        Ok(())
    }
}

fn configuration(url: &str, authority: &[u8], policy: &str) -> Value {
    json!({
        "apiVersion": "admissionregistration.k8s.io/v1",
        "kind": "ValidatingWebhookConfiguration",
        "metadata": {"name": NAME},
        "webhooks": [{
            "name": "hanging.chaos.pintle.dev",
            "clientConfig": {"url": url, "caBundle": STANDARD.encode(authority)},
            "rules": [{
                "operations": ["CREATE", "UPDATE", "DELETE"],
                "apiGroups": ["*"],
                "apiVersions": ["*"],
                "resources": ["*"],
                "scope": "Namespaced",
            }],
            "namespaceSelector": {"matchExpressions": [
                {"key": "kubernetes.io/metadata.name", "operator": "NotIn", "values": ["default", "kube-system"]},
            ]},
            "failurePolicy": policy,
            "timeoutSeconds": 1,
            "sideEffects": "None",
            "admissionReviewVersions": ["v1"],
        }],
    })
}

async fn accept(listener: TcpListener, tls: TlsAcceptor) {
    let mut connections = JoinSet::new();
    while let Ok((socket, _)) = listener.accept().await {
        connections.spawn(ignore_requests(socket, tls.clone()));
    }
}

async fn ignore_requests(socket: TcpStream, tls: TlsAcceptor) -> io::Result<u64> {
    let mut connection = tls.accept(socket).await?;

    tokio::io::copy(&mut connection, &mut tokio::io::sink()).await
}

//! A client with the identity of a component of Kubernetes, on a connection of its own.

use super::objectives::{Recorder, Scope};
use crate::client::Client;
use crate::failure::Failure;
use bytes::Bytes;
use http::{HeaderMap, HeaderValue, header};
use hyper::body::Incoming;
use pintle_soak::Call;
use pintle_transport::ApiEndpoint;
use std::sync::Arc;
use tokio::time::Instant;

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) enum Role {
    Scheduler,
    /// Watches for all controllers.
    ControllerManager,
    ReplicaSetController,
    /// With the name of its node.
    Kubelet(String),
}

pub(super) struct Actor {
    pub(super) role: Role,
    client: Client,
    pub(super) recorder: Arc<Recorder>,
}

impl Actor {
    pub(super) async fn connect(
        endpoint: &ApiEndpoint,
        role: Role,
        recorder: &Arc<Recorder>,
    ) -> Result<Actor, Failure> {
        let headers = role.headers().map_err(http::Error::from)?;
        let client = Client::connect(endpoint).await?.with_headers(headers);
        Ok(Actor { role, client, recorder: Arc::clone(recorder) })
    }

    /// Sends a request for a single object that must succeed, and records its latency under `name`.
    pub(super) async fn send(&self, name: &'static str, call: &Call) -> Result<Bytes, Failure> {
        let start = Instant::now();
        let response = self.client.share().request(call).await?;
        if !response.status.is_success() {
            return Err(Failure::Server(format!("{name}: {}", response.status)));
        }

        self.recorder.record(name, Scope::Object, start.elapsed(), response.body.len());
        Ok(response.body)
    }

    /// Sends a request that must succeed, and records nothing.
    pub(super) async fn send_unrecorded(&self, call: &Call) -> Result<Bytes, Failure> {
        self.client.share().must(call).await
    }

    /// Opens a watch.
    pub(super) async fn open(&self, call: &Call) -> Result<Incoming, Failure> {
        self.client.share().must_open(call).await
    }
}

impl Role {
    fn headers(&self) -> Result<HeaderMap, header::InvalidHeaderValue> {
        let (program, user) = match self {
            Role::Scheduler => ("kube-scheduler", "system:kube-scheduler".to_owned()),
            Role::ControllerManager => {
                ("kube-controller-manager", "system:kube-controller-manager".to_owned())
            }
            Role::ReplicaSetController => (
                "kube-controller-manager",
                "system:serviceaccount:kube-system:replicaset-controller".to_owned(),
            ),
            Role::Kubelet(node) => ("kubelet", format!("system:node:{node}")),
        };

        let mut headers = HeaderMap::new();
        headers.insert(header::USER_AGENT, format!("{program}/v1.36.0 (pintle-load)").try_into()?);
        headers.insert("impersonate-user", user.try_into()?);
        if matches!(self, Role::Kubelet(_)) {
            headers.insert("impersonate-group", HeaderValue::from_static("system:nodes"));
        }
        Ok(headers)
    }
}

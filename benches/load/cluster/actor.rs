//! A client with the identity of a component of Kubernetes, on a connection of its own.

use super::arrivals::Arrivals;
use super::objectives::{Recorder, Scope};
use crate::args::Encoding::Protobuf;
use crate::call::Call;
use crate::client::{Client, RequestOptions};
use crate::failure::Failure;
use crate::frames::{Frames, Stamp};
use crate::retry::retry;
use crate::watchers::open_as;
use bytes::Bytes;
use http::{HeaderMap, HeaderValue, header};
use http_body_util::BodyExt;
use pintle_transport::ApiEndpoint;
use std::sync::Arc;
use tokio::time::Instant;

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) enum Role {
    /// The user of the kubeconfig.
    Admin,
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
    headers: HeaderMap,
    pub(super) recorder: Arc<Recorder>,
}

impl Actor {
    pub(super) async fn connect(
        endpoint: &ApiEndpoint,
        role: Role,
        recorder: &Arc<Recorder>,
    ) -> Result<Actor, Failure> {
        let client = Client::connect(endpoint).await?;
        let headers = role.headers().map_err(http::Error::from)?;
        Ok(Actor { role, client, headers, recorder: Arc::clone(recorder) })
    }

    /// Sends a request that must succeed, and records its latency under `name`.
    pub(super) async fn send(&self, name: &'static str, scope: Scope, call: &Call) -> Result<Bytes, Failure> {
        let start = Instant::now();
        let response = self.client.share().request(&self.options(call)).await?;
        if !response.status.is_success() {
            return Err(Failure::Server(format!("{name}: {}", response.status)));
        }

        self.recorder.record(name, scope, start.elapsed(), response.body.len());
        Ok(response.body)
    }

    /// Sends a request that must succeed, before the measurement.
    pub(super) async fn send_unrecorded(&self, call: &Call) -> Result<Bytes, Failure> {
        self.client.share().must(&self.options(call)).await
    }

    fn options<'a>(&'a self, call: &'a Call) -> RequestOptions<'a> {
        RequestOptions { headers: Some(&self.headers), ..call.options() }
    }

    /// Opens a watch, and returns the future that reads it.
    pub(super) async fn watch(
        &self,
        path: &str,
        since: &str,
        arrivals: &Arc<Arrivals>,
    ) -> Result<impl Future<Output = ()> + use<>, Failure> {
        let path = format!("{path}{}allowWatchBookmarks=true", if path.contains('?') { '&' } else { '?' });
        let open =
            async || open_as(&mut self.client.share(), &path, since, Protobuf, Some(&self.headers)).await;

        // The Node authorizer may not know the last Pods yet, which give a kubelet access to their ConfigMap.
        let mut body = if path.contains("/configmaps") { retry(open).await? } else { open().await? };

        let role = self.role.clone();
        let arrivals = Arc::clone(arrivals);
        let recorder = Arc::clone(&self.recorder);
        Ok(async move {
            let mut events = Frames::new(Protobuf);
            while let Some(Ok(frame)) = body.frame().await {
                let Ok(data) = frame.into_data() else { continue };
                events.push(&data, |event| {
                    if let Some(stamp) = Stamp::find(event) {
                        arrivals.announce(&role, stamp);
                    }
                });
            }
            recorder.meter.failed("watches that ended early");
        })
    }

    /// Keeps the connection of an actor that only watches.
    pub(super) async fn stay_connected(self) {
        std::future::pending::<()>().await;
    }
}

impl Role {
    fn headers(&self) -> Result<HeaderMap, header::InvalidHeaderValue> {
        let (program, user) = match self {
            Role::Admin => return Ok(HeaderMap::new()),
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

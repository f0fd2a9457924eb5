//! A client with the identity of a component of Kubernetes.

use super::objectives::{Recorder, Scope};
use crate::client::{Client, collect};
use crate::failure::Failure;
use bytes::Bytes;
use http::{HeaderMap, HeaderValue, StatusCode, header};
use hyper::body::Incoming;
use pintle_soak::Call;
use pintle_transport::ApiEndpoint;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// Name under which attempts are recorded that were rejected and then retried.
pub(crate) const RETRIED: &str = "rejected, then retried";
/// The delay doubles, as after a kubelet's failed mount. A request fails after five attempts.
///
/// See upstream: exponentialbackoff.initialDurationBeforeRetry
const FIRST_RETRY_DELAY: Duration = Duration::from_millis(500);
const LAST_RETRY_DELAY: Duration = Duration::from_secs(4);

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) enum Role {
    /// The user of the kubeconfig, who lists.
    Operator,
    Scheduler,
    /// Watches for all controllers.
    ControllerManager,
    ReplicaSetController,
    /// With the name of its node.
    Kubelet(String),
}

pub(super) struct Actor {
    pub(super) role: Role,
    /// With the headers of the role.
    client: Client,
    pub(super) recorder: Arc<Recorder>,
}

impl Actor {
    /// Connects to the server whose turn it is for this `number`.
    pub(super) async fn connect(
        endpoints: &[ApiEndpoint],
        number: usize,
        role: Role,
        recorder: &Arc<Recorder>,
    ) -> Result<Actor, Failure> {
        Actor::new(Client::connect_to(endpoints, number).await?, role, recorder)
    }

    /// Another actor on the same connection.
    pub(super) fn with_role(&self, role: Role) -> Result<Actor, Failure> {
        Actor::new(self.client(), role, &self.recorder)
    }

    fn new(client: Client, role: Role, recorder: &Arc<Recorder>) -> Result<Actor, Failure> {
        let client = client.with_headers(role.headers().map_err(http::Error::from)?);
        Ok(Actor { role, client, recorder: Arc::clone(recorder) })
    }

    pub(super) fn client(&self) -> Client {
        self.client.share()
    }

    /// Sends a request for a single object that must succeed, and records its latency under `name`.
    pub(super) async fn send(&self, name: &'static str, call: &Call) -> Result<Bytes, Failure> {
        self.send_with_retries(name, call, &[]).await
    }

    /// Like [`send`](Self::send), but retries after these statuses. Each such attempt counts as a request, under
    /// [`RETRIED`].
    pub(super) async fn send_with_retries(
        &self,
        name: &'static str,
        call: &Call,
        transient: &[StatusCode],
    ) -> Result<Bytes, Failure> {
        let mut delay = FIRST_RETRY_DELAY;
        loop {
            let start = Instant::now();
            match self.send_unrecorded(call).await {
                Ok(body) => {
                    self.recorder.record(name, Scope::Object, start.elapsed(), body.len());
                    return Ok(body);
                }
                Err(Failure::Rejected { status, .. })
                    if transient.contains(&status) && delay <= LAST_RETRY_DELAY =>
                {
                    self.recorder.record(RETRIED, Scope::Object, start.elapsed(), 0);
                }
                Err(failure) => {
                    self.recorder.waited_in_vain(name, start.elapsed());
                    return Err(failure);
                }
            }

            sleep(delay).await;
            delay *= 2;
        }
    }

    /// Sends a request that must succeed, and records nothing.
    pub(super) async fn send_unrecorded(&self, call: &Call) -> Result<Bytes, Failure> {
        collect(self.open(call).await?).await
    }

    /// Sends a request that must succeed, and returns the body as a stream. The waits after a 429 are part of its latency.
    pub(super) async fn open(&self, call: &Call) -> Result<Incoming, Failure> {
        self.client().open_despite_throttling(call).await
    }
}

impl Role {
    fn headers(&self) -> Result<HeaderMap, header::InvalidHeaderValue> {
        let (program, user) = match self {
            Role::Operator => return Ok(HeaderMap::new()),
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

//! A client with the identity of a component of Kubernetes.

use super::objectives::{Recorder, Scope};
use crate::client::{Client, successful_body};
use crate::failure::Failure;
use bytes::Bytes;
use http::{HeaderMap, HeaderValue, StatusCode, header};
use http_body_util::BodyExt;
use hyper::body::Incoming;
use pintle_soak::Call;
use pintle_transport::ApiEndpoint;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Mutex;
use tokio::time::{Instant, sleep};

/// Name under which attempts are recorded that were rejected and then retried.
pub(crate) const RETRIED: &str = "rejected, then retried";
/// The delay doubles, as after a kubelet's failed mount. A request fails after five attempts.
///
/// See upstream: exponentialbackoff.initialDurationBeforeRetry
const FIRST_RETRY_DELAY: Duration = Duration::from_millis(500);
const LAST_RETRY_DELAY: Duration = Duration::from_secs(4);
/// client-go's number of retries, and the shortest wait that a server asks for.
const THROTTLED_RETRIES: usize = 10;
const RETRY_AFTER: Duration = Duration::from_secs(1);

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

#[derive(Clone)]
pub(super) struct Actor {
    pub(super) role: Role,
    headers: Arc<HeaderMap>,
    client: Arc<Mutex<Client>>,
    /// The server to which a load balancer would send its next connection.
    fallback: ApiEndpoint,
    pub(super) recorder: Arc<Recorder>,
}

impl Actor {
    pub(super) async fn connect(
        endpoint: &ApiEndpoint,
        fallback: &ApiEndpoint,
        role: Role,
        recorder: &Arc<Recorder>,
    ) -> Result<Actor, Failure> {
        Ok(Actor {
            headers: Arc::new(role.headers().map_err(http::Error::from)?),
            role,
            client: Arc::new(Mutex::new(Client::connect(endpoint).await?)),
            fallback: fallback.clone(),
            recorder: Arc::clone(recorder),
        })
    }

    /// Another actor on the same connection.
    pub(super) fn with_role(&self, role: Role) -> Result<Actor, Failure> {
        Ok(Actor { headers: Arc::new(role.headers().map_err(http::Error::from)?), role, ..self.clone() })
    }

    async fn client(&self) -> Result<Client, Failure> {
        let mut client = self.client.lock().await;
        client.reconnect_if_closed(&self.fallback).await?;
        Ok(client.share().with_headers(Arc::clone(&self.headers)))
    }

    /// Repeats a request after 429, so that the waits are part of its latency.
    async fn request(&self, call: &Call) -> Result<(StatusCode, Incoming), Failure> {
        let mut retries = 0;
        loop {
            let (status, body) = self.client().await?.open(call.to_request()?).await?;
            if status != StatusCode::TOO_MANY_REQUESTS || retries == THROTTLED_RETRIES {
                return Ok((status, body));
            }

            retries += 1;
            sleep(RETRY_AFTER).await;
        }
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
            let (status, body) = self.request(call).await?;
            let body = body.collect().await?.to_bytes();
            if status.is_success() {
                self.recorder.record(name, Scope::Object, start.elapsed(), body.len());
                return Ok(body);
            }
            if !transient.contains(&status) || delay > LAST_RETRY_DELAY {
                return Err(Failure::Server(format!("{name}: {status}")));
            }

            self.recorder.record(RETRIED, Scope::Object, start.elapsed(), body.len());
            sleep(delay).await;
            delay *= 2;
        }
    }

    /// Sends a request that must succeed, and records nothing.
    pub(super) async fn send_unrecorded(&self, call: &Call) -> Result<Bytes, Failure> {
        Ok(self.open(call).await?.collect().await?.to_bytes())
    }

    /// Sends a request that must succeed, and returns the body as a stream.
    pub(super) async fn open(&self, call: &Call) -> Result<Incoming, Failure> {
        let (status, body) = self.request(call).await?;
        successful_body(call, status, body).await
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

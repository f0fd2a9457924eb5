//! Requests that are repeated as a controller would: while the server is busy, or a change has not taken effect. Also
//! has the paths of the APIs.

use crate::Call;
use bytes::Bytes;
use futures_util::TryStreamExt;
use http::{HeaderValue, Method, Response, StatusCode};
use pintle_guarantees::{Body, Connection};
use serde_json::Value;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{sleep, timeout};

/// Time limit of a request with all its attempts.
const TIMEOUT: Duration = Duration::from_secs(120);
const RETRY_INTERVAL: Duration = Duration::from_millis(100);
/// Number of characters that an error shows of a response.
const SHOWN_MAX: usize = 400;

pub(super) const CORE: &str = "/api/v1";
pub(super) const RBAC: &str = "/apis/rbac.authorization.k8s.io/v1";

pub(super) const NAMESPACES: &str = "/api/v1/namespaces";
pub(super) const NODES: &str = "/api/v1/nodes";
pub(super) const CRDS: &str = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions";
pub(super) const TOKEN_REVIEWS: &str = "/apis/authentication.k8s.io/v1/tokenreviews";

/// A request that was rejected, or did not get the expected response in time.
#[derive(Debug, thiserror::Error)]
#[error("{request}: {reason}")]
pub struct Error {
    pub(super) request: String,
    pub(super) reason: String,
}

#[derive(Debug)]
pub(super) struct Reply {
    pub(super) status: StatusCode,
    pub(super) body: Bytes,
}

#[derive(Clone, Debug)]
pub(super) struct Api {
    connection: Arc<dyn Connection>,
    /// The user to impersonate.
    user: Option<String>,
}

impl Call {
    /// Whether the status says that this attempt or an earlier one has succeeded.
    pub(super) fn is_done(&self, status: StatusCode) -> bool {
        match status {
            StatusCode::CONFLICT => self.method == Method::POST,
            StatusCode::NOT_FOUND => self.method == Method::DELETE,
            _ => status.is_success(),
        }
    }

    fn error(&self, reason: String) -> Error {
        Error { request: format!("{} {}", self.method, self.path), reason }
    }
}

impl Reply {
    /// `Null` if the body is no JSON.
    pub(super) fn json(&self) -> Value {
        serde_json::from_slice(&self.body).unwrap_or_default()
    }

    /// A successful response may have a token, so only an error is shown.
    fn summary(&self) -> String {
        if self.status.is_success() {
            return format!("{}, without the expected content", self.status);
        }

        let text = match self.json()["message"].as_str() {
            Some(message) => message.to_owned(),
            None => String::from_utf8_lossy(&self.body).trim_end().to_owned(),
        };
        format!("{}: {}", self.status, text.chars().take(SHOWN_MAX).collect::<String>())
    }

    async fn read(response: Response<Body>) -> Result<Reply, String> {
        let status = response.status();
        let chunks: Vec<Bytes> =
            response.into_body().try_collect().await.map_err(|error| error.to_string())?;
        Ok(Reply { status, body: chunks.concat().into() })
    }
}

impl Api {
    pub(super) fn new(connection: Arc<dyn Connection>) -> Api {
        Api { connection, user: None }
    }

    /// A client on the same connection.
    pub(super) fn impersonate(&self, user: String) -> Api {
        Api { user: Some(user), ..self.clone() }
    }

    /// Repeats the request until the server accepts or rejects it.
    pub(super) async fn send(&self, call: &Call) -> Result<Reply, Error> {
        let is_busy =
            |status: StatusCode| status == StatusCode::TOO_MANY_REQUESTS || status.is_server_error();
        self.until(call, |reply| !is_busy(reply.status)).await
    }

    /// Like [`send`](Api::send), but a rejection is an error.
    pub(super) async fn must(&self, call: &Call) -> Result<Reply, Error> {
        let reply = self.send(call).await?;
        if call.is_done(reply.status) { Ok(reply) } else { Err(call.error(reply.summary())) }
    }

    /// Repeats the request until it succeeds, which needs an earlier change to take effect.
    pub(super) async fn eventually(&self, call: &Call) -> Result<Reply, Error> {
        self.until(call, |reply| call.is_done(reply.status)).await
    }

    /// Repeats the request until its response is the expected one.
    pub(super) async fn until(
        &self,
        call: &Call,
        is_expected: impl Fn(&Reply) -> bool,
    ) -> Result<Reply, Error> {
        let attempt = || async {
            let reply = Reply::read(self.open(call).await?).await?;
            if is_expected(&reply) { Ok(reply) } else { Err(reply.summary()) }
        };
        repeat(call, attempt).await
    }

    /// Opens a watch, which ends when the result is dropped.
    pub(super) async fn watch(&self, collection: &str, query: &str) -> Result<Body, Error> {
        let call = Call::get(format!("{collection}?watch=true&{query}"));
        let attempt = || async {
            let response = self.open(&call).await?;
            if response.status().is_success() {
                return Ok(response.into_body());
            }
            Err(Reply::read(response).await?.summary())
        };
        repeat(&call, attempt).await
    }

    async fn open(&self, call: &Call) -> Result<Response<Body>, String> {
        let mut request = call.to_request().map_err(|error| error.to_string())?;
        if let Some(user) = &self.user {
            let user = HeaderValue::from_str(user).map_err(|error| error.to_string())?;
            request.headers_mut().insert("impersonate-user", user);
        }

        self.connection.send(request).await.map_err(|error| error.to_string())
    }
}

async fn repeat<T, F>(call: &Call, attempt: impl Fn() -> F) -> Result<T, Error>
where
    F: Future<Output = Result<T, String>>,
{
    let mut last_failure = "no response".to_owned();
    let attempts = async {
        loop {
            match attempt().await {
                Ok(result) => return result,
                Err(reason) => last_failure = reason,
            }
            sleep(RETRY_INTERVAL).await;
        }
    };

    let result = timeout(TIMEOUT, attempts).await;
    result.map_err(|_| call.error(format!("after {} s: {last_failure}", TIMEOUT.as_secs())))
}

pub(super) const MUTATING_WEBHOOKS: &str =
    "/apis/admissionregistration.k8s.io/v1/mutatingwebhookconfigurations";
pub(super) const VALIDATING_WEBHOOKS: &str =
    "/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations";
pub(super) const MUTATING_POLICIES: &str = "/apis/admissionregistration.k8s.io/v1/mutatingadmissionpolicies";
pub(super) const MUTATING_BINDINGS: &str =
    "/apis/admissionregistration.k8s.io/v1/mutatingadmissionpolicybindings";
pub(super) const VALIDATING_POLICIES: &str =
    "/apis/admissionregistration.k8s.io/v1/validatingadmissionpolicies";
pub(super) const VALIDATING_BINDINGS: &str =
    "/apis/admissionregistration.k8s.io/v1/validatingadmissionpolicybindings";

/// The collections of webhooks and policies, in the order in which they are emptied. Servers before Kubernetes 1.36
/// lack those of mutating policies.
pub const ADMISSION_COLLECTIONS: [&str; 6] = [
    MUTATING_WEBHOOKS,
    VALIDATING_WEBHOOKS,
    MUTATING_BINDINGS,
    MUTATING_POLICIES,
    VALIDATING_BINDINGS,
    VALIDATING_POLICIES,
];

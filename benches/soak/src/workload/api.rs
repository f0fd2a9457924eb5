//! Requests that are repeated as a controller would: while the server is busy, or a change has not taken effect.

use bytes::Bytes;
use futures_util::TryStreamExt;
use http::{Method, Request, Response, StatusCode, header};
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

/// A request that was rejected, or did not get the expected response in time.
#[derive(Debug, thiserror::Error)]
#[error("{request}: {reason}")]
pub struct Error {
    request: String,
    reason: String,
}

/// A request that may be sent twice.
#[derive(Debug)]
pub(super) struct Call {
    method: Method,
    path: String,
    content_type: &'static str,
    body: Bytes,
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
    pub(super) fn get(path: impl Into<String>) -> Call {
        Call { method: Method::GET, path: path.into(), content_type: "application/json", body: Bytes::new() }
    }

    pub(super) fn delete(path: impl Into<String>) -> Call {
        Call { method: Method::DELETE, ..Call::get(path) }
    }

    pub(super) fn create(path: impl Into<String>, object: &Value) -> Call {
        Call { method: Method::POST, body: object.to_string().into(), ..Call::get(path) }
    }

    pub(super) fn update(path: impl Into<String>, object: &Value) -> Call {
        Call { method: Method::PUT, ..Call::create(path, object) }
    }

    /// A JSON patch if `patch` is a list, and otherwise a merge patch.
    pub(super) fn patch(path: impl Into<String>, patch: &Value) -> Call {
        let content_type =
            if patch.is_array() { "application/json-patch+json" } else { "application/merge-patch+json" };
        Call { method: Method::PATCH, content_type, ..Call::create(path, patch) }
    }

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
        let pieces: Vec<Bytes> =
            response.into_body().try_collect().await.map_err(|error| error.to_string())?;
        Ok(Reply { status, body: pieces.concat().into() })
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
        let mut request = Request::builder().method(&call.method).uri(&call.path);
        request = request.header(header::CONTENT_TYPE, call.content_type);
        if let Some(user) = &self.user {
            request = request.header("impersonate-user", user);
        }

        let request = request.body(call.body.clone()).map_err(|error| error.to_string())?;
        self.connection.send(request).await.map_err(|error| error.to_string())
    }
}

async fn repeat<T, F>(call: &Call, attempt: impl Fn() -> F) -> Result<T, Error>
where
    F: Future<Output = Result<T, String>>,
{
    let mut last = "no response".to_owned();
    let attempts = async {
        loop {
            match attempt().await {
                Ok(result) => return result,
                Err(reason) => last = reason,
            }
            sleep(RETRY_INTERVAL).await;
        }
    };

    let result = timeout(TIMEOUT, attempts).await;
    result.map_err(|_| call.error(format!("after {} s: {last}", TIMEOUT.as_secs())))
}

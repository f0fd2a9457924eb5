//! Requests of the test itself to an API server. They are not part of the checked history.

use bytes::Bytes;
use futures_util::TryStreamExt;
use http::header::CONTENT_TYPE;
use http::{Method, Request};
use pintle_guarantees::{Body, Connection, version_of};
use serde_json::{Value, json};
use std::error::Error;
use std::sync::Arc;
use std::time::Duration;

/// The collection of the test's own objects.
pub(super) const CONFIG_MAPS: &str = "/api/v1/namespaces/default/configmaps";
/// Longer than the time for which an API server waits for storage.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(15);

/// Client of one API server.
#[derive(Clone, Debug)]
pub(super) struct Api(pub(super) Arc<dyn Connection>);

/// Outcome of a request.
#[derive(Debug)]
pub(super) struct Response {
    /// Status code; `None` without a response.
    pub(super) code: Option<u16>,
    /// The JSON of the body. Any other body, or the reason why there is no response, is a string.
    pub(super) body: Value,
}

impl Response {
    /// The resourceVersion in a successful response.
    pub(super) fn version(&self) -> Option<u64> {
        if self.is_success() { version_of(&self.body) } else { None }
    }

    pub(super) fn is_success(&self) -> bool {
        matches!(self.code, Some(200..300))
    }

    /// Whether the object does not exist.
    pub(super) fn is_not_found(&self) -> bool {
        self.code == Some(404)
    }

    /// Whether storage has rejected the write for lack of space.
    pub(super) fn is_no_space(&self) -> bool {
        let no_space = pintle_storage::Error::NoSpace.to_string();

        self.body["message"].as_str().is_some_and(|message| message.contains(&no_space))
    }
}

impl Api {
    pub(super) async fn get(&self, target: &str) -> Response {
        self.send(Method::GET, target, None).await
    }

    pub(super) async fn delete(&self, target: &str) -> Response {
        self.send(Method::DELETE, target, None).await
    }

    /// Creates or changes an object by server-side apply, which can be repeated.
    pub(super) async fn apply(&self, collection: &str, object: &Value) -> Response {
        let name = object["metadata"]["name"].as_str().unwrap_or_default();
        let target = format!("{collection}/{name}?fieldManager=pintle-chaos&force=true");

        self.send(Method::PATCH, &target, Some(object)).await
    }

    pub(super) async fn update(&self, target: &str, object: &Value) -> Response {
        self.send(Method::PUT, target, Some(object)).await
    }

    /// Starts a watch. Returns the status code and the body; `None` without a response.
    pub(super) async fn watch(&self, target: &str) -> Option<(u16, Body)> {
        let request = Request::get(target).body(Bytes::new()).ok()?;
        let response = tokio::time::timeout(REQUEST_TIMEOUT, self.0.send(request)).await.ok()?.ok()?;

        Some((response.status().as_u16(), response.into_body()))
    }

    async fn send(&self, method: Method, target: &str, object: Option<&Value>) -> Response {
        let reason = match tokio::time::timeout(REQUEST_TIMEOUT, self.exchange(method, target, object)).await
        {
            Ok(Ok(response)) => return response,
            Ok(Err(error)) => error.to_string(),
            Err(_) => "the request timed out".to_owned(),
        };

        Response { code: None, body: reason.into() }
    }

    async fn exchange(
        &self,
        method: Method,
        target: &str,
        object: Option<&Value>,
    ) -> Result<Response, Box<dyn Error + Send + Sync>> {
        let content_type =
            if method == Method::PATCH { "application/apply-patch+yaml" } else { "application/json" };
        let request = Request::builder().method(method).uri(target);
        let request = match object {
            Some(object) => request.header(CONTENT_TYPE, content_type).body(object.to_string().into())?,
            None => request.body(Bytes::new())?,
        };

        let response = self.0.send(request).await?;
        let code = response.status().as_u16();
        let chunks: Vec<Bytes> = response.into_body().try_collect().await?;
        let text = chunks.concat();
        let body = serde_json::from_slice(&text).unwrap_or_else(|_| String::from_utf8_lossy(&text).into());

        Ok(Response { code: Some(code), body })
    }
}

/// A ConfigMap with one value.
pub(super) fn config_map(name: &str, value: &str) -> Value {
    json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name}, "data": {"value": value}})
}

//! A request of a scenario.

use bytes::Bytes;
use http::Method;
use http::header::{ACCEPT, CONTENT_TYPE, USER_AGENT};
use serde_json::Value;

const JSON: &str = "application/json";

/// A request to record.
#[derive(Clone, Debug)]
pub(crate) struct Request {
    pub(crate) method: Method,
    /// Path and query.
    pub(crate) target: String,
    pub(crate) content_type: &'static str,
    pub(crate) body: Option<Value>,
    /// User to impersonate.
    pub(crate) user: Option<String>,
    /// Index of the connection; by default a random one.
    pub(crate) server: Option<usize>,
}

#[expect(clippy::wrong_self_convention, reason = "`as_user` and `to_server` are no conversions")]
impl Request {
    fn new(method: Method, target: String, content_type: &'static str, body: Option<Value>) -> Request {
        Request { method, target, content_type, body, user: None, server: None }
    }

    pub(crate) fn get(target: impl Into<String>) -> Request {
        Request::new(Method::GET, target.into(), JSON, None)
    }

    pub(crate) fn create(target: impl Into<String>, object: Value) -> Request {
        Request::new(Method::POST, target.into(), JSON, Some(object))
    }

    pub(crate) fn update(target: impl Into<String>, object: Value) -> Request {
        Request::new(Method::PUT, target.into(), JSON, Some(object))
    }

    pub(crate) fn merge_patch(target: impl Into<String>, patch: Value) -> Request {
        Request::new(Method::PATCH, target.into(), "application/merge-patch+json", Some(patch))
    }

    pub(crate) fn json_patch(target: impl Into<String>, patch: Value) -> Request {
        Request::new(Method::PATCH, target.into(), "application/json-patch+json", Some(patch))
    }

    /// A server-side apply that wins all conflicts.
    pub(crate) fn apply(target: impl Into<String>, object: Value) -> Request {
        let request =
            Request::new(Method::PATCH, target.into(), "application/apply-patch+yaml", Some(object));

        request.with_parameter("fieldManager", "apply").with_parameter("force", "true")
    }

    /// `options` are `DeleteOptions`.
    pub(crate) fn delete(target: impl Into<String>, options: Value) -> Request {
        Request::new(Method::DELETE, target.into(), JSON, Some(options))
    }

    /// Encodes a parameter, and appends it to the query.
    pub(crate) fn with_parameter(mut self, name: &str, value: &str) -> Request {
        let separator = if self.target.contains('?') { '&' } else { '?' };

        self.target.push(separator);
        self.target.push_str(name);
        self.target.push('=');
        self.target.extend(form_urlencoded::byte_serialize(value.as_bytes()));
        self
    }

    pub(crate) fn as_user(self, user: &str) -> Request {
        Request { user: Some(user.to_owned()), ..self }
    }

    pub(crate) fn to_server(self, server: usize) -> Request {
        Request { server: Some(server), ..self }
    }

    /// The body in an allocation without spare capacity, because the history keeps it.
    pub(super) fn encoded_body(&self) -> Bytes {
        match &self.body {
            None | Some(Value::Null) => Bytes::new(),
            Some(body) => Bytes::copy_from_slice(body.to_string().as_bytes()),
        }
    }

    pub(super) fn to_http(&self, body: Bytes) -> http::Result<http::Request<Bytes>> {
        let mut builder = http::Request::builder().method(&self.method).uri(&self.target);
        builder = builder.header(ACCEPT, JSON).header(USER_AGENT, "pintle-chaos");

        if !body.is_empty() {
            builder = builder.header(CONTENT_TYPE, self.content_type);
        }
        if let Some(user) = &self.user {
            builder = builder.header("impersonate-user", user);
        }
        builder.body(body)
    }
}

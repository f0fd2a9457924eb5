//! A request of a scenario.

use super::{padding, protobuf};
use bytes::Bytes;
use http::Method;
use http::header::{ACCEPT, CONTENT_TYPE, USER_AGENT};
use serde_json::Value;

const JSON: &str = "application/json";

/// Query parameter of a list or watch that asks for nothing but metadata. Servers ignore it and read the `Accept`
/// header, but the history has no headers.
pub(crate) const ONLY_METADATA: &str = "onlyMetadata";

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
    /// Whether the body is sent as protobuf, unless it is a patch, and the response is asked for as such.
    pub(crate) uses_protobuf: bool,
}

#[expect(clippy::wrong_self_convention, reason = "`as_user` and `to_server` are no conversions")]
impl Request {
    fn new(method: Method, target: String, content_type: &'static str, body: Option<Value>) -> Request {
        Request { method, target, content_type, body, user: None, server: None, uses_protobuf: false }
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

    pub(crate) fn in_protobuf(self) -> Request {
        Request { uses_protobuf: true, ..self }
    }

    /// The body for the history: always JSON, in an allocation without spare capacity.
    pub(super) fn recorded_body(&self) -> Bytes {
        let Some(mut body) = self.body().cloned() else { return Bytes::new() };
        if self.has_protobuf_body() {
            protobuf::mark(&mut body);
        }

        Bytes::copy_from_slice(padding::summarize(&body.to_string()).as_bytes())
    }

    pub(super) fn to_http(&self) -> Result<http::Request<Bytes>, Box<dyn std::error::Error>> {
        let mut builder = http::Request::builder().method(&self.method).uri(&self.target);
        builder = builder.header(ACCEPT, self.accept()).header(USER_AGENT, "pintle-chaos");

        if let Some(user) = &self.user {
            builder = builder.header("impersonate-user", user);
        }

        let Some(body) = self.body() else { return Ok(builder.body(Bytes::new())?) };
        let (content_type, body) = if self.has_protobuf_body() {
            (protobuf::MEDIA_TYPE, protobuf::encode(body)?)
        } else {
            (self.content_type, body.to_string().into_bytes())
        };
        Ok(builder.header(CONTENT_TYPE, content_type).body(body.into())?)
    }

    fn accept(&self) -> String {
        if self.target.contains(ONLY_METADATA) {
            let suffix = if self.target.contains("watch=true") { "" } else { "List" };
            format!("{JSON};as=PartialObjectMetadata{suffix};g=meta.k8s.io;v=v1")
        } else if self.uses_protobuf {
            // As in client-go, a server or proxy without protobuf may respond with JSON.
            format!("{}, {JSON}", protobuf::MEDIA_TYPE)
        } else {
            JSON.to_owned()
        }
    }

    fn body(&self) -> Option<&Value> {
        self.body.as_ref().filter(|body| !body.is_null())
    }

    fn has_protobuf_body(&self) -> bool {
        self.uses_protobuf && self.content_type == JSON
    }
}

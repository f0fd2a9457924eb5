//! A request before authentication.

use super::{AuditAnnotations, AuditContext, MeasuredRequest, Query, RequestInfo, Stages};
use pintle_flowcontrol::RequestUsage;
use pintle_transport::{ClientConnection, Incoming, LongTarget};
use std::borrow::Cow;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// Request whose method and URL are parsed, and whose body is unread.
#[derive(Debug)]
pub struct Received {
    /// ID of the request in its response, in logs and audit events.
    pub audit_id: String,
    /// Verb, resource and name.
    pub info: RequestInfo,
    /// Parameters of the URL, decoded once for all stages.
    pub query: Query,
    /// Method, URI and headers.
    pub head: Arc<http::request::Parts>,
    /// Read only by the handler, after authorization.
    pub body: Incoming,
    /// Connection on which it arrived.
    pub client: ClientConnection,
    /// When it arrived: wall clock time since the Unix epoch.
    pub arrived: Duration,
    /// Annotations of its audit events.
    pub annotations: Arc<AuditAnnotations>,
    /// Further data of its audit events; `None` until the user is known, and if the request is not audited.
    pub audit: Option<Arc<AuditContext>>,
    /// What its metrics need to know.
    pub measured: Arc<MeasuredRequest>,
    /// Its flow, its CPU time and its waits.
    pub usage: Arc<RequestUsage>,
    /// When the request times out; `None` for watches and streams.
    pub deadline: Option<Instant>,
    /// Times of its stages.
    pub stages: Arc<Stages>,
}

impl Received {
    /// The same request for a handler that starts again. Its memory has the body, once that has been read.
    #[must_use]
    pub fn again(&self) -> Received {
        Received {
            audit_id: self.audit_id.clone(),
            info: self.info.clone(),
            query: self.query.clone(),
            head: Arc::clone(&self.head),
            body: self.body.without_data(),
            client: self.client.clone(),
            arrived: self.arrived,
            annotations: Arc::clone(&self.annotations),
            audit: self.audit.clone(),
            measured: Arc::clone(&self.measured),
            usage: Arc::clone(&self.usage),
            deadline: self.deadline,
            stages: Arc::clone(&self.stages),
        }
    }

    /// Path and query as the client sent them.
    pub fn target(&self) -> Cow<'_, str> {
        match self.head.extensions.get::<LongTarget>().map(LongTarget::parts) {
            Some((path, Some(query))) => format!("{path}?{query}").into(),
            Some((path, None)) => path.into(),
            None => self.head.uri.path_and_query().map_or("/", |target| target.as_str()).into(),
        }
    }
}

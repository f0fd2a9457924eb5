//! What the events of a request say about the request itself.

use http::HeaderMap;
use pintle_context::{AuditAnnotations, Received, RequestInfo};
use std::borrow::Cow;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// Request of a client, or of a built-in controller.
#[derive(Debug)]
pub struct AuditedRequest<'a> {
    /// Value of the response header `Audit-Id`.
    pub audit_id: &'a str,
    /// Path and query.
    pub target: Cow<'a, str>,
    /// Verb, resource and name.
    pub info: &'a RequestInfo,
    /// Headers, for the user agent and the addresses of proxies.
    pub headers: &'a HeaderMap,
    /// Address that it came from.
    pub peer: IpAddr,
    /// When it arrived: wall clock time since the Unix epoch.
    pub arrived: Duration,
    /// End of all its waits for backends.
    pub deadline: Option<Instant>,
    /// Shared with the stages of the request, which add to them.
    pub annotations: &'a Arc<AuditAnnotations>,
}

impl<'a> From<&'a Received> for AuditedRequest<'a> {
    fn from(request: &'a Received) -> AuditedRequest<'a> {
        AuditedRequest {
            audit_id: &request.audit_id,
            target: request.target(),
            info: &request.info,
            headers: &request.head.headers,
            peer: request.client.address.ip(),
            arrived: request.arrived,
            deadline: request.deadline,
            annotations: &request.annotations,
        }
    }
}

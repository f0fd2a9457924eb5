//! First stage, before authentication: gives a request its audit ID, its deadline and its [`RequestInfo`]. The body is
//! still unread. It is read later, with [`read_body`], bounded in size and time.

mod content_type;
mod memory;

pub(crate) use content_type::content_type;
pub(crate) use memory::{
    has_stored_nothing, memory_of, reserve_for_document, reserve_for_item, reserve_for_message,
    reserve_for_object, reserve_for_response, reserve_for_stream, reserve_for_values, reserve_memory,
};

use crate::request::respond;
use crate::server::Server;
use bytes::{Bytes, BytesMut};
use http_body::Body;
use http_body_util::BodyExt;
use memory::{reserve_for_bytes, reserve_for_decoding};
use pintle_auth::Unauthenticated;
use pintle_context::{AuditAnnotations, MeasuredRequest, Query, Received, RequestInfo};
use pintle_flowcontrol::memory::NoMemory;
use pintle_flowcontrol::wait_for_client;
use pintle_meta::Status;
use pintle_resources::no_memory_status;
use pintle_transport::{ClientConnection, DISCARDED_MAX, Incoming, LongTarget, Response, response};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// Time limit for a write of one object, even if the client and the server's request timeout allow more.
const WRITE_MAX: Duration = Duration::from_secs(34);

/// Reads the path, the query and the timeout of a request.
///
/// # Errors
/// 400 for an invalid timeout, 414 for a proxy request whose URL is too long to forward, 500 for a path
/// without a valid RequestInfo.
pub(crate) fn receive(
    server: &Server,
    request: http::Request<Incoming>,
    client: ClientConnection,
) -> Result<Box<Received>, Rejected> {
    let (mut head, body) = request.into_parts();
    let arrived = server.sources.since_epoch();
    let audit_id = audit_id(server, &head.headers);

    let long = head.extensions.get::<LongTarget>().cloned();
    let (path, query) = match &long {
        Some(long) => long.parts(),
        None => (head.uri.path(), head.uri.query()),
    };
    let query = Query::parse(query.unwrap_or_default());
    let info = match RequestInfo::of(&head.method, path, &query) {
        Ok(info) => info,
        Err(text) => {
            let response = Box::new(request_info_error(text, &head.uri));
            return Err(Rejected::Unroutable { audit_id, response });
        }
    };

    if long.is_some() && (info.verb == "proxy" || info.subresource == "proxy") {
        let text = "the URL of a proxy request can't be longer than 65534 bytes\n";
        return Err(Rejected::Unroutable { audit_id, response: Box::new(response::text(414, text)) });
    }

    // For later stages that get only the head.
    head.extensions.insert(query.clone());
    if let Some(memory) = body.memory() {
        head.extensions.insert(memory::MemoryOfRequest(Arc::downgrade(memory)));
    }

    let timeout = timeout(server.config.request_timeout, &info, &query);
    let annotations =
        if server.access.audit.is_enabled() { AuditAnnotations::enabled() } else { Default::default() };

    // Boxed, because it is moved through the futures of all stages.
    let mut received = Box::new(Received {
        audit_id,
        info,
        query,
        head: Arc::new(head),
        body,
        client,
        arrived,
        annotations: Arc::new(annotations),
        audit: None,
        measured: Arc::new(MeasuredRequest::new()),
        usage: Arc::default(),
        deadline: None,
        stages: Arc::default(),
    });

    match timeout {
        Ok(timeout) => {
            received.deadline = timeout.map(|timeout| received.measured.arrived + timeout);
            Ok(received)
        }
        Err(status) => Err(Rejected::Invalid(Box::new(Unauthenticated { received, status }))),
    }
}

/// Response for a path without a valid RequestInfo: plain text, as from kube-apiserver.
fn request_info_error(why: &str, uri: &http::Uri) -> Response {
    let address = uri.path_and_query().map_or("/", |address| address.as_str());
    respond::internal_error(uri, &format!("failed to create RequestInfo: {why}, {address}"))
}

/// Why a request is rejected before authentication.
#[derive(Debug)]
pub(crate) enum Rejected {
    /// Its path has no RequestInfo, or is too long. It is not audited.
    Unroutable {
        /// Audit ID, for the response header.
        audit_id: String,
        /// Response with the reason.
        response: Box<Response>,
    },
    /// Its timeout is invalid.
    Invalid(Box<Unauthenticated>),
}

/// Audit ID from the client, or a new one.
fn audit_id(server: &Server, headers: &http::HeaderMap) -> String {
    let sent = headers.get(respond::AUDIT_ID).and_then(|value| value.to_str().ok());
    match sent.filter(|id| !id.is_empty()) {
        Some(id) => id.to_owned(),
        None => server.sources.uuid(),
    }
}

/// Time limit by `?timeout=`, and `limit` at most; `None` for long-running requests.
fn timeout(limit: Duration, info: &RequestInfo, query: &Query) -> Result<Option<Duration>, Status> {
    if info.is_long_running() {
        return Ok(None);
    }

    let requested = match query.first("timeout").filter(|text| !text.is_empty()) {
        Some(text) => parse_timeout(text)?,
        None => None,
    };

    let limit = if is_write(info) { limit.min(WRITE_MAX) } else { limit };
    Ok(Some(requested.unwrap_or(limit).min(limit)))
}

fn is_write(info: &RequestInfo) -> bool {
    info.is_resource && matches!(info.verb.as_str(), "create" | "update" | "patch" | "delete")
}

/// Parses `?timeout=`; `None` for zero or less, which means the server's limit.
fn parse_timeout(text: &str) -> Result<Option<Duration>, Status> {
    let parsed = pintle_meta::time::Duration::parse(text).map_err(|error| {
        Status::bad_request(format!("invalid timeout specified in the request URL - {error}"))
    })?;
    Ok(u64::try_from(parsed.nanos()).ok().filter(|nanos| *nanos > 0).map(Duration::from_nanos))
}

/// Size limit of a request body, in bytes.
pub(crate) const BODY_MAX: usize = 3 * 1024 * 1024;

/// Reads the whole body. A handler that starts again gets the same.
///
/// # Errors
/// 413 for a body above [`BODY_MAX`], 504 at the deadline, 400 if the connection breaks, 429 if the memory
/// budget has no room for it.
pub(crate) async fn read_body(body: Incoming, deadline: Option<Instant>) -> Result<Bytes, Status> {
    if body.is_end_stream() {
        let Some(memory) = body.memory() else { return Ok(Bytes::new()) };
        let kept = memory.kept_body().unwrap_or_default();
        reserve_for_decoding(memory, &kept)?;
        return Ok(kept);
    }

    let collected = wait_for_client(collect(body));
    let body = match deadline {
        Some(deadline) => tokio::time::timeout_at(deadline, collected)
            .await
            .map_err(|_| Status::timeout("request did not complete within requested timeout", 0))??,
        None => collected.await?,
    };

    Ok(body)
}

async fn collect(mut body: Incoming) -> Result<Bytes, Status> {
    let announced = body.size_hint().lower();
    if announced > (BODY_MAX + DISCARDED_MAX) as u64 {
        return Err(Status::body_too_large(BODY_MAX));
    }

    // A body of one frame is not copied.
    let mut first = Bytes::new();
    let mut all = BytesMut::new();
    while let Some(frame) = body.frame().await {
        let frame = frame.map_err(|error| match body.memory() {
            Some(memory) if memory.has_lost_its_connection() => no_memory_status(NoMemory),
            _ => Status::bad_request(error.to_string()),
        })?;
        let Ok(data) = frame.into_data() else { continue };

        let length = first.len() + all.len() + data.len();
        if length > BODY_MAX {
            return Err(Status::body_too_large(BODY_MAX));
        }
        if let Some(memory) = body.memory() {
            reserve_for_bytes(memory, length).await?;
        }

        if first.is_empty() && all.is_empty() {
            first = data;
        } else {
            if all.is_empty() {
                all.reserve(usize::try_from(announced).unwrap_or(length).clamp(length, BODY_MAX));
                all.extend_from_slice(&std::mem::take(&mut first));
            }
            all.extend_from_slice(&data);
        }
    }

    let whole = if all.is_empty() { first } else { all.freeze() };
    if let Some(memory) = body.memory() {
        memory.keep_body(whole.clone());
        reserve_for_decoding(memory, &whole)?;
    }
    Ok(whole)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn timeout_parameter_can_only_shorten_the_deadline() {
        const LIMIT: Duration = Duration::from_secs(60);
        let left = |query: &str| {
            let read = timeout(LIMIT, &RequestInfo::default(), &Query::parse(query));
            read.map(Option::unwrap).map_err(|status| status.message)
        };

        assert_eq!(left("timeout=1500ms"), Ok(Duration::from_millis(1500)));
        for query in ["", "timeout=", "timeout=0s", "timeout=-5s", "timeout=1h"] {
            assert_eq!(left(query), Ok(LIMIT), "{query}");
        }

        let message = "invalid timeout specified in the request URL - time: missing unit in duration \"5\"";
        assert_eq!(left("timeout=5"), Err(message.to_owned()));

        let write = RequestInfo { is_resource: true, verb: "patch".into(), ..RequestInfo::default() };
        assert_eq!(
            timeout(LIMIT, &write, &Query::parse("timeout=1m")).unwrap(),
            Some(Duration::from_secs(34))
        );

        let watch = RequestInfo { verb: "watch".into(), ..RequestInfo::default() };
        assert_eq!(timeout(LIMIT, &watch, &Query::parse("timeout=x")).unwrap(), None);
    }

    #[test]
    fn path_without_request_info_returns_500_in_plain_text() {
        let response = request_info_error(
            "unable to determine kind and namespace from url",
            &"/api/v1/watch?a=1&b".parse().unwrap(),
        );
        assert_eq!(response.status(), 500);
        assert_eq!(response.headers()["content-type"], "text/plain; charset=utf-8");
    }
}

//! Responses with one document, such as a Status, and the headers of every response.

use super::negotiate::{Format, Negotiated, negotiate_error};
use super::protobuf::enveloped;
use bytes::Bytes;
use http::{HeaderName, HeaderValue, header};
use pintle_context::Warnings;
use pintle_meta::value::{to_json, to_pretty_json};
use pintle_meta::{KubernetesVersion, Status, Value};
use pintle_transport::{Response, response};

/// Header with the ID of a request in audit events.
pub(crate) const AUDIT_ID: HeaderName = HeaderName::from_static("audit-id");

/// [`object`] for a document whose type is the same in all Kubernetes versions, such as a Status.
pub(crate) fn document(code: u16, negotiated: &Negotiated, document: &Value) -> Response {
    object(code, negotiated, document, KubernetesVersion::DEFAULT)
}

/// Response with a document in the negotiated format, or with the Status of the encoding error.
pub(super) fn object(
    code: u16,
    negotiated: &Negotiated,
    document: &Value,
    version: KubernetesVersion,
) -> Response {
    match encode(negotiated, document, version) {
        Ok(encoded) => response::bytes(code, negotiated.format.content_type(), encoded),
        Err(status) => response::bytes(status.code, "application/json", to_pretty_json(&status.to_value())),
    }
}

fn encode(negotiated: &Negotiated, document: &Value, version: KubernetesVersion) -> Result<Bytes, Status> {
    Ok(match negotiated.format {
        Format::Protobuf => return enveloped(document, version),
        Format::Yaml => pintle_schema::yaml::emit(document).into(),
        Format::Json if negotiated.pretty => to_pretty_json(document).into(),
        Format::Json => {
            let mut bytes = to_json(document);
            bytes.push(b'\n');
            bytes.into()
        }
    })
}

/// Response with a Status in a format that the client accepts, or in indented JSON if it accepts none.
pub(crate) fn status(head: &http::request::Parts, status: Status) -> Response {
    let retry = status.details.as_ref().map_or(0, |details| details.retry_after_seconds);
    let mut response = match negotiate_error(head) {
        Some(negotiated) => status_document(status.code, &negotiated, status),
        None => response::bytes(status.code, "application/json", to_pretty_json(&status.to_value())),
    };

    if retry > 0 {
        response.headers_mut().insert(header::RETRY_AFTER, HeaderValue::from(retry));
    }
    response
}

/// Response with a Status in the negotiated format. The response has it as an extension, too, for audit
/// events.
pub(crate) fn status_document(code: u16, negotiated: &Negotiated, status: Status) -> Response {
    let mut response = document(code, negotiated, &status.to_value());
    response.extensions_mut().insert(status);
    response
}

/// 504 at the deadline of a request. The Status has no kind and is sent as text, whatever the client accepts,
/// so client-go reports it in its own words.
///
/// Upstream: filters.baseTimeoutWriter.timeout
pub(crate) fn timed_out() -> Response {
    let status = Status::timeout("request did not complete within the allotted timeout", 0);
    let mut document = status.to_value();
    if let Value::Map(members) = &mut document {
        members.remove_all(["kind", "apiVersion"]);
    }

    let mut body = to_json(&document);
    body.push(b'\n');

    let mut response = response::bytes(status.code, "text/plain; charset=utf-8", body);
    response.extensions_mut().insert(status);
    response
}

/// 500 in plain text, for errors that are not those of an object or a resource.
///
/// Upstream: responsewriters.InternalError
pub(crate) fn internal_error(uri: &http::Uri, error: &str) -> Response {
    let address = uri.path_and_query().map_or("/", |address| address.as_str());
    let text = format!("Internal Server Error: {}: {error}\n", pintle_meta::field::go_quote(address));
    // A client may show the text as HTML.
    response::text(500, text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;"))
}

/// Sets the headers of every response: audit ID, `Cache-Control` and warnings.
pub(crate) fn finish(mut response: Response, audit_id: &str, warnings: &Warnings) -> Response {
    let headers = response.headers_mut();
    if let Ok(id) = HeaderValue::from_str(audit_id) {
        headers.insert(AUDIT_ID, id);
    }
    headers.entry(header::CACHE_CONTROL).or_insert(HeaderValue::from_static("no-cache, private"));
    warnings.write(headers);
    response
}

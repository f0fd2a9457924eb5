//! Responses and their bodies, whole or streamed.

use bytes::Bytes;
use http::{HeaderValue, StatusCode, header};
use http_body::Body as _;
use http_body_util::combinators::UnsyncBoxBody;
use http_body_util::{BodyExt, Full};

/// Boxed, so that whole and streamed bodies have one type.
pub type Body = UnsyncBoxBody<Bytes, BodyError>;
/// What the handler of a connection returns.
pub type Response = http::Response<Body>;

/// Error in the middle of a streamed body. The connection or the HTTP/2 stream is reset, so that the client sees an
/// incomplete response.
#[derive(Clone, Debug, thiserror::Error)]
#[error("{0}")]
pub struct BodyError(pub String);

impl BodyError {
    pub(super) fn panicked() -> BodyError {
        BodyError("the response body panicked".to_owned())
    }
}

/// Body that is one frame of known length.
pub fn whole(bytes: impl Into<Bytes>) -> Body {
    Full::new(bytes.into()).map_err(|never| match never {}).boxed_unsync()
}

/// Extension that marks the response of a long-running request (watch, log, exec, proxy).
#[derive(Clone, Copy, Debug)]
pub struct LongRunning;

/// Extension that marks the response of a kubelet, pod or service. It is forwarded unchanged.
#[derive(Clone, Copy, Debug)]
pub struct ProxiedResponse;

/// Response with a whole body. A `code` that HTTP can't have becomes 500.
pub fn bytes(code: u16, content_type: &'static str, bytes: impl Into<Bytes>) -> Response {
    let mut response = http::Response::new(whole(bytes));
    *response.status_mut() = StatusCode::from_u16(code).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
    response.headers_mut().insert(header::CONTENT_TYPE, HeaderValue::from_static(content_type));
    response
}

/// Response with UTF-8 text that browsers must not read as another type.
pub fn text(code: u16, text: impl Into<String>) -> Response {
    let mut response = bytes(code, "text/plain; charset=utf-8", text.into());
    response.headers_mut().insert("x-content-type-options", HeaderValue::from_static("nosniff"));
    response
}

/// Response without a body or a content type.
pub fn empty(code: u16) -> Response {
    let mut response = http::Response::new(whole(Bytes::new()));
    *response.status_mut() = StatusCode::from_u16(code).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
    response
}

/// Response to HEAD: the headers of the response to GET, without the body. Only HTTP/1.1 drops the body by itself.
pub fn without_body(response: Response) -> Response {
    let (mut head, body) = response.into_parts();
    if let Some(length) = body.size_hint().exact() {
        head.headers.entry(header::CONTENT_LENGTH).or_insert(HeaderValue::from(length));
    }
    Response::from_parts(head, whole(Bytes::new()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_head_response_has_a_content_length_and_no_body() {
        let response = without_body(text(404, "404 page not found\n"));
        assert_eq!(response.headers()["content-length"], "19");
        assert!(response.body().is_end_stream());
    }
}

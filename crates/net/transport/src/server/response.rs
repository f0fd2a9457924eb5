//! Responses: constructors and extensions.

use super::Body;
use bytes::Bytes;
use http::{HeaderValue, StatusCode, header};
use http_body::Body as _;

/// What the handler of a connection returns.
pub type Response = http::Response<Body>;

/// Body that is one frame of known length.
pub fn whole(bytes: impl Into<Bytes>) -> Body {
    Body::whole(bytes.into())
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

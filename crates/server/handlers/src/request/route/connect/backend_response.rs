//! Responses of kubelets, pods and services that are proxied to the client.

use super::headers;
use bytes::Bytes;
use http_body_util::BodyExt;
use hyper::body::Incoming;
use pintle_meta::Status;
use pintle_transport::{Body, BodyError, ProxiedResponse, Response};

/// CORS headers, which only this server may set.
const CROSS_ORIGIN: [http::HeaderName; 4] = [
    http::header::ACCESS_CONTROL_ALLOW_CREDENTIALS,
    http::header::ACCESS_CONTROL_ALLOW_HEADERS,
    http::header::ACCESS_CONTROL_ALLOW_METHODS,
    http::header::ACCESS_CONTROL_ALLOW_ORIGIN,
];
/// How much of an error response is read, in bytes.
const ERROR_TEXT_MAX: usize = 64 * 1024;

/// Body that is passed on as it arrives.
pub(in crate::request::route) fn streamed(
    body: impl http_body::Body<Data = Bytes, Error: ToString> + Send + 'static,
) -> Body {
    Body::streamed(body.map_err(|error| BodyError(error.to_string())))
}

/// Response to a client whose upgrade the backend rejected: errors are proxied, other status codes are
/// invalid.
pub(super) fn rejected(response: http::Response<Incoming>) -> Result<Response, Status> {
    let code = response.status().as_u16();
    if code < 400 {
        return Err(Status::unclassified(format!("invalid upgrade response: status code {code}")));
    }
    Ok(proxied(response))
}

/// Response of a backend, without the headers that only this server may set.
pub(in crate::request::route) fn proxied(response: http::Response<Incoming>) -> Response {
    let mut response = response.map(streamed);
    response.extensions_mut().insert(ProxiedResponse);

    let fields = response.headers_mut();
    headers::remove_hop_by_hop(fields);
    for name in CROSS_ORIGIN {
        fields.remove(name);
    }
    response
}

/// The first bytes of a body, as text.
pub(super) async fn read_text(mut body: Incoming) -> String {
    let mut text = Vec::new();
    while let Some(Ok(frame)) = body.frame().await {
        let Ok(data) = frame.into_data() else { continue };

        let room = ERROR_TEXT_MAX - text.len();
        text.extend_from_slice(&data[..data.len().min(room)]);
        if text.len() == ERROR_TEXT_MAX {
            break;
        }
    }
    String::from_utf8_lossy(&text).into_owned()
}

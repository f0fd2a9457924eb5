//! Requests and trailers from the fields of a header block (RFC 9113, section 8).

use super::decoder::{Entry, Header};
use super::forbidden_header::ForbiddenHeader;
use crate::Malformed;
use bytes::Bytes;
use http::header::{CONTENT_LENGTH, COOKIE};
use http::uri::{Authority, Scheme};
use http::{HeaderMap, HeaderValue, Method};
use std::borrow::Cow;

/// Request without its body.
#[derive(Debug)]
pub struct RequestHead {
    /// `:method`.
    pub method: Method,
    /// `:scheme`; `None` only for CONNECT.
    pub scheme: Option<Scheme>,
    /// `:authority`.
    pub authority: Option<Authority>,
    /// `:path`, which may have any bytes and is not empty; `None` only for CONNECT.
    pub path: Option<Bytes>,
    /// The other fields.
    pub headers: HeaderMap,
    /// Length of the body, if the client has announced it. The stream is reset if the body has another one.
    pub content_length: Option<u64>,
    /// Whether DATA or trailers follow.
    pub has_body: bool,
    /// If it has one, the request must get 400 and reach no handler.
    pub forbidden_header: Option<ForbiddenHeader>,
}

/// The headers of a request exceed the limit, and were dropped. The request still needs a response.
#[derive(Debug, PartialEq)]
pub struct HeadTooLarge;

/// Collects the fields of one header block.
#[derive(Debug, Default)]
pub(super) struct Fields {
    method: Option<Method>,
    scheme: Option<Scheme>,
    authority: Option<Authority>,
    path: Option<Bytes>,
    headers: HeaderMap,
    /// Bytes that may still be added.
    room: usize,
    is_too_large: bool,
    is_malformed: bool,
}

impl Fields {
    /// Starts a block whose fields may have `size_max` bytes, as HPACK counts them.
    pub(super) fn new(size_max: usize) -> Fields {
        Fields { room: size_max, ..Fields::default() }
    }

    pub(super) fn add(&mut self, entry: Cow<'_, Entry>) {
        // One byte of a block can stand for a field of thousands.
        if self.is_too_large || entry.size > self.room {
            self.is_too_large = true;
            return;
        }
        self.room -= entry.size;

        let is_repeated = match entry.into_owned().header {
            Header::Method(method) => self.method.replace(method).is_some(),
            Header::Scheme(scheme) => self.scheme.replace(scheme).is_some(),
            Header::Authority(authority) => self.authority.replace(authority).is_some(),
            Header::Path(path) => self.path.replace(path).is_some(),
            Header::Regular(name, value) => {
                self.is_too_large = self.headers.try_append(name, value).is_err();
                return;
            }
            Header::Invalid(_) => {
                self.is_malformed = true;
                return;
            }
        };

        let follows_regular_header = !self.headers.is_empty();
        if is_repeated || follows_regular_header {
            self.is_malformed = true;
        }
    }

    pub(super) fn has_pseudo_headers(&self) -> bool {
        self.method.is_some() || self.scheme.is_some() || self.authority.is_some() || self.path.is_some()
    }

    /// A request that is too large gets a response; the stream of a malformed one is reset.
    pub(super) fn into_request(self, has_body: bool) -> Result<Result<RequestHead, HeadTooLarge>, Malformed> {
        if self.is_malformed {
            return Err(Malformed);
        }
        if self.is_too_large {
            return Ok(Err(HeadTooLarge));
        }

        let Fields { method, scheme, authority, path, mut headers, .. } = self;
        let method = method.ok_or(Malformed)?;
        let has_target = if method == Method::CONNECT {
            authority.is_some() && scheme.is_none() && path.is_none()
        } else {
            scheme.is_some() && path.is_some()
        };

        let content_length = content_length(&headers)?;
        let lacks_body = !has_body && matches!(content_length, Some(1..));
        if !has_target || lacks_body {
            return Err(Malformed);
        }

        join_cookies(&mut headers)?;
        let forbidden_header = ForbiddenHeader::find(&headers);
        Ok(Ok(RequestHead {
            method,
            scheme,
            authority,
            path,
            headers,
            content_length,
            has_body,
            forbidden_header,
        }))
    }

    /// Returns the trailers; `None` if they are too large.
    pub(super) fn into_trailers(self) -> Result<Option<HeaderMap>, Malformed> {
        if self.is_malformed || self.has_pseudo_headers() || ForbiddenHeader::find(&self.headers).is_some() {
            return Err(Malformed);
        }
        Ok(if self.is_too_large { None } else { Some(self.headers) })
    }
}

/// Browsers send a field for each cookie, and a backend with HTTP/1.1 expects one (RFC 9113, section 8.2.3).
fn join_cookies(headers: &mut HeaderMap) -> Result<(), Malformed> {
    let cookies: Vec<&[u8]> = headers.get_all(COOKIE).iter().map(HeaderValue::as_bytes).collect();
    if cookies.len() < 2 {
        return Ok(());
    }

    let joined = HeaderValue::try_from(cookies.join(&b"; "[..])).map_err(|_| Malformed)?;
    headers.try_insert(COOKIE, joined).map_err(|_| Malformed)?;
    Ok(())
}

/// Returns the number that all Content-Length headers have.
fn content_length(headers: &HeaderMap) -> Result<Option<u64>, Malformed> {
    let mut earlier = None;
    for value in headers.get_all(CONTENT_LENGTH) {
        let length = parse_length(value).ok_or(Malformed)?;
        if earlier.is_some_and(|earlier| earlier != length) {
            return Err(Malformed);
        }
        earlier = Some(length);
    }
    Ok(earlier)
}

fn parse_length(value: &HeaderValue) -> Option<u64> {
    let text = value.to_str().ok()?;
    // `parse` accepts a sign.
    if text.starts_with('+') {
        return None;
    }
    text.parse().ok()
}

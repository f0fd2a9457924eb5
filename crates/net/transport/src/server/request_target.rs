//! Request targets (path and query), and the size of a request's head. `http::Uri` is limited to 65,534 bytes
//! and rejects characters that Go's net/http accepts, while a label selector can name thousands of nodes.
//! Such a target is escaped, and if it is too long, it becomes an extension of the request.

use super::{Response, response};
use bytes::Bytes;
use http::uri::PathAndQuery;
use http::{Extensions, HeaderValue};
use percent_encoding::percent_encode_byte;
use std::borrow::Cow;

/// Maximum size of a request line and its headers, in bytes: kube-apiserver's MaxHeaderBytes.
pub(super) const HEAD_MAX: usize = 1024 * 1024;
/// Tolerance above [`HEAD_MAX`], in bytes: as in net/http.
pub(super) const HEAD_SLACK: usize = 4096;
/// Maximum length of a target in `http::Uri`, in bytes.
pub(super) const URI_MAX: usize = 65_534;
/// Bytes of a decoded header besides its text.
const HEADER_BYTES: usize = 96;
/// Length of a target whose memory needs no estimate, in bytes.
const SHORT_TARGET: usize = 512;
/// Bytes of a parsed selector for each byte of a target, at most.
const SELECTOR_FACTOR: usize = 32;

/// Escaped request target that `http::Uri` can't hold. The URI of such a request is `/`.
#[derive(Clone, Debug)]
pub struct LongTarget(pub(super) HeaderValue);

/// The request line and headers are larger than [`HEAD_MAX`].
#[derive(Debug)]
pub(super) struct TooLarge;

impl LongTarget {
    /// Returns the path, and the query if there is one.
    pub fn parts(&self) -> (&str, Option<&str>) {
        // An escaped target is ASCII.
        let target = self.0.to_str().unwrap_or("/");
        match target.split_once('?') {
            Some((path, query)) => (path, Some(query)),
            None => (target, None),
        }
    }
}

impl TooLarge {
    pub(super) fn response(&self) -> Response {
        response::text(431, format!("the URL and the headers must be no larger than {HEAD_MAX} bytes\n"))
    }
}

/// Parses the target of an HTTP/2 request; `None` if it is invalid. A long one is added to `extensions`.
pub(super) fn parse(sent: Bytes, extensions: &mut Extensions) -> Option<PathAndQuery> {
    // `PathAndQuery` accepts a query alone, and sees nothing of a long target.
    if !sent.starts_with(b"/") && sent != "*" {
        return None;
    }

    let target = match escaped(&sent) {
        Cow::Borrowed(_) => sent,
        Cow::Owned(escaped) => escaped.into(),
    };
    if target.len() <= URI_MAX {
        return PathAndQuery::from_maybe_shared(target).ok();
    }

    // It is the only control character that `HeaderValue` accepts.
    if target.contains(&b'\t') {
        return None;
    }
    extensions.insert(LongTarget(HeaderValue::from_maybe_shared(target).ok()?));
    Some(PathAndQuery::from_static("/"))
}

/// Estimates the memory of the target and the headers of a request, and of what is parsed from them, in bytes.
///
/// # Errors
/// If they are too large. hyper limits only its buffer, which may hold twice as much.
pub(super) fn head_memory<B>(request: &http::Request<B>) -> Result<usize, TooLarge> {
    let long_target = request.extensions().get::<LongTarget>().map(|target| target.0.len());
    let target = long_target.or(request.uri().path_and_query().map(|target| target.as_str().len()));
    // Each header adds a colon, a space and a line end.
    let headers: usize =
        request.headers().iter().map(|(name, value)| name.as_str().len() + value.len() + 4).sum();

    let size = target.unwrap_or(0) + headers;
    if size > HEAD_MAX + HEAD_SLACK {
        return Err(TooLarge);
    }

    let query = long_target.or(request.uri().query().map(str::len));
    let selectors = SELECTOR_FACTOR * query.unwrap_or(0).saturating_sub(SHORT_TARGET);

    // Over HTTP/2, each of these can be as long as a header.
    let method = request.method().as_str().len();
    let authority = request.uri().authority().map_or(0, |authority| authority.as_str().len());
    Ok(size + method + authority + HEADER_BYTES * request.headers().len() + selectors)
}

/// Escapes the characters that `http::Uri` rejects or at which it cuts the target.
pub(super) fn escaped(target: &[u8]) -> Cow<'_, [u8]> {
    let must_escape = |byte: &u8| matches!(byte, b'"' | b'#' | b'<' | b'>' | b'`' | 0x80..);
    if !target.iter().any(must_escape) {
        return Cow::Borrowed(target);
    }

    let mut escaped = Vec::with_capacity(target.len() + 16);
    for byte in target {
        if must_escape(byte) {
            escaped.extend_from_slice(percent_encode_byte(*byte).as_bytes());
        } else {
            escaped.push(*byte);
        }
    }
    Cow::Owned(escaped)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_characters_that_uri_rejects_are_escaped() {
        for (target, want) in [
            ("/api/v1/pods?labelSelector=a%3Db&limit=5", "/api/v1/pods?labelSelector=a%3Db&limit=5"),
            (
                "/api/v1/pods?labelSelector=a<5,b>\"6\"#é",
                "/api/v1/pods?labelSelector=a%3C5,b%3E%226%22%23%C3%A9",
            ),
        ] {
            assert_eq!(escaped(target.as_bytes()), want.as_bytes());
            assert!(want.parse::<http::Uri>().is_ok());
        }
    }

    #[test]
    fn target_of_any_length_is_an_absolute_path_without_control_characters() {
        let is_valid = |target: String| parse(target.into(), &mut Extensions::new()).is_some();
        assert!(is_valid("*".to_owned()));

        for rest in [String::new(), "x".repeat(URI_MAX)] {
            assert!(is_valid(format!("/api?{rest}")));
            for start in ["api?", "?a", "*?", "https://a/", "/api?\t", "/api?\n"] {
                assert!(!is_valid(format!("{start}{rest}")), "{start:?} and {} bytes", rest.len());
            }
        }
    }

    #[test]
    fn method_and_authority_count_as_memory() {
        let long = "A".repeat(50_000);
        let request = http::Request::builder().method(long.as_str()).uri(format!("https://{long}/"));
        assert!(head_memory(&request.body(()).unwrap()).unwrap() > 2 * long.len());
    }

    #[test]
    fn headers_and_a_long_target_share_the_limit() {
        let half = HeaderValue::try_from("x".repeat(550_000)).unwrap();
        let mut request = http::Request::get("/").header("cookie", &half).body(()).unwrap();
        assert!(head_memory(&request).is_ok());

        request.extensions_mut().insert(LongTarget(half));
        assert!(head_memory(&request).is_err());
    }
}

//! Request targets (path and query) that hyper can't hold. `http::Uri` is limited to 65,534 bytes and rejects
//! characters that Go's net/http accepts, while a label selector can name thousands of nodes.
//!
//! Such a target is escaped between TLS and hyper. If it is too long, a header with a name that only this process knows
//! carries it to [`restore`]. docs/decisions/request-targets.md has the reasons.

mod http1;
mod http2;

use super::in_flight::InFlightRequests;
use http::{HeaderName, HeaderValue};
use pintle_config::Sources;
use std::borrow::Cow;
use std::io;
use std::pin::Pin;
use std::sync::LazyLock;
use std::task::{Context, Poll, ready};
use tokio::io::{AsyncRead, ReadBuf};

/// Maximum size of a request line and its headers, in bytes: kube-apiserver's MaxHeaderBytes.
pub(super) const HEAD_MAX: usize = 1024 * 1024;
/// Tolerance above [`HEAD_MAX`], in bytes: as in net/http, and enough for the header below.
pub(super) const HEAD_SLACK: usize = 4096;
/// Maximum length of a target in `http::Uri`, in bytes.
const URI_MAX: usize = 65_534;

/// Header that carries a long target. An empty value marks a request whose headers are too large. The name is random,
/// so that a client can't use it to send a target past a proxy that checks only the request line.
static HEADER: LazyLock<HeaderName> = LazyLock::new(|| {
    let name = format!("long-target-{}", Sources.uuid());
    HeaderName::try_from(name).expect("letters, digits and hyphens are a header's name")
});

/// Escaped request target that `http::Uri` can't hold. The URI of such a request is `/`.
#[derive(Clone, Debug)]
pub struct LongTarget(HeaderValue);

/// The request line and headers are larger than [`HEAD_MAX`].
#[derive(Debug)]
pub(super) struct TooLarge;

/// Moves a long target from its header to the extension [`LongTarget`]. Rejects headers that are too large: hyper
/// limits only its buffer, which may hold twice as much.
pub(super) fn restore<B>(request: &mut http::Request<B>) -> Result<(), TooLarge> {
    if head_size(request) > HEAD_MAX + HEAD_SLACK {
        return Err(TooLarge);
    }
    match request.headers_mut().remove(&*HEADER) {
        Some(target) if target.is_empty() => Err(TooLarge),
        Some(target) => {
            request.extensions_mut().insert(LongTarget(target));
            Ok(())
        }
        None => Ok(()),
    }
}

fn head_size<B>(request: &http::Request<B>) -> usize {
    let target = request.uri().path_and_query().map_or(0, |target| target.as_str().len());
    // Each header adds a colon, a space and a line end.
    target
        + request.headers().iter().map(|(name, value)| name.as_str().len() + value.len() + 4).sum::<usize>()
}

impl LongTarget {
    /// Returns the path, and the query if there is one.
    pub fn parts(&self) -> (&str, Option<&str>) {
        // An escaped target is ASCII.
        let target = self.0.to_str().unwrap_or("/");
        target.split_once('?').map_or((target, None), |(path, query)| (path, Some(query)))
    }
}

/// Escapes the characters that `http::Uri` rejects or at which it cuts the target.
fn escaped(target: &[u8]) -> Cow<'_, [u8]> {
    let must_escape = |byte: &u8| matches!(byte, b'"' | b'#' | b'<' | b'>' | b'`' | 0x80..);
    if !target.iter().any(must_escape) {
        return Cow::Borrowed(target);
    }
    let mut escaped = Vec::with_capacity(target.len() + 16);
    for byte in target {
        if must_escape(byte) {
            escaped.extend_from_slice(format!("%{byte:02X}").as_bytes());
        } else {
            escaped.push(*byte);
        }
    }
    Cow::Owned(escaped)
}

/// Reader that rewrites request targets, so that `http::Uri` can hold them.
#[derive(Debug)]
pub(super) struct TargetRewriter<S> {
    stream: S,
    rewriter: Rewriter,
    /// Rewritten bytes; the first `taken` of them are read.
    ready: Vec<u8>,
    taken: usize,
}

#[derive(Debug)]
enum Rewriter {
    Http1(http1::RequestLines),
    Http2(http2::HeaderBlocks),
}

impl<S> TargetRewriter<S> {
    /// Wraps the stream of an HTTP/2 or HTTP/1.1 connection, before its first byte is read.
    pub(super) fn new(stream: S, h2: bool, requests: InFlightRequests) -> TargetRewriter<S> {
        let rewriter = if h2 {
            Rewriter::Http2(http2::HeaderBlocks::new())
        } else {
            Rewriter::Http1(http1::RequestLines::new(requests))
        };
        TargetRewriter { stream, rewriter, ready: Vec::new(), taken: 0 }
    }

    fn copy_ready(&mut self, buffer: &mut ReadBuf<'_>) {
        let rest = &self.ready[self.taken..];
        let length = rest.len().min(buffer.remaining());
        buffer.put_slice(&rest[..length]);
        self.taken += length;
        if self.taken == self.ready.len() {
            // Frees the memory, so that idle connections hold none.
            self.ready = Vec::new();
            self.taken = 0;
        }
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for TargetRewriter<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let this = &mut *self;
        if this.ready.is_empty()
            && let Rewriter::Http2(blocks) = &mut this.rewriter
        {
            blocks.resume(&mut this.ready);
        }

        let before = buffer.filled().len();
        while this.ready.is_empty() {
            ready!(Pin::new(&mut this.stream).poll_read(cx, buffer))?;
            let read = &buffer.filled()[before..];
            if read.is_empty() {
                return Poll::Ready(Ok(()));
            }
            let passes = match &mut this.rewriter {
                Rewriter::Http1(lines) => lines.pass(read),
                Rewriter::Http2(blocks) => blocks.pass(read),
            };
            if passes {
                return Poll::Ready(Ok(()));
            }
            match &mut this.rewriter {
                Rewriter::Http1(lines) => lines.rewrite(read, &mut this.ready),
                Rewriter::Http2(blocks) => blocks.rewrite(read, &mut this.ready),
            }
            buffer.set_filled(before);
        }
        this.copy_ready(buffer);
        Poll::Ready(Ok(()))
    }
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
    fn long_target_is_restored_only_from_the_random_header() {
        let mut request = http::Request::get("/").header(&*HEADER, "/a?b=c?d").body(()).unwrap();
        restore(&mut request).unwrap();
        assert!(request.headers().is_empty());
        assert_eq!(request.extensions().get::<LongTarget>().unwrap().parts(), ("/a", Some("b=c?d")));
        let mut forged = http::Request::get("/").header("long-target", "/b").body(()).unwrap();
        restore(&mut forged).unwrap();
        assert!(forged.extensions().get::<LongTarget>().is_none());
        for (name, value) in [(HEADER.clone(), String::new()), (http::header::COOKIE, "x".repeat(1_100_000))]
        {
            let mut large = http::Request::get("/").header(name, value).body(()).unwrap();
            assert!(restore(&mut large).is_err());
        }
    }
}

//! Request targets (path and query) that hyper can't hold. `http::Uri` is limited to 65,534 bytes and rejects
//! characters that Go's net/http accepts, while a label selector can name thousands of nodes.
//!
//! Such a target is escaped between TLS and hyper. If it is too long, a header with a name that only this process knows
//! carries it to [`restore`]. docs/decisions/request-targets.md has the reasons.

mod http1;
mod http2;

use super::in_flight::InFlightRequests;
use super::socket_memory::out_of_memory;
use http::{HeaderName, HeaderValue};
use pintle_config::Sources;
use pintle_flowcontrol::memory::ConnectionMemory;
use std::borrow::Cow;
use std::io;
use std::pin::Pin;
use std::sync::{Arc, LazyLock};
use std::task::{Context, Poll, ready};
use tokio::io::{AsyncRead, ReadBuf};

/// Maximum size of a request line and its headers, in bytes: kube-apiserver's MaxHeaderBytes.
pub(super) const HEAD_MAX: usize = 1024 * 1024;
/// Tolerance above [`HEAD_MAX`], in bytes: as in net/http, and enough for the header below.
pub(super) const HEAD_SLACK: usize = 4096;
/// Maximum length of a target in `http::Uri`, in bytes.
const URI_MAX: usize = 65_534;
/// Bytes of a decoded header besides its text.
const HEADER_BYTES: usize = 96;
/// Length of a target whose memory needs no estimate, in bytes.
const SHORT_TARGET: usize = 512;
/// Bytes of a parsed selector for each byte of a target, at most.
const SELECTOR_FACTOR: usize = 32;
/// Number of HTTP/2 header fields after which the reader waits until hyper has begun their requests. One byte can be
/// a field, and only requests that have begun are charged.
const FIELDS_AT_ONCE: usize = 4096;
/// Buffers are charged in steps of this many bytes.
const CHARGE_STEP: usize = 16 * 1024;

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

/// Estimates the memory of the target and the headers of a request, and of what is parsed from them, in bytes.
pub(super) fn head_memory<B>(request: &http::Request<B>) -> usize {
    let target = match request.headers().get(&*HEADER) {
        Some(long) => long.len(),
        None => request.uri().query().map_or(0, str::len),
    };

    let selectors = SELECTOR_FACTOR * target.saturating_sub(SHORT_TARGET);
    head_size(request) + HEADER_BYTES * request.headers().len() + selectors
}

fn head_size<B>(request: &http::Request<B>) -> usize {
    let target = request.uri().path_and_query().map_or(0, |target| target.as_str().len());
    // Each header adds a colon, a space and a line end.
    let headers: usize =
        request.headers().iter().map(|(name, value)| name.as_str().len() + value.len() + 4).sum();
    target + headers
}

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

/// Reader that rewrites request targets, so that `http::Uri` can hold them. It fails if the memory budget has no
/// room for incomplete headers.
#[derive(Debug)]
pub(super) struct TargetRewriter<S> {
    stream: S,
    rewriter: Rewriter,
    /// Rewritten bytes; the first `taken` of them are read.
    ready: Vec<u8>,
    taken: usize,
    requests: InFlightRequests,
    /// While hyper begins the requests that it has read: the number of requests at the last poll.
    paused_at: Option<usize>,
    memory: Arc<ConnectionMemory>,
    charged: usize,
}

#[derive(Debug)]
enum Rewriter {
    Http1(http1::RequestLines),
    Http2(http2::HeaderBlocks),
}

impl<S> TargetRewriter<S> {
    /// Wraps the stream of an HTTP/2 or HTTP/1.1 connection, before its first byte is read.
    pub(super) fn new(
        stream: S,
        h2: bool,
        requests: InFlightRequests,
        memory: Arc<ConnectionMemory>,
    ) -> TargetRewriter<S> {
        let rewriter = if h2 {
            Rewriter::Http2(http2::HeaderBlocks::new())
        } else {
            Rewriter::Http1(http1::RequestLines::new(requests.clone()))
        };
        TargetRewriter {
            stream,
            rewriter,
            ready: Vec::new(),
            taken: 0,
            requests,
            paused_at: None,
            memory,
            charged: 0,
        }
    }

    /// Charges the buffers for headers to the connection.
    fn charge(&mut self) -> io::Result<()> {
        let buffered = match &self.rewriter {
            Rewriter::Http1(lines) => lines.buffered(),
            Rewriter::Http2(blocks) => blocks.buffered(),
        };

        let bytes = buffered - buffered % CHARGE_STEP;
        if bytes != self.charged {
            self.memory.set_buffers(bytes).map_err(out_of_memory)?;
            self.charged = bytes;
        }
        Ok(())
    }

    /// Pending after [`FIELDS_AT_ONCE`] fields, for as long as requests begin: hyper begins one after each read that
    /// is pending.
    fn poll_pause(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        let Rewriter::Http2(blocks) = &mut self.rewriter else { return Poll::Ready(()) };
        if blocks.fields_read < FIELDS_AT_ONCE {
            return Poll::Ready(());
        }

        let begun = self.requests.begun();
        let has_progress = self.paused_at != Some(begun);
        if has_progress {
            self.paused_at = Some(begun);
            cx.waker().wake_by_ref();
            return Poll::Pending;
        }

        self.paused_at = None;
        blocks.fields_read = 0;
        Poll::Ready(())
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
        if this.ready.is_empty() {
            ready!(this.poll_pause(cx));
            if let Rewriter::Http2(blocks) = &mut this.rewriter {
                blocks.resume(&mut this.ready);
            }
        }

        let before = buffer.filled().len();
        while this.ready.is_empty() {
            this.charge()?;
            ready!(Pin::new(&mut this.stream).poll_read(cx, buffer))?;
            let read = &buffer.filled()[before..];
            if read.is_empty() {
                return Poll::Ready(Ok(()));
            }

            let passes = match &mut this.rewriter {
                Rewriter::Http1(lines) => {
                    lines.received(read.len());
                    lines.pass(read)
                }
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
    use futures_util::FutureExt;
    use pintle_flowcontrol::memory::MemoryBudget;
    use pintle_http2::{CONTINUATION, END_HEADERS, HEADERS, PAYLOAD_MAX, PREFACE, frame};
    use tokio::io::AsyncReadExt;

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

    /// Reader of a connection on which the client has sent `bytes`.
    fn reader<'a>(bytes: &'a [u8], h2: bool, budget: &Arc<MemoryBudget>) -> TargetRewriter<&'a [u8]> {
        let memory = Arc::clone(budget.connect().unwrap().memory());
        TargetRewriter::new(bytes, h2, InFlightRequests::new(), memory)
    }

    #[tokio::test]
    async fn incomplete_headers_count_against_the_budget() {
        let continued = frame(CONTINUATION, 0, 1, &[0; PAYLOAD_MAX]).repeat(64);
        let http2 = [PREFACE, &frame(HEADERS, 0, 1, &[]), &continued].concat();
        let http1 = [&b"GET / HTTP/1.1\r\nx: "[..], &vec![b'x'; HEAD_MAX]].concat();

        for (sent, h2) in [(http2, true), (http1, false)] {
            let budget = Arc::default();
            let mut reader = reader(&sent, h2, &budget);
            reader.read_to_end(&mut Vec::new()).await.unwrap();
            assert!(budget.used() > HEAD_MAX, "{}", budget.used());

            drop(reader);
            assert_eq!(budget.used(), 0);
        }
    }

    #[test]
    fn reader_waits_after_many_fields_while_requests_begin() {
        let sent = [PREFACE, &frame(HEADERS, END_HEADERS, 1, &[0x90; FIELDS_AT_ONCE])].concat();
        let mut reader = reader(&sent, true, &Arc::default());
        let requests = reader.requests.clone();
        let mut is_pending = || reader.read(&mut [0; 2 * FIELDS_AT_ONCE]).now_or_never().is_none();

        assert!(!is_pending());
        assert!(is_pending());
        drop(requests.begin(false, None));
        assert!(is_pending());
        assert!(!is_pending());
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

//! Requests of a connection, compared with hyper alone. The first byte of the input is the size of the pieces in
//! which the rest arrives. The connection uses HTTP/2 if the rest starts as its preface does.
#![no_main]

use http_body_util::BodyExt;
use hyper::body::{Body, Bytes};
use hyper::service::service_fn;
use hyper_util::rt::{TokioExecutor, TokioIo};
use hyper_util::server::conn::auto::Builder;
use libfuzzer_sys::fuzz_target;
use parking_lot::Mutex;
use pintle_config::Connections;
use pintle_sources::Sources;
use pintle_transport::{
    ClientConnection, Handler, Incoming, Response, ServeOptions, response, serve_connection,
};
use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt, DuplexStream};

/// Length of the HTTP/2 preface, in bytes.
const PREFACE_LENGTH: usize = 24;
const RST_STREAM: u8 = 3;
const GOAWAY: u8 = 7;

fuzz_target!(|bytes: &[u8]| {
    let Some((piece @ 1.., sent)) = bytes.split_first() else { return };
    let h2 = sent.starts_with(b"PRI");
    let (served, received) =
        requests(sent, *piece, async |stream, handler| own_server(stream, handler, h2).await);
    let of_hyper =
        |sent| requests(sent, *piece, async |stream, handler| hyper_alone(stream, handler, h2).await);

    // hyper alone cuts a target at `#`.
    let (accepted, _) = of_hyper(sent);
    let is_comparable = !(may_have_fragment(sent) || (h2 && has_error_or_reset(sent, &received)));
    if is_comparable {
        let mut later = served.iter();
        for request in accepted {
            // Go's server rejects a repeated TE, and hyper does not.
            if h2 && request.headers.get_all(http::header::TE).iter().count() > 1 {
                continue;
            }
            assert!(later.any(|served| *served == request), "{request:?} is not in {served:?}");
        }
    }

    // Over HTTP/1.1, hyper alone stops at the first invalid target. With letters in it, it finds all boundaries.
    if !h2 {
        let valid = with_letters(sent);
        let (expected, _) = of_hyper(&valid);
        for (served, expected) in served.iter().zip(&expected) {
            assert_eq!(served.headers.len(), expected.headers.len());
            assert_eq!(with_letters(&served.body), expected.body);
        }
        // hyper ignores `Connection: close` in a header that is not ASCII.
        assert!(served.len() <= expected.len() || !sent.is_ascii(), "{served:?}");
    }
});

/// Complete request, as a handler sees it.
#[derive(Debug, PartialEq)]
struct Request {
    method: http::Method,
    /// Percent-decoded.
    target: Vec<u8>,
    headers: http::HeaderMap,
    body: Bytes,
}

#[derive(Clone, Default)]
struct Recorder(Arc<Mutex<Vec<Request>>>);

impl Recorder {
    async fn record(self, request: http::Request<impl Body>) -> Response {
        let (mut head, body) = request.into_parts();
        // hyper alone does not join them.
        if head.version == http::Version::HTTP_2 {
            head.headers.remove(http::header::COOKIE);
        }

        let target = percent_encoding::percent_decode_str(&head.uri.to_string()).collect();
        if let Ok(body) = body.collect().await {
            self.0.lock().push(Request {
                method: head.method,
                target,
                headers: head.headers,
                body: body.to_bytes(),
            });
        }
        response::empty(404)
    }
}

impl Handler for Recorder {
    fn respond(
        &self,
        request: http::Request<Incoming>,
        _: ClientConnection,
    ) -> impl Future<Output = Response> + Send + 'static {
        self.clone().record(request)
    }
}

/// Returns the requests that `server` finds in `sent`, and the bytes that it sends.
fn requests(
    sent: &[u8],
    piece: u8,
    server: impl AsyncFnOnce(DuplexStream, Recorder),
) -> (Vec<Request>, Vec<u8>) {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_time().start_paused(true).build();
    let recorder = Recorder::default();
    let (mut client, stream) = tokio::io::duplex(1 << 20);

    let send = async move {
        for piece in sent.chunks(piece.into()) {
            if client.write_all(piece).await.is_err() {
                break;
            }
            // Paused time advances when the server has nothing more to do.
            tokio::time::sleep(Duration::from_millis(1)).await;
        }

        // The timeout is the usual end: the connection is still open.
        let mut received = Vec::new();
        let _ = tokio::time::timeout(Duration::from_millis(1), client.read_to_end(&mut received)).await;
        received
    };

    let (received, ()) =
        runtime.expect("a runtime").block_on(async { tokio::join!(send, server(stream, recorder.clone())) });
    let found = std::mem::take(&mut *recorder.0.lock());
    (found, received)
}

async fn own_server(stream: DuplexStream, recorder: Recorder, h2: bool) {
    let options = ServeOptions {
        cpu: pintle_flowcontrol::cpu::CpuScheduler::for_current_runtime(),
        connections: Connections::default(),
        sources: Sources,
        phases: Default::default(),
        memory: Arc::default(),
    };
    serve_connection(&options, recorder, stream, h2, ([127, 0, 0, 1], 1).into(), Arc::default()).await;
}

async fn hyper_alone(stream: DuplexStream, recorder: Recorder, h2: bool) {
    let builder = Builder::new(TokioExecutor::new());
    let mut builder = if h2 { builder.http2_only() } else { builder.http1_only() };
    builder.http1().max_headers(1024);

    let service = service_fn(|request| {
        let recorded = recorder.clone().record(request);
        async { Ok::<_, Infallible>(recorded.await) }
    });
    // Most inputs end with an error of the protocol.
    let _ = builder.serve_connection(TokioIo::new(stream), service).await;
}

/// Returns whether either side has ended a stream or the connection early. Servers differ in what they tolerate, and in
/// which requests still reach a handler then.
fn has_error_or_reset(sent: &[u8], received: &[u8]) -> bool {
    let mut kinds = frame_kinds(sent.get(PREFACE_LENGTH..).unwrap_or_default());
    kinds.extend(frame_kinds(received));
    kinds.contains(&RST_STREAM) || kinds.contains(&GOAWAY)
}

/// Returns the type of each HTTP/2 frame.
fn frame_kinds(mut bytes: &[u8]) -> Vec<u8> {
    let mut kinds = Vec::new();
    while let Some((head, rest)) = bytes.split_first_chunk::<9>() {
        let [a, b, c, kind, ..] = *head;
        kinds.push(kind);
        let length = u32::from_be_bytes([0, a, b, c]) as usize;
        bytes = rest.get(length..).unwrap_or_default();
    }
    kinds
}

/// Replaces the bytes that are escaped in a target.
fn with_letters(bytes: &[u8]) -> Vec<u8> {
    bytes.iter().map(|byte| if b"\"#<>`".contains(byte) || !byte.is_ascii() { b'Z' } else { *byte }).collect()
}

/// Returns whether the bytes contain `#`, or its Huffman code at any bit.
fn may_have_fragment(bytes: &[u8]) -> bool {
    let has_code = |bits: u32| (0..8).any(|shift| (bits >> shift) & 0xfff == 0xffa);
    bytes.contains(&b'#')
        || bytes.array_windows().any(|&[a, b, c]| has_code(u32::from_be_bytes([0, a, b, c])))
}

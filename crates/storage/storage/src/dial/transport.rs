//! Sends requests over one HTTP/2 connection. For each failed request it reports whether the other side may have seen
//! it.

use std::error::Error;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::task::{Context, Poll};

use http::{HeaderValue, Request, Response};
use hyper::body::Incoming;
use hyper::client::conn::http2::SendRequest;
use tonic::body::Body;
use tonic::codegen::Service;
use tracing::Instrument;

/// HTTP/2 connection. Clones share it.
#[derive(Clone)]
pub struct Transport {
    connection: SendRequest<Body>,
    token: Option<HeaderValue>,
    reads: Arc<AtomicU64>,
}

/// Why a request failed below gRPC.
#[derive(Debug, thiserror::Error)]
pub enum TransportError {
    /// The request was not sent, or the member did not process it. It had no effect.
    #[error("the request was not sent")]
    NotSent(#[source] hyper::Error),
    /// The connection failed after the request was sent.
    #[error("the connection to the etcd member failed")]
    Broken(#[source] hyper::Error),
    /// The stream that was to carry the request ended before the member started it. It had no effect.
    #[error("the request was not started")]
    NotStarted,
    /// The stream that carried the request ended before its response.
    #[error("the stream to the etcd member ended")]
    StreamEnded,
}

impl Transport {
    /// Uses an open connection, whose socket counts its `reads`.
    pub(super) fn new(connection: SendRequest<Body>, reads: Arc<AtomicU64>) -> Transport {
        Transport { connection, token: None, reads }
    }

    /// A number that rises whenever bytes arrive.
    pub(crate) fn reads(&self) -> u64 {
        self.reads.load(Ordering::Relaxed)
    }

    /// Sends the token of a login with each request.
    #[must_use]
    pub fn with_token(self, token: HeaderValue) -> Transport {
        Transport { token: Some(token), ..self }
    }

    /// Whether the connection is closed.
    pub fn is_closed(&self) -> bool {
        self.connection.is_closed()
    }
}

type ResponseFuture = Pin<Box<dyn Future<Output = Result<Response<Incoming>, TransportError>> + Send>>;

impl Service<Request<Body>> for Transport {
    type Response = Response<Incoming>;
    type Error = TransportError;
    type Future = ResponseFuture;

    /// Always ready: `call` fails if the connection is closed.
    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), TransportError>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, mut request: Request<Body>) -> ResponseFuture {
        let uri = request.uri().clone();
        let span = pintle_calls::grpc_span(uri.path(), request.headers_mut());
        if let Some(token) = &self.token {
            request.headers_mut().insert("token", token.clone());
        }

        let response = self.connection.try_send_request(request);
        let response = async move {
            response.await.map_err(|mut failed| {
                // hyper only returns a request that it has not begun to send.
                let is_returned = failed.take_message().is_some();
                let error = failed.into_error();
                if is_returned || was_not_sent(&error) {
                    TransportError::NotSent(error)
                } else {
                    TransportError::Broken(error)
                }
            })
        };
        Box::pin(response.instrument(span))
    }
}

/// Whether the member has not processed the request: it reset the stream with REFUSED_STREAM, or the stream is not among
/// those that it still processes after its GOAWAY (RFC 9113, section 8.7). `h2` reports a GOAWAY only for the latter.
fn was_not_sent(error: &hyper::Error) -> bool {
    let cause = error.source().and_then(|cause| cause.downcast_ref::<h2::Error>());
    cause.is_some_and(|cause| {
        let is_refused_stream = cause.is_reset() && cause.reason() == Some(h2::Reason::REFUSED_STREAM);
        cause.is_remote() && (is_refused_stream || cause.is_go_away())
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::dial::connect::http2_handshake;
    use pintle_testkit::late_frames;
    use tokio::io::{AsyncReadExt, AsyncWriteExt, DuplexStream, duplex};

    const SETTINGS: [u8; 9] = [0, 0, 0, 4, 0, 0, 0, 0, 0];

    /// Reads frames until a request arrives.
    async fn read_request(socket: &mut DuplexStream) {
        const HEADERS: u8 = 1;
        let mut preface = [0; 24];
        socket.read_exact(&mut preface).await.unwrap();

        loop {
            let mut head = [0; 9];
            socket.read_exact(&mut head).await.unwrap();
            let length = u32::from_be_bytes([0, head[0], head[1], head[2]]);
            socket.read_exact(&mut vec![0; length as usize]).await.unwrap();
            if head[3] == HEADERS {
                return;
            }
        }
    }

    /// GOAWAY without an error. Streams up to `last` are still processed.
    fn go_away(last: u32) -> Vec<u8> {
        let head = [0, 0, 8, 7, 0, 0, 0, 0, 0];
        [&head[..], &last.to_be_bytes(), &[0; 4]].concat()
    }

    /// RST_STREAM with REFUSED_STREAM.
    fn refused_stream(stream: u32) -> Vec<u8> {
        let head = [0, 0, 4, 3, 0];
        [&head[..], &stream.to_be_bytes(), &7_u32.to_be_bytes()].concat()
    }

    #[tokio::test]
    async fn late_frames_do_not_close_the_connection() {
        let (client, server) = duplex(4096);
        let (mut transport, driver) = http2_handshake(client).await.unwrap();
        let calls = async {
            for _ in 0..late_frames::REQUESTS {
                let request = Request::post("http://member/service/method").body(Body::empty()).unwrap();
                transport.call(request).await.unwrap();
            }
        };

        tokio::select! {
            () = calls => {}
            ended = late_frames::serve(server) => panic!("the connection has ended: {ended:?}"),
            ended = driver => panic!("the connection has ended: {ended:?}"),
        }
    }

    #[tokio::test]
    async fn unprocessed_requests_count_as_not_sent() {
        for (frame, not_sent) in
            [(go_away(0), true), (refused_stream(1), true), (go_away(1), false), (vec![], false)]
        {
            let (client, mut server) = duplex(4096);
            let (mut transport, driver) = http2_handshake(client).await.unwrap();
            let respond = async {
                server.write_all(&SETTINGS).await.unwrap();
                read_request(&mut server).await;
                server.write_all(&frame).await.unwrap();
                drop(server);
            };

            let request = Request::post("http://member/service/method").body(Body::empty()).unwrap();
            let (response, _, ()) = tokio::join!(transport.call(request), driver, respond);
            let error = response.expect_err("there is no response");
            assert_eq!(matches!(error, TransportError::NotSent(_)), not_sent, "{frame:?}: {error:?}");
        }
    }
}

//! Gzip compression of large responses. A body is compressed in pieces while it is sent, which limits memory
//! and does not block other requests.

use bytes::{Buf, Bytes};
use flate2::Compression;
use flate2::write::GzEncoder;
use http::{HeaderMap, HeaderValue, header};
use http_body::{Body as _, Frame};
use pintle_transport::{Body, BodyError, ProxiedResponse, Response};
use std::io::Write;
use std::pin::Pin;
use std::task::{Context, Poll, ready};

/// Size above which responses are compressed, in bytes. Upstream: APIResponseCompression
const LARGE: u64 = 128 * 1024;
/// Bytes that are compressed before other tasks can run: a fraction of a CPU slice.
const PIECE: usize = 32 * 1024;
/// The fastest level that builds its own Huffman codes, as Go's level 1 does. With the fixed codes of zlib-rs's
/// level 1, lists are a third larger.
pub(super) const LEVEL: Compression = Compression::new(2);

/// Compresses the response if it is known to be large and `request_headers` accept gzip.
pub(crate) fn compressed(request_headers: &HeaderMap, mut response: Response) -> Response {
    let is_proxied = response.extensions().get::<ProxiedResponse>().is_some();
    if is_proxied || response.body().size_hint().lower() <= LARGE {
        return response;
    }
    if !accepts_gzip(request_headers) || response.headers().contains_key(header::CONTENT_ENCODING) {
        return response;
    }

    set_gzip_headers(response.headers_mut());
    response.map(|body| Body::streamed(Gzip::new(body)))
}

/// Marks a response as compressed.
pub(crate) fn set_gzip_headers(headers: &mut HeaderMap) {
    headers.remove(header::CONTENT_LENGTH);
    headers.insert(header::CONTENT_ENCODING, HeaderValue::from_static("gzip"));
    headers.append(header::VARY, HeaderValue::from_static("Accept-Encoding"));
}

/// Whether the first `Accept-Encoding` header has a plain `gzip`. Weights are not supported, as in
/// kube-apiserver.
pub(crate) fn accepts_gzip(request_headers: &HeaderMap) -> bool {
    let accepted = request_headers.get(header::ACCEPT_ENCODING).and_then(|value| value.to_str().ok());
    accepted.is_some_and(|accepted| accepted.split(',').any(|coding| coding.trim() == "gzip"))
}

/// Response body that is compressed while it is sent.
struct Gzip {
    body: Body,
    /// Data of the body that is not compressed yet.
    pending: Bytes,
    /// `None` after the last compressed bytes.
    encoder: Option<GzEncoder<Vec<u8>>>,
}

impl Gzip {
    fn new(body: Body) -> Gzip {
        Gzip { body, pending: Bytes::new(), encoder: Some(GzEncoder::new(Vec::new(), LEVEL)) }
    }

    /// Compresses the next piece of pending data. Returns the output of the encoder, which may be empty.
    fn piece(&mut self) -> Bytes {
        let Some(encoder) = &mut self.encoder else { return Bytes::new() };
        let length = self.pending.len().min(PIECE);
        // Writing to a Vec can't fail.
        let _written = encoder.write_all(&self.pending[..length]);
        self.pending.advance(length);
        Bytes::from(std::mem::take(encoder.get_mut()))
    }
}

impl http_body::Body for Gzip {
    type Data = Bytes;
    type Error = BodyError;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, BodyError>>> {
        loop {
            while !self.pending.is_empty() {
                let piece = self.piece();
                if !piece.is_empty() {
                    return Poll::Ready(Some(Ok(Frame::data(piece))));
                }
            }

            match ready!(Pin::new(&mut self.body).poll_frame(cx)) {
                Some(Ok(frame)) => match frame.into_data() {
                    Ok(data) => self.pending = data,
                    Err(other) => return Poll::Ready(Some(Ok(other))),
                },
                Some(Err(broken)) => return Poll::Ready(Some(Err(broken))),
                None => {
                    let end = self.encoder.take().and_then(|encoder| encoder.finish().ok());
                    let end = end.filter(|end| !end.is_empty());
                    return Poll::Ready(end.map(|end| Ok(Frame::data(Bytes::from(end)))));
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use http_body_util::BodyExt;
    use pintle_transport::response::{bytes, whole};
    use std::io::Read;

    fn accept(encodings: &'static str) -> HeaderMap {
        HeaderMap::from_iter([(header::ACCEPT_ENCODING, HeaderValue::from_static(encodings))])
    }

    fn text(length: usize) -> Vec<u8> {
        (0..length).map(|at| b"some words that come again"[at * at % 26]).collect()
    }

    #[tokio::test]
    async fn digests_take_little_more_than_four_bits_for_each_digit() {
        let digest = |number: u64| format!("{:016x}", number.wrapping_mul(0x9e37_79b9_7f4a_7c15));
        let digests: String = (0..10_000).map(digest).collect();

        let response = compressed(&accept("gzip"), bytes(200, "text/plain", digests));
        let sent = response.into_body().collect().await.unwrap().to_bytes();
        assert!(sent.len() < 100_000, "{}", sent.len());
    }

    #[tokio::test]
    async fn large_response_is_compressed() {
        for length in [LARGE as usize + 1, 5_000_000] {
            let text = text(length);
            let response = compressed(&accept("deflate, gzip"), bytes(200, "application/json", text.clone()));
            assert_eq!(response.headers()["content-encoding"], "gzip");
            assert_eq!(response.headers()["vary"], "Accept-Encoding");

            let sent = response.into_body().collect().await.unwrap().to_bytes();
            assert!(sent.len() < length / 4);

            let mut read = Vec::new();
            flate2::read::GzDecoder::new(&sent[..]).read_to_end(&mut read).unwrap();
            assert!(read == text);
        }
    }

    #[tokio::test]
    async fn other_responses_are_not_compressed() {
        let large = || bytes(200, "application/json", text(LARGE as usize + 1));
        let small = || bytes(200, "application/json", text(LARGE as usize));
        let mut encoded = large();
        encoded.headers_mut().insert(header::CONTENT_ENCODING, HeaderValue::from_static("identity"));
        for (headers, response) in [
            (HeaderMap::new(), large()),
            (accept("deflate"), large()),
            (accept("gzip;q=1"), large()),
            (accept("gzip"), small()),
            (accept("gzip"), encoded),
            (accept("gzip"), http::Response::new(whole(Bytes::new()))),
        ] {
            let before = response.headers().clone();
            let length = response.body().size_hint().exact();

            let response = compressed(&headers, response);
            assert_eq!((response.headers(), response.body().size_hint().exact()), (&before, length));
        }
    }
}

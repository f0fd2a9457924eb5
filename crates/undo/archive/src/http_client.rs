//! Sends the requests of `object_store` through the HTTP client of `transport`. It follows no redirect.
//!
//! A file may take any time on a slow link, so only silence ends a request.

use crate::error::{Error, Result};
use crate::format::FILE_BYTES_MAX;
use crate::refusal::Refusal;
use bytes::{Bytes, BytesMut};
use futures_util::{StreamExt, stream};
use http::header::CONTENT_LENGTH;
use http_body::Frame;
use http_body_util::{BodyExt, StreamBody};
use object_store::ClientOptions;
use object_store::client::{
    HttpClient, HttpConnector, HttpError, HttpErrorKind, HttpRequest, HttpResponse, HttpService,
};
use pintle_tls::{ClientFiles, ClientTls, DefaultTrust};
use pintle_transport::{AllowedAddresses, Body, Dialer, HttpOptions, response};
use std::io::{self, ErrorKind};
use std::path::PathBuf;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Notify;
use tokio::time::timeout;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
/// Longest time in which no byte of a request or its response moves.
const SILENCE_TIMEOUT: Duration = Duration::from_secs(60);
/// Size of the pieces of an upload, in bytes.
const PIECE_BYTES: usize = 64 << 10;

type HttpResult<T> = std::result::Result<T, HttpError>;

#[derive(Clone, Debug)]
pub(crate) struct Client(Arc<pintle_transport::HttpClient>);

impl Client {
    /// It trusts the CAs of `AWS_CA_BUNDLE`, or else those of the system.
    pub(crate) fn new() -> Result<Client> {
        let ca = std::env::var_os("AWS_CA_BUNDLE")
            .filter(|path| !path.is_empty())
            .map(|path| PathBuf::from(path).into());
        let files = ClientFiles { ca, ..ClientFiles::default() };
        let tls = ClientTls::load(files, DefaultTrust::SystemRoots, "http/1.1");
        let tls = tls.map_err(|error| Error::Tls(error.to_string()))?;
        let dialer = Dialer::new(tls, CONNECT_TIMEOUT, AllowedAddresses::Anywhere);
        Ok(Client(Arc::new(pintle_transport::HttpClient::new(dialer, HttpOptions::default()))))
    }

    async fn exchange(&self, request: HttpRequest, progress: &Arc<Notify>) -> HttpResult<HttpResponse> {
        let (mut head, body) = request.into_parts();
        let method = head.method.clone();
        let body = body.collect().await?.to_bytes();
        if !body.is_empty() {
            // S3 rejects an upload in chunks.
            head.headers.insert(CONTENT_LENGTH, body.len().into());
        }

        // `Request` lets `object_store` repeat any request. That is safe, because files are only created once.
        let request = http::Request::from_parts(head, upload(body, Arc::clone(progress)));
        let response = self.0.send(request).await.map_err(|error| {
            match Refusal::of_connection(&error.to_string(), "check AWS_CA_BUNDLE and AWS_ENDPOINT_URL") {
                Some(refusal) => HttpError::new(HttpErrorKind::Unknown, refusal),
                None => HttpError::new(HttpErrorKind::Request, error),
            }
        })?;

        let (head, body) = response.into_parts();
        let body = download(body, progress).await?;
        if let Some(refusal) = Refusal::of_response(&method, head.status, &body) {
            return Err(HttpError::new(HttpErrorKind::Unknown, refusal));
        }

        let body = if head.status.is_success() { body } else { without_details(body) };
        Ok(HttpResponse::from_parts(head, body.into()))
    }
}

impl HttpConnector for Client {
    /// `object_store` forbids plain HTTP for STS in these options. `bucket` refuses that earlier, with a better error.
    fn connect(&self, _: &ClientOptions) -> object_store::Result<HttpClient> {
        Ok(HttpClient::new(self.clone()))
    }
}

#[async_trait::async_trait]
impl HttpService for Client {
    async fn call(&self, request: HttpRequest) -> HttpResult<HttpResponse> {
        let progress = Arc::default();
        until_silence(&progress, self.exchange(request, &progress)).await
    }
}

/// Runs an exchange for as long as it reports progress.
async fn until_silence<T>(progress: &Notify, exchange: impl Future<Output = HttpResult<T>>) -> HttpResult<T> {
    let silence = async { while timeout(SILENCE_TIMEOUT, progress.notified()).await.is_ok() {} };
    tokio::select! {
        outcome = exchange => outcome,
        () = silence => {
            let problem = format!("the server has been silent for {SILENCE_TIMEOUT:?}");
            Err(HttpError::new(HttpErrorKind::Timeout, io::Error::new(ErrorKind::TimedOut, problem)))
        }
    }
}

/// A body that reports progress each time that the connection takes a piece.
fn upload(content: Bytes, progress: Arc<Notify>) -> Body {
    if content.is_empty() {
        return response::whole(content);
    }

    let pieces = stream::iter((0..content.len()).step_by(PIECE_BYTES)).map(move |start| {
        progress.notify_one();
        Ok(Frame::data(content.slice(start..content.len().min(start + PIECE_BYTES))))
    });
    Body::streamed(StreamBody::new(pieces))
}

/// Reads a body, and reports progress for each piece.
async fn download(
    body: impl http_body::Body<Data = Bytes, Error: std::error::Error + Send + Sync + 'static>,
    progress: &Notify,
) -> HttpResult<Bytes> {
    let mut body = pin!(body);
    let mut content = BytesMut::new();
    loop {
        progress.notify_one();
        let Some(frame) = body.frame().await else { return Ok(content.freeze()) };
        let frame = frame.map_err(|error| HttpError::new(HttpErrorKind::Interrupted, error))?;

        content.extend_from_slice(&frame.into_data().unwrap_or_default());
        if content.len() > FILE_BYTES_MAX {
            let problem = format!("the response has more than {FILE_BYTES_MAX} bytes");
            return Err(HttpError::new(HttpErrorKind::Interrupted, io::Error::other(problem)));
        }
    }
}

/// Cuts an error of S3 off after its message. The rest may repeat the session token, and errors are logged.
fn without_details(mut body: Bytes) -> Bytes {
    const END: &[u8] = b"</Message>";

    if let Some(at) = body.windows(END.len()).position(|window| window == END) {
        body.truncate(at + END.len());
    }
    body
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::time::sleep;

    const PIECES: usize = 10;

    /// Sends and receives a file on a link that pauses before each piece.
    async fn round_trip(pause: Duration) -> HttpResult<usize> {
        let progress = Arc::new(Notify::new());
        let exchange = async {
            let mut sent = upload(vec![1; PIECES * PIECE_BYTES - 1].into(), Arc::clone(&progress));
            let mut pieces = Vec::new();
            while let Some(piece) = sent.frame().await {
                pieces.push(piece);
                sleep(pause).await;
            }

            let received = stream::iter(pieces).then(async |piece| {
                sleep(pause).await;
                piece
            });
            download(StreamBody::new(received), &progress).await
        };
        Ok(until_silence(&progress, exchange).await?.len())
    }

    #[tokio::test(start_paused = true)]
    async fn only_silence_ends_a_request() {
        assert_eq!(round_trip(SILENCE_TIMEOUT / 3).await.unwrap(), PIECES * PIECE_BYTES - 1);
        assert_eq!(round_trip(SILENCE_TIMEOUT * 2).await.unwrap_err().kind(), HttpErrorKind::Timeout);
    }

    #[test]
    fn error_does_not_repeat_the_session_token() {
        let reason = "<Error><Code>ExpiredToken</Code><Message>The provided token has expired.</Message>";
        let body = format!("{reason}<Token-0>secret</Token-0></Error>");

        assert_eq!(without_details(body.into()), reason);
        assert_eq!(without_details("Bad Gateway".into()), "Bad Gateway");
    }
}

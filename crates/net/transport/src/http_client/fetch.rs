//! Requests whose responses this server reads itself: redirects are followed, and bodies are decompressed and
//! bounded.
//!
//! Upstream: http.Client.Do

use super::{HttpClient, SendError, innermost_error, redirect};
use bytes::Bytes;
use flate2::read::MultiGzDecoder;
use http::header::{ACCEPT_ENCODING, CONTENT_ENCODING, CONTENT_TYPE};
use http::{HeaderMap, HeaderName, HeaderValue, Method, Request, Response};
use http_body_util::{BodyExt, LengthLimitError, Limited};
use hyper::body::Incoming;
use std::io::Read;

/// Maximum number of requests in a chain of redirects. Upstream: http.defaultCheckRedirect
const REDIRECTS_MAX: usize = 10;

/// Settings of [`HttpClient::fetch`].
#[derive(Clone, Copy, Debug)]
pub struct FetchOptions {
    /// Redirects that are followed.
    pub redirects: Redirects,
    /// Maximum size of the body, in bytes, also after decompression.
    pub body_max: usize,
    /// Whether the request asks for gzip.
    pub compression: bool,
}

/// Redirects that are followed. Any other is returned as the response.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Redirects {
    /// The first response is the result.
    None,
    /// Those to an https URL.
    Encrypted,
    /// Those to an http or https URL.
    All,
}

/// Why the body of a response was not read.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum UnreadableBody {
    /// It has more than this many bytes.
    #[error("the response has more than {0} bytes")]
    TooLarge(usize),
    /// It is cut off, or its compression is invalid.
    #[error("unexpected error when reading response body. Please retry. Original error: {0}")]
    Damaged(String),
}

impl HttpClient {
    /// Sends a request, follows redirects, and reads the last response.
    ///
    /// Credentials are the client certificate and the headers that are marked as sensitive. They are only sent
    /// to the scheme, host and port of the request.
    ///
    /// # Errors
    /// [`SendError`].
    pub async fn fetch(
        &self,
        mut request: Request<Bytes>,
        options: FetchOptions,
    ) -> Result<Response<Result<Bytes, UnreadableBody>>, SendError> {
        if options.compression {
            request.headers_mut().insert(ACCEPT_ENCODING, HeaderValue::from_static("gzip"));
        }

        let first_url = request.uri().clone();
        let mut anonymous: Option<HttpClient> = None;

        for _ in 0..REDIRECTS_MAX {
            let client = anonymous.as_ref().unwrap_or(self);
            let (head, body) = client.send_whole(&request).await?.into_parts();
            let Some(target) = redirect::target(request.uri(), &head, options.redirects)? else {
                let body = read(&head.headers, body, options.body_max).await;
                return Ok(Response::from_parts(head, body));
            };

            if !redirect::keeps_request(head.status) {
                *request.method_mut() = Method::GET;
                *request.body_mut() = Bytes::new();
                request.headers_mut().remove(CONTENT_TYPE);
            }
            if anonymous.is_none() && !redirect::is_same_server(&first_url, &target) {
                remove_credentials(request.headers_mut());
                anonymous = Some(HttpClient::new(self.dialer.for_redirects_from(&first_url), self.options));
            }

            *request.uri_mut() = target;
        }
        Err(SendError::TooManyRedirects(REDIRECTS_MAX))
    }
}

fn remove_credentials(headers: &mut HeaderMap) {
    let sensitive = headers.iter().filter(|(_, value)| value.is_sensitive());
    let names: Vec<HeaderName> = sensitive.map(|(name, _)| name.clone()).collect();
    for name in names {
        headers.remove(name);
    }
}

async fn read(headers: &HeaderMap, body: Incoming, body_max: usize) -> Result<Bytes, UnreadableBody> {
    let body = match Limited::new(body, body_max).collect().await {
        Ok(collected) => collected.to_bytes(),
        Err(error) if error.is::<LengthLimitError>() => return Err(UnreadableBody::TooLarge(body_max)),
        Err(error) => return Err(UnreadableBody::Damaged(innermost_error(&*error))),
    };

    let encoding = headers.get(CONTENT_ENCODING);
    let is_gzip = encoding.is_some_and(|encoding| encoding.as_bytes().eq_ignore_ascii_case(b"gzip"));
    if body.is_empty() || !is_gzip {
        return Ok(body);
    }

    let mut plain = Vec::new();
    let mut decoder = MultiGzDecoder::new(&body[..]).take(body_max as u64 + 1);
    decoder.read_to_end(&mut plain).map_err(|error| UnreadableBody::Damaged(error.to_string()))?;
    if plain.len() > body_max {
        return Err(UnreadableBody::TooLarge(body_max));
    }
    Ok(plain.into())
}

//! Downloads manifests. The user, password and query of a URL may be secret, and never reach a message.
//!
//! Upstream: resource.URLVisitor

use super::ManifestError;
use super::sources::SOURCE_BYTES_MAX;
use bytes::Bytes;
use http::header::USER_AGENT;
use http::{Request, StatusCode};
use indicatif::ProgressBar;
use pintle_transport::{
    ApiEndpoint, EndpointError, EndpointFlags, FetchOptions, HttpClient, HttpOptions, Redirects, SendError,
    UnreadableBody,
};
use std::time::Duration;
use tokio::runtime::Builder;
use tokio::time::{sleep, timeout};

const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
/// Timeout of one attempt, including the body.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(120);
const ATTEMPTS_MAX: usize = 3;
const RETRY_INTERVAL: Duration = Duration::from_secs(1);
const SPINNER_INTERVAL: Duration = Duration::from_millis(100);

/// Why a download has failed.
#[derive(Debug, thiserror::Error)]
pub enum DownloadError {
    #[error("the URL is invalid")]
    InvalidUrl,
    #[error("can't start the download: {0}")]
    Runtime(#[from] std::io::Error),
    #[error(transparent)]
    Endpoint(#[from] EndpointError),
    #[error("request failed: {0}")]
    Request(SendError),
    #[error("no complete response in {} s", REQUEST_TIMEOUT.as_secs())]
    Timeout,
    #[error("the server responded with {0}")]
    Status(StatusCode),
    #[error(transparent)]
    Body(#[from] UnreadableBody),
}

impl DownloadError {
    fn is_transient(&self) -> bool {
        match self {
            DownloadError::Request(_) => true,
            DownloadError::Status(code) => code.is_server_error(),
            _ => false,
        }
    }
}

/// Any scheme counts, so that the password in a URL that can't be downloaded is hidden, too.
pub(super) fn is_url(text: &str) -> bool {
    let Some((scheme, _)) = text.split_once("://") else { return false };
    scheme.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"+-.".contains(&byte))
}

/// Scheme, host and path of a URL.
pub(super) fn without_secrets(url: &str) -> String {
    let (server, target) = split(url);
    let (scheme, authority) = server.split_once("://").unwrap_or_default();
    let host = authority.rsplit('@').next().unwrap_or_default();
    // A password with `/`, `?` or `#` ends the authority early, and then stands in place of the port.
    if has_invalid_port(host) {
        return format!("{scheme}://...");
    }

    let path = target.split(['?', '#']).next().unwrap_or_default();
    format!("{scheme}://{host}{path}")
}

fn has_invalid_port(host: &str) -> bool {
    let after_ipv6_address = host.rsplit(']').next().unwrap_or_default();
    after_ipv6_address.split_once(':').is_some_and(|(_, port)| port.parse::<u16>().is_err())
}

/// Splits a URL after its authority.
fn split(url: &str) -> (&str, &str) {
    let authority_start = url.find("://").map_or(0, |at| at + "://".len());
    let authority_length = url[authority_start..].find(['/', '?', '#']);
    url.split_at(authority_length.map_or(url.len(), |length| authority_start + length))
}

/// Body of the response to a GET. It follows redirects, and uses the proxies of the environment.
pub(super) fn get(url: &str) -> Result<Bytes, ManifestError> {
    let name = without_secrets(url);
    let spinner = ProgressBar::new_spinner().with_message(format!("downloading {name}"));
    spinner.enable_steady_tick(SPINNER_INTERVAL);

    let runtime = Builder::new_current_thread().enable_all().build().map_err(DownloadError::from);
    let body = runtime.and_then(|runtime| runtime.block_on(get_with_retries(url)));

    spinner.finish_and_clear();
    body.map_err(|source| ManifestError::Download { url: name, source })
}

async fn get_with_retries(url: &str) -> Result<Bytes, DownloadError> {
    for _ in 1..ATTEMPTS_MAX {
        match get_once(url).await {
            Err(error) if error.is_transient() => sleep(RETRY_INTERVAL).await,
            result => return result,
        }
    }
    get_once(url).await
}

async fn get_once(url: &str) -> Result<Bytes, DownloadError> {
    let (server, target) = split(url);
    let flags = EndpointFlags { server: server.to_owned(), ..EndpointFlags::default() };
    let endpoint = ApiEndpoint::of_flags(&flags, CONNECT_TIMEOUT)?;

    let target = target.strip_prefix('/').unwrap_or(target).replace(' ', "%20");
    let request = Request::get(format!("/{target}")).header(USER_AGENT, "pintle").body(Bytes::new());
    let mut request = request.map_err(|_| DownloadError::InvalidUrl)?;
    let credentials = endpoint.credentials().await?;
    endpoint.prepare(&mut request, &credentials)?;

    let redirects = if endpoint.verifies_server() { Redirects::Encrypted } else { Redirects::All };
    let options = FetchOptions { redirects, body_max: SOURCE_BYTES_MAX, compression: true };
    let client = HttpClient::new(endpoint.dialer(), HttpOptions::default());
    let fetched = timeout(REQUEST_TIMEOUT, client.fetch(request, options)).await;
    let response = fetched.map_err(|_| DownloadError::Timeout)?.map_err(DownloadError::Request)?;

    if response.status() != StatusCode::OK {
        return Err(DownloadError::Status(response.status()));
    }
    Ok(response.into_body()?)
}

//! Requests of commands to an API server.

use bytes::Bytes;
use clap::Args;
use http::header::USER_AGENT;
use http::{HeaderValue, Request, Response, StatusCode};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use pintle_command::terminal::printable;
use pintle_meta::names;
use pintle_meta::value::parse;
use pintle_transport::{
    ApiEndpoint, EndpointError, FetchOptions, HttpClient, HttpOptions, KubeconfigChoice, Redirects,
};
use std::path::{Path, PathBuf};
use std::time::Duration;
use tokio::time::timeout;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
/// Longer than the default timeout of the server, whose error says more.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(90);

const AGENT: &str = concat!("pintle/", env!("CARGO_PKG_VERSION"));

/// The largest response is a page of history: 16 MiB of stored values as JSON.
const FETCH: FetchOptions =
    FetchOptions { redirects: Redirects::None, body_max: 128 << 20, compression: false };

/// Characters that are escaped in a segment of a path.
const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b':');

/// Flags that choose the API server and the credentials.
#[derive(Clone, Debug, Args)]
pub(crate) struct KubeconfigArgs {
    /// Path of the kubeconfig file; $KUBECONFIG or ~/.kube/config if not set
    #[arg(long, global = true, value_name = "FILE")]
    kubeconfig: Option<PathBuf>,
    /// Context of the kubeconfig to use
    #[arg(long, global = true, value_name = "NAME")]
    context: Option<String>,
    /// URL of the API server to use in place of that of the context
    #[arg(long, global = true, value_name = "URL")]
    server: Option<String>,
}

impl KubeconfigArgs {
    /// The flags that were given, each with its value. kubectl has the same ones.
    pub(crate) fn given(&self) -> impl Iterator<Item = (&'static str, String)> {
        let kubeconfig = self.kubeconfig.as_ref().map(|path| path.display().to_string());
        [("--kubeconfig", kubeconfig), ("--context", self.context.clone()), ("--server", self.server.clone())]
            .into_iter()
            .filter_map(|(flag, value)| Some((flag, value?)))
    }
}

/// Why a request has not succeeded. The texts come from the server.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ApiError {
    /// There are no credentials.
    #[error(transparent)]
    Endpoint(#[from] EndpointError),
    /// There is no complete response.
    #[error("request to {url} failed: {reason}")]
    Request { url: String, reason: String },
    /// The server has responded with an error.
    #[error("{message}")]
    Status { code: StatusCode, message: String },
}

impl ApiError {
    /// The message of a Status, fit for a terminal, or else the code.
    pub(crate) fn of_response(response: &Response<Bytes>) -> ApiError {
        let code = response.status();
        let status = parse(response.body()).ok();
        let message = status.as_ref().and_then(|status| status["message"].as_str());
        ApiError::Status { code, message: message.map_or_else(|| code.to_string(), printable) }
    }
}

/// Client of one API server. It follows no redirect.
#[derive(Debug)]
pub(crate) struct ApiClient {
    endpoint: ApiEndpoint,
    http: HttpClient,
}

impl ApiClient {
    pub(crate) fn new(args: &KubeconfigArgs) -> Result<ApiClient, EndpointError> {
        let choice = KubeconfigChoice { path: args.kubeconfig.clone(), context: args.context.clone() };
        let mut endpoint = ApiEndpoint::load(&choice, CONNECT_TIMEOUT)?;
        if let Some(url) = &args.server {
            endpoint = endpoint.with_server(url)?;
        }

        let http = HttpClient::new(endpoint.dialer(), HttpOptions::default());
        Ok(ApiClient { endpoint, http })
    }

    /// Client of the current context of one file.
    pub(crate) fn of_kubeconfig(path: &Path) -> Result<ApiClient, EndpointError> {
        ApiClient::new(&KubeconfigArgs { kubeconfig: Some(path.to_owned()), context: None, server: None })
    }

    /// Client of another server of the cluster, with the same credentials. Its certificate must verify, and
    /// have `certificate_name` if that is given.
    pub(crate) fn of_peer(
        &self,
        url: &str,
        certificate_name: Option<&str>,
    ) -> Result<ApiClient, EndpointError> {
        let endpoint = self.endpoint.with_server(url)?;
        if !endpoint.verifies_server() {
            let reason = "its certificate would not be verified; use https and a certificate-authority";
            return Err(EndpointError::Invalid(reason.to_owned()));
        }

        let mut dialer = endpoint.dialer();
        if let Some(name) = certificate_name {
            dialer = dialer.with_server_name(Some(name.to_owned()));
        }
        Ok(ApiClient { endpoint, http: HttpClient::new(dialer, HttpOptions::default()) })
    }

    /// URL of the server.
    pub(crate) fn url(&self) -> &str {
        self.endpoint.url()
    }

    /// Namespace of the context; `default` if it has none.
    pub(crate) fn namespace(&self) -> &str {
        self.endpoint.namespace().unwrap_or("default")
    }

    /// Gets the credentials before the first request needs them.
    pub(crate) async fn log_in(&self) -> Result<(), EndpointError> {
        self.endpoint.credentials().await.map(drop)
    }

    /// Sends a request that has only a path and a query. Any status is a success.
    pub(crate) async fn send(&self, mut request: Request<Bytes>) -> Result<Response<Bytes>, ApiError> {
        let credentials = self.endpoint.credentials().await?;
        self.endpoint.prepare(&mut request, &credentials)?;
        request.headers_mut().entry(USER_AGENT).or_insert(HeaderValue::from_static(AGENT));

        let fetched = timeout(REQUEST_TIMEOUT, self.http.fetch(request, FETCH)).await;
        let fetched = fetched.map_err(|_| self.failed("no response in time"))?;
        let (head, body) = fetched.map_err(|reason| self.failed(reason))?.into_parts();
        if head.status == StatusCode::UNAUTHORIZED {
            self.endpoint.rejected(&credentials).await;
        }

        Ok(Response::from_parts(head, body.map_err(|error| self.failed(error))?))
    }

    /// Sends a request, and returns the body of a response with status 200.
    pub(crate) async fn body(&self, request: http::request::Builder) -> Result<Bytes, ApiError> {
        let request = request.body(Bytes::new()).map_err(|error| self.failed(error))?;
        let response = self.send(request).await?;
        if response.status() != StatusCode::OK {
            return Err(ApiError::of_response(&response));
        }
        Ok(response.into_body())
    }

    /// [`body`](Self::body) of a GET.
    pub(crate) async fn get(&self, path: &str) -> Result<Bytes, ApiError> {
        self.body(Request::get(path)).await
    }

    /// Error of a request to this server.
    pub(crate) fn failed(&self, reason: impl std::fmt::Display) -> ApiError {
        ApiError::Request { url: self.url().to_owned(), reason: reason.to_string() }
    }
}

/// A name that can't be a part of a path.
#[derive(Debug, thiserror::Error)]
#[error("{segment:?} {reason}")]
pub(crate) struct InvalidSegment {
    segment: String,
    reason: String,
}

/// Escapes are not enough: the server decodes a path before it splits it, so a slash would lead to a subresource.
pub(crate) fn segment(text: &str) -> Result<String, InvalidSegment> {
    if let Some(reason) = names::path_segment_name(text).into_iter().next() {
        return Err(InvalidSegment { segment: text.to_owned(), reason });
    }
    Ok(utf8_percent_encode(text, ESCAPED).to_string())
}

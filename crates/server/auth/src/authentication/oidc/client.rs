//! HTTPS client for OpenID Connect providers, and their discovery documents (OpenID Connect Discovery, section 4).

use super::remote_keys::RemoteKeys;
use super::verifier::Verifier;
use crate::authentication::configuration::JwtIssuer;
use crate::authentication::jwt::Algorithm;
use bytes::Bytes;
use http::header::{ACCEPT, AUTHORIZATION, USER_AGENT};
use http::{HeaderValue, Request, StatusCode};
use pintle_config::Egress;
use pintle_meta::field::go_quote;
use pintle_meta::value::{ParseError, parse};
use pintle_tls::{ClientFiles, ClientTls, DefaultTrust, Pem, TlsError};
use pintle_transport::{AllowedAddresses, Dialer, FetchOptions, HttpClient, HttpOptions, Redirects};
use std::fmt::Display;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::timeout;

/// Time limit for a response, with all redirects.
const TIMEOUT: Duration = Duration::from_secs(30);
/// Others on the network could replace keys that are fetched without TLS.
const FETCH_OPTIONS: FetchOptions =
    FetchOptions { redirects: Redirects::Encrypted, body_max: 16 * 1024 * 1024, compression: true };
/// Maximum length of a server's text in an error, in characters.
const TEXT_MAX: usize = 256;

/// Client with the CA bundle of one issuer. Cheap to clone.
#[derive(Clone, Debug)]
pub(super) struct ProviderClient(Arc<HttpClient>);

/// Document that can't be fetched.
#[derive(Clone, Debug, thiserror::Error)]
pub(super) enum FetchError {
    #[error("Get {url:?}: {reason}")]
    NoResponse { url: String, reason: String },
    #[error("{status}: {text}")]
    Status { status: StatusCode, text: String },
}

impl ProviderClient {
    /// Client that trusts this CA bundle in PEM, or the system's certificates if it is "".
    pub(super) fn new(certificate_authority: &str, egress: Egress) -> Result<ProviderClient, TlsError> {
        let mut files = ClientFiles::default();
        if !certificate_authority.is_empty() {
            files.ca = Some(Pem::text("certificateAuthority", certificate_authority.as_bytes().to_vec()));
        }
        let tls = ClientTls::load(files, DefaultTrust::SystemRoots, "http/1.1")?;

        let dialer = Dialer::new(tls, TIMEOUT, AllowedAddresses::Anywhere).with_http2().with_egress(egress);
        let options = HttpOptions { large_headers: true, ..HttpOptions::default() };
        Ok(ProviderClient(Arc::new(HttpClient::new(dialer, options))))
    }

    /// Body of the document at `url`, whose server gets `access_token` as a bearer token.
    pub(super) async fn get(&self, url: &str, access_token: Option<&str>) -> Result<Bytes, FetchError> {
        let request = request(url, access_token).map_err(|error| no_response(url, error))?;
        let Ok(response) = timeout(TIMEOUT, self.0.fetch(request, FETCH_OPTIONS)).await else {
            return Err(no_response(url, "context deadline exceeded"));
        };

        let (head, body) = response.map_err(|error| no_response(url, error))?.into_parts();
        let body = body.map_err(|error| no_response(url, error))?;

        if !head.status.is_success() {
            let text = String::from_utf8_lossy(&body).trim().chars().take(TEXT_MAX).collect();
            return Err(FetchError::Status { status: head.status, text });
        }
        Ok(body)
    }
}

fn no_response(url: &str, reason: impl Display) -> FetchError {
    FetchError::NoResponse { url: url.to_owned(), reason: reason.to_string() }
}

fn request(url: &str, access_token: Option<&str>) -> Result<Request<Bytes>, http::Error> {
    let mut request =
        Request::get(url).header(ACCEPT, "application/json").header(USER_AGENT, "kube-apiserver");
    if let Some(token) = access_token {
        let mut value = HeaderValue::try_from(format!("Bearer {token}"))?;
        value.set_sensitive(true);
        request = request.header(AUTHORIZATION, value);
    }

    request.body(Bytes::new())
}

/// Path of the discovery document below the URL of an issuer.
const DOCUMENT_PATH: &str = "/.well-known/openid-configuration";

/// Provider, as its discovery document describes it.
#[derive(Debug)]
pub(super) struct Provider {
    issuer: String,
    /// URL of the JSON Web Key Set.
    keys_url: String,
}

/// Creates the verifiers of one entry of the configuration: for its issuer, and for the issuers of
/// distributed claims.
#[derive(Clone, Debug)]
pub(super) struct Verifiers {
    pub(super) client: ProviderClient,
    audiences: Vec<String>,
    algorithms: Vec<Algorithm>,
    issuer: String,
    /// Applies to `issuer` only.
    discovery_url: Option<String>,
}

/// Issuer without a valid discovery document.
#[derive(Debug, thiserror::Error)]
pub(super) enum DiscoveryError {
    #[error(transparent)]
    Fetch(#[from] FetchError),
    #[error("oidc: failed to decode provider discovery object: {0}")]
    Decode(#[from] ParseError),
    #[error(
        "oidc: issuer did not match the issuer returned by provider, expected {} got {}",
        go_quote(.expected),
        go_quote(.found)
    )]
    OtherIssuer { expected: String, found: String },
    #[error("provider did not return JWKS URL")]
    NoKeysUrl,
    /// Others on the network could replace the keys.
    #[error("the JWKS URL of the provider must be https")]
    InsecureKeysUrl,
}

impl Verifiers {
    pub(super) fn new(issuer: &JwtIssuer, client: ProviderClient) -> Verifiers {
        Verifiers {
            client,
            audiences: issuer.audiences.clone(),
            algorithms: issuer.algorithms.clone(),
            issuer: issuer.url.clone(),
            discovery_url: issuer.discovery_url.clone(),
        }
    }

    pub(super) fn verifier(&self, provider: Provider) -> Verifier {
        Verifier {
            issuer: provider.issuer,
            audiences: self.audiences.clone(),
            algorithms: self.algorithms.clone(),
            keys: RemoteKeys::new(self.client.clone(), provider.keys_url),
        }
    }

    fn discovery_url(&self, issuer: &str) -> String {
        match &self.discovery_url {
            Some(url) if issuer == self.issuer => url.clone(),
            _ => format!("{}{DOCUMENT_PATH}", issuer.strip_suffix('/').unwrap_or(issuer)),
        }
    }
}

impl Provider {
    /// Fetches the discovery document of an issuer.
    ///
    /// Upstream: oidc.NewProvider
    pub(super) async fn discover(verifiers: &Verifiers, issuer: &str) -> Result<Provider, DiscoveryError> {
        let body = verifiers.client.get(&verifiers.discovery_url(issuer), None).await?;
        let document = parse(&body)?;

        let found = document.text_at(&["issuer"]);
        if found != issuer {
            return Err(DiscoveryError::OtherIssuer { expected: issuer.to_owned(), found: found.to_owned() });
        }

        let keys_url = document.text_at(&["jwks_uri"]);
        if keys_url.is_empty() {
            return Err(DiscoveryError::NoKeysUrl);
        }
        if !keys_url.starts_with("https://") {
            return Err(DiscoveryError::InsecureKeysUrl);
        }

        Ok(Provider { issuer: issuer.to_owned(), keys_url: keys_url.to_owned() })
    }
}

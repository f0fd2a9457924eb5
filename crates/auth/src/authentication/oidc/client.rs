//! HTTPS client for OpenID Connect providers.

use bytes::Bytes;
use http::header::{ACCEPT, AUTHORIZATION, USER_AGENT};
use http::{HeaderValue, Request};
use pintle_config::Egress;
use pintle_tls::{ClientFiles, ClientTls, DefaultTrust, Pem};
use pintle_transport::{AllowedAddresses, Dialer, FetchOptions, HttpClient, HttpOptions, Redirects};
use std::sync::Arc;
use std::time::Duration;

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

impl ProviderClient {
    /// Client that trusts this CA bundle in PEM, or the system's certificates if it is "".
    pub(super) fn new(certificate_authority: &str, egress: Egress) -> Result<ProviderClient, String> {
        let ca = (!certificate_authority.is_empty())
            .then(|| Pem::text("certificateAuthority", certificate_authority.as_bytes().to_vec()));
        let files = ClientFiles { ca, ..ClientFiles::default() };
        let tls = ClientTls::load(files, DefaultTrust::SystemRoots, "http/1.1");
        let tls = tls.map_err(|error| format!("oidc: {error}"))?;

        let dialer = Dialer::new(tls, TIMEOUT, AllowedAddresses::Anywhere).with_http2().with_egress(egress);
        let options = HttpOptions { large_headers: true, ..HttpOptions::default() };
        Ok(ProviderClient(Arc::new(HttpClient::new(dialer, options))))
    }

    /// Body of the document at `url`, whose server gets `access_token` as a bearer token.
    pub(super) async fn get(&self, url: &str, access_token: Option<&str>) -> Result<Bytes, String> {
        let failed = |why: String| format!("Get {url:?}: {why}");
        let request = request(url, access_token).map_err(|error| failed(error.to_string()))?;
        let response = tokio::time::timeout(TIMEOUT, self.0.fetch(request, FETCH_OPTIONS)).await;
        let response = response.unwrap_or_else(|_late| Err("context deadline exceeded".to_owned()));

        let (head, body) = response.map_err(failed)?.into_parts();
        let body = body.map_err(|error| failed(error.to_string()))?;
        if head.status.is_success() {
            return Ok(body);
        }
        let text: String = String::from_utf8_lossy(&body).trim().chars().take(TEXT_MAX).collect();
        Err(format!("{}: {text}", head.status))
    }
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

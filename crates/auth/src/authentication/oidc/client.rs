//! HTTPS client for OpenID Connect providers.

use bytes::Bytes;
use http::header::{ACCEPT, AUTHORIZATION, LOCATION, USER_AGENT};
use http::uri::PathAndQuery;
use http::{HeaderValue, Request, Response, Uri};
use http_body_util::{BodyExt, Limited};
use pintle_tls::{ClientFiles, ClientTls, DefaultTrust, Pem};
use pintle_transport::response::whole;
use pintle_transport::{AllowedAddresses, Dialer, HttpClient, HttpOptions, innermost_error};
use std::sync::Arc;
use std::time::Duration;

/// Time limit for a response, with all redirects.
const TIMEOUT: Duration = Duration::from_secs(30);
/// Maximum size of a response, in bytes.
const RESPONSE_MAX: usize = 1024 * 1024;
/// Maximum number of redirects that are followed for one request.
const REDIRECTS_MAX: usize = 10;
/// Maximum length of a server's text in an error, in characters.
const TEXT_MAX: usize = 256;

/// Client with the CA bundle of one issuer. Cheap to clone.
#[derive(Clone, Debug)]
pub(super) struct ProviderClient(Arc<HttpClient>);

impl ProviderClient {
    /// Client that trusts this CA bundle in PEM, or the system's certificates if it is "".
    pub(super) fn new(certificate_authority: &str) -> Result<ProviderClient, String> {
        let ca = (!certificate_authority.is_empty())
            .then(|| Pem::text("certificateAuthority", certificate_authority.as_bytes().to_vec()));
        let files = ClientFiles { ca, ..ClientFiles::default() };
        let tls = ClientTls::load(files, DefaultTrust::SystemRoots, "http/1.1");
        let tls = tls.map_err(|error| format!("oidc: {error}"))?;
        let dialer = Dialer::new(tls, TIMEOUT, AllowedAddresses::Anywhere);
        Ok(ProviderClient(Arc::new(HttpClient::new(dialer, HttpOptions::default()))))
    }

    /// Body of the document at `url`, which gets `access_token` as a bearer token.
    pub(super) async fn get(&self, url: &str, access_token: Option<&str>) -> Result<Bytes, String> {
        let failed = |why: String| format!("Get {url:?}: {why}");
        let got = tokio::time::timeout(TIMEOUT, self.follow_redirects(url, access_token)).await;
        let (status, body) =
            got.map_err(|_late| failed("context deadline exceeded".to_owned()))?.map_err(failed)?;
        if status.is_success() {
            return Ok(body);
        }
        let text: String = String::from_utf8_lossy(&body).trim().chars().take(TEXT_MAX).collect();
        Err(format!("{status}: {text}"))
    }

    async fn follow_redirects(
        &self,
        url: &str,
        access_token: Option<&str>,
    ) -> Result<(http::StatusCode, Bytes), String> {
        let mut url: Uri = url.parse().map_err(|error| format!("{error}"))?;
        let mut authorization = access_token
            .map(|token| HeaderValue::try_from(format!("Bearer {token}")))
            .transpose()
            .map_err(|_| "the access token has control characters")?;
        for _ in 0..=REDIRECTS_MAX {
            let mut request = Request::new(whole(Bytes::new()));
            *request.uri_mut() = url.clone();
            request.headers_mut().insert(ACCEPT, HeaderValue::from_static("application/json"));
            request.headers_mut().insert(USER_AGENT, HeaderValue::from_static("kube-apiserver"));
            if let Some(value) = &mut authorization {
                value.set_sensitive(true);
                request.headers_mut().insert(AUTHORIZATION, value.clone());
            }
            let response = self.0.send(request).await?;
            let Some(next) = redirect(&url, &response) else {
                let (head, body) = response.into_parts();
                let body = Limited::new(body, RESPONSE_MAX).collect().await;
                return Ok((head.status, body.map_err(|error| innermost_error(&*error))?.to_bytes()));
            };
            // Another server must not get the access token.
            authorization = authorization.filter(|_| next.authority() == url.authority());
            url = next;
        }
        Err(format!("stopped after {REDIRECTS_MAX} redirects"))
    }
}

/// URL to which a response redirects: any https URL, or a path on the same server.
fn redirect<B>(from: &Uri, response: &Response<B>) -> Option<Uri> {
    if !matches!(response.status().as_u16(), 301 | 302 | 303 | 307 | 308) {
        return None;
    }
    target(from, response.headers().get(LOCATION)?.to_str().ok()?)
}

fn target(from: &Uri, location: &str) -> Option<Uri> {
    if location.starts_with('/') && !location.starts_with("//") {
        let mut parts = from.clone().into_parts();
        parts.path_and_query = Some(location.parse::<PathAndQuery>().ok()?);
        return Uri::from_parts(parts).ok();
    }
    location.parse::<Uri>().ok().filter(|url| url.scheme_str() == Some("https") && url.host().is_some())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn redirects_stay_encrypted() {
        let from = Uri::from_static("https://a:1/b?c");
        for (location, to) in [
            ("/d?e", Some("https://a:1/d?e")),
            ("https://f/g", Some("https://f/g")),
            ("http://f/g", None),
            ("//f/g", None),
            ("file:///g", None),
        ] {
            assert_eq!(target(&from, location).map(|url| url.to_string()).as_deref(), to, "{location}");
        }
    }
}

//! The `auth-provider` named `oidc`: an ID token, which a refresh token renews. Errors never quote a response.
//!
//! Upstream: oidc.oidcAuthProvider

use super::credentials::bearer;
use super::pem;
use crate::http_client::{
    AllowedAddresses, Dialer, FetchOptions, HttpClient, HttpOptions, Redirects, basic_authorization,
};
use base64::prelude::{BASE64_URL_SAFE_NO_PAD, Engine};
use bytes::Bytes;
use http::header::{AUTHORIZATION, CONTENT_TYPE};
use http::{HeaderValue, Request};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use pintle_config::Sources;
use pintle_meta::Value;
use pintle_meta::value::parse;
use pintle_tls::{ClientFiles, ClientTls, DefaultTrust, Pem};
use std::io::{self, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::time::Duration;
use tokio::sync::Mutex;
use tokio::time::timeout;

/// Seconds before its expiry at which a token is renewed. Upstream: oidc.expiryDelta
const EXPIRY_MARGIN: i64 = 10;
/// Timeout of a request to the identity provider.
const TIMEOUT: Duration = Duration::from_secs(30);
const FETCH: FetchOptions =
    FetchOptions { redirects: Redirects::None, body_max: 1 << 20, compression: false };
/// Characters that are escaped in a form.
const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');

/// Client of an identity provider, with its latest tokens.
pub(super) struct OidcProvider {
    issuer: String,
    client_id: String,
    client_secret: String,
    ca: Option<Pem>,
    kubeconfig: PathBuf,
    /// Held during a refresh, because a refresh token may be valid only once.
    tokens: Mutex<Tokens>,
}

struct Tokens {
    id: String,
    refresh: String,
}

impl OidcProvider {
    /// Provider with the settings `config` of the file `kubeconfig`.
    pub(super) fn new(config: &Value, kubeconfig: &Path) -> Result<OidcProvider, String> {
        let text = |name: &str| config.text_at(&[name]).to_owned();
        for name in ["idp-issuer-url", "client-id"] {
            if text(name).is_empty() {
                return Err(format!("auth-provider oidc needs {name}"));
            }
        }

        let field = "idp-certificate-authority";
        let directory = kubeconfig.parent().unwrap_or(Path::new(""));
        Ok(OidcProvider {
            issuer: text("idp-issuer-url"),
            client_id: text("client-id"),
            client_secret: text("client-secret"),
            ca: pem(directory, field, &text(field), &text("idp-certificate-authority-data"))?,
            kubeconfig: kubeconfig.to_owned(),
            tokens: Mutex::new(Tokens { id: text("id-token"), refresh: text("refresh-token") }),
        })
    }

    /// Returns the value of `Authorization`. Renews an ID token that has expired.
    pub(super) async fn authenticate(&self) -> Result<HeaderValue, String> {
        let mut tokens = self.tokens.lock().await;
        if expiry(&tokens.id).is_some_and(|expiry| expiry > Sources.unix_seconds() + EXPIRY_MARGIN) {
            return bearer(&tokens.id);
        }
        if tokens.refresh.is_empty() {
            return Err("there is no valid id-token, and no refresh-token; log in again".to_owned());
        }

        let response = self.refresh(&tokens.refresh).await?;
        let refresh = response.text_at(&["refresh_token"]);
        if !refresh.is_empty() && refresh != tokens.refresh {
            // The old one is no longer valid, so kubectl needs the new one.
            if let Err(error) = replace_in_file(&self.kubeconfig, &tokens.refresh, refresh) {
                tracing::warn!(%error, "saving the new refresh-token failed; you may have to log in again");
            }
            tokens.refresh = refresh.to_owned();
        }

        tokens.id = response.text_at(&["id_token"]).to_owned();
        if tokens.id.is_empty() {
            return Err("the identity provider returned no id_token".to_owned());
        }
        bearer(&tokens.id)
    }

    /// Returns the response of the token endpoint.
    async fn refresh(&self, refresh_token: &str) -> Result<Value, String> {
        let files = ClientFiles { ca: self.ca.clone(), ..ClientFiles::default() };
        let tls = ClientTls::load(files, DefaultTrust::SystemRoots, "http/1.1");
        let dialer =
            Dialer::new(tls.map_err(|error| error.to_string())?, TIMEOUT, AllowedAddresses::Anywhere);
        let client = HttpClient::new(dialer, HttpOptions::default());

        let url = format!("{}/.well-known/openid-configuration", self.issuer.trim_end_matches('/'));
        let discovery = fetch(&client, Request::get(url), String::new()).await?;
        let post = || {
            let request = Request::post(discovery.text_at(&["token_endpoint"]));
            request.header(CONTENT_TYPE, "application/x-www-form-urlencoded")
        };

        // Providers expect the client's credentials either in a header or in the form (RFC 6749, 2.3.1).
        let id = escape(&self.client_id);
        let secret = escape(&self.client_secret);
        let mut form = format!("grant_type=refresh_token&refresh_token={}", escape(refresh_token));
        let with_header = post().header(AUTHORIZATION, basic_authorization(&id, &secret));
        if let Ok(response) = fetch(&client, with_header, form.clone()).await {
            return Ok(response);
        }

        form.push_str(&format!("&client_id={id}"));
        if !secret.is_empty() {
            form.push_str(&format!("&client_secret={secret}"));
        }
        fetch(&client, post(), form).await
    }
}

async fn fetch(client: &HttpClient, request: http::request::Builder, body: String) -> Result<Value, String> {
    let request = request.body(Bytes::from(body)).map_err(|_| "a URL of the identity provider is invalid")?;
    let response = timeout(TIMEOUT, client.fetch(request, FETCH)).await;
    let response = response.map_err(|_late| "the identity provider does not respond")??;
    if !response.status().is_success() {
        return Err(format!("the identity provider responded with {}; log in again", response.status()));
    }

    let body = response.into_body().map_err(|error| error.to_string())?;
    parse(&body).map_err(|_| "the response of the identity provider is not JSON".to_owned())
}

fn escape(text: &str) -> String {
    utf8_percent_encode(text, ESCAPED).to_string()
}

/// The claim `exp` of a JWT, in seconds since 1970.
fn expiry(token: &str) -> Option<i64> {
    let claims = BASE64_URL_SAFE_NO_PAD.decode(token.split('.').nth(1)?).ok()?;
    parse(&claims).ok()?["exp"].as_int()
}

/// Replaces a token in a YAML file atomically, and keeps all other bytes.
fn replace_in_file(path: &Path, old: &str, new: &str) -> io::Result<()> {
    let path = path.canonicalize()?;
    let text = std::fs::read_to_string(&path)?;
    let needs_no_quotes = new.chars().all(|c| c.is_ascii_alphanumeric() || "-._~+/=".contains(c));
    if text.matches(old).count() != 1 || !needs_no_quotes {
        return Err(io::Error::other("the token can't be replaced in the text of the kubeconfig"));
    }

    let temporary = path.with_extension(format!("{}.tmp", std::process::id()));
    let mut file = std::fs::File::options().write(true).create_new(true).mode(0o600).open(&temporary)?;
    file.write_all(text.replace(old, new).as_bytes())?;
    file.sync_all()?;
    std::fs::rename(temporary, path)
}

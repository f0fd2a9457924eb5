//! The `auth-provider` named `oidc`: an ID token, which a refresh token renews. Errors never quote a response.
//!
//! Upstream: oidc.oidcAuthProvider

use super::credentials::bearer;
use super::error::{ControlCharacters, SettingError};
use super::pem;
use super::saved_tokens::{SavedTokens, Tokens};
use crate::http_client::{
    AllowedAddresses, Dialer, FetchOptions, HttpClient, HttpOptions, Redirects, SendError, UnreadableBody,
    basic_authorization,
};
use base64::prelude::{BASE64_URL_SAFE_NO_PAD, Engine};
use bytes::Bytes;
use http::header::{AUTHORIZATION, CONTENT_TYPE};
use http::{HeaderValue, Request, StatusCode};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use pintle_meta::Value;
use pintle_meta::value::parse;
use pintle_sources::Sources;
use pintle_tls::{ClientFiles, ClientTls, DefaultTrust, Pem, TlsError};
use std::path::Path;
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
    saved: SavedTokens,
    /// Held during a refresh, because a refresh token may be valid only once.
    state: Mutex<State>,
}

struct State {
    current: Tokens,
    /// Those that the file had last. They are older if it can't be written.
    in_file: Tokens,
}

/// Why there is no valid ID token.
#[derive(Debug, thiserror::Error)]
pub(crate) enum OidcError {
    #[error("there is no valid id-token, and no refresh-token; log in again")]
    NoRefreshToken,
    #[error(transparent)]
    Tls(#[from] TlsError),
    #[error("a URL of the identity provider is invalid")]
    InvalidUrl,
    #[error("{0}")]
    Unreachable(SendError),
    #[error("the identity provider does not respond")]
    TimedOut,
    #[error("the identity provider responded with {0}; log in again")]
    Rejected(StatusCode),
    #[error(transparent)]
    UnreadableBody(#[from] UnreadableBody),
    #[error("the response of the identity provider is not JSON")]
    NotJson,
    #[error("the identity provider returned no id_token")]
    NoIdToken,
    #[error(transparent)]
    InvalidToken(#[from] ControlCharacters),
}

impl OidcProvider {
    /// Provider with the settings `config` of `user` in the file `kubeconfig`.
    pub(super) fn new(config: &Value, kubeconfig: &Path, user: &str) -> Result<OidcProvider, SettingError> {
        let text = |name: &str| config.text_at(&[name]).to_owned();
        for name in ["idp-issuer-url", "client-id"] {
            if text(name).is_empty() {
                return Err(SettingError::OidcWithout(name));
            }
        }

        let field = "idp-certificate-authority";
        let directory = kubeconfig.parent().unwrap_or(Path::new(""));
        Ok(OidcProvider {
            issuer: text("idp-issuer-url"),
            client_id: text("client-id"),
            client_secret: text("client-secret"),
            ca: pem(directory, field, &text(field), &text("idp-certificate-authority-data"))?,
            saved: SavedTokens { kubeconfig: kubeconfig.to_owned(), user: user.to_owned() },
            state: Mutex::new(State { current: Tokens::of(config), in_file: Tokens::of(config) }),
        })
    }

    /// Returns the value of `Authorization`. Renews an ID token that has expired.
    pub(super) async fn authenticate(&self) -> Result<HeaderValue, OidcError> {
        let mut state = self.state.lock().await;
        if !is_valid(&state.current.id) {
            self.renew(&mut state).await?;
        }
        Ok(bearer(&state.current.id)?)
    }

    async fn renew(&self, state: &mut State) -> Result<(), OidcError> {
        let _lock = self.saved.lock().await;
        self.adopt_saved_tokens(state);
        if is_valid(&state.current.id) {
            return Ok(());
        }
        if state.current.refresh.is_empty() {
            return Err(OidcError::NoRefreshToken);
        }

        let response = self.refresh(&state.current.refresh).await?;
        state.current.id = response.text_at(&["id_token"]).to_owned();

        let refresh = response.text_at(&["refresh_token"]);
        if !refresh.is_empty() && refresh != state.current.refresh {
            state.current.refresh = refresh.to_owned();

            // The old one is no longer valid, so kubectl needs the new one.
            match self.saved.replace(&state.in_file, &state.current) {
                Ok(()) => state.in_file = state.current.clone(),
                Err(error) => {
                    tracing::warn!(%error, "saving the new refresh-token failed; you may have to log in again");
                }
            }
        }

        if state.current.id.is_empty() {
            return Err(OidcError::NoIdToken);
        }
        Ok(())
    }

    /// Another process, such as kubectl, may have used the refresh token up, and saved the next one.
    fn adopt_saved_tokens(&self, state: &mut State) {
        let Some(config) = self.saved.config() else { return };
        let is_same_client = config.text_at(&["idp-issuer-url"]) == self.issuer
            && config.text_at(&["client-id"]) == self.client_id;
        if !is_same_client {
            return;
        }

        let saved = Tokens::of(&config);
        if saved.refresh != state.in_file.refresh {
            state.current = saved.clone();
        }
        state.in_file = saved;
    }

    /// Returns the response of the token endpoint.
    async fn refresh(&self, refresh_token: &str) -> Result<Value, OidcError> {
        let files = ClientFiles { ca: self.ca.clone(), ..ClientFiles::default() };
        let tls = ClientTls::load(files, DefaultTrust::SystemRoots, "http/1.1")?;
        let dialer = Dialer::new(tls, TIMEOUT, AllowedAddresses::Anywhere);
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

async fn fetch(
    client: &HttpClient,
    request: http::request::Builder,
    body: String,
) -> Result<Value, OidcError> {
    let request = request.body(Bytes::from(body)).map_err(|_| OidcError::InvalidUrl)?;

    let fetched = timeout(TIMEOUT, client.fetch(request, FETCH)).await.map_err(|_| OidcError::TimedOut)?;
    let response = fetched.map_err(OidcError::Unreachable)?;
    if !response.status().is_success() {
        return Err(OidcError::Rejected(response.status()));
    }

    let body = response.into_body()?;
    parse(&body).map_err(|_| OidcError::NotJson)
}

fn escape(text: &str) -> String {
    utf8_percent_encode(text, ESCAPED).to_string()
}

fn is_valid(id_token: &str) -> bool {
    expiry(id_token).is_some_and(|expiry| expiry > Sources.unix_seconds() + EXPIRY_MARGIN)
}

/// The claim `exp` of a JWT, in seconds since 1970.
fn expiry(token: &str) -> Option<i64> {
    let payload = token.split('.').nth(1)?;
    let json = BASE64_URL_SAFE_NO_PAD.decode(payload).ok()?;
    let claims = parse(&json).ok()?;
    claims["exp"].as_int()
}

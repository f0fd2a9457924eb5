//! Headers with which the user of a kubeconfig file authenticates. All their values are marked as sensitive, so
//! that they follow no redirect to another server.
//!
//! Upstream: transport.HTTPWrappersForConfig

use super::error::{ControlCharacters, SettingError};
use super::exec::{ExecError, ExecPlugin};
use super::file::User;
use super::oidc::{OidcError, OidcProvider};
use super::token_file::{TokenFile, TokenFileError};
use crate::http_client::{SendError, basic_authorization};
use http::header::AUTHORIZATION;
use http::{HeaderMap, HeaderName, HeaderValue};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use pintle_meta::Value;
use pintle_tls::ClientTls;
use std::fmt;
use std::path::Path;
use std::sync::Arc;

/// Characters that are escaped in the name of a header.
const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_');

/// Credentials of a user, except for a client certificate in the file.
#[derive(Debug, Default)]
pub(crate) struct Credentials {
    pub(super) authorization: Authorization,
    impersonation: HeaderMap,
}

/// Source of the `Authorization` header.
#[derive(Default)]
pub(super) enum Authorization {
    #[default]
    None,
    Fixed(HeaderValue),
    TokenFile(Arc<TokenFile>),
    Exec(Box<ExecPlugin>),
    Oidc(Box<OidcProvider>),
}

/// Why a request has no credentials. It contains no secret.
#[derive(Debug, thiserror::Error)]
pub(crate) enum CredentialError {
    /// Clients see this error, so it lacks the path: that may be a token in the wrong field.
    #[error("tokenFile of the kubeconfig: {0}")]
    TokenFile(#[from] TokenFileError),
    #[error("getting credentials: {0}")]
    Exec(#[from] ExecError),
    #[error("auth-provider oidc: {0}")]
    Oidc(#[from] OidcError),
}

/// A lost connection to the identity provider is retried like one to the server.
impl From<CredentialError> for SendError {
    fn from(error: CredentialError) -> SendError {
        let text = error.to_string();
        match error {
            CredentialError::Oidc(OidcError::Unreachable(SendError::ConnectionLost(_))) => {
                SendError::ConnectionLost(text)
            }
            _ => SendError::Other(text),
        }
    }
}

impl Credentials {
    /// Credentials of a user in a file in `directory`. `cluster` describes the server to a plugin.
    pub(super) fn of(user: &User, directory: &Path, cluster: Value) -> Result<Credentials, SettingError> {
        if user.auth_provider.is_some() {
            return Err(SettingError::AuthProviderInServer);
        }
        let token = if user.token.is_empty() { None } else { Some(bearer(&user.token)?) };

        let authorization = if !user.token_file.is_empty() {
            Authorization::TokenFile(TokenFile::new(directory.join(&user.token_file), token))
        } else if let Some(token) = token {
            Authorization::Fixed(token)
        } else if !user.username.is_empty() {
            Authorization::Fixed(basic_authorization(&user.username, &user.password))
        } else if let Some(exec) = &user.exec
            && !user.has_certificate()
        {
            Authorization::Exec(Box::new(ExecPlugin::new(exec, directory, cluster)?))
        } else {
            Authorization::None
        };
        Ok(Credentials { authorization, impersonation: impersonation(user)? })
    }

    /// Headers for the next request. A plugin may also set the client certificate of `tls`.
    ///
    /// # Errors
    /// If the token file has never been readable, or the plugin fails.
    pub(crate) async fn headers(&self, tls: &ClientTls) -> Result<HeaderMap, CredentialError> {
        let authorization = match &self.authorization {
            Authorization::None => None,
            Authorization::Fixed(value) => Some(value.clone()),
            Authorization::TokenFile(file) => Some(file.authorization().await?),
            Authorization::Exec(plugin) => plugin.authenticate(tls).await?,
            Authorization::Oidc(provider) => Some(provider.authenticate().await?),
        };

        let mut headers = self.impersonation.clone();
        if let Some(value) = authorization {
            headers.insert(AUTHORIZATION, value);
        }
        Ok(headers)
    }

    /// Takes note that the server has responded with 401 to this value of `Authorization`.
    pub(crate) async fn rejected(&self, sent: Option<&HeaderValue>) {
        if let Authorization::Exec(plugin) = &self.authorization {
            plugin.forget(sent).await;
        }
    }
}

/// Prints no secrets.
impl fmt::Debug for Authorization {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Authorization::None => "None",
            Authorization::Fixed(_) => "Fixed",
            Authorization::TokenFile(_) => "TokenFile",
            Authorization::Exec(_) => "Exec",
            Authorization::Oidc(_) => "Oidc",
        })
    }
}

/// Value of `Authorization` for a token.
pub(super) fn bearer(token: &str) -> Result<HeaderValue, ControlCharacters> {
    sensitive(&format!("Bearer {token}"))
}

fn sensitive(text: &str) -> Result<HeaderValue, ControlCharacters> {
    let mut value = HeaderValue::from_str(text).map_err(|_| ControlCharacters)?;
    value.set_sensitive(true);
    Ok(value)
}

/// Upstream: transport.impersonatingRoundTripper.RoundTrip
fn impersonation(user: &User) -> Result<HeaderMap, SettingError> {
    let mut fields = Vec::new();
    if !user.as_uid.is_empty() {
        fields.push(("impersonate-uid".to_owned(), &user.as_uid));
    }
    fields.extend(user.as_groups.iter().map(|group| ("impersonate-group".to_owned(), group)));
    for (key, values) in &user.as_user_extra {
        let name = format!("impersonate-extra-{}", utf8_percent_encode(key, ESCAPED));
        fields.extend(values.iter().map(|value| (name.clone(), value)));
    }

    if !user.as_user.is_empty() {
        fields.push(("impersonate-user".to_owned(), &user.as_user));
    } else if !fields.is_empty() {
        return Err(SettingError::ImpersonationWithoutUser);
    }

    let mut headers = HeaderMap::new();
    for (name, value) in fields {
        let name = HeaderName::try_from(name).map_err(SettingError::ExtraKey)?;
        headers.try_append(name, sensitive(value)?).map_err(SettingError::TooManyImpersonationHeaders)?;
    }
    Ok(headers)
}

//! Creates the authenticators of the settings.

use super::StartError;
use super::service_accounts::ServiceAccounts;
use pintle_auth::{
    Anonymous, AudienceAgnostic, Authentication, AuthenticationConfigError, AuthenticationFile, FrontProxy,
    IssuerError, JwtAuthenticators, JwtIssuer, TokenAuthenticator, TokenFile, TokenWebhook, Tokens,
};
use pintle_config::{AuthenticationConfig, EgressSelector, FrontProxyConfig, OidcConfig};
use pintle_identity::{API_SERVER_USER, MASTERS, User};
use pintle_sources::Sources;
use pintle_tls::ServerTls;
use pintle_watchcache::Caches;
use std::path::PathBuf;

/// OpenID Connect issuer that can't be used.
#[derive(Debug, thiserror::Error)]
pub enum OidcError {
    /// The file with its CA bundle can't be read.
    #[error("--oidc-ca-file {}: {}", .0.display(), .1)]
    CaFile(PathBuf, std::io::Error),
    /// The `--oidc-*` flags are invalid.
    #[error(transparent)]
    Flags(#[from] AuthenticationConfigError),
    /// There is no way to connect to it.
    #[error(transparent)]
    Issuer(#[from] IssuerError),
}

/// Authenticators of the settings, and what changes with `--authentication-config`.
pub(super) struct Authenticators {
    pub(super) authentication: Authentication,
    pub(super) issuers: JwtAuthenticators,
    pub(super) file: Option<AuthenticationFile>,
    /// Random token with which this server calls itself.
    pub(super) loopback_token: String,
}

/// Creates the authenticators, in the order of kube-apiserver.
///
/// Upstream: authenticator.Config.New
///
/// # Errors
/// [`StartError`] for an invalid file.
pub(super) fn authentication(
    config: &AuthenticationConfig,
    egress: &EgressSelector,
    tls: ServerTls,
    service_accounts: ServiceAccounts,
    caches: &Caches,
) -> Result<Authenticators, StartError> {
    check_front_proxy(&config.front_proxy, &tls)?;

    let audiences = config.audiences();
    let loopback_token = Sources.uuid();
    let loopback = AudienceAgnostic::new(TokenFile::of(&loopback_token, loopback_user()), audiences.to_vec());
    let mut authenticators: Vec<Box<dyn TokenAuthenticator>> = vec![Box::new(loopback)];
    if let Some(file) = &config.token_file {
        authenticators.push(Box::new(AudienceAgnostic::new(TokenFile::load(file)?, audiences.to_vec())));
    }
    authenticators.extend(service_accounts.authenticators);

    let own_issuers = &config.service_accounts.issuers;
    let file = config.config_file.as_deref().map(|path| AuthenticationFile::load(path, own_issuers));
    let file = file.transpose()?;
    let issuers = match (&file, &config.oidc) {
        (Some(file), _) => file.configuration().issuers.clone(),
        (None, Some(oidc)) => vec![issuer_of_flags(oidc, own_issuers)?],
        (None, None) => Vec::new(),
    };

    // After service accounts: an unknown token may cause a request to its issuer.
    let issuers = JwtAuthenticators::new(issuers, egress.clone(), Sources).map_err(OidcError::Issuer)?;
    authenticators.push(Box::new(AudienceAgnostic::new(issuers.clone(), audiences.to_vec())));

    if let Some(webhook) = &config.webhook {
        let webhook = TokenWebhook::new(webhook, audiences, egress, Sources, caches)
            .map_err(StartError::TokenWebhook)?;
        authenticators.push(Box::new(webhook));
    }

    let authentication = Authentication {
        front_proxy: FrontProxy::new(&config.front_proxy),
        tls: Some(tls),
        tokens: Tokens::new(authenticators, audiences.to_vec(), caches),
        anonymous: anonymous(config, file.as_ref())?,
        token_issuer: service_accounts.token_issuer,
        issuer_discovery: service_accounts.issuer_discovery,
        legacy_token_uses: service_accounts.legacy_token_uses,
    };
    Ok(Authenticators { authentication, issuers, file, loopback_token })
}

/// The file and `--anonymous-auth` must not both decide.
fn anonymous(
    config: &AuthenticationConfig,
    file: Option<&AuthenticationFile>,
) -> Result<Anonymous, StartError> {
    match file.and_then(|file| file.configuration().anonymous.clone()) {
        Some(_) if config.anonymous_is_set => Err(StartError::AnonymousFlag),
        Some(anonymous) => Ok(anonymous),
        None if config.anonymous => Ok(Anonymous::Enabled),
        None => Ok(Anonymous::Disabled),
    }
}

/// Upstream: server.AuthorizeClientBearerToken
fn loopback_user() -> User {
    let groups = vec![MASTERS.to_owned()];
    User {
        name: API_SERVER_USER.to_owned(),
        uid: Sources.uuid(),
        groups,
        extra: Vec::new(),
        impersonator: None,
    }
}

fn issuer_of_flags(config: &OidcConfig, own_issuers: &[String]) -> Result<JwtIssuer, OidcError> {
    let mut certificates = String::new();
    if let Some(path) = &config.ca_file {
        let bytes = pintle_input::file::read_text_or_bytes(path)
            .map_err(|error| OidcError::CaFile(path.clone(), error))?;
        // Comments between the blocks may have any encoding.
        certificates = String::from_utf8_lossy(&bytes).into_owned();
    }

    Ok(JwtIssuer::from_flags(config, &certificates, own_issuers)?)
}

/// With a shared CA and any allowed name, every client with a certificate could name another user in headers.
///
/// Upstream: options.BuiltInAuthenticationOptions.Validate
fn check_front_proxy(config: &FrontProxyConfig, tls: &ServerTls) -> Result<(), StartError> {
    let Some(clients) = tls.authorities() else { return Ok(()) };
    let Some(proxies) = tls.proxy_authorities() else { return Ok(()) };

    if clients.overlaps(&proxies) && config.allowed_names.is_empty() {
        return Err(StartError::SharedFrontProxyCa);
    }
    Ok(())
}

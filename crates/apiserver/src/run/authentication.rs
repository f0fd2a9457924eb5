//! Creates the authenticators of the settings.

use super::StartError;
use super::service_accounts::ServiceAccounts;
use pintle_auth::{
    Anonymous, AudienceAgnostic, Authentication, AuthenticationFile, FrontProxy, JwtAuthenticators,
    JwtIssuer, TokenAuthenticator, TokenFile, TokenWebhook, Tokens,
};
use pintle_config::{
    AuthenticationConfig, EgressSelector, FrontProxyConfig, MASTERS, OidcConfig, Sources, User,
};
use pintle_tls::ServerTls;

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
    let (issuers, anonymous) = match (&file, &config.oidc) {
        (Some(file), _) => (file.configuration().issuers.clone(), file.configuration().anonymous.clone()),
        (None, Some(oidc)) => (vec![issuer_of_flags(oidc, own_issuers)?], None),
        (None, None) => (Vec::new(), None),
    };
    // After service accounts: an unknown token may cause a request to its issuer.
    let issuers = JwtAuthenticators::new(issuers, egress.clone(), Sources).map_err(StartError::Oidc)?;
    authenticators.push(Box::new(AudienceAgnostic::new(issuers.clone(), audiences.to_vec())));
    if let Some(webhook) = &config.webhook {
        let webhook =
            TokenWebhook::new(webhook, audiences, egress, Sources).map_err(StartError::TokenWebhook)?;
        authenticators.push(Box::new(webhook));
    }
    let authentication = Authentication {
        front_proxy: FrontProxy::new(&config.front_proxy),
        tls: Some(tls),
        tokens: Tokens::new(authenticators, audiences.to_vec()),
        anonymous: match anonymous {
            Some(_) if config.anonymous_is_set => return Err(StartError::AnonymousFlag),
            Some(anonymous) => anonymous,
            None if config.anonymous => Anonymous::Enabled,
            None => Anonymous::Disabled,
        },
        token_issuer: service_accounts.token_issuer,
        issuer_discovery: service_accounts.issuer_discovery,
        legacy_token_uses: service_accounts.legacy_token_uses,
    };
    Ok(Authenticators { authentication, issuers, file, loopback_token })
}

/// Upstream: server.AuthorizeClientBearerToken
fn loopback_user() -> User {
    let groups = vec![MASTERS.to_owned()];
    User { name: "system:apiserver".to_owned(), uid: Sources.uuid(), groups, extra: Vec::new() }
}

fn issuer_of_flags(config: &OidcConfig, own_issuers: &[String]) -> Result<JwtIssuer, StartError> {
    let certificates = config.ca_file.as_ref().map(|path| {
        // Comments between the blocks may have any encoding.
        let text = std::fs::read(path).map(|bytes| String::from_utf8_lossy(&bytes).into_owned());
        text.map_err(|error| StartError::Oidc(format!("--oidc-ca-file {}: {error}", path.display())))
    });
    let certificates = certificates.transpose()?.unwrap_or_default();
    JwtIssuer::from_flags(config, &certificates, own_issuers).map_err(StartError::Oidc)
}

/// With a shared CA and any allowed name, every client with a certificate could name another user in headers.
///
/// Upstream: options.BuiltInAuthenticationOptions.Validate
fn check_front_proxy(config: &FrontProxyConfig, tls: &ServerTls) -> Result<(), StartError> {
    let (clients, proxies) = (tls.authorities(), tls.proxy_authorities());
    let is_shared = clients.zip(proxies).is_some_and(|(clients, proxies)| clients.overlaps(&proxies));
    if is_shared && config.allowed_names.is_empty() {
        return Err(StartError::SharedFrontProxyCa);
    }
    Ok(())
}

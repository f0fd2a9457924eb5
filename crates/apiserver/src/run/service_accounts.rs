//! Creates what the settings of service account tokens and bootstrap tokens require.

use super::StartError;
use pintle_auth::{
    AudienceAgnostic, BootstrapTokens, IssuerDiscovery, LegacyTokenUses, ServiceAccountKeys,
    ServiceAccountTokens, TokenAuthenticator, TokenIssuer, TokenObjects,
};
use pintle_config::Config;
use pintle_watchcache::WatchCache;
use std::sync::Arc;

/// Parts of authentication that read objects from the watch cache.
pub(super) struct ServiceAccounts {
    /// Authenticators in the order of kube-apiserver, which asks them after the token file.
    pub(super) authenticators: Vec<Box<dyn TokenAuthenticator>>,
    pub(super) token_issuer: Option<TokenIssuer>,
    pub(super) issuer_discovery: Option<IssuerDiscovery>,
    pub(super) legacy_token_uses: Arc<LegacyTokenUses>,
}

/// Loads the keys, and creates the authenticators. `port` is the one on which the server listens.
///
/// # Errors
/// [`StartError`] for an invalid key file.
pub(super) fn service_accounts(
    config: &Config,
    cache: &WatchCache,
    port: u16,
) -> Result<ServiceAccounts, StartError> {
    let (settings, audiences) = (&config.authentication.service_accounts, config.authentication.audiences());
    let ServiceAccountKeys { public, signing } = ServiceAccountKeys::load(settings, &config.tls.key)?;
    let issuer = settings.issuers.first().map(String::as_str).unwrap_or_default();
    let address = config.external_address(port);
    let discovery = IssuerDiscovery::new(issuer, settings.jwks_uri.as_deref(), &address, &public);
    let issuer_discovery = discovery
        .inspect_err(|reason| {
            if issuer.is_empty() {
                tracing::debug!(%reason, "discovery documents of the service account issuer are not served");
            } else {
                tracing::warn!(%reason, "discovery documents of the service account issuer are not served");
            }
        })
        .ok();
    if signing.is_some() && issuer.is_empty() {
        tracing::warn!("--service-account-issuer is not set; issuing no service account tokens");
    }
    let legacy_token_uses = Arc::<LegacyTokenUses>::default();
    let mut authenticators: Vec<Box<dyn TokenAuthenticator>> = Vec::new();
    if !public.is_empty() {
        let objects = Arc::new(TokenObjects::new(cache));
        let lookup = settings.lookup.then(|| Arc::clone(&legacy_token_uses));
        authenticators.push(Box::new(ServiceAccountTokens::legacy(
            public.clone(),
            audiences.to_vec(),
            Arc::clone(&objects),
            lookup,
        )));
        if !settings.issuers.is_empty() {
            let issuers = settings.issuers.clone();
            let bound = ServiceAccountTokens::bound(issuers, public, audiences.to_vec(), objects);
            authenticators.push(Box::new(bound));
        }
    }
    if config.authentication.bootstrap_tokens {
        let tokens = BootstrapTokens::new(cache);
        authenticators.push(Box::new(AudienceAgnostic::new(tokens, audiences.to_vec())));
    }
    Ok(ServiceAccounts {
        authenticators,
        token_issuer: signing
            .filter(|_| !issuer.is_empty())
            .map(|signer| TokenIssuer::new(signer, settings, audiences)),
        issuer_discovery,
        legacy_token_uses,
    })
}

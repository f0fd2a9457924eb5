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
    let settings = &config.authentication.service_accounts;
    let audiences = config.authentication.audiences();
    let ServiceAccountKeys { public, signing } = ServiceAccountKeys::load(settings, &config.tls.key)?;
    let issuer = settings.issuers.first().map(String::as_str).unwrap_or_default();

    let address = config.external_address(port);
    let issuer_discovery = match IssuerDiscovery::new(issuer, settings.jwks_uri.as_deref(), &address, &public)
    {
        Ok(discovery) => Some(discovery),
        Err(reason) if issuer.is_empty() => {
            tracing::debug!(%reason, "discovery documents of the service account issuer are not served");
            None
        }
        Err(reason) => {
            tracing::warn!(%reason, "discovery documents of the service account issuer are not served");
            None
        }
    };

    let token_issuer = match signing {
        Some(_) if issuer.is_empty() => {
            tracing::warn!("--service-account-issuer is not set; issuing no service account tokens");
            None
        }
        Some(signer) => Some(TokenIssuer::new(signer, settings, audiences)),
        None => None,
    };

    let legacy_token_uses = Arc::<LegacyTokenUses>::default();
    let mut authenticators: Vec<Box<dyn TokenAuthenticator>> = Vec::new();
    if !public.is_empty() {
        let objects = Arc::new(TokenObjects::new(cache));
        let lookup = if settings.lookup { Some(Arc::clone(&legacy_token_uses)) } else { None };
        let legacy =
            ServiceAccountTokens::legacy(public.clone(), audiences.to_vec(), Arc::clone(&objects), lookup);
        authenticators.push(Box::new(legacy));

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

    Ok(ServiceAccounts { authenticators, token_issuer, issuer_discovery, legacy_token_uses })
}

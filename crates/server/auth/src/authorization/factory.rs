//! Creates the authorizers of a configuration.

use super::counted::Counted;
use super::{AlwaysAllow, AlwaysDeny, Authorizer, ConfiguredAuthorizer, Webhook};
use pintle_config::{AuthorizationMode, EgressSelector};
use pintle_sources::Sources;
use pintle_transport::KubeconfigError;
use pintle_watchcache::Caches;
use std::sync::Arc;

/// Creates authorizers, again after each change of the configuration. Those with a state, such as RBAC, are
/// created once.
#[derive(Debug)]
pub struct AuthorizerFactory {
    stateful: Vec<(AuthorizationMode, Arc<dyn Authorizer>)>,
    egress: EgressSelector,
    sources: Sources,
    caches: Caches,
}

/// Authorizer that can't be created.
#[derive(Debug, thiserror::Error)]
pub enum AuthorizerError {
    /// Its type was not configured when the server started.
    #[error("authorizer type {0} is not allowed if it was not enabled at initial server startup")]
    NotEnabled(&'static str),
    /// The kubeconfig file of a webhook is invalid.
    #[error(transparent)]
    Kubeconfig(#[from] KubeconfigError),
}

impl AuthorizerFactory {
    /// The `stateful` authorizers last as long as the server. Webhooks add their responses to `caches`.
    pub fn new(
        stateful: Vec<(AuthorizationMode, Arc<dyn Authorizer>)>,
        egress: EgressSelector,
        sources: Sources,
        caches: Caches,
    ) -> AuthorizerFactory {
        AuthorizerFactory { stateful, egress, sources, caches }
    }

    /// Authorizers of a configuration, in order.
    ///
    /// Upstream: authorizer.reloadableAuthorizerResolver.newForConfig
    ///
    /// # Errors
    /// [`AuthorizerError`].
    pub fn authorizers(
        &self,
        configured: &[ConfiguredAuthorizer],
    ) -> Result<Vec<Arc<dyn Authorizer>>, AuthorizerError> {
        let mut authorizers: Vec<Arc<dyn Authorizer>> = Vec::new();
        for entry in configured {
            authorizers.push(Arc::new(Counted::new(entry, self.authorizer(entry)?)));
        }
        Ok(authorizers)
    }

    fn authorizer(&self, configured: &ConfiguredAuthorizer) -> Result<Arc<dyn Authorizer>, AuthorizerError> {
        match configured {
            ConfiguredAuthorizer::Webhook(config) => {
                Ok(Arc::new(Webhook::new(config.clone(), &self.egress, self.sources, &self.caches)?))
            }
            ConfiguredAuthorizer::BuiltIn(AuthorizationMode::AlwaysAllow) => Ok(Arc::new(AlwaysAllow)),
            ConfiguredAuthorizer::BuiltIn(AuthorizationMode::AlwaysDeny) => Ok(Arc::new(AlwaysDeny)),
            ConfiguredAuthorizer::BuiltIn(mode) => {
                match self.stateful.iter().find(|(known, _)| known == mode) {
                    Some((_, authorizer)) => Ok(Arc::clone(authorizer)),
                    None => Err(AuthorizerError::NotEnabled(mode.name())),
                }
            }
        }
    }
}

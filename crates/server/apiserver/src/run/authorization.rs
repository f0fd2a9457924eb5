//! Creates the authorizers of the settings.

use super::StartError;
use pintle_auth::{
    Abac, AlwaysDeny, Authorization, AuthorizationFile, Authorizer, AuthorizerError, AuthorizerFactory,
    ConfiguredAuthorizer, NodeAuthorizer, Rbac,
};
use pintle_config::{AuthorizationConfig, AuthorizationMode, EgressSelector, FeatureGates};
use pintle_handlers::ControllerAuthorizer;
use pintle_sources::Sources;
use pintle_watchcache::WatchCache;
use std::sync::Arc;

/// Authorizers of the flags, or of the file that replaces them.
pub(super) struct ConfiguredAuthorizers {
    configured: Vec<ConfiguredAuthorizer>,
    file: Option<AuthorizationFile>,
    /// Policies of the mode ABAC, if it is used.
    policies: Option<Arc<Abac>>,
    gates: FeatureGates,
}

/// Authorizers, and what creates them again when `--authorization-config` changes.
pub(super) struct Authorizers {
    pub(super) authorization: Authorization,
    pub(super) factory: AuthorizerFactory,
    pub(super) file: Option<AuthorizationFile>,
}

impl ConfiguredAuthorizers {
    /// Reads the files, if there are any, and sets the modes of `config`.
    ///
    /// # Errors
    /// [`StartError`] for an invalid file.
    pub(super) fn read(
        config: &mut AuthorizationConfig,
        gates: FeatureGates,
    ) -> Result<ConfiguredAuthorizers, StartError> {
        let file = config.config_file.as_deref().map(AuthorizationFile::load).transpose()?;
        let configured = match &file {
            Some(file) => file.configured().to_vec(),
            None => of_flags(config),
        };
        config.modes = configured.iter().map(ConfiguredAuthorizer::mode).collect();

        let uses_policies = config.modes.contains(&AuthorizationMode::Abac);
        let policies = match &config.policy_file {
            Some(path) if uses_policies => Some(Arc::new(Abac::load(path)?)),
            _ => None,
        };
        Ok(ConfiguredAuthorizers { configured, file, policies, gates })
    }

    /// Creates the authorizers, in order.
    ///
    /// Upstream: authorizer.Config.New
    ///
    /// # Errors
    /// [`AuthorizerError`].
    pub(super) fn create(
        self,
        rbac: &Rbac,
        cache: &WatchCache,
        egress: &EgressSelector,
    ) -> Result<Authorizers, AuthorizerError> {
        let ConfiguredAuthorizers { configured, file, policies, gates } = self;

        let mut built_in = Vec::new();
        for mode in configured.iter().map(ConfiguredAuthorizer::mode) {
            if let Some(authorizer) = built_in_authorizer(mode, rbac, cache, policies.as_ref(), gates) {
                built_in.push((mode, authorizer));
            }
        }

        let factory = AuthorizerFactory::new(built_in, egress.clone(), Sources, cache.caches().clone());
        let authorizers = factory.authorizers(&configured)?;
        let authorization = Authorization::new(ControllerAuthorizer::before(authorizers));
        Ok(Authorizers { authorization, factory, file })
    }
}

fn of_flags(config: &AuthorizationConfig) -> Vec<ConfiguredAuthorizer> {
    let configured = |mode: &AuthorizationMode| match (&config.webhook, mode) {
        (Some(webhook), AuthorizationMode::Webhook) => ConfiguredAuthorizer::Webhook(webhook.clone()),
        _ => ConfiguredAuthorizer::BuiltIn(*mode),
    };
    config.modes.iter().map(configured).collect()
}

/// Authorizer that is created once, and outlasts reloads; `None` for the others.
fn built_in_authorizer(
    mode: AuthorizationMode,
    rbac: &Rbac,
    cache: &WatchCache,
    policies: Option<&Arc<Abac>>,
    gates: FeatureGates,
) -> Option<Arc<dyn Authorizer>> {
    match (mode, policies) {
        (AuthorizationMode::Rbac, _) => Some(Arc::new(rbac.clone())),
        (AuthorizationMode::Node, _) => Some(Arc::new(NodeAuthorizer::new(cache, gates))),
        (AuthorizationMode::Abac, Some(policies)) => Some(Arc::<Abac>::clone(policies)),
        // Without its file, this mode allows nothing.
        (AuthorizationMode::Abac, None) => Some(Arc::new(AlwaysDeny)),
        _ => None,
    }
}

//! AuthorizationConfiguration: the file of `--authorization-config`, which lists the authorizers in order.

mod file;
mod validation;

pub use file::{AuthorizationFile, AuthorizationFileError};

use pintle_cel::Program;
use pintle_config::{AuthorizationMode, AuthorizationWebhookConfig, ConfigurationKind, FailurePolicy};
use pintle_meta::Value;
use pintle_meta::time;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

const KIND: ConfigurationKind = ConfigurationKind {
    group: "apiserver.config.k8s.io",
    versions: &["v1alpha1", "v1beta1", "v1"],
    kind: "AuthorizationConfiguration",
};

/// Default cache times: for allowed requests, and for others.
const DEFAULT_TTL: (Duration, Duration) = (Duration::from_secs(300), Duration::from_secs(30));

/// One authorizer of the configuration.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ConfiguredAuthorizer {
    /// Authorizer without settings of its own.
    BuiltIn(AuthorizationMode),
    /// Webhook.
    Webhook(AuthorizationWebhookConfig),
}

impl ConfiguredAuthorizer {
    /// Type of the authorizer.
    pub fn mode(&self) -> AuthorizationMode {
        match self {
            ConfiguredAuthorizer::BuiltIn(mode) => *mode,
            ConfiguredAuthorizer::Webhook(_) => AuthorizationMode::Webhook,
        }
    }
}

/// Reads a configuration, which must have at least the types `required`.
///
/// Upstream: authorizer.LoadAndValidateData
///
/// # Errors
/// kube-apiserver's text with all errors.
fn read(text: &[u8], required: &[AuthorizationMode]) -> Result<Vec<ConfiguredAuthorizer>, String> {
    let document = if text.is_empty() { Value::map() } else { decode(text)? };
    let authorizers = document.items_at(&["authorizers"]);
    let conditions =
        validation::validate(authorizers).map_err(|errors| pintle_meta::field::aggregate(&errors))?;
    let entries = authorizers.iter().zip(conditions);
    let configured: Vec<_> =
        entries.filter_map(|(entry, conditions)| configured(entry, conditions)).collect();
    let errors = validation::names_and_types(authorizers, required);
    if errors.is_empty() { Ok(configured) } else { Err(pintle_meta::field::aggregate(errors)) }
}

fn decode(text: &[u8]) -> Result<Value, String> {
    KIND.decode(text).map_err(|error| format!("failed to load AuthorizationConfiguration from file: {error}"))
}

/// Mode with this name.
fn mode(name: &str) -> Option<AuthorizationMode> {
    AuthorizationMode::ALL.into_iter().find(|mode| mode.name() == name)
}

/// Settings of a valid entry with these match conditions.
fn configured(entry: &Value, match_conditions: Vec<Arc<Program>>) -> Option<ConfiguredAuthorizer> {
    let mode = mode(entry.text_at(&["type"]))?;
    let Some(webhook) = entry.get("webhook").filter(|_| mode == AuthorizationMode::Webhook) else {
        return Some(ConfiguredAuthorizer::BuiltIn(mode));
    };
    let ttl = |field: &str, default: Duration, switch: &str| {
        let is_cached = webhook.get(switch).and_then(Value::as_bool).unwrap_or(true);
        let ttl = Some(duration(webhook, field)).filter(|ttl| !ttl.is_zero()).unwrap_or(default);
        if is_cached { ttl } else { Duration::ZERO }
    };
    Some(ConfiguredAuthorizer::Webhook(AuthorizationWebhookConfig {
        name: entry.text_at(&["name"]).to_owned(),
        config_file: PathBuf::from(webhook.text_at(&["connectionInfo", "kubeConfigFile"])),
        version: webhook.text_at(&["subjectAccessReviewVersion"]).to_owned(),
        authorized_ttl: ttl("authorizedTTL", DEFAULT_TTL.0, "cacheAuthorizedRequests"),
        unauthorized_ttl: ttl("unauthorizedTTL", DEFAULT_TTL.1, "cacheUnauthorizedRequests"),
        timeout: duration(webhook, "timeout"),
        failure_policy: match webhook.text_at(&["failurePolicy"]) {
            "NoOpinion" => FailurePolicy::NoOpinion,
            _ => FailurePolicy::Deny,
        },
        match_conditions,
    }))
}

/// Duration in nanoseconds; 0 if it is not set.
fn nanos(webhook: &Value, field: &str) -> i64 {
    time::Duration::parse(webhook.text_at(&[field])).map_or(0, time::Duration::nanos)
}

fn duration(webhook: &Value, field: &str) -> Duration {
    Duration::from_nanos(u64::try_from(nanos(webhook, field)).unwrap_or_default())
}

#[cfg(test)]
mod tests;

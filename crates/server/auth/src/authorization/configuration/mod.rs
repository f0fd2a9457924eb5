//! AuthorizationConfiguration: the file of `--authorization-config`, which lists the authorizers in order. The file is
//! read again when it changes.

mod validation;

#[cfg(test)]
mod tests;

use crate::authorization::{Authorizer, AuthorizerFactory};
use pintle_cel::Program;
use pintle_config::{
    AuthorizationMode, AuthorizationWebhookConfig, ConfigurationKind, FailurePolicy, check_single_document,
};
use pintle_meta::field::{FieldError, aggregate};
use pintle_meta::{Value, time};
use std::fmt::Display;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

const KIND: ConfigurationKind = ConfigurationKind {
    group: "apiserver.config.k8s.io",
    versions: &["v1alpha1", "v1beta1", "v1"],
    kind: "AuthorizationConfiguration",
};

const DEFAULT_AUTHORIZED_TTL: Duration = Duration::from_secs(300);
const DEFAULT_UNAUTHORIZED_TTL: Duration = Duration::from_secs(30);

/// One authorizer of the configuration.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ConfiguredAuthorizer {
    /// Authorizer without settings of its own.
    BuiltIn(AuthorizationMode),
    /// The only type that a configuration may have several times.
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

/// Invalid configuration, with kube-apiserver's texts.
#[derive(Debug, thiserror::Error)]
enum ConfigurationError {
    #[error("{0}")]
    FurtherDocument(String),
    #[error("failed to load AuthorizationConfiguration from file: {0}")]
    Decode(String),
    #[error("{}", aggregate(.0))]
    Invalid(Vec<FieldError>),
    #[error("{}", aggregate(.0))]
    NamesAndTypes(Vec<String>),
}

/// Reads a configuration, which must have at least the types `required`.
///
/// Upstream: authorizer.LoadAndValidateData
fn read(
    text: &[u8],
    required: &[AuthorizationMode],
) -> Result<Vec<ConfiguredAuthorizer>, ConfigurationError> {
    check_single_document(text).map_err(ConfigurationError::FurtherDocument)?;
    let document =
        if text.is_empty() { Value::map() } else { KIND.decode(text).map_err(ConfigurationError::Decode)? };
    let authorizers = document.items_at(&["authorizers"]);

    let conditions = validation::validate(authorizers)?;
    validation::validate_names_and_types(authorizers, required)?;

    let entries = authorizers.iter().zip(conditions);
    Ok(entries.filter_map(|(entry, conditions)| read_authorizer(entry, conditions)).collect())
}

fn parse_mode(name: &str) -> Option<AuthorizationMode> {
    AuthorizationMode::ALL.into_iter().find(|mode| mode.name() == name)
}

/// Settings of a valid entry with these match conditions.
fn read_authorizer(entry: &Value, match_conditions: Vec<Arc<Program>>) -> Option<ConfiguredAuthorizer> {
    let mode = parse_mode(entry.text_at(&["type"]))?;
    if mode != AuthorizationMode::Webhook {
        return Some(ConfiguredAuthorizer::BuiltIn(mode));
    }

    let webhook = &entry["webhook"];
    Some(ConfiguredAuthorizer::Webhook(AuthorizationWebhookConfig {
        name: entry.text_at(&["name"]).to_owned(),
        config_file: PathBuf::from(webhook.text_at(&["connectionInfo", "kubeConfigFile"])),
        version: webhook.text_at(&["subjectAccessReviewVersion"]).to_owned(),
        authorized_ttl: ttl(webhook, "cacheAuthorizedRequests", "authorizedTTL", DEFAULT_AUTHORIZED_TTL),
        unauthorized_ttl: ttl(
            webhook,
            "cacheUnauthorizedRequests",
            "unauthorizedTTL",
            DEFAULT_UNAUTHORIZED_TTL,
        ),
        timeout: duration(webhook, "timeout"),
        failure_policy: match webhook.text_at(&["failurePolicy"]) {
            "NoOpinion" => FailurePolicy::NoOpinion,
            _ => FailurePolicy::Deny,
        },
        match_conditions,
    }))
}

/// Cache time in `field`; zero if the field `switch` turns the cache off.
fn ttl(webhook: &Value, switch: &str, field: &str, default: Duration) -> Duration {
    if webhook[switch].as_bool() == Some(false) {
        return Duration::ZERO;
    }

    let ttl = duration(webhook, field);
    if ttl.is_zero() { default } else { ttl }
}

/// Duration in nanoseconds; 0 if it is not set.
fn nanos(webhook: &Value, field: &str) -> i64 {
    time::Duration::parse(webhook.text_at(&[field])).map_or(0, time::Duration::nanos)
}

fn duration(webhook: &Value, field: &str) -> Duration {
    Duration::from_nanos(u64::try_from(nanos(webhook, field)).unwrap_or_default())
}

/// Invalid AuthorizationConfiguration, or a file that can't be read.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("authorization config {path}: {reason}", path = path.display())]
pub struct AuthorizationFileError {
    path: PathBuf,
    reason: String,
}

impl AuthorizationFileError {
    fn new(path: &Path, reason: impl Display) -> AuthorizationFileError {
        AuthorizationFileError { path: path.to_owned(), reason: reason.to_string() }
    }
}

/// File with an AuthorizationConfiguration.
#[derive(Debug)]
pub struct AuthorizationFile {
    path: PathBuf,
    /// Text that was read last, valid or not.
    text: Vec<u8>,
    /// Configuration that is used.
    configured: Vec<ConfiguredAuthorizer>,
    /// Types that the file must keep: those that it had when the server started, except Webhook.
    required: Vec<AuthorizationMode>,
}

impl AuthorizationFile {
    /// Reads the file, which must be valid.
    ///
    /// # Errors
    /// [`AuthorizationFileError`].
    pub fn load(path: &Path) -> Result<AuthorizationFile, AuthorizationFileError> {
        let text = std::fs::read(path).map_err(|error| AuthorizationFileError::new(path, error))?;
        let configured = read(&text, &[]).map_err(|error| AuthorizationFileError::new(path, error))?;

        let modes = configured.iter().map(ConfiguredAuthorizer::mode);
        let required = modes.filter(|mode| *mode != AuthorizationMode::Webhook).collect();
        Ok(AuthorizationFile { path: path.to_owned(), text, configured, required })
    }

    /// The last configuration that was valid.
    pub fn configured(&self) -> &[ConfiguredAuthorizer] {
        &self.configured
    }

    /// Reads the file again. New authorizers if the configuration has changed. Each invalid text is one
    /// error.
    ///
    /// Upstream: authorizer.reloadableAuthorizerResolver.checkFile
    ///
    /// # Errors
    /// [`AuthorizationFileError`]. The old configuration stays.
    pub fn reload(
        &mut self,
        factory: &AuthorizerFactory,
    ) -> Result<Option<Vec<Arc<dyn Authorizer>>>, AuthorizationFileError> {
        let text = std::fs::read(&self.path).map_err(|error| self.error(error))?;
        if text == self.text {
            return Ok(None);
        }
        self.text = text;

        let configured = read(&self.text, &self.required).map_err(|error| self.error(error))?;
        if configured == self.configured {
            return Ok(None);
        }

        let authorizers = factory.authorizers(&configured).map_err(|error| self.error(error))?;
        self.configured = configured;
        Ok(Some(authorizers))
    }

    fn error(&self, reason: impl Display) -> AuthorizationFileError {
        AuthorizationFileError::new(&self.path, reason)
    }
}

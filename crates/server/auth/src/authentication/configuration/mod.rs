//! AuthenticationConfiguration: the file of `--authentication-config`, which has the accepted issuers of JSON Web
//! Tokens and the conditions for anonymous requests. The `--oidc-*` flags are the same for one issuer. The file is read
//! again when it changes.

mod expressions;
#[cfg(test)]
mod tests;
mod validation;

pub(super) use expressions::{Expressions, ExtraMapping, Rule};

use super::Anonymous;
use super::jwt::Algorithm;
use crate::authentication::JwtAuthenticators;
use pintle_config::{ConfigurationKind, Network, OidcConfig, check_single_document};
use pintle_meta::field::{FieldError, aggregate, go_quote};
use pintle_meta::{Map, Value};
use std::fmt::Display;
use std::path::{Path, PathBuf};

const KIND: ConfigurationKind = ConfigurationKind {
    group: "apiserver.config.k8s.io",
    versions: &["v1alpha1", "v1beta1", "v1"],
    kind: "AuthenticationConfiguration",
};

/// Settings of an AuthenticationConfiguration.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct AuthenticationConfiguration {
    /// Accepted issuers of JSON Web Tokens.
    pub issuers: Vec<JwtIssuer>,
    /// Anonymous requests; `None` if `--anonymous-auth` decides.
    pub anonymous: Option<Anonymous>,
}

/// Issuer of JSON Web Tokens, and the claims that describe a user.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct JwtIssuer {
    /// URL, which is also the claim `iss` of its tokens.
    pub url: String,
    /// URL of its discovery document, if it is not below `url`.
    pub discovery_url: Option<String>,
    /// CA bundle in PEM that verifies its servers; "" for the system's certificates.
    pub certificate_authority: String,
    /// Network of its servers, which the egress selector must name; `None` for direct connections.
    pub network: Option<Network>,
    /// Accepted audiences.
    pub audiences: Vec<String>,
    /// Accepted signature algorithms.
    pub algorithms: Vec<Algorithm>,
    /// Claim with the user name, if no expression makes it.
    pub username: PrefixedClaim,
    /// Claim with the groups.
    pub groups: Option<PrefixedClaim>,
    /// Claim with the UID, or "".
    pub uid_claim: String,
    /// Claims that tokens must have, with their values.
    pub required_claims: Vec<(String, String)>,
    /// Expressions that map claims and check tokens.
    pub expressions: Expressions,
}

/// Claim, and a prefix for its values.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PrefixedClaim {
    /// Name of a top-level claim.
    pub claim: String,
    /// Keeps the names of different issuers apart; "" for none.
    pub prefix: String,
}

/// Invalid configuration, with kube-apiserver's texts.
#[derive(Debug, thiserror::Error)]
pub enum AuthenticationConfigError {
    /// The file is empty.
    #[error("empty config data")]
    Empty,
    /// The file is not one document of this kind.
    #[error("{0}")]
    Decode(String),
    /// Fields have invalid values.
    #[error("invalid authentication configuration: {}", aggregate(.0))]
    Invalid(Vec<FieldError>),
    /// `--oidc-signing-algs` has this unknown name.
    #[error("oidc: unsupported signing alg: {}", go_quote(.0))]
    UnsupportedAlgorithm(String),
    /// Only the issuers can change without a restart.
    #[error("anonymous: Forbidden: changed from initial configuration file")]
    AnonymousChanged,
}

impl AuthenticationConfiguration {
    /// Reads the text of a file. `disallowed_issuers` are those of service accounts, whose tokens only this
    /// server issues.
    pub(super) fn read(
        text: &[u8],
        disallowed_issuers: &[String],
    ) -> Result<AuthenticationConfiguration, AuthenticationConfigError> {
        if text.is_empty() {
            return Err(AuthenticationConfigError::Empty);
        }

        check_single_document(text).map_err(AuthenticationConfigError::Decode)?;
        let document = KIND.decode(text).map_err(AuthenticationConfigError::Decode)?;
        let expressions = validation::validate(&document, disallowed_issuers)?;

        let entries = document.items_at(&["jwt"]).iter().zip(expressions);
        // The key decides the algorithm.
        let issuers = entries.map(|(jwt, expressions)| read_issuer(jwt, &Algorithm::ALL, expressions));
        Ok(AuthenticationConfiguration {
            issuers: issuers.collect(),
            anonymous: read_anonymous(&document["anonymous"]),
        })
    }
}

impl JwtIssuer {
    /// Issuer of the `--oidc-*` flags. `certificate_authority` is the text of `--oidc-ca-file`.
    ///
    /// Upstream: options.BuiltInAuthenticationOptions.ToAuthenticationConfig
    ///
    /// # Errors
    /// If an algorithm is unknown, or a flag has an invalid value.
    pub fn from_flags(
        config: &OidcConfig,
        certificate_authority: &str,
        disallowed_issuers: &[String],
    ) -> Result<JwtIssuer, AuthenticationConfigError> {
        let algorithms = signing_algorithms(config)?;
        let jwt = entry_of_flags(config, certificate_authority);
        let issuer = read_issuer(&jwt, &algorithms, Expressions::default());

        let document = Value::from([("jwt", [jwt].into_iter().collect())]);
        validation::validate(&document, disallowed_issuers)?;
        Ok(issuer)
    }
}

fn signing_algorithms(config: &OidcConfig) -> Result<Vec<Algorithm>, AuthenticationConfigError> {
    if config.signing_algorithms.is_empty() {
        return Ok(vec![Algorithm::Rs256]);
    }

    let parse = |name: &String| {
        Algorithm::parse(name).ok_or_else(|| AuthenticationConfigError::UnsupportedAlgorithm(name.clone()))
    };
    config.signing_algorithms.iter().map(parse).collect()
}

/// Entry of `jwt` that says the same as the flags, so that both get the same validation.
fn entry_of_flags(config: &OidcConfig, certificate_authority: &str) -> Value {
    let issuer = Value::from([
        ("url", config.issuer_url.as_str().into()),
        ("certificateAuthority", certificate_authority.into()),
        ("audiences", [Value::from(config.client_id.as_str())].into_iter().collect()),
    ]);
    let rules = config.required_claims.iter().map(|(claim, value)| {
        Value::from([("claim", claim.as_str().into()), ("requiredValue", value.as_str().into())])
    });

    Value::from([
        ("issuer", issuer),
        ("claimValidationRules", rules.collect()),
        ("claimMappings", claim_mappings_of_flags(config)),
    ])
}

fn claim_mappings_of_flags(config: &OidcConfig) -> Value {
    let username_prefix = match config.username_prefix.as_str() {
        "-" => String::new(),
        // Names of different issuers must not be equal. An e-mail address is unique by itself.
        "" if config.username_claim != "email" => format!("{}#", config.issuer_url),
        prefix => prefix.to_owned(),
    };
    let mapping =
        |claim: &str, prefix: &str| Value::from([("claim", claim.into()), ("prefix", prefix.into())]);

    let mut mappings = Map::new();
    mappings.insert("username", mapping(&config.username_claim, &username_prefix));
    if !config.groups_claim.is_empty() {
        mappings.insert("groups", mapping(&config.groups_claim, &config.groups_prefix));
    }
    Value::Map(mappings)
}

/// Settings of a valid entry of `jwt`.
fn read_issuer(jwt: &Value, algorithms: &[Algorithm], expressions: Expressions) -> JwtIssuer {
    let text = |path: &[&str]| jwt.text_at(path).to_owned();
    let mapping = |field: &str| PrefixedClaim {
        claim: text(&["claimMappings", field, "claim"]),
        prefix: text(&["claimMappings", field, "prefix"]),
    };
    let discovery_url = text(&["issuer", "discoveryURL"]);
    let groups = mapping("groups");

    JwtIssuer {
        url: text(&["issuer", "url"]),
        discovery_url: if discovery_url.is_empty() { None } else { Some(discovery_url) },
        certificate_authority: text(&["issuer", "certificateAuthority"]),
        network: Network::parse(jwt.text_at(&["issuer", "egressSelectorType"])),
        audiences: jwt.texts_at(&["issuer", "audiences"]).map(str::to_owned).collect(),
        algorithms: algorithms.to_vec(),
        username: mapping("username"),
        groups: if groups.claim.is_empty() { None } else { Some(groups) },
        uid_claim: text(&["claimMappings", "uid", "claim"]),
        required_claims: read_required_claims(jwt.items_at(&["claimValidationRules"])),
        expressions,
    }
}

/// Claim and value of each rule that is not an expression.
fn read_required_claims(rules: &[Value]) -> Vec<(String, String)> {
    let mut required = Vec::new();
    for rule in rules {
        let claim = rule.text_at(&["claim"]);
        if !claim.is_empty() {
            required.push((claim.to_owned(), rule.text_at(&["requiredValue"]).to_owned()));
        }
    }
    required
}

fn read_anonymous(config: &Value) -> Option<Anonymous> {
    if config.is_null() {
        return None;
    }
    if config["enabled"].as_bool() != Some(true) {
        return Some(Anonymous::Disabled);
    }

    let conditions = config.items_at(&["conditions"]);
    if conditions.is_empty() {
        return Some(Anonymous::Enabled);
    }

    let paths = conditions.iter().map(|condition| condition.text_at(&["path"]).to_owned());
    Some(Anonymous::Paths(paths.collect()))
}

/// Invalid AuthenticationConfiguration, a file that can't be read, or an issuer that does not respond.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("failed to load authentication configuration from file {path:?}: {reason}")]
pub struct AuthenticationFileError {
    path: PathBuf,
    reason: String,
}

impl AuthenticationFileError {
    fn new(path: &Path, reason: impl Display) -> AuthenticationFileError {
        AuthenticationFileError { path: path.to_owned(), reason: reason.to_string() }
    }
}

/// File with an AuthenticationConfiguration.
#[derive(Debug)]
pub struct AuthenticationFile {
    path: PathBuf,
    /// Issuers of service account tokens.
    disallowed_issuers: Vec<String>,
    /// Contents that are in use or were rejected. They are not read again.
    text: Vec<u8>,
    configuration: AuthenticationConfiguration,
}

impl AuthenticationFile {
    /// Reads the file, which must be valid.
    ///
    /// # Errors
    /// [`AuthenticationFileError`].
    pub fn load(
        path: &Path,
        disallowed_issuers: &[String],
    ) -> Result<AuthenticationFile, AuthenticationFileError> {
        let text = std::fs::read(path).map_err(|error| AuthenticationFileError::new(path, error))?;
        let configuration = AuthenticationConfiguration::read(&text, disallowed_issuers)
            .map_err(|error| AuthenticationFileError::new(path, error))?;

        let disallowed_issuers = disallowed_issuers.to_vec();
        Ok(AuthenticationFile { path: path.to_owned(), disallowed_issuers, text, configuration })
    }

    /// The last configuration that was valid.
    pub fn configuration(&self) -> &AuthenticationConfiguration {
        &self.configuration
    }

    /// Reads the file again. If it has changed, replaces the issuers of `authenticators` when all new ones
    /// respond. Returns whether it did. An invalid text is one error. Issuers that do not respond are tried
    /// again by the next call.
    ///
    /// Upstream: options.BuiltInAuthenticationOptions.ApplyTo
    ///
    /// # Errors
    /// [`AuthenticationFileError`]. The old configuration stays.
    pub async fn reload(
        &mut self,
        authenticators: &JwtAuthenticators,
    ) -> Result<bool, AuthenticationFileError> {
        let text = tokio::fs::read(&self.path).await.map_err(|error| self.error(error))?;
        if text == self.text {
            return Ok(false);
        }

        let configuration = match self.read_changed(&text) {
            Ok(configuration) => configuration,
            Err(error) => {
                self.text = text;
                return Err(self.error(error));
            }
        };

        if configuration != self.configuration {
            authenticators.replace(configuration.issuers.clone()).await.map_err(|error| self.error(error))?;
        }

        self.text = text;
        self.configuration = configuration;
        Ok(true)
    }

    fn read_changed(&self, text: &[u8]) -> Result<AuthenticationConfiguration, AuthenticationConfigError> {
        let configuration = AuthenticationConfiguration::read(text, &self.disallowed_issuers)?;
        if configuration.anonymous != self.configuration.anonymous {
            return Err(AuthenticationConfigError::AnonymousChanged);
        }

        Ok(configuration)
    }

    fn error(&self, reason: impl Display) -> AuthenticationFileError {
        AuthenticationFileError::new(&self.path, reason)
    }
}

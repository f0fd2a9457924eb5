//! AuthenticationConfiguration: the file of `--authentication-config`, which has the accepted issuers of JSON Web Tokens
//! and the conditions for anonymous requests. The `--oidc-*` flags are the same for one issuer.

mod expressions;
mod file;
#[cfg(test)]
mod tests;
mod validation;

pub(super) use expressions::{Expressions, Rule};
pub use file::{AuthenticationFile, AuthenticationFileError};

use super::Anonymous;
use super::jwt::Algorithm;
use pintle_config::{ConfigurationKind, Network, OidcConfig};
use pintle_meta::Value;
use pintle_meta::field::go_quote;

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
    /// Name of the claim.
    pub claim: String,
    /// Prefix, or "".
    pub prefix: String,
}

impl AuthenticationConfiguration {
    /// Reads the text of a file. `disallowed_issuers` are those of service accounts, whose tokens only this server
    /// issues.
    ///
    /// # Errors
    /// kube-apiserver's text with all errors.
    pub(in crate::authentication) fn read(
        text: &[u8],
        disallowed_issuers: &[String],
    ) -> Result<AuthenticationConfiguration, String> {
        if text.is_empty() {
            return Err("empty config data".to_owned());
        }
        let document = KIND.decode(text)?;
        let expressions = check(&document, disallowed_issuers)?;
        let issuers = document.items_at(&["jwt"]).iter().zip(expressions);
        Ok(AuthenticationConfiguration {
            // The key decides the algorithm.
            issuers: issuers.map(|(jwt, expressions)| issuer(jwt, &Algorithm::ALL, expressions)).collect(),
            anonymous: document.get("anonymous").filter(|anonymous| !anonymous.is_null()).map(anonymous),
        })
    }
}

impl JwtIssuer {
    /// Issuer of the `--oidc-*` flags. `certificate_authority` is the text of `--oidc-ca-file`.
    ///
    /// Upstream: options.BuiltInAuthenticationOptions.ToAuthenticationConfig
    ///
    /// # Errors
    /// kube-apiserver's text with all errors.
    pub fn from_flags(
        config: &OidcConfig,
        certificate_authority: &str,
        disallowed_issuers: &[String],
    ) -> Result<JwtIssuer, String> {
        let username_prefix = match config.username_prefix.as_str() {
            "-" => String::new(),
            // Names of different issuers must not be equal. An e-mail address is unique by itself.
            "" if config.username_claim != "email" => format!("{}#", config.issuer_url),
            prefix => prefix.to_owned(),
        };
        let mapping =
            |claim: &str, prefix: &str| Value::from([("claim", claim.into()), ("prefix", prefix.into())]);
        let mut mappings = Value::from([("username", mapping(&config.username_claim, &username_prefix))]);
        if let Some(map) = mappings.as_map_mut().filter(|_| !config.groups_claim.is_empty()) {
            map.insert("groups", mapping(&config.groups_claim, &config.groups_prefix));
        }
        let rule = |(claim, value): &(String, String)| {
            Value::from([("claim", claim.as_str().into()), ("requiredValue", value.as_str().into())])
        };
        let provider = Value::from([
            ("url", config.issuer_url.as_str().into()),
            ("certificateAuthority", certificate_authority.into()),
            ("audiences", [Value::from(config.client_id.as_str())].into_iter().collect()),
        ]);
        let jwt = Value::from([
            ("issuer", provider),
            ("claimValidationRules", config.required_claims.iter().map(rule).collect()),
            ("claimMappings", mappings),
        ]);
        let algorithm = |name: &String| {
            Algorithm::parse(name).ok_or_else(|| format!("oidc: unsupported signing alg: {}", go_quote(name)))
        };
        let algorithms = config.signing_algorithms.iter().map(algorithm).collect::<Result<Vec<_>, _>>()?;
        let algorithms = if algorithms.is_empty() { &[Algorithm::Rs256] } else { &algorithms[..] };
        let found = issuer(&jwt, algorithms, Expressions::default());
        check(&Value::from([("jwt", [jwt].into_iter().collect())]), disallowed_issuers)?;
        Ok(found)
    }
}

/// Checks a document. Returns the expressions of its issuers.
fn check(document: &Value, disallowed_issuers: &[String]) -> Result<Vec<Expressions>, String> {
    validation::validate(document, disallowed_issuers).map_err(|errors| {
        format!("invalid authentication configuration: {}", pintle_meta::field::aggregate(&errors))
    })
}

/// Settings of a valid entry of `jwt`.
fn issuer(jwt: &Value, algorithms: &[Algorithm], expressions: Expressions) -> JwtIssuer {
    let text = |path: &[&str]| jwt.text_at(path).to_owned();
    let mapping = |field: &str| PrefixedClaim {
        claim: text(&["claimMappings", field, "claim"]),
        prefix: text(&["claimMappings", field, "prefix"]),
    };
    let rule =
        |rule: &Value| (rule.text_at(&["claim"]).to_owned(), rule.text_at(&["requiredValue"]).to_owned());
    let is_claim = |rule: &&Value| !rule.text_at(&["claim"]).is_empty();
    JwtIssuer {
        url: text(&["issuer", "url"]),
        discovery_url: Some(text(&["issuer", "discoveryURL"])).filter(|url| !url.is_empty()),
        certificate_authority: text(&["issuer", "certificateAuthority"]),
        network: Network::parse(jwt.text_at(&["issuer", "egressSelectorType"])),
        audiences: jwt.texts_at(&["issuer", "audiences"]).map(str::to_owned).collect(),
        algorithms: algorithms.to_vec(),
        username: mapping("username"),
        groups: Some(mapping("groups")).filter(|groups| !groups.claim.is_empty()),
        uid_claim: text(&["claimMappings", "uid", "claim"]),
        required_claims: jwt.items_at(&["claimValidationRules"]).iter().filter(is_claim).map(rule).collect(),
        expressions,
    }
}

fn anonymous(config: &Value) -> Anonymous {
    let paths =
        config.items_at(&["conditions"]).iter().map(|condition| condition.text_at(&["path"]).to_owned());
    match config.get("enabled").and_then(Value::as_bool) {
        Some(true) if config.items_at(&["conditions"]).is_empty() => Anonymous::Enabled,
        Some(true) => Anonymous::Paths(paths.collect()),
        _ => Anonymous::Disabled,
    }
}

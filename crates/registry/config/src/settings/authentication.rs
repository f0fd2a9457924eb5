//! Settings of authentication.

use std::path::PathBuf;
use std::time::Duration;

/// Accepted credentials. Client certificates are verified with the CA bundle of the TLS settings.
#[derive(Clone, Debug, Default)]
pub struct AuthenticationConfig {
    /// Whether requests without credentials are accepted, as `system:anonymous`.
    pub anonymous: bool,
    /// Whether `--anonymous-auth` is set. An AuthenticationConfiguration can't decide about anonymous
    /// requests then.
    pub anonymous_is_set: bool,
    /// Static token file.
    pub token_file: Option<PathBuf>,
    /// Request headers in which an authenticating proxy names the user.
    pub front_proxy: FrontProxyConfig,
    /// Whether the tokens of Secrets of the type `bootstrap.kubernetes.io/token` are accepted.
    pub bootstrap_tokens: bool,
    /// Audiences of this API server. If empty, the issuers of service account tokens.
    pub api_audiences: Vec<String>,
    /// Tokens of service accounts.
    pub service_accounts: ServiceAccountConfig,
    /// OpenID Connect provider of the `--oidc-*` flags.
    pub oidc: Option<OidcConfig>,
    /// File with an AuthenticationConfiguration.
    pub config_file: Option<PathBuf>,
    /// Webhook that reviews tokens.
    pub webhook: Option<TokenWebhookConfig>,
}

impl AuthenticationConfig {
    /// Audiences of this API server. A token for none of them is rejected.
    pub fn audiences(&self) -> &[String] {
        if self.api_audiences.is_empty() { &self.service_accounts.issuers } else { &self.api_audiences }
    }
}

/// `--requestheader-*` settings: headers in which an authenticating proxy names the user.
#[derive(Clone, Debug, Default)]
pub struct FrontProxyConfig {
    /// CA bundle that verifies the proxy's client certificate. Without it, the headers are ignored.
    pub client_ca: Option<PathBuf>,
    /// Allowed common names of the proxy's certificate; empty for any.
    pub allowed_names: Vec<String>,
    /// Headers with the user name.
    pub username_headers: Vec<String>,
    /// Headers with the user's UID.
    pub uid_headers: Vec<String>,
    /// Headers with the user's groups.
    pub group_headers: Vec<String>,
    /// Prefixes of headers with extra attributes of the user.
    pub extra_prefixes: Vec<String>,
}

/// `--service-account-*` settings.
#[derive(Clone, Debug, Default)]
pub struct ServiceAccountConfig {
    /// Accepted issuers of bound tokens. The first one issues new tokens.
    pub issuers: Vec<String>,
    /// URL of the JSON web key set in the discovery document. If `None`, it is at `/openid/v1/jwks` of this
    /// server.
    pub jwks_uri: Option<String>,
    /// PEM files with the public or private keys that verify tokens.
    pub key_files: Vec<PathBuf>,
    /// PEM file with the private key that signs tokens. Without it, no tokens are issued.
    pub signing_key_file: Option<PathBuf>,
    /// Unix socket of a process that signs tokens and has the keys that verify them, in place of the files.
    pub signing_endpoint: Option<PathBuf>,
    /// Whether legacy tokens must exist as Secrets.
    pub lookup: bool,
    /// Whether the tokens of pods stay valid for a year, because old clients do not read renewed tokens.
    pub extend_expiration: bool,
    /// Longest lifetime of a token; `None` for no limit.
    pub max_expiration: Option<Duration>,
}

/// `--oidc-*` settings.
#[derive(Clone, Debug, Default)]
pub struct OidcConfig {
    /// URL of the issuer, https only.
    pub issuer_url: String,
    /// Client ID, which tokens must have as an audience.
    pub client_id: String,
    /// CA bundle that verifies the issuer's server. If `None`, the system's certificates.
    pub ca_file: Option<PathBuf>,
    /// Claim with the user name.
    pub username_claim: String,
    /// Prefix of user names; "-" for none. If empty, the issuer URL and "#", except for the claim `email`.
    pub username_prefix: String,
    /// Claim with the groups, or "".
    pub groups_claim: String,
    /// Prefix of groups.
    pub groups_prefix: String,
    /// Claims that tokens must have, with their values.
    pub required_claims: Vec<(String, String)>,
    /// Accepted signature algorithms.
    pub signing_algorithms: Vec<String>,
}

/// Webhook that reviews tokens.
#[derive(Clone, Debug)]
pub struct TokenWebhookConfig {
    /// Kubeconfig file with the server.
    pub config_file: PathBuf,
    /// Version of the TokenReview: `v1` or `v1beta1`.
    pub version: String,
    /// How long responses are cached.
    pub cache_ttl: Duration,
}

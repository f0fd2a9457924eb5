//! Discovery documents (OpenID Connect Discovery, section 4).

use super::client::{FetchError, ProviderClient};
use super::remote_keys::RemoteKeys;
use super::verifier::Verifier;
use crate::authentication::configuration::JwtIssuer;
use crate::authentication::jwt::Algorithm;
use pintle_meta::field::go_quote;
use pintle_meta::value::{ParseError, parse};

/// Path of the discovery document below the URL of an issuer.
const DOCUMENT_PATH: &str = "/.well-known/openid-configuration";

/// Provider, as its discovery document describes it.
#[derive(Debug)]
pub(super) struct Provider {
    issuer: String,
    /// URL of the JSON Web Key Set.
    keys_url: String,
}

/// Creates the verifiers of one entry of the configuration: for its issuer, and for the issuers of
/// distributed claims.
#[derive(Clone, Debug)]
pub(super) struct Verifiers {
    pub(super) client: ProviderClient,
    audiences: Vec<String>,
    algorithms: Vec<Algorithm>,
    issuer: String,
    /// Applies to `issuer` only.
    discovery_url: Option<String>,
}

/// Issuer without a valid discovery document.
#[derive(Debug, thiserror::Error)]
pub(super) enum DiscoveryError {
    #[error(transparent)]
    Fetch(#[from] FetchError),
    #[error("oidc: failed to decode provider discovery object: {0}")]
    Decode(#[from] ParseError),
    #[error(
        "oidc: issuer did not match the issuer returned by provider, expected {} got {}",
        go_quote(.expected),
        go_quote(.found)
    )]
    OtherIssuer { expected: String, found: String },
    #[error("provider did not return JWKS URL")]
    NoKeysUrl,
    /// Others on the network could replace the keys.
    #[error("the JWKS URL of the provider must be https")]
    InsecureKeysUrl,
}

impl Verifiers {
    pub(super) fn new(issuer: &JwtIssuer, client: ProviderClient) -> Verifiers {
        Verifiers {
            client,
            audiences: issuer.audiences.clone(),
            algorithms: issuer.algorithms.clone(),
            issuer: issuer.url.clone(),
            discovery_url: issuer.discovery_url.clone(),
        }
    }

    pub(super) fn verifier(&self, provider: Provider) -> Verifier {
        Verifier {
            issuer: provider.issuer,
            audiences: self.audiences.clone(),
            algorithms: self.algorithms.clone(),
            keys: RemoteKeys::new(self.client.clone(), provider.keys_url),
        }
    }

    fn discovery_url(&self, issuer: &str) -> String {
        match &self.discovery_url {
            Some(url) if issuer == self.issuer => url.clone(),
            _ => format!("{}{DOCUMENT_PATH}", issuer.strip_suffix('/').unwrap_or(issuer)),
        }
    }
}

impl Provider {
    /// Fetches the discovery document of an issuer.
    ///
    /// Upstream: oidc.NewProvider
    pub(super) async fn discover(verifiers: &Verifiers, issuer: &str) -> Result<Provider, DiscoveryError> {
        let body = verifiers.client.get(&verifiers.discovery_url(issuer), None).await?;
        let document = parse(&body)?;

        let found = document.text_at(&["issuer"]);
        if found != issuer {
            return Err(DiscoveryError::OtherIssuer { expected: issuer.to_owned(), found: found.to_owned() });
        }

        let keys_url = document.text_at(&["jwks_uri"]);
        if keys_url.is_empty() {
            return Err(DiscoveryError::NoKeysUrl);
        }
        if !keys_url.starts_with("https://") {
            return Err(DiscoveryError::InsecureKeysUrl);
        }

        Ok(Provider { issuer: issuer.to_owned(), keys_url: keys_url.to_owned() })
    }
}

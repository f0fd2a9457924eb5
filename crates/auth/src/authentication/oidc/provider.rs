//! Discovery documents (OpenID Connect Discovery, section 4).

use super::client::ProviderClient;
use super::remote_keys::RemoteKeys;
use super::verifier::Verifier;
use crate::authentication::configuration::JwtIssuer;
use crate::authentication::jwt::Algorithm;
use pintle_meta::field::go_quote;
use pintle_meta::value::parse;

/// Path of the discovery document below the URL of an issuer.
const DOCUMENT: &str = "/.well-known/openid-configuration";

/// Provider, as its discovery document describes it.
#[derive(Debug)]
pub(super) struct Provider {
    issuer: String,
    /// URL of the JSON Web Key Set.
    keys_url: String,
}

/// What the tokens of all issuers have in common that an entry of the configuration accepts: those of its issuer, and of the
/// issuers of distributed claims.
#[derive(Clone, Debug)]
pub(super) struct Verifiers {
    pub(super) client: ProviderClient,
    audiences: Vec<String>,
    algorithms: Vec<Algorithm>,
    /// Issuer, and the URL of its discovery document.
    discovery_url: Option<(String, String)>,
}

impl Verifiers {
    pub(super) fn new(issuer: &JwtIssuer, client: ProviderClient) -> Verifiers {
        Verifiers {
            client,
            audiences: issuer.audiences.clone(),
            algorithms: issuer.algorithms.clone(),
            discovery_url: issuer.discovery_url.clone().map(|url| (issuer.url.clone(), url)),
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
            Some((known, url)) if known == issuer => url.clone(),
            _ => format!("{}{DOCUMENT}", issuer.strip_suffix('/').unwrap_or(issuer)),
        }
    }
}

impl Provider {
    /// Fetches the discovery document of an issuer.
    ///
    /// Upstream: oidc.NewProvider
    pub(super) async fn discover(verifiers: &Verifiers, issuer: &str) -> Result<Provider, String> {
        let document = verifiers.client.get(&verifiers.discovery_url(issuer), None).await?;
        let document = parse(&document)
            .map_err(|error| format!("oidc: failed to decode provider discovery object: {error}"))?;
        let found = document.text_at(&["issuer"]);
        if found != issuer {
            return Err(format!(
                "oidc: issuer did not match the issuer returned by provider, expected {} got {}",
                go_quote(issuer),
                go_quote(found)
            ));
        }
        match document.text_at(&["jwks_uri"]) {
            "" => Err("provider did not return JWKS URL".to_owned()),
            // Others on the network could replace the keys.
            url if !url.starts_with("https://") => {
                Err("the JWKS URL of the provider must be https".to_owned())
            }
            url => Ok(Provider { issuer: issuer.to_owned(), keys_url: url.to_owned() }),
        }
    }
}

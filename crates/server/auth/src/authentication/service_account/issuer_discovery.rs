//! Documents with which others find the public keys of the token issuer, as in OpenID Connect Discovery.
//!
//! Upstream: serviceaccount.NewOpenIDMetadataProvider

use super::keys::{PublishedKeys, VerificationKeys};
use bytes::Bytes;
use http::Uri;
use http::uri::Authority;
use pintle_meta::Value;
use pintle_meta::value::to_json;
use std::collections::BTreeSet;
use std::time::Duration;

/// Path of the discovery document.
pub const OPENID_CONFIGURATION_PATH: &str = "/.well-known/openid-configuration";
/// Path of the JSON Web Key Set.
pub const OPENID_KEYS_PATH: &str = "/openid/v1/jwks";

/// Source of the discovery documents.
#[derive(Clone, Debug)]
pub struct IssuerDiscovery {
    issuer: String,
    jwks_uri: String,
    keys: VerificationKeys,
}

/// Discovery documents in JSON.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct IssuerDocuments {
    /// Served at [`OPENID_CONFIGURATION_PATH`].
    pub configuration: Bytes,
    /// JSON Web Key Set, served at [`OPENID_KEYS_PATH`].
    pub keys: Bytes,
    /// Time for which others may cache them.
    pub max_age: Duration,
}

/// Reason why the documents are not served.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DiscoveryError {
    /// Without an issuer there are no tokens.
    #[error("empty issuer URL")]
    NoIssuer,
    /// Clients find the document by the URL of the issuer.
    #[error("issuer URL must use https scheme, got: {0}")]
    Scheme(String),
    /// The path of the document is appended to the URL.
    #[error("issuer URL may not include a query, got: {0}")]
    Query(String),
    /// The path of the document is appended to the URL.
    #[error("issuer URL may not include a fragment, got: {0}")]
    Fragment(String),
    /// `--external-hostname` is no host.
    #[error("attempted to build jwks_uri from external address {0}, but could not construct a valid URL")]
    Address(String),
    /// There is nothing to publish.
    #[error("no keys provided for validating keyset")]
    NoKeys,
}

impl IssuerDiscovery {
    /// Documents of `issuer`. Without `jwks_uri`, the keys are at `address`, which is `host:port`.
    ///
    /// # Errors
    /// If the settings give no valid documents, which are then not served.
    pub fn new(
        issuer: &str,
        jwks_uri: Option<&str>,
        address: &str,
        keys: &VerificationKeys,
    ) -> Result<IssuerDiscovery, DiscoveryError> {
        check_issuer(issuer)?;
        if keys.is_empty() {
            return Err(DiscoveryError::NoKeys);
        }

        let jwks_uri = match jwks_uri {
            Some(uri) => uri.to_owned(),
            None if address.parse::<Authority>().is_ok() => format!("https://{address}{OPENID_KEYS_PATH}"),
            None => return Err(DiscoveryError::Address(address.to_owned())),
        };
        Ok(IssuerDiscovery { issuer: issuer.to_owned(), jwks_uri, keys: keys.clone() })
    }

    /// The documents with the current keys; `None` while an external signer publishes none.
    pub fn documents(&self) -> Option<IssuerDocuments> {
        let PublishedKeys { keys, max_age } = self.keys.published();
        if keys.keys().is_empty() {
            return None;
        }

        let algorithms: BTreeSet<&str> = keys.keys().iter().map(|key| key.algorithm().name()).collect();
        let algorithms: Vec<&str> = algorithms.into_iter().collect();

        let list = |texts: &[&str]| texts.iter().map(|text| Value::from(*text)).collect::<Value>();
        let configuration = Value::from([
            ("issuer", self.issuer.as_str().into()),
            ("jwks_uri", self.jwks_uri.as_str().into()),
            ("response_types_supported", list(&["id_token"])),
            ("subject_types_supported", list(&["public"])),
            ("id_token_signing_alg_values_supported", list(&algorithms)),
        ]);

        Some(IssuerDocuments {
            configuration: to_json(&configuration).into(),
            keys: to_json(&keys.to_jwks()).into(),
            max_age,
        })
    }
}

fn check_issuer(issuer: &str) -> Result<(), DiscoveryError> {
    if issuer.is_empty() {
        return Err(DiscoveryError::NoIssuer);
    }

    let (url, fragment) = issuer.split_once('#').unwrap_or((issuer, ""));
    let uri = match url.parse::<Uri>() {
        Ok(uri) if uri.scheme_str() == Some("https") => uri,
        _ => return Err(DiscoveryError::Scheme(issuer.to_owned())),
    };

    if uri.query().is_some_and(|query| !query.is_empty()) {
        return Err(DiscoveryError::Query(issuer.to_owned()));
    }
    if !fragment.is_empty() {
        return Err(DiscoveryError::Fragment(issuer.to_owned()));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::authentication::jwt::{KeySet, keys_from_pem};
    use std::sync::Arc;

    #[test]
    fn documents_name_issuer_keys_and_algorithms() {
        let pem = [&rcgen::PKCS_ECDSA_P384_SHA384, &rcgen::PKCS_ECDSA_P256_SHA256]
            .map(|algorithm| rcgen::KeyPair::generate_for(algorithm).unwrap().serialize_pem())
            .concat();
        let keys = VerificationKeys::Files(Arc::new(KeySet::new(keys_from_pem(pem.as_bytes()))));
        let address = "[::1]:6443";
        let documents = |issuer: &str, uri| {
            IssuerDiscovery::new(issuer, uri, address, &keys).map(|discovery| discovery.documents().unwrap())
        };

        let found = documents("https://a/b", None).unwrap();
        let want = r#"{"issuer":"https://a/b","jwks_uri":"https://[::1]:6443/openid/v1/jwks","response_types_supported":["id_token"],"subject_types_supported":["public"],"id_token_signing_alg_values_supported":["ES256","ES384"]}"#;
        assert_eq!(found.configuration, want);
        assert!(found.keys.starts_with(br#"{"keys":[{"use":"sig","kty":"EC","kid":""#));

        let other = documents("https://a", Some("https://keys/k")).unwrap().configuration;
        assert!(String::from_utf8_lossy(&other).contains(r#""jwks_uri":"https://keys/k""#));

        for (issuer, error) in [
            ("", DiscoveryError::NoIssuer),
            ("kubernetes", DiscoveryError::Scheme("kubernetes".to_owned())),
            ("http://a", DiscoveryError::Scheme("http://a".to_owned())),
            ("https://a?b=c", DiscoveryError::Query("https://a?b=c".to_owned())),
            ("https://a#b", DiscoveryError::Fragment("https://a#b".to_owned())),
        ] {
            assert_eq!(documents(issuer, None), Err(error));
        }

        assert_eq!(
            IssuerDiscovery::new("https://a", None, address, &VerificationKeys::Files(Arc::default()))
                .unwrap_err(),
            DiscoveryError::NoKeys
        );
        assert_eq!(
            IssuerDiscovery::new("https://a", None, "https://b", &keys).unwrap_err(),
            DiscoveryError::Address("https://b".to_owned())
        );
    }
}

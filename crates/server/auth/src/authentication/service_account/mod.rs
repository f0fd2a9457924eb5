//! Tokens of service accounts.
//!
//! ```text
//! authenticator                        signature, issuer and audiences of both kinds of tokens
//!     bound                            tokens of TokenRequests: they end with the objects that they name
//!     legacy                           tokens in Secrets, which do not expire
//!     objects                          lookup of the objects
//! token_issuer  issuer_discovery       new tokens; documents with which others verify them
//! keys                                 keys of the settings: in files, or of the external signer
//! external_signer                      process that signs tokens
//! ```

mod authenticator;
mod bound;
mod external_signer;
mod issuer_discovery;
mod keys;
mod legacy;
mod objects;
mod token_issuer;

pub use authenticator::ServiceAccountTokens;
pub use external_signer::{ExternalSigner, SignerError};
pub use issuer_discovery::{IssuerDiscovery, IssuerDocuments, OPENID_CONFIGURATION_PATH, OPENID_KEYS_PATH};
pub use keys::{KeyFileError, ServiceAccountKeys, Signer, VerificationKeys};
pub use legacy::{LegacyTokenUses, UsedSecret};
pub use objects::TokenObjects;
use pintle_identity::{User, service_account};
pub use token_issuer::{
    BoundObject, NewToken, SignError, TokenIssuer, is_webhook_token_request, validate_token_request,
};

/// Further attributes of a token's user. Absent ones are "".
#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct Extra<'a> {
    token_id: &'a str,
    node_name: &'a str,
    node_uid: &'a str,
    pod_name: &'a str,
    pod_uid: &'a str,
}

/// User of a service account.
///
/// Upstream: serviceaccount.ServiceAccountInfo.UserInfo
fn user(namespace: &str, name: &str, uid: &str, extra: &Extra<'_>) -> User {
    User {
        name: service_account::user_name(namespace, name),
        uid: uid.to_owned(),
        groups: service_account::groups(namespace),
        extra: extra.attributes(),
        impersonator: None,
    }
}

impl Extra<'_> {
    /// The attributes that are set, sorted by key.
    fn attributes(&self) -> Vec<(String, Vec<String>)> {
        let mut attributes = Vec::new();
        let mut add = |key: &str, value: String| {
            attributes.push((format!("authentication.kubernetes.io/{key}"), vec![value]));
        };

        // Upstream: jwt.CredentialIDForJTI
        if !self.token_id.is_empty() {
            add("credential-id", format!("JTI={}", self.token_id));
        }

        if !self.node_name.is_empty() {
            add("node-name", self.node_name.to_owned());
            if !self.node_uid.is_empty() {
                add("node-uid", self.node_uid.to_owned());
            }
        }

        if !self.pod_name.is_empty() && !self.pod_uid.is_empty() {
            add("pod-name", self.pod_name.to_owned());
            add("pod-uid", self.pod_uid.to_owned());
        }

        attributes
    }
}

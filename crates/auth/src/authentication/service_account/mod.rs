//! Tokens of service accounts.
//!
//! ```text
//! authenticator                        signature, issuer and audiences of both kinds of tokens
//!     bound                            tokens of TokenRequests: they end with the objects that they name
//!     legacy  legacy_token_uses        tokens in Secrets, which do not expire
//!     objects  user                    lookup of the objects; user of a service account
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
mod legacy_token_uses;
mod objects;
mod token_issuer;
mod user;

pub use authenticator::ServiceAccountTokens;
pub use external_signer::{ExternalSigner, SignerError};
pub use issuer_discovery::{IssuerDiscovery, IssuerDocuments, OPENID_CONFIGURATION_PATH, OPENID_KEYS_PATH};
pub use keys::{KeyFileError, ServiceAccountKeys, Signer, VerificationKeys};
pub use legacy_token_uses::{LegacyTokenUses, UsedSecret};
pub use objects::TokenObjects;
pub use token_issuer::{
    BoundObject, NewToken, SignError, TokenIssuer, is_webhook_token_request, validate_token_request,
};

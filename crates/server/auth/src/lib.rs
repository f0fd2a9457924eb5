//! Authentication, impersonation and authorization: who the user is, and whether the user may make a request.
//!
//! It runs before the body of a request is read, so it never sees the object. The access of a watch is checked again
//! while it is open.
#![cfg_attr(test, allow(clippy::disallowed_types, clippy::disallowed_methods, reason = "tests use `json!`"))]

mod authentication;
mod authorization;
mod metrics;
mod validity;
mod watches;

pub use authentication::jwt::{Algorithm, Claims, Jwt, KeySet, PublicKey};
pub use authentication::service_account::{
    BoundObject, ExternalSigner, IssuerDiscovery, IssuerDocuments, KeyFileError, LegacyTokenUses, NewToken,
    OPENID_CONFIGURATION_PATH, OPENID_KEYS_PATH, ServiceAccountKeys, ServiceAccountTokens, SignError, Signer,
    SignerError, TokenIssuer, TokenObjects, UsedSecret, VerificationKeys, is_webhook_token_request,
    validate_token_request,
};
pub use authentication::{
    Anonymous, AudienceAgnostic, Authenticated, Authentication, AuthenticationConfigError,
    AuthenticationFile, AuthenticationFileError, BootstrapTokens, FrontProxy, Identified, IssuerError,
    JwtAuthenticators, JwtIssuer, TOKEN_PROTOCOL, TokenAuthenticator, TokenError, TokenFile, TokenFileError,
    TokenUser, TokenWebhook, Tokens, Unauthenticated, authenticate, review_token,
};
pub use authorization::impersonation::{Acting, LastModes, associated_node, impersonate, wanted_user};
pub use authorization::{
    Abac, AlwaysDeny, Attributes, Authorization, AuthorizationFile, AuthorizationFileError, Authorized,
    Authorizer, AuthorizerError, AuthorizerFactory, ConfiguredAuthorizer, Decision, Evaluation,
    NodeAuthorizer, PolicyFileError, PolicyRule, Rbac, Unauthorized, UserRules, authorize,
};
pub use validity::{DecisionInputs, Validity};
pub use watches::WatchAccess;

/// Rules of roles, for the check of escalation.
pub mod rbac {
    pub use crate::authorization::rbac::{GROUP, Index, compact, missing, missing_bounded};
}

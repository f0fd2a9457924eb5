//! JSON Web Tokens of OpenID Connect providers.
//!
//! ```text
//! JwtAuthenticators      the issuers of --oidc-* or --authentication-config; replaced when the file changes
//!   JwtAuthenticator     one issuer, and the groups that another server of the issuer knows
//!     verifier           claims of a valid token, and those that decide whether it is valid
//!       remote_keys      keys of the issuer, fetched again when a token has an unknown one
//!     user               user that the claims describe
//!       expression       CEL expressions on claims and users
//!   client               HTTPS client, and the discovery document with the URL of the keys
//! ```
//!
//! Upstream: plugin/pkg/authenticator/token/oidc

mod client;
mod expression;
mod jwt_authenticator;
mod remote_keys;
mod user;
mod verifier;

pub use jwt_authenticator::IssuerError;

use super::configuration::JwtIssuer;
use super::jwt::Jwt;
use super::{TokenAuthenticator, TokenError, TokenUser};
use crate::validity::{Generation, Validity};
use futures_util::future::{BoxFuture, join_all};
use jwt_authenticator::JwtAuthenticator;
use parking_lot::RwLock;
use pintle_config::EgressSelector;
use pintle_sources::Sources;
use std::sync::Arc;
use std::time::Duration;

/// Time limit for the responses of new issuers, before they replace the old ones.
const READY_TIMEOUT: Duration = Duration::from_secs(60);
/// Issuer of Google's tokens, which may omit the scheme.
const GOOGLE: &str = "https://accounts.google.com";

/// Authenticators for the tokens of all accepted issuers. Cheap to clone.
#[derive(Clone, Debug)]
pub struct JwtAuthenticators(Arc<Shared>);

#[derive(Debug)]
struct Shared {
    current: RwLock<Arc<Vec<JwtAuthenticator>>>,
    generation: Generation,
    egress: EgressSelector,
    sources: Sources,
}

impl JwtAuthenticators {
    /// Accepts the tokens of these issuers, whose keys are fetched in the background.
    ///
    /// # Errors
    /// If a CA bundle can't be used, or `egress` lacks the network of an issuer.
    pub fn new(
        issuers: Vec<JwtIssuer>,
        egress: EgressSelector,
        sources: Sources,
    ) -> Result<JwtAuthenticators, IssuerError> {
        let authenticators = create(issuers, &egress, sources)?;
        let current = RwLock::new(Arc::new(authenticators));

        Ok(JwtAuthenticators(Arc::new(Shared {
            current,
            generation: Generation::default(),
            egress,
            sources,
        })))
    }

    /// Replaces the issuers when all new ones have responded. Requests in flight keep the old ones.
    ///
    /// Upstream: authenticator.authenticationConfigUpdater
    ///
    /// # Errors
    /// If an issuer does not respond in time. The old ones stay.
    pub(super) async fn replace(&self, issuers: Vec<JwtIssuer>) -> Result<(), IssuerError> {
        let new = create(issuers, &self.0.egress, self.0.sources)?;

        let ready = join_all(new.iter().map(JwtAuthenticator::ready));
        if tokio::time::timeout(READY_TIMEOUT, ready).await.is_err() {
            let failures = new.iter().filter_map(JwtAuthenticator::failure).collect();
            return Err(IssuerError::NotReady(failures));
        }

        *self.0.current.write() = Arc::new(new);
        self.0.generation.advance();
        Ok(())
    }

    async fn find(&self, token: &str) -> Result<Option<TokenUser>, TokenError> {
        let mut validity = Validity::default();
        validity.require_generation(&self.0.generation);
        let current = Arc::clone(&self.0.current.read());
        if current.is_empty() {
            return Ok(None);
        }

        let Some(jwt) = Jwt::parse(token) else { return Ok(None) };
        let issuer = unverified_issuer(&jwt);
        // URLs of issuers are unique.
        let Some(authenticator) = current.iter().find(|known| known.issuer_url() == issuer) else {
            return Ok(None);
        };

        match authenticator.authenticate(&jwt, &mut validity).await {
            Ok(user) => Ok(Some(TokenUser { user: user.into(), validity, ..TokenUser::default() })),
            Err(error) if error.is_failure() => Err(TokenError::failed(error.to_string())),
            Err(error) => Err(TokenError::Invalid(error.to_string())),
        }
    }
}

fn create(
    issuers: Vec<JwtIssuer>,
    egress: &EgressSelector,
    sources: Sources,
) -> Result<Vec<JwtAuthenticator>, IssuerError> {
    issuers.into_iter().map(|issuer| JwtAuthenticator::new(issuer, egress, sources)).collect()
}

/// Tokens of other issuers are of another kind. An invalid token of a known issuer is an error.
impl TokenAuthenticator for JwtAuthenticators {
    fn name(&self) -> &'static str {
        "JWT (OIDC)"
    }

    fn authenticate<'a>(
        &'a self,
        token: &'a str,
        _: &'a [String],
    ) -> BoxFuture<'a, Result<Option<TokenUser>, TokenError>> {
        Box::pin(self.find(token))
    }
}

/// Issuer that a token names, with the scheme that Google's tokens may omit.
///
/// Upstream: oidc.untrustedIssuer
fn unverified_issuer<'a>(jwt: &'a Jwt<'_>) -> &'a str {
    match jwt.unverified_issuer().unwrap_or_default() {
        "accounts.google.com" => GOOGLE,
        issuer => issuer,
    }
}

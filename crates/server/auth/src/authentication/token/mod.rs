//! Bearer tokens: authenticators, each for one kind of token, in order.
//!
//! Upstream: tokenunion.New

mod cache;

pub(super) use cache::{CacheKey, CacheSecret};

use crate::validity::Validity;
use cache::{Outcome, TokenCache};
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use http::header::AUTHORIZATION;
use pintle_context::Received;
use pintle_identity::User;
use pintle_meta::field::go_quote;
use pintle_resources::ObjectInUse;
use pintle_watchcache::Caches;
use std::collections::HashSet;
use std::fmt::{self, Debug};
use std::sync::Arc;
use std::time::Duration;

/// The `requested` audiences that are among the `valid` ones, in order. A client can make both lists long.
///
/// Upstream: authenticator.Audiences.Intersect
pub(super) fn intersect_audiences(requested: &[String], valid: &[String]) -> Vec<String> {
    let valid: HashSet<&String> = valid.iter().collect();
    requested.iter().filter(|audience| valid.contains(audience)).cloned().collect()
}

/// List as Go prints it with `%q`.
pub(super) fn quoted(texts: &[impl AsRef<str>]) -> String {
    let texts: Vec<String> = texts.iter().map(|text| go_quote(text.as_ref())).collect();
    format!("[{}]", texts.join(" "))
}

/// Authenticator for one kind of token.
///
/// Upstream: authenticator.Token
pub trait TokenAuthenticator: Debug + Send + Sync {
    /// User of a token; `None` if the token is of another kind. The token must be for one of `audiences`,
    /// unless there are none.
    fn authenticate<'a>(
        &'a self,
        token: &'a str,
        audiences: &'a [String],
    ) -> BoxFuture<'a, Result<Option<TokenUser>, TokenError>>;

    /// Like [`authenticate`](Self::authenticate), for the token of an open watch, which it has accepted before. That is no
    /// use of the token.
    fn recheck<'a>(
        &'a self,
        token: &'a str,
        audiences: &'a [String],
    ) -> BoxFuture<'a, Result<Option<TokenUser>, TokenError>> {
        self.authenticate(token, audiences)
    }

    /// Kind of its tokens, for traces.
    fn name(&self) -> &'static str {
        "bearer token"
    }
}

/// User of a token.
///
/// Upstream: authenticator.Response
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TokenUser {
    /// [`Tokens`] adds the group `system:authenticated`. All requests with the token share it.
    pub user: Arc<User>,
    /// Requested audiences for which the token is valid.
    pub audiences: Vec<String>,
    /// Annotations for the audit event.
    pub annotations: Vec<(String, String)>,
    /// Warnings for the client.
    pub warnings: Vec<String>,
    /// Objects with which the token ends. They are checked again each time it is used.
    pub objects: Vec<ObjectInUse>,
    /// When the token of an open watch has to be checked again. The default is never.
    pub validity: Validity,
    /// [Name](TokenAuthenticator::name) of the authenticator that accepted the token.
    pub authenticator: &'static str,
}

/// Token that is not accepted. Logged, and reported by a TokenReview. Never contains the token.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TokenError {
    /// The token is invalid.
    #[error("{0}")]
    Invalid(String),
    /// It is not known whether the token is valid. A request is rejected all the same, but an open watch goes on.
    #[error("{message}")]
    Failed {
        /// What has failed.
        message: String,
        /// How long an open watch waits before it asks again.
        retry_after: Duration,
    },
}

impl TokenError {
    /// Error for a token that no authenticator knows.
    pub fn unknown() -> TokenError {
        TokenError::Invalid("invalid bearer token".to_owned())
    }

    pub(super) fn failed(message: impl Into<String>) -> TokenError {
        TokenError::Failed { message: message.into(), retry_after: Duration::ZERO }
    }
}

/// Authenticators for tokens, with a cache.
#[derive(Debug)]
pub struct Tokens {
    authenticators: Arc<[Box<dyn TokenAuthenticator>]>,
    /// Audiences of this API server.
    audiences: Vec<String>,
    cache: TokenCache,
}

/// Accepts no token.
impl Default for Tokens {
    fn default() -> Tokens {
        Tokens::new(Vec::new(), Vec::new(), &Caches::default())
    }
}

impl Tokens {
    /// Accepts tokens of these authenticators, in order. The cache becomes one of `caches`.
    pub fn new(
        authenticators: Vec<Box<dyn TokenAuthenticator>>,
        audiences: Vec<String>,
        caches: &Caches,
    ) -> Tokens {
        Tokens { authenticators: authenticators.into(), audiences, cache: TokenCache::new(caches) }
    }

    /// `--api-audiences`, or the issuers of service account tokens without it.
    pub fn audiences(&self) -> &[String] {
        &self.audiences
    }

    /// User of a token for this API server.
    ///
    /// # Errors
    /// [`TokenError`] if no authenticator accepts the token.
    pub async fn authenticate(&self, token: &str) -> Result<Arc<TokenUser>, TokenError> {
        self.review(token, &self.audiences).await
    }

    /// User of a token for one of `audiences`, or for any if there are none.
    ///
    /// # Errors
    /// [`TokenError`] if no authenticator accepts the token.
    pub async fn review(&self, token: &str, audiences: &[String]) -> Result<Arc<TokenUser>, TokenError> {
        self.user_of(self.cache.key(token, audiences), token, audiences).await
    }

    /// [`authenticate`](Self::authenticate) for the token in the `Authorization` header of a request.
    pub(super) async fn authenticate_header(&self, token: &str, received: &Received) -> Outcome {
        let compute_key = || self.cache.key(token, &self.audiences);
        let key = match &received.client.last_token {
            Some(last) if let Some(header) = received.head.headers.get(AUTHORIZATION) => {
                last.hash(header, compute_key)
            }
            _ => compute_key(),
        };

        self.user_of(key, token, &self.audiences).await
    }

    /// Keeps a token that [`authenticate`](Self::authenticate) has accepted as `found`.
    pub(super) fn keep(&self, token: &str, found: &Arc<TokenUser>) -> AcceptedToken {
        AcceptedToken {
            key: self.cache.key(token, &self.audiences),
            found: Arc::clone(found),
            token: token.into(),
            authenticators: Arc::clone(&self.authenticators),
            audiences: self.audiences.clone(),
        }
    }

    async fn user_of(&self, key: CacheKey, token: &str, audiences: &[String]) -> Outcome {
        let lookup = || {
            let authenticators = Arc::clone(&self.authenticators);
            let token = token.to_owned();
            let audiences = audiences.to_vec();
            async move { find(&authenticators, &token, &audiences).await }.boxed()
        };

        self.cache.get_or(key, lookup).await
    }
}

/// Token of a watch, with what it takes to check it again.
pub(crate) struct AcceptedToken {
    pub(super) key: CacheKey,
    pub(super) found: Arc<TokenUser>,
    token: Box<str>,
    authenticators: Arc<[Box<dyn TokenAuthenticator>]>,
    audiences: Vec<String>,
}

impl AcceptedToken {
    pub(super) fn token(&self) -> &str {
        &self.token
    }

    /// Asks the authenticators of its kind. The cache is neither read, which would delay the end of a watch, nor written,
    /// which would hide the next use of the token from them.
    pub(super) async fn recheck(&self) -> Result<TokenUser, TokenError> {
        for authenticator in self.authenticators.iter() {
            if authenticator.name() == self.found.authenticator
                && let Some(found) = authenticator.recheck(&self.token, &self.audiences).await?
            {
                return Ok(found.accepted_by(authenticator.name()));
            }
        }
        Err(TokenError::unknown())
    }
}

/// Prints nothing of the token.
impl Debug for AcceptedToken {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("AcceptedToken").finish_non_exhaustive()
    }
}

impl TokenUser {
    fn accepted_by(self, authenticator: &'static str) -> TokenUser {
        let user = Arc::new(Arc::unwrap_or_clone(self.user).with_authenticated_group());
        TokenUser { user, authenticator, ..self }
    }
}

/// The first user that an authenticator finds.
///
/// Upstream: union.AuthenticateToken
async fn find(
    authenticators: &[Box<dyn TokenAuthenticator>],
    token: &str,
    audiences: &[String],
) -> Result<Arc<TokenUser>, TokenError> {
    // kube-apiserver asks for its own loopback token first, which returns this error.
    let mut errors = vec![TokenError::unknown().to_string()];
    for authenticator in authenticators {
        match authenticator.authenticate(token, audiences).await {
            Ok(Some(found)) => return Ok(Arc::new(found.accepted_by(authenticator.name()))),
            Ok(None) => {}
            Err(error) => errors.push(error.to_string()),
        }
    }

    Err(TokenError::Invalid(pintle_meta::field::aggregate(errors)))
}

/// Authenticator whose tokens have no audiences. They are valid for those of this API server.
///
/// Upstream: authenticator.WrapAudienceAgnosticToken
#[derive(Debug)]
pub struct AudienceAgnostic<A> {
    authenticator: A,
    /// Audiences of this API server.
    implicit: Vec<String>,
}

impl<A: TokenAuthenticator> AudienceAgnostic<A> {
    /// Accepts the tokens of `authenticator` for the audiences `implicit`.
    pub fn new(authenticator: A, implicit: Vec<String>) -> AudienceAgnostic<A> {
        AudienceAgnostic { authenticator, implicit }
    }
}

impl<A: TokenAuthenticator> TokenAuthenticator for AudienceAgnostic<A> {
    fn name(&self) -> &'static str {
        self.authenticator.name()
    }

    /// The audiences of a watch don't change.
    fn recheck<'a>(
        &'a self,
        token: &'a str,
        audiences: &'a [String],
    ) -> BoxFuture<'a, Result<Option<TokenUser>, TokenError>> {
        self.authenticator.recheck(token, audiences)
    }

    fn authenticate<'a>(
        &'a self,
        token: &'a str,
        audiences: &'a [String],
    ) -> BoxFuture<'a, Result<Option<TokenUser>, TokenError>> {
        Box::pin(async move {
            let shared = intersect_audiences(audiences, &self.implicit);
            if !audiences.is_empty() && shared.is_empty() {
                return Ok(None);
            }

            let found = self.authenticator.authenticate(token, audiences).await?;
            Ok(found.map(|user| TokenUser { audiences: shared, ..user }))
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Accepts one token, rejects one, and ignores all others.
    #[derive(Debug)]
    struct One {
        valid: &'static str,
        invalid: &'static str,
    }

    impl TokenAuthenticator for One {
        fn authenticate<'a>(
            &'a self,
            token: &'a str,
            _: &'a [String],
        ) -> BoxFuture<'a, Result<Option<TokenUser>, TokenError>> {
            let outcome = if token == self.valid {
                Ok(Some(TokenUser::default()))
            } else if token == self.invalid {
                Err(TokenError::Invalid(format!("{} is bad", self.invalid)))
            } else {
                Ok(None)
            };
            Box::pin(std::future::ready(outcome))
        }
    }

    #[tokio::test]
    async fn later_success_wins_over_an_error() {
        let first = One { valid: "a", invalid: "b" };
        let second = One { valid: "b", invalid: "c" };
        let tokens = Tokens::new(vec![Box::new(first), Box::new(second)], Vec::new(), &Caches::default());

        assert!(tokens.authenticate("a").await.is_ok());
        assert!(tokens.authenticate("b").await.is_ok());

        let error = |text: &str| Err(TokenError::Invalid(text.to_owned()));
        assert_eq!(tokens.authenticate("c").await, error("[invalid bearer token, c is bad]"));
        assert_eq!(tokens.authenticate("d").await, error("invalid bearer token"));
        assert_eq!(Tokens::default().authenticate("a").await, error("invalid bearer token"));
    }

    #[derive(Debug)]
    struct Any;

    impl TokenAuthenticator for Any {
        fn authenticate<'a>(
            &'a self,
            _: &'a str,
            _: &'a [String],
        ) -> BoxFuture<'a, Result<Option<TokenUser>, TokenError>> {
            Box::pin(std::future::ready(Ok(Some(TokenUser::default()))))
        }
    }

    #[tokio::test]
    async fn tokens_are_valid_for_the_audiences_of_the_server() {
        let texts = |texts: &[&str]| texts.iter().map(ToString::to_string).collect::<Vec<_>>();
        let tokens = AudienceAgnostic::new(Any, texts(&["api", "other"]));

        for (requested, found) in [(&[][..], Some(&[][..])), (&["api", "x"], Some(&["api"])), (&["x"], None)]
        {
            let user = tokens.authenticate("t", &texts(requested)).await.unwrap();
            assert_eq!(user.map(|user| user.audiences), found.map(texts));
        }
    }
}

//! Tokens without audiences: they are valid for those of this API server.
//!
//! Upstream: authenticator.WrapAudienceAgnosticToken

use super::{TokenAuthenticator, TokenError, TokenUser, intersect_audiences};
use futures_util::future::BoxFuture;

/// Authenticator whose tokens have no audiences.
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

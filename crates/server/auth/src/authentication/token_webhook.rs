//! `--authentication-token-webhook-config-file`: a server that reviews tokens which no other authenticator
//! accepts. It gets a TokenReview.
//!
//! Upstream: webhook.WebhookTokenAuthenticator

use super::token::{CacheKey, CacheSecret};
use super::{TokenAuthenticator, TokenError, TokenUser};
use crate::authentication::token::intersect_audiences;
use crate::validity::Validity;
use bytes::Bytes;
use futures_util::future::BoxFuture;
use pintle_config::{EgressSelector, Network, TokenWebhookConfig};
use pintle_identity::User;
use pintle_meta::value::to_json;
use pintle_meta::{Map, Value};
use pintle_retry::is_line_due;
use pintle_sources::Sources;
use pintle_transport::{Kubeconfig, KubeconfigError, WebhookClient, WebhookError, WebhookRetry};
use pintle_watchcache::{Caches, TtlCache};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Semaphore;

/// Time limit for one response.
const TIMEOUT: Duration = Duration::from_secs(30);
/// Maximum number of cached responses.
const RESPONSES_MAX: usize = 32 * 1024;
/// Most reviews for open watches at one time. Flow control does not limit them.
const RECHECKS_MAX: usize = 64;

/// Webhook that reviews tokens.
#[derive(Debug)]
pub struct TokenWebhook {
    client: WebhookClient,
    /// `apiVersion` of the reviews.
    api_version: String,
    /// Audiences of this API server, for responses without audiences.
    implicit: Vec<String>,
    secret: CacheSecret,
    /// Users and rejections, but no errors, by token and audiences. `cache_ttl` covers changes in the webhook.
    responses: Arc<TtlCache<CacheKey, Option<TokenUser>>>,
    cache_ttl: Duration,
    rechecks: Semaphore,
    sources: Sources,
}

impl TokenWebhook {
    /// Client of the webhook. `audiences` are those of this API server.
    ///
    /// # Errors
    /// [`KubeconfigError`] for an invalid kubeconfig file.
    pub fn new(
        config: &TokenWebhookConfig,
        audiences: &[String],
        egress: &EgressSelector,
        sources: Sources,
        caches: &Caches,
    ) -> Result<TokenWebhook, KubeconfigError> {
        let kubeconfig = Kubeconfig::read(&config.config_file)?;
        let responses = Arc::new(TtlCache::new(caches, "token_webhook", RESPONSES_MAX));

        Ok(TokenWebhook {
            client: WebhookClient::new(kubeconfig.with_egress(egress.to(Network::ControlPlane)))?,
            api_version: format!("authentication.k8s.io/{}", config.version),
            implicit: audiences.to_vec(),
            secret: CacheSecret::default(),
            responses,
            cache_ttl: config.cache_ttl,
            rechecks: Semaphore::new(RECHECKS_MAX),
            sources,
        })
    }

    async fn review(&self, token: &str, audiences: &[String]) -> Result<Option<TokenUser>, TokenError> {
        let key = self.secret.key(token, audiences);
        if let Some(user) = self.responses.get(&key) {
            return Ok(user);
        }

        let status = match self.request(token, audiences).await {
            Ok(status) => status,
            Err(error) => {
                let error = without_token(error.to_string(), token);
                if is_line_due!(()) {
                    tracing::error!(error, "token webhook request failed; rejecting the token");
                }
                return Err(TokenError::Failed { message: error, retry_after: self.cache_ttl });
            }
        };

        let user = status.user(audiences, &self.implicit)?;
        let user = user.map(|user| TokenUser { validity: Validity::lasting(self.cache_ttl), ..user });
        self.responses.insert(key, user.clone(), self.cache_ttl);
        Ok(user)
    }

    async fn request(&self, token: &str, audiences: &[String]) -> Result<ReviewStatus, ReviewError> {
        let body = Bytes::from(to_json(&review_request(&self.api_version, token, audiences)));
        let post = || self.client.post_bytes(body.clone(), TIMEOUT);

        let response = WebhookRetry::default().retry(self.sources, post).await?;
        ReviewStatus::read(&response, &self.api_version)
    }
}

impl TokenAuthenticator for TokenWebhook {
    fn name(&self) -> &'static str {
        "token webhook"
    }

    fn authenticate<'a>(
        &'a self,
        token: &'a str,
        audiences: &'a [String],
    ) -> BoxFuture<'a, Result<Option<TokenUser>, TokenError>> {
        Box::pin(self.review(token, audiences))
    }

    fn recheck<'a>(
        &'a self,
        token: &'a str,
        audiences: &'a [String],
    ) -> BoxFuture<'a, Result<Option<TokenUser>, TokenError>> {
        Box::pin(async move {
            let _permit = self.rechecks.acquire().await.expect("the semaphore is never closed");
            self.review(token, audiences).await
        })
    }
}

/// The webhook may repeat the request in its error.
fn without_token(error: String, token: &str) -> String {
    if token.is_empty() {
        return error;
    }
    let error = error.replace(token, "[token]");
    // A long response is cut off, perhaps within the token.
    if super::rejection::quotes(&error, token) {
        "the response quotes a part of the token".to_owned()
    } else {
        error
    }
}

const KIND: &str = "TokenReview";

/// `status` of a TokenReview.
#[derive(Debug, Default, PartialEq)]
struct ReviewStatus {
    is_authenticated: bool,
    user: User,
    audiences: Vec<String>,
    error: String,
}

/// Webhook call without a valid TokenReview as its response.
#[derive(Debug, PartialEq, thiserror::Error)]
enum ReviewError {
    #[error(transparent)]
    Call(#[from] WebhookError),
    #[error("the response of the webhook is not a TokenReview")]
    NotObject,
    #[error("the response of the webhook must have {field} {expected:?}")]
    OtherType { field: &'static str, expected: String },
    #[error("the response of the webhook has an invalid field {0}")]
    InvalidField(String),
}

/// TokenReview that asks for the user of a token.
fn review_request(api_version: &str, token: &str, audiences: &[String]) -> Value {
    let mut spec = Map::new();
    spec.insert("token", token);
    if !audiences.is_empty() {
        let audiences: Value = audiences.iter().map(|audience| Value::from(audience.as_str())).collect();
        spec.insert("audiences", audiences);
    }

    Value::from([
        ("kind", KIND.into()),
        ("apiVersion", api_version.into()),
        ("metadata", Value::map()),
        ("spec", spec.into()),
        ("status", Value::from([("user", Value::map())])),
    ])
}

impl ReviewStatus {
    /// Reads the response of a webhook. `apiVersion` and `kind` may be missing.
    ///
    /// # Errors
    /// If it is no TokenReview of this version.
    fn read(review: &Value, api_version: &str) -> Result<ReviewStatus, ReviewError> {
        let Value::Map(map) = review else { return Err(ReviewError::NotObject) };
        let review = Fields { map, prefix: String::new() };

        for (field, expected) in [("apiVersion", api_version), ("kind", KIND)] {
            let found = review.text(field)?;
            if !found.is_empty() && found != expected {
                return Err(ReviewError::OtherType { field, expected: expected.to_owned() });
            }
        }

        let Some(status) = review.object("status")? else { return Ok(ReviewStatus::default()) };
        let user = read_user(&status)?;
        Ok(ReviewStatus {
            is_authenticated: status.flag("authenticated")?,
            user,
            audiences: status.texts("audiences")?,
            error: status.text("error")?,
        })
    }

    /// User, if the token is valid for one of `audiences`, or if there are none.
    fn user(self, audiences: &[String], implicit: &[String]) -> Result<Option<TokenUser>, TokenError> {
        let found = if self.audiences.is_empty() { implicit } else { &self.audiences };
        let shared = intersect_audiences(audiences, found);
        if !audiences.is_empty() && shared.is_empty() {
            return Ok(None);
        }

        if self.is_authenticated {
            Ok(Some(TokenUser { user: self.user.into(), audiences: shared, ..TokenUser::default() }))
        } else if self.error.is_empty() {
            Ok(None)
        } else {
            Err(TokenError::Invalid(self.error))
        }
    }
}

fn read_user(status: &Fields<'_>) -> Result<User, ReviewError> {
    let Some(user) = status.object("user")? else { return Ok(User::default()) };

    Ok(User {
        name: user.text("username")?,
        uid: user.text("uid")?,
        groups: user.texts("groups")?,
        extra: match user.object("extra")? {
            Some(extra) => extra.lists()?,
            None => Vec::new(),
        },
        impersonator: None,
    })
}

/// Fields of an object in the response. Missing ones and null are Go's zero values.
struct Fields<'a> {
    map: &'a Map,
    /// Path of the object with a dot at its end, or "".
    prefix: String,
}

impl<'a> Fields<'a> {
    fn object(&self, field: &str) -> Result<Option<Fields<'a>>, ReviewError> {
        match self.map.get(field) {
            None | Some(Value::Null) => Ok(None),
            Some(Value::Map(map)) => Ok(Some(Fields { map, prefix: format!("{}{field}.", self.prefix) })),
            Some(_) => Err(self.invalid(field)),
        }
    }

    fn text(&self, field: &str) -> Result<String, ReviewError> {
        self.read(field, |value| value.as_str().map(str::to_owned))
    }

    fn flag(&self, field: &str) -> Result<bool, ReviewError> {
        self.read(field, Value::as_bool)
    }

    fn texts(&self, field: &str) -> Result<Vec<String>, ReviewError> {
        let text = |value: &Value| value.as_str().map(str::to_owned);
        self.read(field, |value| value.as_list()?.iter().map(text).collect())
    }

    /// All fields, which are lists of texts.
    fn lists(&self) -> Result<Vec<(String, Vec<String>)>, ReviewError> {
        self.map.keys().map(|key| Ok((key.to_string(), self.texts(key)?))).collect()
    }

    /// `convert` returns `None` for a value of another type.
    fn read<T: Default>(
        &self,
        field: &str,
        convert: impl FnOnce(&'a Value) -> Option<T>,
    ) -> Result<T, ReviewError> {
        match self.map.get(field) {
            None | Some(Value::Null) => Ok(T::default()),
            Some(value) => convert(value).ok_or_else(|| self.invalid(field)),
        }
    }

    fn invalid(&self, field: &str) -> ReviewError {
        ReviewError::InvalidField(format!("{}{field}", self.prefix))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_meta::value::parse;

    const V1: &str = "authentication.k8s.io/v1";

    fn texts(texts: &[&str]) -> Vec<String> {
        texts.iter().map(ToString::to_string).collect()
    }

    #[test]
    fn request_has_token_and_audiences() {
        let json = |audiences: &[&str]| {
            String::from_utf8(to_json(&review_request(V1, "t", &texts(audiences)))).unwrap()
        };
        let start = r#"{"kind":"TokenReview","apiVersion":"authentication.k8s.io/v1","metadata":{},"#;
        let end = r#""status":{"user":{}}}"#;

        assert_eq!(json(&["a"]), [start, r#""spec":{"token":"t","audiences":["a"]},"#, end].concat());
        assert_eq!(json(&[]), [start, r#""spec":{"token":"t"},"#, end].concat());
    }

    #[test]
    fn only_valid_reviews_are_read() {
        let read = |text: &str| ReviewStatus::read(&parse(text.as_bytes()).unwrap(), V1);

        let whole = r#"{"apiVersion":"authentication.k8s.io/v1","kind":"TokenReview","status":{"authenticated":true,
            "user":{"username":"me","uid":"7","groups":["a"],"extra":{"k":["v"]}},"audiences":["x"]}}"#;
        let user = User {
            name: "me".to_owned(),
            uid: "7".to_owned(),
            groups: texts(&["a"]),
            extra: vec![("k".to_owned(), texts(&["v"]))],
            impersonator: None,
        };
        let expected =
            ReviewStatus { is_authenticated: true, user, audiences: texts(&["x"]), error: String::new() };

        assert_eq!(read(whole), Ok(expected));
        assert_eq!(read("{}"), Ok(ReviewStatus::default()));

        for (text, error) in [
            ("null", "is not a TokenReview"),
            ("[]", "is not a TokenReview"),
            (
                r#"{"apiVersion":"authentication.k8s.io/v1beta1"}"#,
                r#"must have apiVersion "authentication.k8s.io/v1""#,
            ),
            (r#"{"kind":"Status","status":"Failure"}"#, r#"must have kind "TokenReview""#),
            (r#"{"status":"ok"}"#, "invalid field status"),
            (r#"{"status":{"authenticated":"true"}}"#, "invalid field status.authenticated"),
            (r#"{"status":{"user":{"groups":"a"}}}"#, "invalid field status.user.groups"),
            (r#"{"status":{"user":{"extra":{"k":"v"}}}}"#, "invalid field status.user.extra.k"),
        ] {
            let found = read(text).unwrap_err().to_string();
            assert!(found.ends_with(error), "{text}: {found}");
        }
    }

    #[test]
    fn audiences_decide_about_a_token() {
        let user = |found: &[&str], requested: &[&str]| {
            let status =
                ReviewStatus { is_authenticated: true, audiences: texts(found), ..ReviewStatus::default() };
            let user = status.user(&texts(requested), &texts(&["own"])).unwrap();
            user.map(|user| user.audiences)
        };

        assert_eq!(user(&[], &["own", "x"]), Some(texts(&["own"])));
        assert_eq!(user(&["x"], &["own", "x"]), Some(texts(&["x"])));
        assert_eq!(user(&["x"], &["own"]), None);
        assert_eq!(user(&[], &["x"]), None);
        assert_eq!(user(&["x"], &[]), Some(vec![]));
    }

    #[test]
    fn rejections_can_have_a_reason() {
        let rejected = |error: &str| {
            ReviewStatus { error: error.to_owned(), ..ReviewStatus::default() }
                .user(&[], &[])
                .map(|user| user.is_some())
        };

        assert_eq!(rejected(""), Ok(false));
        assert_eq!(rejected("locked"), Err(TokenError::Invalid("locked".to_owned())));
    }
}

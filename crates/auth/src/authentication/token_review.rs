//! TokenReview: returns the user of a token.
//!
//! Upstream: tokenreview.REST.Create

use super::{Tokens, bearer, with_authenticated};
use pintle_config::user_info;
use pintle_meta::{Map, Status, Value};

/// The TokenReview `document` with its status. A token that kube-apiserver would not find in an `Authorization` header,
/// such as a blank, is invalid here. There it is reported as the user `system:anonymous`.
///
/// # Errors
/// 500 if an authenticator ignored the requested audiences.
pub async fn review_token(tokens: &Tokens, mut document: Value) -> Result<Value, Status> {
    let token = document.text_at(&["spec", "token"]);
    let requested: Vec<String> = document.texts_at(&["spec", "audiences"]).map(str::to_owned).collect();
    let audiences = if requested.is_empty() { tokens.audiences() } else { &requested };
    let token = bearer::token_of(format!("Bearer {token}").as_bytes())
        .map(|token| String::from_utf8_lossy(token).into_owned())
        .unwrap_or_default();
    // As in kube-apiserver, fields of the client's status stay if the response does not set them.
    let given = |field: &str| document.at(&["status", field]).filter(|value| !value.is_empty()).cloned();
    let mut status = Map::new();
    match tokens.review(&token, audiences).await {
        Ok(found) => {
            if !audiences.is_empty() && !found.audiences.iter().any(|one| audiences.contains(one)) {
                tracing::error!(requested = ?audiences, found = ?found.audiences, "token is for other audiences");
                return Err(Status::internal("error validating audiences"));
            }
            status.insert("authenticated", true);
            status.insert("user", user_info(&with_authenticated(found.user.clone())));
            if !found.audiences.is_empty() {
                status.insert("audiences", texts(&found.audiences));
            }
            status.extend(given("error").map(|error| ("error".into(), error)));
        }
        Err(error) => {
            status.insert("user", given("user").unwrap_or_else(Value::map));
            status.extend(given("audiences").map(|audiences| ("audiences".into(), audiences)));
            status.insert("error", error.0);
        }
    }
    if let Some(document) = document.as_map_mut() {
        document.insert("status", status);
    }
    Ok(document)
}

fn texts(texts: &[String]) -> Value {
    texts.iter().map(|text| Value::from(text.as_str())).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::authentication::{AudienceAgnostic, TokenAuthenticator, TokenError, TokenUser};
    use futures_util::future::BoxFuture;
    use pintle_config::User;
    use pintle_meta::value::{parse, to_json};

    /// Knows the token `abc`.
    #[derive(Debug)]
    struct Abc;

    impl TokenAuthenticator for Abc {
        fn authenticate<'a>(
            &'a self,
            token: &'a str,
            _: &'a [String],
        ) -> BoxFuture<'a, Result<Option<TokenUser>, TokenError>> {
            let extra = [("b", "2"), ("a", "1")].map(|(key, value)| (key.to_owned(), vec![value.to_owned()]));
            let user = User {
                name: "bob".to_owned(),
                groups: vec!["dev".to_owned()],
                extra: extra.into(),
                ..User::default()
            };
            let found = (token == "abc").then(|| TokenUser { user, ..TokenUser::default() });
            Box::pin(std::future::ready(Ok(found)))
        }
    }

    async fn status(spec: &str) -> Result<String, Status> {
        let audiences = vec!["api".to_owned()];
        let tokens = Tokens::new(vec![Box::new(AudienceAgnostic::new(Abc, audiences.clone()))], audiences);
        let document = parse(format!(r#"{{"spec":{spec}}}"#).as_bytes()).unwrap();
        let reviewed = review_token(&tokens, document).await?;
        Ok(String::from_utf8(to_json(reviewed.get("status").unwrap())).unwrap())
    }

    #[tokio::test]
    async fn valid_token_has_a_user() {
        let want = r#"{"authenticated":true,"user":{"username":"bob","groups":["dev","system:authenticated"],"extra":{"a":["1"],"b":["2"]}},"audiences":["api"]}"#;
        for spec in [r#"{"token":"abc"}"#, r#"{"token":"abc","audiences":["x","api"]}"#] {
            assert_eq!(status(spec).await.unwrap(), want, "{spec}");
        }
    }

    #[tokio::test]
    async fn status_of_the_client_is_overwritten() {
        let given = r#""status":{"authenticated":true,"user":{"username":"eve"},"error":"x"}"#;
        let reviewed = async |token: &str| {
            let tokens = Tokens::new(vec![Box::new(Abc)], Vec::new());
            let document = parse(format!(r#"{{"spec":{{"token":"{token}"}},{given}}}"#).as_bytes()).unwrap();
            review_token(&tokens, document).await.unwrap()
        };
        let (valid, invalid) = (reviewed("abc").await, reviewed("abd").await);
        assert_eq!(valid.text_at(&["status", "user", "username"]), "bob");
        assert_eq!(invalid.at(&["status", "authenticated"]), None);
        assert_eq!(invalid.text_at(&["status", "error"]), "invalid bearer token");
    }

    #[tokio::test]
    async fn invalid_token_has_an_error() {
        let want = r#"{"user":{},"error":"invalid bearer token"}"#;
        for spec in [r#"{"token":"abd"}"#, r#"{"token":" "}"#, r#"{"token":"abc","audiences":["x"]}"#] {
            assert_eq!(status(spec).await.unwrap(), want, "{spec}");
        }
    }
}

//! TokenReview: returns the user of a token.
//!
//! Upstream: tokenreview.REST.Create

use super::{TokenError, TokenUser, Tokens, bearer};
use pintle_identity::user_info;
use pintle_meta::{Map, Status, Value};
use pintle_retry::is_line_due;

/// The TokenReview `document` with its status. A token that kube-apiserver would not find in an
/// `Authorization` header, such as a blank, is invalid here. There it is reported as the user
/// `system:anonymous`.
///
/// # Errors
/// 500 if an authenticator ignored the requested audiences.
pub async fn review_token(tokens: &Tokens, mut document: Value) -> Result<Value, Status> {
    let token = as_in_header(document.text_at(&["spec", "token"]));
    let requested: Vec<String> = document.texts_at(&["spec", "audiences"]).map(str::to_owned).collect();
    let audiences = if requested.is_empty() { tokens.audiences() } else { &requested };

    let status = match tokens.review(&token, audiences).await {
        Ok(found) => {
            check_audiences(&found, audiences)?;
            accepted_status(&found, &document["status"])
        }
        Err(error) => rejected_status(error, &document["status"]),
    };

    if let Some(document) = document.as_map_mut() {
        document.insert("status", status);
    }
    Ok(document)
}

/// What is found of `token` in an `Authorization` header; "" for nothing.
fn as_in_header(token: &str) -> String {
    let header = format!("Bearer {token}");
    let token = bearer::token_of(header.as_bytes()).unwrap_or_default();
    String::from_utf8_lossy(token).into_owned()
}

fn check_audiences(found: &TokenUser, audiences: &[String]) -> Result<(), Status> {
    if audiences.is_empty() || found.audiences.iter().any(|audience| audiences.contains(audience)) {
        return Ok(());
    }

    if is_line_due!(()) {
        tracing::error!(requested = ?audiences, found = ?found.audiences, "token is for other audiences");
    }
    Err(Status::internal("error validating audiences"))
}

fn accepted_status(found: &TokenUser, sent: &Value) -> Map {
    let mut status = Map::new();
    status.insert("authenticated", true);
    status.insert("user", user_info(&found.user));
    if !found.audiences.is_empty() {
        status.insert("audiences", texts(&found.audiences));
    }
    if let Some(error) = kept_field(sent, "error") {
        status.insert("error", error);
    }
    status
}

fn rejected_status(error: TokenError, sent: &Value) -> Map {
    let mut status = Map::new();
    status.insert("user", kept_field(sent, "user").unwrap_or_else(Value::map));
    if let Some(audiences) = kept_field(sent, "audiences") {
        status.insert("audiences", audiences);
    }
    status.insert("error", error.to_string());
    status
}

/// As in kube-apiserver, fields of the status that the client has `sent` stay if the response does not set
/// them.
fn kept_field(sent: &Value, field: &str) -> Option<Value> {
    sent.get(field).filter(|value| !value.is_empty()).cloned()
}

fn texts(texts: &[String]) -> Value {
    texts.iter().map(|text| Value::from(text.as_str())).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::authentication::{AudienceAgnostic, TokenAuthenticator, TokenError, TokenUser};
    use futures_util::future::BoxFuture;
    use pintle_identity::User;
    use pintle_meta::value::{parse, to_json};
    use serde_json::json;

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

            let found = if token == "abc" {
                Some(TokenUser { user: user.into(), ..TokenUser::default() })
            } else {
                None
            };
            Box::pin(std::future::ready(Ok(found)))
        }
    }

    async fn status(spec: &str) -> Result<String, Status> {
        let audiences = vec!["api".to_owned()];
        let tokens = Tokens::new(
            vec![Box::new(AudienceAgnostic::new(Abc, audiences.clone()))],
            audiences,
            &Default::default(),
        );
        let document = Value::from([("spec", parse(spec.as_bytes()).unwrap())]);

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
        let status = json!({"authenticated": true, "user": {"username": "eve"}, "error": "x"});
        let reviewed = async |token: &str| {
            let tokens = Tokens::new(vec![Box::new(Abc)], Vec::new(), &Default::default());
            let document = json!({"spec": {"token": token}, "status": status}).to_string();
            review_token(&tokens, parse(document.as_bytes()).unwrap()).await.unwrap()
        };

        let valid = reviewed("abc").await;
        let invalid = reviewed("abd").await;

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

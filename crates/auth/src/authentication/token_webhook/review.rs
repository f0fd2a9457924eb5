//! TokenReview: the request to a webhook, and its response.

use crate::authentication::token::intersect_audiences;
use crate::authentication::{TokenError, TokenUser};
use pintle_config::User;
use pintle_meta::{Map, Value};

const KIND: &str = "TokenReview";

/// `status` of a TokenReview.
#[derive(Debug, Default, PartialEq)]
pub(super) struct ReviewStatus {
    is_authenticated: bool,
    user: User,
    audiences: Vec<String>,
    error: String,
}

/// Review of a token.
pub(super) fn question(api_version: &str, token: &str, audiences: &[String]) -> Value {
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
    pub(super) fn read(review: &Value, api_version: &str) -> Result<ReviewStatus, String> {
        let review = Fields::of(Some(review), "").ok().flatten();
        let review = review.ok_or("the response of the webhook is not a TokenReview")?;
        for (field, expected) in [("apiVersion", api_version), ("kind", KIND)] {
            let found = review.text(field)?;
            if !found.is_empty() && found != expected {
                return Err(format!("the response of the webhook must have {field} {expected:?}"));
            }
        }
        let Some(status) = review.object("status")? else { return Ok(ReviewStatus::default()) };
        let user = match status.object("user")? {
            None => User::default(),
            Some(user) => User {
                name: user.text("username")?,
                uid: user.text("uid")?,
                groups: user.texts("groups")?,
                extra: match user.object("extra")? {
                    None => Vec::new(),
                    Some(extra) => extra.lists()?,
                },
            },
        };
        Ok(ReviewStatus {
            is_authenticated: status.flag("authenticated")?,
            user,
            audiences: status.texts("audiences")?,
            error: status.text("error")?,
        })
    }

    /// User, if the token is valid for one of `audiences`, or if there are none.
    pub(super) fn user(
        self,
        audiences: &[String],
        implicit: &[String],
    ) -> Result<Option<TokenUser>, TokenError> {
        let found = if self.audiences.is_empty() { implicit } else { &self.audiences };
        let shared = intersect_audiences(audiences, found);
        if !audiences.is_empty() && shared.is_empty() {
            return Ok(None);
        }
        match (self.is_authenticated, self.error) {
            (true, _) => Ok(Some(TokenUser { user: self.user, audiences: shared, ..TokenUser::default() })),
            (false, error) if error.is_empty() => Ok(None),
            (false, error) => Err(TokenError(error)),
        }
    }
}

/// Fields of an object in the response. Missing ones and null are Go's zero values.
struct Fields<'a> {
    map: &'a Map,
    /// Path with a dot at its end, or "".
    path: String,
}

impl<'a> Fields<'a> {
    fn of(value: Option<&'a Value>, path: &str) -> Result<Option<Fields<'a>>, String> {
        match value {
            None | Some(Value::Null) => Ok(None),
            Some(Value::Map(map)) => Ok(Some(Fields { map, path: path.to_owned() })),
            Some(_) => Err(invalid(path.trim_end_matches('.'))),
        }
    }

    fn object(&self, field: &str) -> Result<Option<Fields<'a>>, String> {
        Fields::of(self.map.get(field), &format!("{}{field}.", self.path))
    }

    fn read<T: Default>(&self, field: &str, read: impl FnOnce(&'a Value) -> Option<T>) -> Result<T, String> {
        match self.map.get(field) {
            None | Some(Value::Null) => Ok(T::default()),
            Some(value) => read(value).ok_or_else(|| invalid(&format!("{}{field}", self.path))),
        }
    }

    fn text(&self, field: &str) -> Result<String, String> {
        self.read(field, |value| value.as_str().map(str::to_owned))
    }

    fn flag(&self, field: &str) -> Result<bool, String> {
        self.read(field, Value::as_bool)
    }

    fn texts(&self, field: &str) -> Result<Vec<String>, String> {
        let text = |value: &Value| value.as_str().map(str::to_owned);
        self.read(field, |value| value.as_list()?.iter().map(text).collect())
    }

    /// All fields, which are lists of texts.
    fn lists(&self) -> Result<Vec<(String, Vec<String>)>, String> {
        self.map.keys().map(|key| Ok((key.to_string(), self.texts(key)?))).collect()
    }
}

fn invalid(path: &str) -> String {
    format!("the response of the webhook has an invalid field {path}")
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_meta::value::{parse, to_json};

    const V1: &str = "authentication.k8s.io/v1";

    fn texts(texts: &[&str]) -> Vec<String> {
        texts.iter().map(ToString::to_string).collect()
    }

    #[test]
    fn question_has_token_and_audiences() {
        let json =
            |audiences: &[&str]| String::from_utf8(to_json(&question(V1, "t", &texts(audiences)))).unwrap();
        let start = r#"{"kind":"TokenReview","apiVersion":"authentication.k8s.io/v1","metadata":{},"#;
        let end = r#""status":{"user":{}}}"#;
        assert_eq!(json(&["a"]), format!(r#"{start}"spec":{{"token":"t","audiences":["a"]}},{end}"#));
        assert_eq!(json(&[]), format!(r#"{start}"spec":{{"token":"t"}},{end}"#));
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
            let found = read(text).unwrap_err();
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
        assert_eq!((user(&["x"], &["own"]), user(&[], &["x"])), (None, None));
        assert_eq!(user(&["x"], &[]), Some(vec![]));
    }

    #[test]
    fn rejections_can_have_a_reason() {
        let rejected = |error: &str| {
            ReviewStatus { error: error.to_owned(), ..ReviewStatus::default() }
                .user(&[], &[])
                .map(|user| user.is_some())
        };
        assert_eq!((rejected(""), rejected("locked")), (Ok(false), Err(TokenError("locked".to_owned()))));
    }
}

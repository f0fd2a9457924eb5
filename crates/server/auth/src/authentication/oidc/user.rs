//! User that the claims of a valid token describe.

use super::expression::{self, EvaluationError};
use crate::authentication::configuration::{ExtraMapping, JwtIssuer};
use pintle_identity::User;
use pintle_meta::Value;
use pintle_meta::field::go_quote;

/// Extra attribute that identifies the token in audit events.
const CREDENTIAL_ID: &str = "authentication.kubernetes.io/credential-id";

/// Claims that describe no acceptable user.
#[derive(Debug, thiserror::Error)]
pub(super) enum UserError {
    #[error("oidc: parse username claims {}: {error}", go_quote(.claim))]
    UsernameClaim { claim: String, error: ClaimError },
    #[error("oidc: the username claim {} is empty", go_quote(.claim))]
    EmptyUsernameClaim { claim: String },
    #[error("oidc: empty username via CEL expression is not allowed")]
    EmptyUsernameExpression,
    #[error("oidc: email not verified")]
    EmailNotVerified,
    #[error("oidc: parse 'email_verified' claim: {0}")]
    EmailVerifiedClaim(ClaimError),
    #[error("oidc: parse groups claim {}: {error}", go_quote(.claim))]
    GroupsClaim { claim: String, error: ClaimError },
    #[error("oidc: parse uid claim {}: {error}", go_quote(.claim))]
    UidClaim { claim: String, error: ClaimError },
    #[error("oidc: error evaluating {mapping} claim expression: {error}")]
    Mapping { mapping: &'static str, error: EvaluationError },
    #[error("oidc: error evaluating extra claim expression: {expression}: {error}")]
    ExtraMapping { expression: String, error: EvaluationError },
    #[error("oidc: required claim {claim} not present in ID token")]
    RequiredClaimMissing { claim: String },
    #[error("oidc: parse claim {claim}: {error}")]
    RequiredClaimInvalid { claim: String, error: ClaimError },
    #[error("oidc: required claim {claim} value does not match. Got = {found}, want = {expected}")]
    RequiredClaimDiffers { claim: String, found: String, expected: String },
    #[error("oidc: error evaluating claim validation expression: {0}")]
    ClaimRule(EvaluationError),
    #[error("oidc: error evaluating user info validation rule: {0}")]
    UserRule(EvaluationError),
}

/// Claim that Go can't decode.
#[derive(Debug, thiserror::Error)]
pub(super) enum ClaimError {
    #[error("claim not present")]
    Missing,
    #[error("json: cannot unmarshal {found} into Go value of type {expected}")]
    WrongType { found: &'static str, expected: &'static str },
}

/// User of a token with these claims, if both pass the rules of the issuer.
///
/// Upstream: oidc.jwtAuthenticator.AuthenticateToken
pub(super) fn user(issuer: &JwtIssuer, claims: &Value) -> Result<User, UserError> {
    let user = User {
        name: username(issuer, claims)?,
        groups: groups(issuer, claims)?,
        uid: uid(issuer, claims)?,
        extra: extra(issuer, claims)?,
        impersonator: None,
    };

    for (claim, expected) in &issuer.required_claims {
        check_required_claim(claims, claim, expected)?;
    }
    expression::check_claims(&issuer.expressions.claim_rules, claims).map_err(UserError::ClaimRule)?;
    expression::check_user(&issuer.expressions.user_rules, &user).map_err(UserError::UserRule)?;

    Ok(user)
}

fn check_required_claim(claims: &Value, claim: &str, expected: &str) -> Result<(), UserError> {
    match text(claims, claim) {
        Ok(found) if found == expected => Ok(()),
        Ok(found) => Err(UserError::RequiredClaimDiffers {
            claim: claim.to_owned(),
            found: found.to_owned(),
            expected: expected.to_owned(),
        }),
        Err(ClaimError::Missing) => Err(UserError::RequiredClaimMissing { claim: claim.to_owned() }),
        Err(error) => Err(UserError::RequiredClaimInvalid { claim: claim.to_owned(), error }),
    }
}

/// Upstream: oidc.jwtAuthenticator.getUsername
fn username(issuer: &JwtIssuer, claims: &Value) -> Result<String, UserError> {
    if let Some(program) = &issuer.expressions.username {
        let name = expression::text(program, claims, "username")
            .map_err(|error| UserError::Mapping { mapping: "username", error })?;
        if name.is_empty() {
            return Err(UserError::EmptyUsernameExpression);
        }
        return Ok(name);
    }

    let claim = &issuer.username.claim;
    let name =
        text(claims, claim).map_err(|error| UserError::UsernameClaim { claim: claim.clone(), error })?;
    if claim == "email" {
        check_email_verified(claims)?;
    }
    if name.is_empty() {
        return Err(UserError::EmptyUsernameClaim { claim: claim.clone() });
    }

    Ok(format!("{}{name}", issuer.username.prefix))
}

/// An address that the provider did not verify may belong to somebody else.
fn check_email_verified(claims: &Value) -> Result<(), UserError> {
    match claims.get("email_verified") {
        None | Some(Value::Bool(true)) => Ok(()),
        Some(Value::Bool(false) | Value::Null) => Err(UserError::EmailNotVerified),
        Some(other) => Err(UserError::EmailVerifiedClaim(wrong_type(other, "bool"))),
    }
}

/// Upstream: oidc.jwtAuthenticator.getGroups
fn groups(issuer: &JwtIssuer, claims: &Value) -> Result<Vec<String>, UserError> {
    if let Some(program) = &issuer.expressions.groups {
        return expression::texts(program, claims)
            .map_err(|error| UserError::Mapping { mapping: "group", error });
    }
    let Some(mapping) = &issuer.groups else { return Ok(Vec::new()) };

    let prefixed = |group: &str| format!("{}{group}", mapping.prefix);
    let value = &claims[mapping.claim.as_str()];
    let groups = match value {
        Value::Null => Some(Vec::new()),
        Value::String(group) => Some(vec![prefixed(group)]),
        Value::List(groups) => groups.iter().map(|group| group.as_str().map(prefixed)).collect(),
        _ => None,
    };

    groups.ok_or_else(|| UserError::GroupsClaim {
        claim: mapping.claim.clone(),
        error: wrong_type(value, "string"),
    })
}

/// Upstream: oidc.jwtAuthenticator.getUID
fn uid(issuer: &JwtIssuer, claims: &Value) -> Result<String, UserError> {
    if let Some(program) = &issuer.expressions.uid {
        return expression::text(program, claims, "uid")
            .map_err(|error| UserError::Mapping { mapping: "uid", error });
    }

    let claim = &issuer.uid_claim;
    if claim.is_empty() {
        return Ok(String::new());
    }

    let uid = text(claims, claim).map_err(|error| UserError::UidClaim { claim: claim.clone(), error })?;
    Ok(uid.to_owned())
}

/// Upstream: oidc.jwtAuthenticator.getExtra
fn extra(issuer: &JwtIssuer, claims: &Value) -> Result<Vec<(String, Vec<String>)>, UserError> {
    let mut extra = Vec::new();

    let id = claims.text_at(&["jti"]);
    if !id.is_empty() {
        extra.push((CREDENTIAL_ID.to_owned(), vec![format!("JTI={id}")]));
    }

    for ExtraMapping { key, values: program } in &issuer.expressions.extra {
        let values = expression::texts(program, claims)
            .map_err(|error| UserError::ExtraMapping { expression: program.text().to_owned(), error })?;
        if !values.is_empty() {
            extra.push((key.clone(), values));
        }
    }
    Ok(extra)
}

/// Text of a claim. As in Go, null is "".
fn text<'a>(claims: &'a Value, claim: &str) -> Result<&'a str, ClaimError> {
    match claims.get(claim) {
        None => Err(ClaimError::Missing),
        Some(Value::Null) => Ok(""),
        Some(value) => value.as_str().ok_or_else(|| wrong_type(value, "string")),
    }
}

fn wrong_type(value: &Value, expected: &'static str) -> ClaimError {
    ClaimError::WrongType { found: value.json_kind(), expected }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::authentication::configuration::{AuthenticationConfiguration, PrefixedClaim};
    use pintle_meta::value::parse;
    use serde_json::json;

    fn issuer(username: &str) -> JwtIssuer {
        let claim = |claim: &str, prefix: &str| PrefixedClaim { claim: claim.into(), prefix: prefix.into() };
        JwtIssuer {
            username: claim(username, "u:"),
            groups: Some(claim("groups", "g:")),
            uid_claim: "id".to_owned(),
            required_claims: vec![("org".to_owned(), "a".to_owned())],
            ..JwtIssuer::default()
        }
    }

    fn read(username: &str, claims: &str) -> Result<User, String> {
        user(&issuer(username), &parse(claims.as_bytes()).unwrap()).map_err(|error| error.to_string())
    }

    #[test]
    fn claims_describe_a_user() {
        let found = read("sub", r#"{"sub":"me","groups":["a","b"],"id":"7","org":"a","jti":"x"}"#).unwrap();

        let extra = ("authentication.kubernetes.io/credential-id".to_owned(), vec!["JTI=x".to_owned()]);
        assert_eq!(found.name.as_str(), "u:me");
        assert_eq!(found.uid.as_str(), "7");
        assert_eq!(found.groups, vec!["g:a".to_owned(), "g:b".to_owned()]);
        assert_eq!(found.extra, vec![extra]);

        for (groups, expected) in
            [(json!("a"), vec!["g:a".to_owned()]), (json!([]), vec![]), (json!(null), vec![])]
        {
            let claims = json!({"sub": "me", "id": "", "org": "a", "groups": groups}).to_string();
            assert_eq!(read("sub", &claims).unwrap().groups, expected);
        }
    }

    /// Issuer with these lines below `jwt`.
    fn issuer_with(lines: &str) -> JwtIssuer {
        let head = "apiVersion: apiserver.config.k8s.io/v1\nkind: AuthenticationConfiguration\njwt:\n";
        let text = format!("{head}- issuer: {{url: 'https://a', audiences: [x]}}\n{lines}");
        AuthenticationConfiguration::read(text.as_bytes(), &[]).unwrap().issuers.remove(0)
    }

    #[test]
    fn expressions_describe_a_user() {
        let issuer = issuer_with(concat!(
            "  claimMappings:\n",
            "    username: {expression: \"'o:' + claims.kubernetes__dot__io.name\"}\n",
            "    groups: {expression: \"claims.?groups.orValue([])\"}\n",
            "    uid: {expression: claims.sub}\n",
            "    extra: [{key: a.b/c, valueExpression: claims.c}, {key: a.b/d, valueExpression: \"''\"}]\n",
            "  claimValidationRules: [{expression: claims.exp - claims.nbf <= 60, message: too long}]\n",
            "  userValidationRules: [{expression: \"!user.username.startsWith('o:system')\", message: reserved}]\n",
        ));
        let read = |name: &str, mut claims: serde_json::Value| {
            claims["kubernetes.io"] = json!({"name": name});
            claims["sub"] = json!("7");
            claims["nbf"] = json!(1);
            user(&issuer, &parse(claims.to_string().as_bytes()).unwrap()).map_err(|error| error.to_string())
        };

        let expected = User {
            name: "o:me".to_owned(),
            groups: vec!["a".to_owned(), "b".to_owned()],
            uid: "7".to_owned(),
            extra: vec![("a.b/c".to_owned(), vec!["d".to_owned()])],
            impersonator: None,
        };
        assert_eq!(read("me", json!({"groups": ["a", "", "b"], "c": "d", "exp": 61})), Ok(expected));

        for (name, claims, error) in [
            (
                "me",
                json!({"c": 1, "exp": 61}),
                "oidc: error evaluating extra claim expression: claims.c: \
                 expression must return a string or a list of strings",
            ),
            (
                "me",
                json!({"exp": 61}),
                "oidc: error evaluating extra claim expression: claims.c: \
                 expression 'claims.c' resulted in error: no such key: c",
            ),
            (
                "me",
                json!({"c": "d", "exp": 62}),
                "oidc: error evaluating claim validation expression: \
                 validation expression 'claims.exp - claims.nbf <= 60' failed: too long",
            ),
            (
                "system:admin",
                json!({"c": null, "exp": 61}),
                "oidc: error evaluating user info validation rule: \
                 validation expression '!user.username.startsWith('o:system')' failed: reserved",
            ),
        ] {
            assert_eq!(read(name, claims), Err(error.to_owned()));
        }
    }

    #[test]
    fn claims_of_wrong_types_are_errors() {
        for (claims, error) in [
            (r#"{"id":"7","org":"a"}"#, "oidc: parse username claims \"sub\": claim not present"),
            (
                r#"{"sub":7,"id":"7","org":"a"}"#,
                "oidc: parse username claims \"sub\": json: cannot unmarshal number into Go value of type string",
            ),
            (r#"{"sub":"","id":"7","org":"a"}"#, "oidc: the username claim \"sub\" is empty"),
            (
                r#"{"sub":"me","id":"7","org":"a","groups":["a",1]}"#,
                "oidc: parse groups claim \"groups\": json: cannot unmarshal array into Go value of type string",
            ),
            (r#"{"sub":"me","org":"a"}"#, "oidc: parse uid claim \"id\": claim not present"),
            (r#"{"sub":"me","id":"7"}"#, "oidc: required claim org not present in ID token"),
            (
                r#"{"sub":"me","id":"7","org":"b"}"#,
                "oidc: required claim org value does not match. Got = b, want = a",
            ),
            (
                r#"{"sub":"me","id":"7","org":["a"]}"#,
                "oidc: parse claim org: json: cannot unmarshal array into Go value of type string",
            ),
        ] {
            assert_eq!(read("sub", claims), Err(error.to_owned()), "{claims}");
        }
    }

    #[test]
    fn email_must_be_verified_if_the_provider_says() {
        let claims = json!({"email": "a@b", "id": "7", "org": "a"});
        assert_eq!(read("email", &claims.to_string()).unwrap().name, "u:a@b");

        let name = |verified: serde_json::Value| {
            let claims = json!({"email": "a@b", "id": "7", "org": "a", "email_verified": verified});
            read("email", &claims.to_string()).map(|user| user.name)
        };
        assert_eq!(name(json!(true)), Ok("u:a@b".to_owned()));
        assert_eq!(name(json!(false)), Err("oidc: email not verified".to_owned()));
        assert_eq!(name(json!(null)), Err("oidc: email not verified".to_owned()));
        assert!(name(json!("true")).unwrap_err().starts_with("oidc: parse 'email_verified'"));
    }
}

//! User that the claims of a valid token describe.

use super::expression;
use crate::authentication::configuration::JwtIssuer;
use pintle_config::User;
use pintle_meta::Value;
use pintle_meta::field::go_quote;

/// User of a token with these claims.
///
/// Upstream: oidc.jwtAuthenticator.AuthenticateToken
pub(super) fn user(issuer: &JwtIssuer, claims: &Value) -> Result<User, String> {
    let user = User {
        name: username(issuer, claims)?,
        groups: groups(issuer, claims)?,
        uid: uid(issuer, claims)?,
        extra: extra(issuer, claims)?,
    };
    for (claim, value) in &issuer.required_claims {
        if claims.get(claim).is_none() {
            return Err(format!("oidc: required claim {claim} not present in ID token"));
        }
        let found = text(claims, claim).map_err(|error| format!("oidc: parse claim {claim}: {error}"))?;
        if found != value {
            return Err(format!(
                "oidc: required claim {claim} value does not match. Got = {found}, want = {value}"
            ));
        }
    }
    expression::check_claims(&issuer.expressions.claim_rules, claims)?;
    expression::check_user(&issuer.expressions.user_rules, &user)?;
    Ok(user)
}

/// Upstream: oidc.jwtAuthenticator.getUsername
fn username(issuer: &JwtIssuer, claims: &Value) -> Result<String, String> {
    if let Some(program) = &issuer.expressions.username {
        let name = expression::text(program, claims, "username")?;
        if name.is_empty() {
            return Err("oidc: empty username via CEL expression is not allowed".to_owned());
        }
        return Ok(name);
    }
    let claim = issuer.username.claim.as_str();
    let name = text(claims, claim)
        .map_err(|error| format!("oidc: parse username claims {}: {error}", go_quote(claim)))?;
    if claim == "email" {
        // An address that the provider did not verify may belong to somebody else.
        match claims.get("email_verified") {
            None | Some(Value::Bool(true)) => {}
            Some(Value::Bool(false) | Value::Null) => return Err("oidc: email not verified".to_owned()),
            Some(other) => {
                let error = wrong_type(other, "bool");
                return Err(format!("oidc: parse 'email_verified' claim: {error}"));
            }
        }
    }
    if name.is_empty() {
        return Err(format!("oidc: the username claim {} is empty", go_quote(claim)));
    }
    Ok(format!("{}{name}", issuer.username.prefix))
}

/// Upstream: oidc.jwtAuthenticator.getGroups
fn groups(issuer: &JwtIssuer, claims: &Value) -> Result<Vec<String>, String> {
    if let Some(program) = &issuer.expressions.groups {
        return expression::texts(program, claims)
            .map_err(|error| format!("oidc: error evaluating group claim expression: {error}"));
    }
    let Some(mapping) = &issuer.groups else { return Ok(Vec::new()) };
    let invalid = |value: &Value| {
        let (claim, error) = (go_quote(&mapping.claim), wrong_type(value, "string"));
        format!("oidc: parse groups claim {claim}: {error}")
    };
    let prefixed = |group: &str| format!("{}{group}", mapping.prefix);
    match claims.get(&mapping.claim) {
        None | Some(Value::Null) => Ok(Vec::new()),
        Some(Value::String(group)) => Ok(vec![prefixed(group)]),
        Some(list @ Value::List(groups)) => {
            groups.iter().map(|group| group.as_str().map(prefixed).ok_or_else(|| invalid(list))).collect()
        }
        Some(other) => Err(invalid(other)),
    }
}

/// Upstream: oidc.jwtAuthenticator.getUID
fn uid(issuer: &JwtIssuer, claims: &Value) -> Result<String, String> {
    if let Some(program) = &issuer.expressions.uid {
        return expression::text(program, claims, "uid");
    }
    if issuer.uid_claim.is_empty() {
        return Ok(String::new());
    }
    let uid = text(claims, &issuer.uid_claim);
    uid.map(str::to_owned)
        .map_err(|error| format!("oidc: parse uid claim {}: {error}", go_quote(&issuer.uid_claim)))
}

/// Upstream: oidc.jwtAuthenticator.getExtra
fn extra(issuer: &JwtIssuer, claims: &Value) -> Result<Vec<(String, Vec<String>)>, String> {
    let mut extra = match claims.text_at(&["jti"]) {
        "" => Vec::new(),
        id => vec![("authentication.kubernetes.io/credential-id".to_owned(), vec![format!("JTI={id}")])],
    };
    for (key, program) in &issuer.expressions.extra {
        let values = expression::texts(program, claims).map_err(|error| {
            format!("oidc: error evaluating extra claim expression: {}: {error}", program.text())
        })?;
        if !values.is_empty() {
            extra.push((key.clone(), values));
        }
    }
    Ok(extra)
}

/// Text of a claim. As in Go, null is "".
fn text<'a>(claims: &'a Value, claim: &str) -> Result<&'a str, String> {
    match claims.get(claim) {
        None => Err("claim not present".to_owned()),
        Some(Value::Null) => Ok(""),
        Some(value) => value.as_str().ok_or_else(|| wrong_type(value, "string")),
    }
}

fn wrong_type(value: &Value, expected: &str) -> String {
    format!("json: cannot unmarshal {} into Go value of type {expected}", value.json_kind())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::authentication::configuration::{AuthenticationConfiguration, PrefixedClaim};
    use pintle_meta::value::parse;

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
        user(&issuer(username), &parse(claims.as_bytes()).unwrap())
    }

    #[test]
    fn claims_describe_a_user() {
        let found = read("sub", r#"{"sub":"me","groups":["a","b"],"id":"7","org":"a","jti":"x"}"#).unwrap();
        let extra = ("authentication.kubernetes.io/credential-id".to_owned(), vec!["JTI=x".to_owned()]);
        assert_eq!((found.name.as_str(), found.uid.as_str()), ("u:me", "7"));
        assert_eq!((found.groups, found.extra), (vec!["g:a".to_owned(), "g:b".to_owned()], vec![extra]));
        for (groups, expected) in [(r#""a""#, vec!["g:a".to_owned()]), ("[]", vec![]), ("null", vec![])] {
            let claims = format!(r#"{{"sub":"me","id":"","org":"a","groups":{groups}}}"#);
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
        let read = |name: &str, rest: &str| {
            let claims =
                format!(r#"{{"kubernetes.io":{{"name":"{name}"}},"sub":"7","exp":61,"nbf":1{rest}}}"#);
            user(&issuer, &parse(claims.as_bytes()).unwrap())
        };
        let expected = User {
            name: "o:me".to_owned(),
            groups: vec!["a".to_owned(), "b".to_owned()],
            uid: "7".to_owned(),
            extra: vec![("a.b/c".to_owned(), vec!["d".to_owned()])],
        };
        assert_eq!(read("me", r#","groups":["a","","b"],"c":"d""#), Ok(expected));
        for (name, rest, error) in [
            (
                "me",
                r#","c":1"#,
                "oidc: error evaluating extra claim expression: claims.c: \
                 expression must return a string or a list of strings",
            ),
            (
                "me",
                "",
                "oidc: error evaluating extra claim expression: claims.c: \
                 expression 'claims.c' resulted in error: no such key: c",
            ),
            (
                "me",
                r#","c":"d","exp":62"#,
                "oidc: error evaluating claim validation expression: \
                 validation expression 'claims.exp - claims.nbf <= 60' failed: too long",
            ),
            (
                "system:admin",
                r#","c":null"#,
                "oidc: error evaluating user info validation rule: \
                 validation expression '!user.username.startsWith('o:system')' failed: reserved",
            ),
        ] {
            assert_eq!(read(name, rest), Err(error.to_owned()));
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
        let read = |verified: &str| {
            read("email", &format!(r#"{{"email":"a@b","id":"7","org":"a"{verified}}}"#)).map(|user| user.name)
        };
        let name = Ok("u:a@b".to_owned());
        assert_eq!((read(""), read(r#","email_verified":true"#)), (name.clone(), name));
        for verified in ["false", "null"] {
            let claim = format!(r#","email_verified":{verified}"#);
            assert_eq!(read(&claim), Err("oidc: email not verified".to_owned()));
        }
        assert!(read(r#","email_verified":"true""#).unwrap_err().starts_with("oidc: parse 'email_verified'"));
    }
}

//! Valid and invalid configurations.

use super::*;

const HEAD: &str = "apiVersion: apiserver.config.k8s.io/v1\nkind: AuthenticationConfiguration\n";
const ISSUER: &str = "issuer: {url: 'https://a', audiences: [x]}";
const USERNAME: &str = "claimMappings: {username: {claim: sub, prefix: ''}}";

fn read(text: &str) -> Result<AuthenticationConfiguration, String> {
    let text = format!("{HEAD}{text}");
    let configuration = AuthenticationConfiguration::read(text.as_bytes(), &["https://own".to_owned()]);
    configuration.map_err(|error| error.to_string())
}

/// Errors of a configuration with one issuer.
fn errors(jwt: &str) -> String {
    let text = read(&format!("jwt: [{{{jwt}}}]")).unwrap_err();
    text.strip_prefix("invalid authentication configuration: ").unwrap_or(&text).to_owned()
}

#[test]
fn issuers_have_claim_mappings() {
    let found = read(
        "jwt:\n\
         - issuer: {url: 'https://a/b', discoveryURL: 'https://c/d', audiences: [x, z], audienceMatchPolicy: MatchAny}\n\
        \x20 claimValidationRules: [{claim: hd, requiredValue: a.b}, {claim: z}]\n\
        \x20 claimMappings: {username: {claim: email, prefix: ''}, groups: {claim: roles, prefix: 'o:'}, uid: {claim: sub}}\n",
    );

    let claim = |claim: &str, prefix: &str| PrefixedClaim { claim: claim.into(), prefix: prefix.into() };
    let issuer = JwtIssuer {
        url: "https://a/b".to_owned(),
        discovery_url: Some("https://c/d".to_owned()),
        certificate_authority: String::new(),
        network: None,
        audiences: vec!["x".to_owned(), "z".to_owned()],
        algorithms: Algorithm::ALL.to_vec(),
        username: claim("email", ""),
        groups: Some(claim("roles", "o:")),
        uid_claim: "sub".to_owned(),
        required_claims: vec![("hd".to_owned(), "a.b".to_owned()), ("z".to_owned(), String::new())],
        expressions: Expressions::default(),
    };

    assert_eq!(found, Ok(AuthenticationConfiguration { issuers: vec![issuer], anonymous: None }));
    assert_eq!(read("jwt: []"), Ok(AuthenticationConfiguration::default()));
}

#[test]
fn anonymous_requests_can_have_conditions() {
    let anonymous = |text: &str| read(&format!("anonymous: {text}")).map(|found| found.anonymous.unwrap());

    assert_eq!(anonymous("{enabled: true}"), Ok(Anonymous::Enabled));
    assert_eq!(anonymous("{enabled: false}"), Ok(Anonymous::Disabled));
    for path in ["livez", "/livez/*"] {
        let error = anonymous(&format!("{{enabled: true, conditions: [{{path: {path}}}]}}")).unwrap_err();
        assert!(error.contains("anonymous.conditions[0].path"), "{error}");
    }
    assert!(
        anonymous("{enabled: true}\n---\nanonymous: {enabled: false}")
            .unwrap_err()
            .contains("second document")
    );
    assert_eq!(
        anonymous("{enabled: true, conditions: [{path: /livez}]}"),
        Ok(Anonymous::Paths(["/livez".to_owned()].into()))
    );

    assert_eq!(
        anonymous("{enabled: false, conditions: [{path: /livez}]}").unwrap_err(),
        "invalid authentication configuration: anonymous.conditions: Invalid value: [{\"Path\":\"/livez\"}]: \
         enabled should be set to true when conditions are defined"
    );
}

#[test]
fn files_are_strict() {
    assert_eq!(errors("issuer: {urls: a}"), "strict decoding error: unknown field \"jwt[0].issuer.urls\"");

    let error = |text: &str| AuthenticationConfiguration::read(text.as_bytes(), &[]).unwrap_err().to_string();
    assert_eq!(error(""), "empty config data");
    assert!(error(&HEAD.replace("/v1", "/v2")).contains("is registered for version"));
}

#[test]
fn invalid_issuers_are_errors() {
    for (issuer, error) in [
        ("{audiences: [x]}", "jwt[0].issuer.url: Required value"),
        (
            "{url: 'https://own', audiences: [x]}",
            "jwt[0].issuer.url: Invalid value: \"https://own\": URL must not overlap with disallowed issuers: [https://own]",
        ),
        (
            "{url: 'http://u@a?b#c', audiences: [x]}",
            "[jwt[0].issuer.url: Invalid value: \"http://u@a?b#c\": URL scheme must be https, \
             jwt[0].issuer.url: Invalid value: \"http://u@a?b#c\": URL must not contain a username or password, \
             jwt[0].issuer.url: Invalid value: \"http://u@a?b#c\": URL must not contain a query, \
             jwt[0].issuer.url: Invalid value: \"http://u@a?b#c\": URL must not contain a fragment]",
        ),
        (
            "{url: 'https://a', discoveryURL: 'https://a/', audiences: [x]}",
            "jwt[0].issuer.discoveryURL: Invalid value: \"https://a/\": discoveryURL must be different from URL",
        ),
        (
            "{url: 'https://a'}",
            "jwt[0].issuer.audiences: Required value: at least one jwt[0].issuer.audiences is required",
        ),
        (
            "{url: 'https://a', audiences: [x, x]}",
            "[jwt[0].issuer.audiences[1]: Duplicate value: \"x\", jwt[0].issuer.audienceMatchPolicy: \
             Invalid value: \"\": audienceMatchPolicy must be MatchAny for multiple audiences]",
        ),
        (
            "{url: 'https://a', audiences: [x], audienceMatchPolicy: All}",
            "jwt[0].issuer.audienceMatchPolicy: Invalid value: \"All\": \
             audienceMatchPolicy must be empty or MatchAny for single audience",
        ),
        (
            "{url: 'https://a', audiences: [x], certificateAuthority: a}",
            "jwt[0].issuer.certificateAuthority: Invalid value: \"<omitted>\": \
             data does not contain any valid RSA or ECDSA certificates",
        ),
        (
            "{url: 'https://a', audiences: [x], egressSelectorType: etcd}",
            "jwt[0].issuer.egressSelectorType: Invalid value: \"etcd\": egress selector must be either controlplane or cluster",
        ),
    ] {
        assert_eq!(errors(&format!("issuer: {issuer}, {USERNAME}")), error);
    }

    let one = format!("{{{ISSUER}, {USERNAME}}}");
    assert_eq!(
        read(&format!("jwt: [{one}, {one}]")).unwrap_err(),
        "invalid authentication configuration: jwt[1].issuer.url: Duplicate value: \"https://a\""
    );

    assert!(read(&format!("jwt: [{}]", vec![one; 65].join(", "))).unwrap_err().contains("Too many: 65"));
}

#[test]
fn invalid_claims_are_errors() {
    for (rest, error) in [
        ("", "jwt[0].claimMappings.username: Required value: claim or expression is required"),
        (
            "claimMappings: {username: {claim: sub}}",
            "jwt[0].claimMappings.username.prefix: Required value: prefix is required when claim is set. \
             It can be set to an empty string to disable prefixing",
        ),
        (
            "claimMappings: {username: {claim: sub, expression: a}}",
            "jwt[0].claimMappings.username: Invalid value: \"\": claim and expression can't both be set",
        ),
        (
            &format!("{USERNAME}, claimValidationRules: [{{}}, {{claim: a, message: b}}, {{claim: a}}]"),
            "[jwt[0].claimValidationRules[0]: Required value: claim or expression is required, \
             jwt[0].claimValidationRules[1].message: Invalid value: \"b\": may not be specified when claim is set, \
             jwt[0].claimValidationRules[2].claim: Duplicate value: \"a\"]",
        ),
        (
            &format!("{USERNAME}, userValidationRules: [{{expression: 'true'}}, {{}}]"),
            "jwt[0].userValidationRules[1].expression: Required value",
        ),
        (
            "claimMappings: {username: {claim: sub, prefix: ''}, extra: [{key: a.k8s.io/b}]}",
            "[jwt[0].claimMappings.extra[0].key: Invalid value: \"a.k8s.io/b\": \
             k8s.io, kubernetes.io and their subdomains are reserved for Kubernetes use, \
             jwt[0].claimMappings.extra[0].valueExpression: Required value]",
        ),
    ] {
        assert_eq!(errors(&format!("{ISSUER}, {rest}")), error);
    }
}

#[test]
fn invalid_expressions_are_errors() {
    let username = |text: &str| format!("claimMappings: {{username: {{expression: \"{text}\"}}");

    for (rest, path, error) in [
        (
            format!("{}}}", username("name")),
            "claimMappings.username.expression: Invalid value: \"name\"",
            "compilation failed: ERROR: <input>:1:1: undeclared reference to 'name' (in container '')\n | name\n | ^",
        ),
        (
            format!("{}, extra: [{{key: a.b/c, valueExpression: '1 +'}}]}}", username("claims.sub")),
            "claimMappings.extra[0].valueExpression: Invalid value: \"1 +\"",
            "compilation failed: ERROR: <input>:1:4: Syntax error: ",
        ),
        (
            format!("{USERNAME}, claimValidationRules: [{{expression: '1'}}]"),
            "claimValidationRules[0].expression: Invalid value: \"1\"",
            "must evaluate to bool",
        ),
        (
            format!("{USERNAME}, userValidationRules: [{{expression: user.name == 'a'}}]"),
            "userValidationRules[0].expression: Invalid value: \"user.name == 'a'\"",
            "compilation failed: ERROR: <input>:1:5: undefined field 'name'",
        ),
        (
            format!("{}}}", username("claims.email")),
            "claimMappings.username.expression: Invalid value: \"claims.email\"",
            "claims.email_verified must be used in claimMappings.username.expression or ",
        ),
    ] {
        let found = errors(&format!("{ISSUER}, {rest}"));
        assert!(found.starts_with(&format!("jwt[0].{path}: {error}")), "{found}");
    }

    let checked = "claimValidationRules: [{expression: 'claims.?email_verified.orValue(true) == true'}]";
    let valid = read(&format!("jwt: [{{{ISSUER}, {checked}, {}}}}}]", username("claims.email"))).unwrap();
    assert_eq!(valid.issuers[0].expressions.claim_rules.len(), 1);
}

#[test]
fn flags_are_an_issuer() {
    let config = |claim: &str, prefix: &str| OidcConfig {
        issuer_url: "https://a".to_owned(),
        client_id: "kubernetes".to_owned(),
        username_claim: claim.to_owned(),
        username_prefix: prefix.to_owned(),
        required_claims: vec![("hd".to_owned(), "b".to_owned())],
        ..OidcConfig::default()
    };

    let prefix = |claim: &str, prefix: &str| {
        JwtIssuer::from_flags(&config(claim, prefix), "", &[]).unwrap().username.prefix
    };
    assert_eq!(prefix("sub", ""), "https://a#");
    assert_eq!(prefix("email", ""), "");
    assert_eq!(prefix("sub", "-"), "");
    assert_eq!(prefix("email", "o:"), "o:");

    let issuer = JwtIssuer::from_flags(&config("sub", ""), "", &[]).unwrap();
    assert_eq!(issuer.audiences, vec!["kubernetes".to_owned()]);
    assert_eq!(issuer.groups, None);
    assert_eq!(issuer.algorithms, [Algorithm::Rs256]);
    assert_eq!(issuer.required_claims, [("hd".to_owned(), "b".to_owned())]);

    let signed = OidcConfig { signing_algorithms: vec!["none".to_owned()], ..config("sub", "") };
    assert_eq!(
        JwtIssuer::from_flags(&signed, "", &[]).unwrap_err().to_string(),
        "oidc: unsupported signing alg: \"none\""
    );

    let plain = OidcConfig { issuer_url: "http://a".to_owned(), ..config("sub", "") };
    let error = JwtIssuer::from_flags(&plain, "", &[]).unwrap_err();
    assert!(error.to_string().contains("URL scheme must be https"));
}

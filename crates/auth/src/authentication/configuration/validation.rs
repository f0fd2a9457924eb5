//! Validation of an AuthenticationConfiguration.

use super::expressions::{self, Expressions, Rule};
use pintle_meta::Value;
use pintle_meta::field::FieldError;
use pintle_meta::names::domain_prefixed_path;
use pintle_meta::url::Url;
use pintle_x509::CertificateFile;

/// Maximum number of issuers.
const ISSUERS_MAX: usize = 64;

/// Checks a configuration. Returns the expressions of its issuers.
///
/// Upstream: validation.ValidateAuthenticationConfiguration
///
/// # Errors
/// All errors of the configuration.
pub(super) fn validate(
    document: &Value,
    disallowed_issuers: &[String],
) -> Result<Vec<Expressions>, Vec<FieldError>> {
    let issuers = document.items_at(&["jwt"]);
    if issuers.len() > ISSUERS_MAX {
        return Err(vec![FieldError::too_many("jwt", issuers.len(), ISSUERS_MAX)]);
    }
    let (mut errors, mut all_expressions) = (Vec::new(), Vec::new());
    let (mut urls, mut discovery_urls) = (Vec::new(), Vec::new());
    for (at, jwt) in issuers.iter().enumerate() {
        let path = format!("jwt[{at}]");
        let provider = &jwt["issuer"];
        issuer(provider, disallowed_issuers, &format!("{path}.issuer"), &mut errors);
        let claim_rules = claim_rules(
            jwt.items_at(&["claimValidationRules"]),
            &format!("{path}.claimValidationRules"),
            &mut errors,
        );
        let mut expressions = Expressions { claim_rules, ..Expressions::default() };
        let mappings = &jwt["claimMappings"];
        claim_mappings(mappings, &format!("{path}.claimMappings"), &mut expressions, &mut errors);
        expressions.user_rules = user_rules(
            jwt.items_at(&["userValidationRules"]),
            &format!("{path}.userValidationRules"),
            &mut errors,
        );
        all_expressions.push(expressions);
        let (url, discovery_url) = (provider.text_at(&["url"]), provider.text_at(&["discoveryURL"]));
        if urls.contains(&url) {
            errors.push(FieldError::duplicate(format!("{path}.issuer.url"), &url.into()));
        }
        if !discovery_url.is_empty() && discovery_urls.contains(&discovery_url) {
            let path = format!("{path}.issuer.discoveryURL");
            errors.push(FieldError::duplicate(path, &discovery_url.into()));
        }
        urls.push(url);
        discovery_urls.push(discovery_url);
    }
    let anonymous = &document["anonymous"];
    let conditions = anonymous.items_at(&["conditions"]);
    if !conditions.is_empty() && anonymous.get("enabled").and_then(Value::as_bool) != Some(true) {
        let shown: Value =
            conditions.iter().map(|one| Value::from([("Path", one.text_at(&["path"]).into())])).collect();
        let detail = "enabled should be set to true when conditions are defined";
        errors.push(FieldError::invalid("anonymous.conditions", &shown, detail));
    }
    if errors.is_empty() { Ok(all_expressions) } else { Err(errors) }
}

/// Upstream: validation.validateIssuer
fn issuer(issuer: &Value, disallowed: &[String], path: &str, errors: &mut Vec<FieldError>) {
    let (url, discovery_url) = (issuer.text_at(&["url"]), issuer.text_at(&["discoveryURL"]));
    if url.is_empty() {
        errors.push(FieldError::required(format!("{path}.url"), ""));
    } else {
        self::url(url, disallowed, &format!("{path}.url"), errors);
    }
    if !discovery_url.is_empty() {
        let path = format!("{path}.discoveryURL");
        if !url.is_empty() && url.trim_end_matches('/') == discovery_url.trim_end_matches('/') {
            let detail = "discoveryURL must be different from URL";
            errors.push(FieldError::invalid(path.as_str(), &discovery_url.into(), detail));
        }
        self::url(discovery_url, &[], &path, errors);
    }
    audiences(issuer, path, errors);
    let certificates = issuer.text_at(&["certificateAuthority"]);
    if let Err(why) = check_certificates(certificates) {
        errors.push(FieldError::invalid(format!("{path}.certificateAuthority"), &"<omitted>".into(), why));
    }
    let egress = issuer.text_at(&["egressSelectorType"]);
    if !matches!(egress, "" | "controlplane" | "cluster") {
        let detail = "egress selector must be either controlplane or cluster";
        errors.push(FieldError::invalid(format!("{path}.egressSelectorType"), &egress.into(), detail));
    }
}

/// Upstream: validation.validateURL
fn url(text: &str, disallowed: &[String], path: &str, errors: &mut Vec<FieldError>) {
    let mut invalid = |detail: &str| errors.push(FieldError::invalid(path, &text.into(), detail));
    if disallowed.iter().any(|issuer| issuer == text) {
        let mut sorted: Vec<&str> = disallowed.iter().map(String::as_str).collect();
        sorted.sort_unstable();
        invalid(&format!("URL must not overlap with disallowed issuers: [{}]", sorted.join(" ")));
    }
    let url = match Url::parse(text) {
        Ok(url) => url,
        Err(error) => return invalid(&error),
    };
    for (is_wrong, detail) in [
        (url.scheme != "https", "URL scheme must be https"),
        (url.user.is_some(), "URL must not contain a username or password"),
        (!url.query.is_empty(), "URL must not contain a query"),
        (!url.fragment.is_empty(), "URL must not contain a fragment"),
    ] {
        if is_wrong {
            invalid(detail);
        }
    }
}

/// Upstream: validation.validateAudiences
fn audiences(issuer: &Value, path: &str, errors: &mut Vec<FieldError>) {
    let audiences = issuer.items_at(&["audiences"]);
    let path_of_all = format!("{path}.audiences");
    if audiences.is_empty() {
        let detail = format!("at least one {path_of_all} is required");
        errors.push(FieldError::required(path_of_all, detail));
        return;
    }
    for (at, audience) in audiences.iter().enumerate() {
        let path = format!("{path_of_all}[{at}]");
        if audience.as_str() == Some("") {
            errors.push(FieldError::required(path.as_str(), ""));
        }
        if audiences[..at].contains(audience) {
            errors.push(FieldError::duplicate(path, audience));
        }
    }
    let policy = issuer.text_at(&["audienceMatchPolicy"]);
    let detail = match (audiences.len(), policy) {
        (_, "MatchAny") | (1, "") => return,
        (1, _) => "audienceMatchPolicy must be empty or MatchAny for single audience",
        _ => "audienceMatchPolicy must be MatchAny for multiple audiences",
    };
    errors.push(FieldError::invalid(format!("{path}.audienceMatchPolicy"), &policy.into(), detail));
}

/// Upstream: cert.NewPoolFromBytes
fn check_certificates(pem: &str) -> Result<(), String> {
    if pem.is_empty() {
        return Ok(());
    }
    let file = CertificateFile::bundle(pem.as_bytes()).map_err(|error| {
        format!("data does not contain any valid RSA or ECDSA certificates{}", error.cause)
    })?;
    file.invalid.map_or(Ok(()), |error| Err(error.to_string()))
}

/// Upstream: validation.validateClaimValidationRules
fn claim_rules(rules: &[Value], path: &str, errors: &mut Vec<FieldError>) -> Vec<Rule> {
    let (mut claims, mut expressions, mut compiled) = (Vec::new(), Vec::new(), Vec::new());
    for (at, rule) in rules.iter().enumerate() {
        let path = format!("{path}[{at}]");
        let text = |field: &str| rule.text_at(&[field]);
        let mut unexpected = |field: &str, detail: &str| {
            if !text(field).is_empty() {
                errors.push(FieldError::invalid(format!("{path}.{field}"), &text(field).into(), detail));
            }
        };
        match (text("claim"), text("expression")) {
            ("", "") => errors.push(FieldError::required(path, "claim or expression is required")),
            ("", expression) => {
                unexpected("requiredValue", "may not be specified when expression is set");
                let path = format!("{path}.expression");
                if expressions.contains(&expression) {
                    errors.push(FieldError::duplicate(path, &expression.into()));
                    continue;
                }
                expressions.push(expression);
                match expressions::claim_rule(expression, text("message")) {
                    Ok(rule) => compiled.push(rule),
                    Err(why) => errors.push(FieldError::invalid(path, &expression.into(), why)),
                }
            }
            (claim, "") => {
                unexpected("message", "may not be specified when claim is set");
                if claims.contains(&claim) {
                    errors.push(FieldError::duplicate(format!("{path}.claim"), &claim.into()));
                }
                claims.push(claim);
            }
            (claim, _) => {
                let detail = "claim and expression can't both be set";
                errors.push(FieldError::invalid(path, &claim.into(), detail));
            }
        }
    }
    compiled
}

/// Upstream: validation.validateClaimMappings
fn claim_mappings(mappings: &Value, path: &str, expressions: &mut Expressions, errors: &mut Vec<FieldError>) {
    let compile = |text: &str, path: String, errors: &mut Vec<FieldError>| {
        let compiled = expressions::mapping(text);
        compiled.map_err(|why| errors.push(FieldError::invalid(path, &text.into(), why))).ok()
    };
    for (field, is_required) in [("username", true), ("groups", false), ("uid", false)] {
        let path = format!("{path}.{field}");
        let prefix = mappings.at(&[field, "prefix"]).filter(|prefix| !prefix.is_null());
        let text = |name: &str| mappings.text_at(&[field, name]);
        match (text("claim"), text("expression")) {
            ("", "") if is_required => {
                errors.push(FieldError::required(path, "claim or expression is required"));
            }
            ("", "") => {}
            ("", expression) => {
                let detail = "may not be specified when expression is set";
                errors.extend(
                    prefix.map(|prefix| FieldError::invalid(format!("{path}.prefix"), prefix, detail)),
                );
                let compiled = compile(expression, format!("{path}.expression"), errors);
                *match field {
                    "username" => &mut expressions.username,
                    "groups" => &mut expressions.groups,
                    _ => &mut expressions.uid,
                } = compiled;
            }
            (_, "") if prefix.is_none() && field != "uid" => {
                let detail = "prefix is required when claim is set. It can be set to an empty string to disable prefixing";
                errors.push(FieldError::required(format!("{path}.prefix"), detail));
            }
            (_, "") => {}
            _ => errors.push(FieldError::invalid(path, &"".into(), "claim and expression can't both be set")),
        }
    }
    let mut keys = Vec::new();
    for (at, mapping) in mappings.items_at(&["extra"]).iter().enumerate() {
        let path = format!("{path}.extra[{at}]");
        let key = mapping.text_at(&["key"]);
        extra_key(key, &format!("{path}.key"), errors);
        if keys.contains(&key) {
            errors.push(FieldError::duplicate(format!("{path}.key"), &key.into()));
            continue;
        }
        keys.push(key);
        let path = format!("{path}.valueExpression");
        match mapping.text_at(&["valueExpression"]) {
            "" => errors.push(FieldError::required(path, "")),
            text => {
                expressions.extra.extend(compile(text, path, errors).map(|values| (key.to_owned(), values)))
            }
        }
    }
    if expressions.trusts_any_email() {
        let detail = "claims.email_verified must be used in claimMappings.username.expression or \
                      claimMappings.extra[*].valueExpression or claimValidationRules[*].expression when claims.email \
                      is used in claimMappings.username.expression";
        let text = mappings.text_at(&["username", "expression"]);
        errors.push(FieldError::invalid(format!("{path}.username.expression"), &text.into(), detail));
    }
}

fn extra_key(key: &str, path: &str, errors: &mut Vec<FieldError>) {
    errors.extend(domain_prefixed_path(path, key));
    if key != key.to_lowercase() {
        errors.push(FieldError::invalid(path, &key.into(), "must be lowercase"));
    }
    let domain = key.split_once('/').map_or("", |(domain, _)| domain);
    let is_reserved = ["kubernetes.io", "k8s.io"].iter().any(|reserved| {
        domain.strip_suffix(reserved).is_some_and(|below| below.is_empty() || below.ends_with('.'))
    });
    if is_reserved {
        let detail = "k8s.io, kubernetes.io and their subdomains are reserved for Kubernetes use";
        errors.push(FieldError::invalid(path, &key.into(), detail));
    }
}

/// Upstream: validation.validateUserValidationRules
fn user_rules(rules: &[Value], path: &str, errors: &mut Vec<FieldError>) -> Vec<Rule> {
    let mut compiled = Vec::new();
    for (at, rule) in rules.iter().enumerate() {
        let path = format!("{path}[{at}].expression");
        let expression = rule.text_at(&["expression"]);
        if expression.is_empty() {
            errors.push(FieldError::required(path, ""));
        } else if rules[..at].iter().any(|rule| rule.text_at(&["expression"]) == expression) {
            errors.push(FieldError::duplicate(path, &expression.into()));
        } else {
            match expressions::user_rule(expression, rule.text_at(&["message"])) {
                Ok(rule) => compiled.push(rule),
                Err(why) => errors.push(FieldError::invalid(path, &expression.into(), why)),
            }
        }
    }
    compiled
}

//! Validation of an AuthenticationConfiguration.

use super::AuthenticationConfigError;
use super::expressions::{
    Expressions, ExtraMapping, Rule, compile_claim_rule, compile_mapping, compile_user_rule,
};
use pintle_cel::Program;
use pintle_meta::Value;
use pintle_meta::field::FieldError;
use pintle_meta::names::domain_prefixed_path;
use pintle_meta::url::Url;
use pintle_x509::CertificateFile;
use std::sync::Arc;

const ISSUERS_MAX: usize = 64;

/// Checks a configuration. Returns the compiled expressions of each issuer, or all errors.
///
/// Upstream: validation.ValidateAuthenticationConfiguration
pub(super) fn validate(
    document: &Value,
    disallowed_issuers: &[String],
) -> Result<Vec<Expressions>, AuthenticationConfigError> {
    let entries = document.items_at(&["jwt"]);
    if entries.len() > ISSUERS_MAX {
        let error = FieldError::too_many("jwt", entries.len(), ISSUERS_MAX);
        return Err(AuthenticationConfigError::Invalid(vec![error]));
    }

    let mut errors = Vec::new();
    let mut expressions = Vec::new();
    for (index, jwt) in entries.iter().enumerate() {
        let path = format!("jwt[{index}]");
        validate_issuer(&jwt["issuer"], disallowed_issuers, &format!("{path}.issuer"), &mut errors);
        expressions.push(validate_claims_and_user(jwt, &path, &mut errors));
        validate_unique_urls(jwt, &entries[..index], &path, &mut errors);
    }
    validate_anonymous(&document["anonymous"], &mut errors);

    if errors.is_empty() { Ok(expressions) } else { Err(AuthenticationConfigError::Invalid(errors)) }
}

fn validate_claims_and_user(jwt: &Value, path: &str, errors: &mut Vec<FieldError>) -> Expressions {
    let mut expressions = Expressions::default();

    let rules = jwt.items_at(&["claimValidationRules"]);
    expressions.claim_rules = validate_claim_rules(rules, &format!("{path}.claimValidationRules"), errors);

    let mappings = &jwt["claimMappings"];
    validate_claim_mappings(mappings, &format!("{path}.claimMappings"), &mut expressions, errors);

    let rules = jwt.items_at(&["userValidationRules"]);
    expressions.user_rules = validate_user_rules(rules, &format!("{path}.userValidationRules"), errors);

    expressions
}

fn validate_unique_urls(jwt: &Value, earlier: &[Value], path: &str, errors: &mut Vec<FieldError>) {
    let is_taken =
        |field: &str, url: &str| earlier.iter().any(|other| other.text_at(&["issuer", field]) == url);

    let url = jwt.text_at(&["issuer", "url"]);
    if is_taken("url", url) {
        errors.push(FieldError::duplicate(format!("{path}.issuer.url"), &url.into()));
    }

    let discovery_url = jwt.text_at(&["issuer", "discoveryURL"]);
    if !discovery_url.is_empty() && is_taken("discoveryURL", discovery_url) {
        errors.push(FieldError::duplicate(format!("{path}.issuer.discoveryURL"), &discovery_url.into()));
    }
}

fn validate_anonymous(anonymous: &Value, errors: &mut Vec<FieldError>) {
    let conditions = anonymous.items_at(&["conditions"]);
    for (index, condition) in conditions.iter().enumerate() {
        let path = condition.text_at(&["path"]);
        if !path.starts_with('/') || path.contains('*') {
            let detail = "matches no request; write a whole path such as /livez, without wildcards";
            errors.push(FieldError::invalid(
                format!("anonymous.conditions[{index}].path"),
                &path.into(),
                detail,
            ));
        }
    }

    if conditions.is_empty() || anonymous["enabled"].as_bool() == Some(true) {
        return;
    }

    // kube-apiserver prints its Go structs.
    let as_in_go = |condition: &Value| Value::from([("Path", condition.text_at(&["path"]).into())]);
    let shown: Value = conditions.iter().map(as_in_go).collect();
    let detail = "enabled should be set to true when conditions are defined";
    errors.push(FieldError::invalid("anonymous.conditions", &shown, detail));
}

/// Upstream: validation.validateIssuer
fn validate_issuer(issuer: &Value, disallowed: &[String], path: &str, errors: &mut Vec<FieldError>) {
    let url = issuer.text_at(&["url"]);
    if url.is_empty() {
        errors.push(FieldError::required(format!("{path}.url"), ""));
    } else {
        validate_url(url, disallowed, &format!("{path}.url"), errors);
    }

    let discovery_url = issuer.text_at(&["discoveryURL"]);
    if !discovery_url.is_empty() {
        let path = format!("{path}.discoveryURL");
        if !url.is_empty() && url.trim_end_matches('/') == discovery_url.trim_end_matches('/') {
            let detail = "discoveryURL must be different from URL";
            errors.push(FieldError::invalid(path.as_str(), &discovery_url.into(), detail));
        }
        validate_url(discovery_url, &[], &path, errors);
    }

    validate_audiences(issuer, path, errors);

    if let Some(detail) = certificates_problem(issuer.text_at(&["certificateAuthority"])) {
        errors.push(FieldError::invalid(format!("{path}.certificateAuthority"), &"<omitted>".into(), detail));
    }

    let egress = issuer.text_at(&["egressSelectorType"]);
    if !matches!(egress, "" | "controlplane" | "cluster") {
        let detail = "egress selector must be either controlplane or cluster";
        errors.push(FieldError::invalid(format!("{path}.egressSelectorType"), &egress.into(), detail));
    }
}

/// Upstream: validation.validateURL
fn validate_url(text: &str, disallowed: &[String], path: &str, errors: &mut Vec<FieldError>) {
    let invalid = |detail: &str| FieldError::invalid(path, &text.into(), detail);

    if disallowed.iter().any(|issuer| issuer == text) {
        let mut sorted: Vec<&str> = disallowed.iter().map(String::as_str).collect();
        sorted.sort_unstable();
        let detail = format!("URL must not overlap with disallowed issuers: [{}]", sorted.join(" "));
        errors.push(invalid(&detail));
    }

    let url = match Url::parse(text) {
        Ok(url) => url,
        Err(error) => {
            errors.push(invalid(&error));
            return;
        }
    };

    if url.scheme != "https" {
        errors.push(invalid("URL scheme must be https"));
    }
    if url.user.is_some() {
        errors.push(invalid("URL must not contain a username or password"));
    }
    if !url.query.is_empty() {
        errors.push(invalid("URL must not contain a query"));
    }
    if !url.fragment.is_empty() {
        errors.push(invalid("URL must not contain a fragment"));
    }
}

/// Upstream: validation.validateAudiences
fn validate_audiences(issuer: &Value, path: &str, errors: &mut Vec<FieldError>) {
    let audiences = issuer.items_at(&["audiences"]);
    let list_path = format!("{path}.audiences");
    if audiences.is_empty() {
        let detail = format!("at least one {list_path} is required");
        errors.push(FieldError::required(list_path, detail));
        return;
    }

    for (index, audience) in audiences.iter().enumerate() {
        let path = format!("{list_path}[{index}]");
        if audience.as_str() == Some("") {
            errors.push(FieldError::required(path.as_str(), ""));
        }
        if audiences[..index].contains(audience) {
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

/// Why a CA bundle can't be used. An empty one stands for the system's certificates.
///
/// Upstream: cert.NewPoolFromBytes
fn certificates_problem(pem: &str) -> Option<String> {
    if pem.is_empty() {
        return None;
    }

    match CertificateFile::bundle(pem.as_bytes()) {
        Ok(file) => file.invalid.map(|error| error.to_string()),
        Err(error) => {
            Some(format!("data does not contain any valid RSA or ECDSA certificates{}", error.cause))
        }
    }
}

/// Upstream: validation.validateClaimValidationRules
fn validate_claim_rules(rules: &[Value], path: &str, errors: &mut Vec<FieldError>) -> Vec<Rule> {
    let mut seen_claims = Vec::new();
    let mut seen_expressions = Vec::new();
    let mut compiled = Vec::new();

    for (index, rule) in rules.iter().enumerate() {
        let path = format!("{path}[{index}]");
        match (rule.text_at(&["claim"]), rule.text_at(&["expression"])) {
            ("", "") => errors.push(FieldError::required(path, "claim or expression is required")),
            ("", expression) => {
                let detail = "may not be specified when expression is set";
                validate_empty(rule, "requiredValue", &path, detail, errors);

                let path = format!("{path}.expression");
                if seen_expressions.contains(&expression) {
                    errors.push(FieldError::duplicate(path, &expression.into()));
                    continue;
                }
                seen_expressions.push(expression);

                match compile_claim_rule(expression, rule.text_at(&["message"])) {
                    Ok(rule) => compiled.push(rule),
                    Err(error) => {
                        errors.push(FieldError::invalid(path, &expression.into(), error.to_string()))
                    }
                }
            }
            (claim, "") => {
                validate_empty(rule, "message", &path, "may not be specified when claim is set", errors);

                if seen_claims.contains(&claim) {
                    errors.push(FieldError::duplicate(format!("{path}.claim"), &claim.into()));
                }
                seen_claims.push(claim);
            }
            (claim, _) => {
                let detail = "claim and expression can't both be set";
                errors.push(FieldError::invalid(path, &claim.into(), detail));
            }
        }
    }
    compiled
}

fn validate_empty(rule: &Value, field: &str, path: &str, detail: &str, errors: &mut Vec<FieldError>) {
    let text = rule.text_at(&[field]);
    if !text.is_empty() {
        errors.push(FieldError::invalid(format!("{path}.{field}"), &text.into(), detail));
    }
}

/// Adds the compiled mappings to `expressions`, which must have the claim rules already.
///
/// Upstream: validation.validateClaimMappings
fn validate_claim_mappings(
    mappings: &Value,
    path: &str,
    expressions: &mut Expressions,
    errors: &mut Vec<FieldError>,
) {
    expressions.username = validate_mapping(mappings, "username", path, errors);
    expressions.groups = validate_mapping(mappings, "groups", path, errors);
    expressions.uid = validate_mapping(mappings, "uid", path, errors);
    expressions.extra = validate_extra(mappings.items_at(&["extra"]), path, errors);

    if expressions.trusts_any_email() {
        let detail = "claims.email_verified must be used in claimMappings.username.expression or \
                      claimMappings.extra[*].valueExpression or claimValidationRules[*].expression when claims.email \
                      is used in claimMappings.username.expression";
        let text = mappings.text_at(&["username", "expression"]);
        errors.push(FieldError::invalid(format!("{path}.username.expression"), &text.into(), detail));
    }
}

/// Checks the mapping `field`, which has a claim or an expression. Returns the compiled expression.
fn validate_mapping(
    mappings: &Value,
    field: &str,
    path: &str,
    errors: &mut Vec<FieldError>,
) -> Option<Arc<Program>> {
    let path = format!("{path}.{field}");
    let mapping = &mappings[field];
    let prefix = &mapping["prefix"];

    match (mapping.text_at(&["claim"]), mapping.text_at(&["expression"])) {
        ("", "") => {
            if field == "username" {
                errors.push(FieldError::required(path, "claim or expression is required"));
            }
        }
        ("", expression) => {
            if !prefix.is_null() {
                let detail = "may not be specified when expression is set";
                errors.push(FieldError::invalid(format!("{path}.prefix"), prefix, detail));
            }
            return validate_expression(expression, format!("{path}.expression"), errors);
        }
        (_, "") => {
            // A UID has no prefix.
            if prefix.is_null() && field != "uid" {
                let detail = "prefix is required when claim is set. It can be set to an empty string to disable \
                              prefixing";
                errors.push(FieldError::required(format!("{path}.prefix"), detail));
            }
        }
        _ => errors.push(FieldError::invalid(path, &"".into(), "claim and expression can't both be set")),
    }
    None
}

fn validate_extra(mappings: &[Value], path: &str, errors: &mut Vec<FieldError>) -> Vec<ExtraMapping> {
    let mut seen_keys = Vec::new();
    let mut compiled = Vec::new();

    for (index, mapping) in mappings.iter().enumerate() {
        let path = format!("{path}.extra[{index}]");

        let key = mapping.text_at(&["key"]);
        validate_extra_key(key, &format!("{path}.key"), errors);
        if seen_keys.contains(&key) {
            errors.push(FieldError::duplicate(format!("{path}.key"), &key.into()));
            continue;
        }
        seen_keys.push(key);

        let path = format!("{path}.valueExpression");
        let expression = mapping.text_at(&["valueExpression"]);
        if expression.is_empty() {
            errors.push(FieldError::required(path, ""));
        } else if let Some(values) = validate_expression(expression, path, errors) {
            compiled.push(ExtraMapping { key: key.to_owned(), values });
        }
    }
    compiled
}

fn validate_extra_key(key: &str, path: &str, errors: &mut Vec<FieldError>) {
    errors.extend(domain_prefixed_path(path, key));
    if key != key.to_lowercase() {
        errors.push(FieldError::invalid(path, &key.into(), "must be lowercase"));
    }

    let domain = key.split_once('/').map_or("", |(domain, _)| domain);
    if is_within(domain, "kubernetes.io") || is_within(domain, "k8s.io") {
        let detail = "k8s.io, kubernetes.io and their subdomains are reserved for Kubernetes use";
        errors.push(FieldError::invalid(path, &key.into(), detail));
    }
}

/// Whether `domain` is `parent` or one of its subdomains.
fn is_within(domain: &str, parent: &str) -> bool {
    domain.strip_suffix(parent).is_some_and(|labels| labels.is_empty() || labels.ends_with('.'))
}

fn validate_expression(text: &str, path: String, errors: &mut Vec<FieldError>) -> Option<Arc<Program>> {
    match compile_mapping(text) {
        Ok(program) => Some(program),
        Err(error) => {
            errors.push(FieldError::invalid(path, &text.into(), error.to_string()));
            None
        }
    }
}

/// Upstream: validation.validateUserValidationRules
fn validate_user_rules(rules: &[Value], path: &str, errors: &mut Vec<FieldError>) -> Vec<Rule> {
    let mut compiled = Vec::new();
    for (index, rule) in rules.iter().enumerate() {
        let path = format!("{path}[{index}].expression");
        let expression = rule.text_at(&["expression"]);

        if expression.is_empty() {
            errors.push(FieldError::required(path, ""));
        } else if rules[..index].iter().any(|earlier| earlier.text_at(&["expression"]) == expression) {
            errors.push(FieldError::duplicate(path, &expression.into()));
        } else {
            match compile_user_rule(expression, rule.text_at(&["message"])) {
                Ok(rule) => compiled.push(rule),
                Err(error) => errors.push(FieldError::invalid(path, &expression.into(), error.to_string())),
            }
        }
    }
    compiled
}

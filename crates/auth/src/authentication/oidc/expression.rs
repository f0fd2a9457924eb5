//! Evaluates the CEL expressions of an issuer.

use crate::authentication::configuration::Rule;
use pintle_cel::{CALL_COST_MAX, DeclaredKind, DeclaredType, EvalError, Program, Val};
use pintle_config::User;
use pintle_meta::{Map, Str, Value};
use std::sync::LazyLock;

static UNTYPED: LazyLock<DeclaredType> = LazyLock::new(|| DeclaredKind::Untyped.into());

/// Text that an expression makes of claims.
///
/// # Errors
/// If it fails, or returns no text. `name` is the name of the mapping.
pub(super) fn text(program: &Program, claims: &Value, name: &str) -> Result<String, String> {
    let result = evaluate(program, "claims", claims);
    let wrong_type = || format!("{name} claim expression must return a string");
    let text = result.and_then(|value| value.as_str().map(str::to_owned).ok_or_else(wrong_type));
    text.map_err(|error| format!("oidc: error evaluating {name} claim expression: {error}"))
}

/// Texts that an expression makes of claims. It may return one text or null. Empty texts are left out.
///
/// Upstream: oidc.convertCELValueToStringList
///
/// # Errors
/// If it fails, or returns something else.
pub(super) fn texts(program: &Program, claims: &Value) -> Result<Vec<String>, String> {
    let wrong_type = || "expression must return a string or a list of strings".to_owned();
    let mut texts = match evaluate(program, "claims", claims)? {
        Val::Null => Vec::new(),
        Val::String(text) => vec![text.as_str().to_owned()],
        Val::List(items) => {
            let text = |item: Result<Val<'_>, EvalError>| item.ok()?.as_str().map(str::to_owned);
            items.iter().map(|item| text(item).ok_or_else(wrong_type)).collect::<Result<_, _>>()?
        }
        _ => return Err(wrong_type()),
    };
    texts.retain(|text| !text.is_empty());
    Ok(texts)
}

/// Checks the claims of a token.
///
/// # Errors
/// If a condition fails or is false.
pub(super) fn check_claims(rules: &[Rule], claims: &Value) -> Result<(), String> {
    check(rules, "claims", claims)
        .map_err(|error| format!("oidc: error evaluating claim validation expression: {error}"))
}

/// Checks the user of a token.
///
/// # Errors
/// If a condition fails or is false.
pub(super) fn check_user(rules: &[Rule], user: &User) -> Result<(), String> {
    if rules.is_empty() {
        return Ok(());
    }
    let list = |texts: &[String]| texts.iter().map(|text| Value::from(text.as_str())).collect::<Value>();
    let extra: Map = user.extra.iter().map(|(key, values)| (Str::from(key.as_str()), list(values))).collect();
    let user = Value::from([
        ("username", user.name.as_str().into()),
        ("uid", user.uid.as_str().into()),
        ("groups", list(&user.groups)),
        ("extra", Value::Map(extra)),
    ]);
    check(rules, "user", &user)
        .map_err(|error| format!("oidc: error evaluating user info validation rule: {error}"))
}

/// Upstream: oidc.checkValidationRulesEvaluation
fn check(rules: &[Rule], variable: &str, value: &Value) -> Result<(), String> {
    for Rule { condition, message } in rules {
        if evaluate(condition, variable, value)?.as_bool() != Some(true) {
            return Err(format!("validation expression '{}' failed: {message}", condition.text()));
        }
    }
    Ok(())
}

fn evaluate<'a>(program: &'a Program, variable: &str, value: &'a Value) -> Result<Val<'a>, String> {
    let failed = |error| format!("expression '{}' resulted in error: {error}", program.text());
    let variables = [(variable, UNTYPED.read(value).map_err(failed)?)];
    let mut budget = CALL_COST_MAX;
    program.evaluate(&variables, &mut budget).map_err(failed)
}

//! Evaluates the CEL expressions of an issuer.

use crate::authentication::configuration::Rule;
use pintle_cel::{CALL_COST_MAX, DeclaredKind, DeclaredType, EvalError, Program, Val};
use pintle_identity::User;
use pintle_meta::{Map, Str, Value};
use std::sync::LazyLock;

static UNTYPED: LazyLock<DeclaredType> = LazyLock::new(|| DeclaredKind::Untyped.into());

/// Expression that fails, or whose result can't be used.
#[derive(Debug, thiserror::Error)]
pub(super) enum EvaluationError {
    #[error("expression '{expression}' resulted in error: {error}")]
    Failed { expression: String, error: EvalError },
    #[error("{mapping} claim expression must return a string")]
    NotString { mapping: &'static str },
    #[error("expression must return a string or a list of strings")]
    NotStrings,
    #[error("validation expression '{expression}' failed: {message}")]
    False { expression: String, message: String },
}

/// Evaluates the expression of `mapping`, which must return a string.
pub(super) fn text(
    program: &Program,
    claims: &Value,
    mapping: &'static str,
) -> Result<String, EvaluationError> {
    let value = evaluate(program, "claims", claims)?;
    value.as_str().map(str::to_owned).ok_or(EvaluationError::NotString { mapping })
}

/// Evaluates an expression that may return a list of strings, one string or null. Empty strings are left out.
///
/// Upstream: oidc.convertCELValueToStringList
pub(super) fn texts(program: &Program, claims: &Value) -> Result<Vec<String>, EvaluationError> {
    let mut texts = match evaluate(program, "claims", claims)? {
        Val::Null => Vec::new(),
        Val::String(text) => vec![text.as_str().to_owned()],
        Val::List(items) => {
            let text = |item: Result<Val<'_>, EvalError>| item.ok()?.as_str().map(str::to_owned);
            let texts: Option<Vec<String>> = items.iter().map(text).collect();
            texts.ok_or(EvaluationError::NotStrings)?
        }
        _ => return Err(EvaluationError::NotStrings),
    };

    texts.retain(|text| !text.is_empty());
    Ok(texts)
}

/// Checks that all rules are true for the claims of a token.
pub(super) fn check_claims(rules: &[Rule], claims: &Value) -> Result<(), EvaluationError> {
    check(rules, "claims", claims)
}

/// Checks that all rules are true for the user of a token.
pub(super) fn check_user(rules: &[Rule], user: &User) -> Result<(), EvaluationError> {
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
}

/// Upstream: oidc.checkValidationRulesEvaluation
fn check(rules: &[Rule], variable: &str, value: &Value) -> Result<(), EvaluationError> {
    for Rule { condition, message } in rules {
        if evaluate(condition, variable, value)?.as_bool() != Some(true) {
            let expression = condition.text().to_owned();
            return Err(EvaluationError::False { expression, message: message.clone() });
        }
    }
    Ok(())
}

fn evaluate<'a>(program: &'a Program, variable: &str, value: &'a Value) -> Result<Val<'a>, EvaluationError> {
    let failed = |error| EvaluationError::Failed { expression: program.text().to_owned(), error };
    let variables = [(variable, UNTYPED.read(value, None).map_err(failed)?)];

    let mut budget = CALL_COST_MAX;
    program.evaluate(&variables, &mut budget).map_err(failed)
}

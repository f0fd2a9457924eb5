//! Searches with regular expressions.
//!
//! Upstream: library.Regex

use crate::declarations::Declaration;
use crate::eval::{Context, EvalError, Evaluated};
use crate::value::Val;
use pintle_meta::Str;

pub(super) fn declarations() -> Vec<Declaration> {
    vec![
        ("string_find_string", "string.find(string): string", |context, values| match values {
            [Val::String(text), Val::String(pattern)] => {
                let found = find(context, text, pattern, 1)?;
                Ok(Val::string(found.first().copied().unwrap_or_default()))
            }
            _ => Err(EvalError::NoOverload),
        }),
        ("string_find_all_string", "string.findAll(string): list(string)", find_all),
        ("string_find_all_string_int", "string.findAll(string, int): list(string)", find_all),
    ]
}

fn find_all<'a>(context: &Context<'_>, values: &[Val<'a>]) -> Evaluated<'a> {
    let (text, pattern, most) = match values {
        [Val::String(text), Val::String(pattern)] => (text, pattern, -1),
        [Val::String(text), Val::String(pattern), Val::Int(most)] => (text, pattern, *most),
        _ => return Err(EvalError::NoOverload),
    };
    let most = usize::try_from(most).unwrap_or(usize::MAX);
    let found = find(context, text, pattern, most)?;
    context.copy(found.len())?;
    Ok(Val::list(found.into_iter().map(Val::string).collect()))
}

fn find<'t>(
    context: &Context<'_>,
    text: &'t str,
    pattern: &Str,
    most: usize,
) -> Result<Vec<&'t str>, EvalError> {
    context.search(pattern, |program, steps| program.find_all(text, most, steps)).map_err(|error| match error
    {
        EvalError::Failed(message) => EvalError::new(format!("Illegal regex: {message}")),
        other => other,
    })
}

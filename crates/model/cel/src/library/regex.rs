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
    let (text, pattern, limit) = match values {
        [Val::String(text), Val::String(pattern)] => (text, pattern, -1),
        [Val::String(text), Val::String(pattern), Val::Int(limit)] => (text, pattern, *limit),
        _ => return Err(EvalError::NoOverload),
    };
    // A negative limit means no limit.
    let limit = usize::try_from(limit).unwrap_or(usize::MAX);

    context.allocate(text.len() + limit.min(text.len()) * size_of::<&str>())?;
    let found = find(context, text, pattern, limit)?;
    context.copy(found.len())?;
    Ok(Val::list(found.into_iter().map(Val::string).collect()))
}

fn find<'t>(
    context: &Context<'_>,
    text: &'t str,
    pattern: &Str,
    limit: usize,
) -> Result<Vec<&'t str>, EvalError> {
    let found =
        context.search(pattern, |program, steps, budget| program.find_all(text, limit, steps, budget));
    found.map_err(|error| match error {
        EvalError::Failed(message) => EvalError::new(format!("Illegal regex: {message}")),
        other => other,
    })
}

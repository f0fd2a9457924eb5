//! Lists as sets.
//!
//! Upstream: ext.Sets

use crate::declarations::Declaration;
use crate::eval::{Context, EvalError, Evaluated};
use crate::value::{List, Val};

pub(super) fn declarations() -> Vec<Declaration> {
    vec![
        ("list_sets_contains_list", "sets.contains(list(T), list(T)): bool", |context, values| {
            test(context, values, contains_all)
        }),
        ("list_sets_equivalent_list", "sets.equivalent(list(T), list(T)): bool", |context, values| {
            test(context, values, |context, first, second| {
                Ok(contains_all(context, first, second)? && contains_all(context, second, first)?)
            })
        }),
        ("list_sets_intersects_list", "sets.intersects(list(T), list(T)): bool", |context, values| {
            test(context, values, intersects)
        }),
    ]
}

fn test<'a>(
    context: &Context<'_>,
    values: &[Val<'a>],
    test: fn(&Context<'_>, &List<'_>, &List<'_>) -> Result<bool, EvalError>,
) -> Evaluated<'a> {
    match values {
        [Val::List(first), Val::List(second)] => test(context, first, second).map(Val::Bool),
        _ => Err(EvalError::NoOverload),
    }
}

fn contains_all(context: &Context<'_>, list: &List<'_>, sublist: &List<'_>) -> Result<bool, EvalError> {
    for item in sublist.iter() {
        if !list.contains(&item?, context)? {
            return Ok(false);
        }
    }
    Ok(true)
}

fn intersects(context: &Context<'_>, first: &List<'_>, second: &List<'_>) -> Result<bool, EvalError> {
    for item in first.iter() {
        if second.contains(&item?, context)? {
            return Ok(true);
        }
    }
    Ok(false)
}

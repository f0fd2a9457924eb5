//! Optional values.
//!
//! Upstream: cel.OptionalTypes

use super::by_evaluator;
use crate::declarations::Declaration;
use crate::eval::{Context, EvalError, Evaluated};
use crate::value::Val;
use std::sync::Arc;

pub(super) fn declarations() -> Vec<Declaration> {
    vec![
        ("optional_of", "optional.of(V): optional(V)", |_, values| match values {
            [value] => Ok(Val::some(value.clone())),
            _ => Err(EvalError::NoOverload),
        }),
        ("optional_ofNonZeroValue", "optional.ofNonZeroValue(V): optional(V)", |_, values| match values {
            [value] if value.is_zero() => Ok(Val::Optional(None)),
            [value] => Ok(Val::some(value.clone())),
            _ => Err(EvalError::NoOverload),
        }),
        ("optional_none", "optional.none(): optional(V)", |_, _| Ok(Val::Optional(None))),
        ("optional_value", "optional(V).value(): V", |_, values| match values {
            [Val::Optional(Some(value))] => Ok(Val::clone(value)),
            [Val::Optional(None)] => Err(EvalError::new("optional.none() dereference")),
            _ => Err(EvalError::NoOverload),
        }),
        ("optional_hasValue", "optional(V).hasValue(): bool", |_, values| match values {
            [Val::Optional(value)] => Ok(Val::Bool(value.is_some())),
            _ => Err(EvalError::NoOverload),
        }),
        ("optional_or_optional", "optional(V).or(optional(V)): optional(V)", by_evaluator),
        ("optional_orValue_value", "optional(V).orValue(V): V", by_evaluator),
        ("select_optional_field", "_?._(dyn, string): optional(V)", by_evaluator),
        ("list_optindex_optional_int", "_[?_](list(V), int): optional(V)", by_evaluator),
        ("optional_list_optindex_optional_int", "_[?_](optional(list(V)), int): optional(V)", by_evaluator),
        ("map_optindex_optional_value", "_[?_](map(K, V), K): optional(V)", by_evaluator),
        ("optional_map_optindex_optional_value", "_[?_](optional(map(K, V)), K): optional(V)", by_evaluator),
        ("optional_list_index_int", "_[_](optional(list(V)), int): optional(V)", by_evaluator),
        ("optional_map_index_value", "_[_](optional(map(K, V)), K): optional(V)", by_evaluator),
        ("list_last", "list(V).last(): optional(V)", |_, values| match values {
            [Val::List(list)] => Ok(Val::Optional(match list.len() {
                0 => None,
                length => list.get(length - 1)?.map(Arc::new),
            })),
            _ => Err(EvalError::NoOverload),
        }),
        ("list_first", "list(V).first(): optional(V)", |_, values| match values {
            [Val::List(list)] => Ok(Val::Optional(list.get(0)?.map(Arc::new))),
            _ => Err(EvalError::NoOverload),
        }),
        ("optional_unwrap", "optional.unwrap(list(optional(V))): list(V)", unwrap),
        ("optional_unwrapOpt", "list(optional(V)).unwrapOpt(): list(V)", unwrap),
    ]
}

fn unwrap<'a>(context: &Context<'_>, values: &[Val<'a>]) -> Evaluated<'a> {
    let [Val::List(list)] = values else { return Err(EvalError::NoOverload) };
    context.copy(list.len())?;

    let mut items = Vec::new();
    for item in list.iter() {
        match item? {
            Val::Optional(value) => items.extend(value.map(Arc::unwrap_or_clone)),
            other => return Err(EvalError::new(format!("value {other} is not optional"))),
        }
    }
    Ok(Val::list(items))
}

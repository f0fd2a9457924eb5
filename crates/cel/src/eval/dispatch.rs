//! Choice of an overload by the values of the arguments, and the error if there is none.
//!
//! Upstream: decls.FunctionDecl.Bindings

use super::{Context, EvalError, Evaluated};
use crate::ast::operator;
use crate::declarations::Overload;
use crate::value::Val;
use std::sync::Arc;

/// Calls the first overload of the function `name` that accepts the values.
pub(crate) fn dispatch<'a>(
    name: &str,
    overloads: &[Arc<Overload>],
    values: &[Val<'a>],
    context: &Context<'_>,
) -> Evaluated<'a> {
    let accepts = |overload: &&Arc<Overload>| {
        let types = &overload.arguments;
        types.len() == values.len() && types.iter().zip(values).all(|(ty, value)| value.fits(ty))
    };
    if let Some(overload) = overloads.iter().find(accepts) {
        return (overload.run)(context, values);
    }

    if has_type_guards(name) {
        let types: Vec<String> = values.iter().map(|value| value.ty().name().to_owned()).collect();
        return Err(EvalError::NoOverloadOf(format!("{name}({})", types.join(", ")).into()));
    }

    match (overloads.first(), values.first()) {
        (Some(overload), Some(first)) if supports(first, name) => (overload.run)(context, values),
        _ => Err(EvalError::NoOverloadOf(name.into())),
    }
}

/// Whether a function only gets values of the types in its signatures. The overloads of the others share their code,
/// which looks at the values itself.
pub(super) fn has_type_guards(name: &str) -> bool {
    let is_operator = !name.starts_with(|c: char| c.is_ascii_alphabetic());
    !is_operator
        && !matches!(
            name,
            "size"
                | "contains"
                | "startsWith"
                | "endsWith"
                | "matches"
                | "find"
                | "findAll"
                | "flatten"
                | "sort"
        )
}

/// Whether a value has the trait that a function needs in its first argument. It decides the text of the error.
fn supports(value: &Val<'_>, name: &str) -> bool {
    match (name, value) {
        // In cel-go, these implement `traits.Receiver`, which takes any call.
        (_, Val::String(_) | Val::Duration(_) | Val::Timestamp(_)) => true,
        (operator::ADD, _) => {
            matches!(value, Val::Int(_) | Val::Uint(_) | Val::Double(_) | Val::Bytes(_) | Val::List(_))
        }
        (operator::SUBTRACT | operator::MULTIPLY | operator::DIVIDE, _) => {
            matches!(value, Val::Int(_) | Val::Uint(_) | Val::Double(_))
        }
        (operator::MODULO, _) => matches!(value, Val::Int(_) | Val::Uint(_)),
        (operator::NEGATE, _) => matches!(value, Val::Int(_) | Val::Double(_) | Val::Bool(_)),
        (operator::LESS | operator::LESS_EQUALS | operator::GREATER | operator::GREATER_EQUALS, _) => {
            value.is_ordered()
        }
        ("size", _) => matches!(value, Val::Bytes(_) | Val::List(_) | Val::Map(_)),
        ("sort", _) => matches!(value, Val::List(_)),
        _ => true,
    }
}

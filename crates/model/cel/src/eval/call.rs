//! Calls of functions and operators: which arguments are evaluated, which overload their values choose, and what is
//! charged.

use super::{Context, EvalError, Evaluated, Evaluation};
use crate::ast::{Call, ExprId, operator};
use crate::check::Reference;
use crate::cost::runtime;
use crate::declarations::Overload;
use crate::value::Val;
use smallvec::SmallVec;
use std::sync::Arc;

impl<'a> Evaluation<'_, 'a> {
    pub(super) fn call(&mut self, id: ExprId, call: &'a Call) -> Evaluated<'a> {
        match (call.function.as_str(), call.target, call.arguments.as_slice()) {
            (operator::AND, _, [first, second]) => self.logical_operator(*first, *second, false),
            (operator::OR, _, [first, second]) => self.logical_operator(*first, *second, true),
            (operator::IN, _, [value, _]) if let Some(set) = self.program.checked.constants.set(id) => {
                Ok(Val::Bool(set.contains(&self.expression(*value)?)))
            }
            (operator::NOT_STRICTLY_FALSE, _, [value]) => {
                self.charge(1)?;
                Ok(Val::Bool(!matches!(self.attempt(*value)?, Ok(Val::Bool(false)))))
            }
            // These have no cost, and only compute the other value if it is needed.
            ("or" | "orValue", Some(target), [other]) => match self.expression(target)? {
                Val::Optional(None) => self.expression(*other),
                Val::Optional(Some(value)) if call.function == "orValue" => Ok(Arc::unwrap_or_clone(value)),
                value => Ok(value),
            },
            _ => self.call_function(id, call),
        }
    }

    /// Calls a function of a library. The call has a cost even if it fails, or one of its arguments does.
    fn call_function(&mut self, id: ExprId, call: &'a Call) -> Evaluated<'a> {
        let checked = &self.program.checked;
        let Some(Reference::Function { name, overloads, is_qualified }) = checked.reference(id) else {
            return Err(EvalError::new(format!("unknown function: {}", call.function)));
        };
        let target = if *is_qualified { None } else { call.target };
        let count = usize::from(target.is_some()) + call.arguments.len();

        let mut values: SmallVec<[Val<'a>; 4]> = SmallVec::new();
        let mut failure = None;
        for argument in target.iter().chain(&call.arguments) {
            let error = match self.attempt(*argument)? {
                Ok(value) => {
                    values.push(value);
                    continue;
                }
                Err(error) => error,
            };

            // A binary call evaluates its second argument even if the first one failed. Other calls stop at an error.
            let is_ambiguous = overloads.len() > 1 && has_type_guards(name);
            let pattern = call.pattern().and_then(|pattern| checked.constants.part(checked, pattern));
            let is_binary = count == 2 && !is_ambiguous && pattern.is_none();
            if !is_binary && values.len() + 1 < count {
                return Err(error);
            }

            // An error has the size of null.
            values.push(Val::Null);
            failure.get_or_insert(error);
        }

        let overload = if let [only] = &overloads[..] { only.id } else { "" };
        self.context.read_texts(&values)?;

        // Before the call, because some functions are expensive.
        self.charge(runtime::before(name, overload, &values, &self.context)?)?;
        let result = match failure {
            Some(error) => Err(error),
            None => dispatch(name, overloads, &values, &self.context),
        };
        if let Ok(Val::String(text)) = &result {
            self.context.allocate(text.len())?;
        }
        self.charge(runtime::after(name, overload, result.as_ref().unwrap_or(&Val::Null)))?;
        result
    }

    /// `&&` and `||`: one operand that decides is enough, even if the other one fails.
    fn logical_operator(&mut self, first: ExprId, second: ExprId, decisive: bool) -> Evaluated<'a> {
        let to_bool = |value: Val<'_>| value.as_bool().ok_or(EvalError::NoOverload);
        let first = self.attempt(first)?.and_then(to_bool);
        if first == Ok(decisive) {
            return Ok(Val::Bool(decisive));
        }

        let second = self.attempt(second)?.and_then(to_bool);
        if second == Ok(decisive) {
            return Ok(Val::Bool(decisive));
        }

        first.and(second).map(Val::Bool)
    }
}

/// Calls the first overload of the function `name` that accepts the values. Returns an error if there is none.
///
/// Upstream: decls.FunctionDecl.Bindings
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
fn has_type_guards(name: &str) -> bool {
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

//! Variables with their fields and elements, and the choice between two of them with `?:`.
//!
//! cel-go reads such a chain in one step, which it calls an attribute. The start of a chain and each qualifier in it
//! cost 1. The start is free if the chain is an index, or a branch of `?:`.
//!
//! Upstream: interpreter.Attribute, interpreter.applyQualifiers

use super::{EvalError, Evaluated, Evaluation};
use crate::ast::{Call, ExprId, ExprKind, operator};
use crate::check::Reference;
use crate::cost::runtime;
use crate::value::{Key, Val};
use pintle_meta::Str;
use std::sync::Arc;

/// Whether an operator is a part of a chain.
pub(super) fn is_attribute(call: &Call) -> bool {
    matches!(
        call.function.as_str(),
        operator::CONDITIONAL | operator::INDEX | operator::OPTIONAL_INDEX | operator::OPTIONAL_SELECT
    )
}

impl<'a> Evaluation<'_, 'a> {
    /// Value of a chain whose start has the cost `start_cost`.
    pub(super) fn attribute(&mut self, id: ExprId, start_cost: u64) -> Evaluated<'a> {
        let checked = &self.program.checked;
        match (checked.ast.kind(id), checked.reference(id)) {
            (ExprKind::Ident(name), reference)
            | (ExprKind::Select { field: name, .. }, reference @ Some(_)) => {
                self.charge(start_cost)?;
                self.resolve_name(reference, name)
            }
            (ExprKind::Select { operand, field, test: true }, _) => self.test_presence(*operand, field),
            (ExprKind::Select { operand, field, .. }, _) => {
                let operand = self.attribute(*operand, start_cost)?;
                self.qualify(&operand, &Val::String(field.clone()), false)
            }
            (ExprKind::Call(call), _) if is_attribute(call) => match call.arguments[..] {
                [condition, if_true, if_false] => {
                    let condition = self.expression(condition)?.as_bool().ok_or(EvalError::NoOverload)?;
                    self.attribute(if condition { if_true } else { if_false }, 0)
                }
                [operand, index] => self.index(operand, index, call.function != operator::INDEX, start_cost),
                _ => Err(EvalError::NoOverload),
            },
            _ => {
                self.charge(start_cost)?;
                self.expression(id)
            }
        }
    }

    fn resolve_name(&self, reference: Option<&'a Reference>, name: &Str) -> Evaluated<'a> {
        let name = match reference {
            Some(Reference::Type(ty)) => return Ok(Val::Type(ty.clone())),
            Some(Reference::Local(name)) => {
                let local = self.locals.iter().rev().find(|(local, _)| *local == name);
                return local.map_or(Err(EvalError::NoOverload), |(_, value)| value.clone());
            }
            Some(Reference::Variable(name)) => name,
            _ => name,
        };

        let unknown = || Err(EvalError::new(format!("no such attribute(s): {name}")));
        self.variables.get(name).unwrap_or_else(unknown)
    }

    /// `has(operand.field)`. The result is always a bool. In a branch of `?:`, cel-go returns the field of an optional
    /// operand instead, which fails the expression.
    fn test_presence(&mut self, operand: ExprId, field: &Str) -> Evaluated<'a> {
        let operand = self.attribute(operand, 0)?;
        let container = match &operand {
            Val::Optional(value) => value.as_deref(),
            value => Some(value),
        };

        let Some(container) = container else { return Ok(Val::Bool(false)) };

        self.charge(runtime::SELECT)?;
        let found = element(container, &Val::String(field.clone()))?;

        Ok(Val::Bool(found.is_some()))
    }

    fn index(&mut self, operand: ExprId, index: ExprId, is_optional: bool, start_cost: u64) -> Evaluated<'a> {
        let operand = self.attribute(operand, start_cost)?;
        if matches!(operand, Val::Optional(None)) {
            return Ok(operand);
        }

        let index = self.attribute(index, 0);
        if index.is_err() && !is_optional {
            self.charge(runtime::SELECT)?;
        }

        let index = index?;
        index.check_index()?;
        self.context.read(index.bytes())?;
        self.qualify(&operand, &index, is_optional)
    }

    /// Field or element of a value. An optional one that is missing has no cost.
    fn qualify(&mut self, operand: &Val<'a>, key: &Val<'a>, is_optional: bool) -> Evaluated<'a> {
        self.context.work(1)?;
        let container = match operand {
            Val::Optional(None) => return Ok(Val::Optional(None)),
            Val::Optional(Some(value)) => &**value,
            value if is_optional => value,
            value => {
                self.charge(runtime::SELECT)?;
                return element(value, key)?.ok_or_else(|| not_found_error(value, key));
            }
        };

        let found = element(container, key)?;
        if found.is_some() {
            self.charge(runtime::SELECT)?;
        }
        Ok(Val::Optional(found.map(Arc::new)))
    }
}

/// Element of a list or map, if there is one. Other values have none: policies rely on that for `oldObject`, which
/// is null in a create.
fn element<'a>(container: &Val<'a>, key: &Val<'a>) -> Result<Option<Val<'a>>, EvalError> {
    match (container, key) {
        (Val::Map(map), Val::String(name)) => map.get_str(name),
        (Val::Map(map), _) => Key::of(key).map_or(Ok(None), |key| map.get(&key)),
        (Val::List(list), Val::Int(_) | Val::Uint(_) | Val::Double(_)) => {
            let index = match Key::of(key) {
                Some(Key::Int(index)) => Some(index),
                Some(Key::Uint(index)) => i64::try_from(index).ok(),
                _ => None,
            };
            let index =
                index.ok_or_else(|| EvalError::new(format!("unsupported index value {key} in list")))?;
            usize::try_from(index).map_or(Ok(None), |index| list.get(index))
        }
        (Val::List(_), _) => {
            Err(EvalError::new(format!("unsupported index type '{}' in list", key.ty().name())))
        }
        _ => Ok(None),
    }
}

fn not_found_error(container: &Val<'_>, key: &Val<'_>) -> EvalError {
    EvalError::new(match container {
        Val::List(_) => format!("index out of bounds: {key}"),
        _ => format!("no such key: {key}"),
    })
}

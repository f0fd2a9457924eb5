//! Evaluator: computes the value of a checked expression.

mod comprehension;
mod context;
mod error;

pub(crate) use context::Context;
pub use error::EvalError;

use crate::ast::{Call, ExprId, ExprKind, Literal, operator};
use crate::check::Reference;
use crate::cost::runtime;
use crate::program::{Program, Usage};
use crate::value::{Key, Map, Val};
use pintle_meta::Str;
use smallvec::SmallVec;
use std::collections::BTreeMap;
use std::sync::Arc;

/// Code of a function.
pub(crate) type Run = for<'a> fn(&Context<'_>, &[Val<'a>]) -> Evaluated<'a>;

/// Value of an expression.
pub(crate) type Evaluated<'a> = Result<Val<'a>, EvalError>;

/// Variables of an evaluation.
pub trait Variables<'a> {
    /// Value of a variable; `None` if it does not exist.
    fn get(&self, name: &str) -> Option<Result<Val<'a>, EvalError>>;
}

/// Names and values.
impl<'a, const N: usize> Variables<'a> for [(&str, Val<'a>); N] {
    fn get(&self, name: &str) -> Option<Result<Val<'a>, EvalError>> {
        self.iter().find(|(known, _)| *known == name).map(|(_, value)| Ok(value.clone()))
    }
}

/// One evaluation.
pub(crate) struct Evaluation<'v, 'a> {
    program: &'a Program,
    variables: &'v dyn Variables<'a>,
    /// Variables of loops, innermost last. An accumulator can be an error that a later element makes irrelevant.
    locals: Vec<(&'a Str, Evaluated<'a>)>,
    cost: u64,
    limit: u64,
    context: Context<'a>,
}

impl<'v, 'a> Evaluation<'v, 'a> {
    /// Evaluates a program. Returns the cost, too.
    pub(crate) fn run(
        program: &'a Program,
        variables: &'v dyn Variables<'a>,
        limit: u64,
    ) -> (Evaluated<'a>, Usage) {
        Evaluation::run_part(program, program.checked.ast.root, variables, limit)
    }

    /// Evaluates a part of a program that uses no variables of loops.
    pub(crate) fn run_part(
        program: &'a Program,
        id: ExprId,
        variables: &'v dyn Variables<'a>,
        limit: u64,
    ) -> (Evaluated<'a>, Usage) {
        let context = Context::new(&program.checked.patterns, limit);
        let mut evaluation = Evaluation { program, variables, locals: Vec::new(), cost: 0, limit, context };
        let result = evaluation.expression(id);

        let usage = Usage {
            cost: evaluation.cost,
            cost_of_steps: evaluation.context.cost_of_steps(),
            is_out_of_steps: matches!(result, Err(EvalError::CostLimit))
                && evaluation.context.is_out_of_steps(),
        };
        (result, usage)
    }

    fn charge(&mut self, cost: u64) -> Result<(), EvalError> {
        self.cost = self.cost.saturating_add(cost);
        if self.cost > self.limit { Err(EvalError::CostLimit) } else { Ok(()) }
    }

    fn expression(&mut self, id: ExprId) -> Evaluated<'a> {
        // Literals have no cost, however many there are.
        self.context.work(1)?;

        let checked = &self.program.checked;
        match checked.ast.kind(id) {
            ExprKind::Missing => Err(EvalError::NoOverload),
            ExprKind::Literal(literal) => Ok(Val::from(literal)),
            ExprKind::Ident(name) => {
                self.charge(runtime::IDENT)?;
                self.named(checked.reference(id), name)
            }
            ExprKind::Select { operand, field, test } => {
                if let Some(reference) = checked.reference(id) {
                    self.charge(runtime::IDENT)?;
                    return self.named(Some(reference), field);
                }
                let operand = self.expression(*operand)?;
                if *test {
                    return has_field(&operand, field).map(Val::Bool);
                }
                self.charge(runtime::SELECT)?;
                select(&operand, field)
            }
            ExprKind::Call(call) => self.call(id, call),
            ExprKind::List(_) | ExprKind::Map(_) if let Some(value) = checked.constants.get(id) => {
                Ok(value.clone())
            }
            ExprKind::List(elements) => {
                let mut items = Vec::with_capacity(elements.len());
                for element in elements {
                    match self.expression(element.value)? {
                        Val::Optional(value) if element.optional => {
                            items.extend(value.map(Arc::unwrap_or_clone))
                        }
                        _ if element.optional => return Err(EvalError::NoOverload),
                        value => items.push(value),
                    }
                }
                self.charge(runtime::LIST)?;
                nested(Val::list(items))
            }
            ExprKind::Map(entries) => {
                let mut made = BTreeMap::new();
                for entry in entries {
                    let key = self.expression(entry.key)?;
                    let value = match self.expression(entry.value)? {
                        Val::Optional(value) if entry.optional => value.map(Arc::unwrap_or_clone),
                        _ if entry.optional => return Err(EvalError::NoOverload),
                        value => Some(value),
                    };
                    let Some(value) = value else { continue };
                    insert(&mut made, &key, value)?;
                }
                self.charge(runtime::MAP)?;
                nested(Val::Map(Map::new(made)))
            }
            ExprKind::Object { type_name, fields } => {
                let mut made = BTreeMap::new();
                for field in fields {
                    match self.expression(field.value)? {
                        Val::Optional(None) if field.optional => {}
                        Val::Optional(Some(value)) if field.optional => {
                            made.insert(Key::String(field.name.clone()), Arc::unwrap_or_clone(value));
                        }
                        value => _ = made.insert(Key::String(field.name.clone()), value),
                    }
                }
                self.charge(runtime::OBJECT)?;
                nested(Val::Map(Map::of_type(made, Some(type_name))))
            }
            ExprKind::Comprehension(comprehension) => self.comprehension(comprehension),
        }
    }

    fn named(&self, reference: Option<&'a Reference>, name: &Str) -> Evaluated<'a> {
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

    fn call(&mut self, id: ExprId, call: &'a Call) -> Evaluated<'a> {
        let arguments = call.arguments.as_slice();
        match (call.function.as_str(), arguments) {
            (operator::AND, [first, second]) => return self.logic(*first, *second, false),
            (operator::OR, [first, second]) => return self.logic(*first, *second, true),
            (operator::CONDITIONAL, [condition, yes, no]) => {
                let condition = self.expression(*condition)?.as_bool().ok_or(EvalError::NoOverload)?;
                return self.expression(if condition { *yes } else { *no });
            }
            (operator::IN, [value, list]) if let Some(set) = self.program.checked.constants.set(*list) => {
                let value = self.expression(*value)?;
                return Ok(Val::Bool(Key::of(&value).is_some_and(|key| set.contains(&key))));
            }
            (operator::NOT_STRICTLY_FALSE, [value]) => {
                let value = self.expression(*value);
                self.charge(1)?;
                return match value {
                    Err(EvalError::CostLimit) => Err(EvalError::CostLimit),
                    Ok(Val::Bool(false)) => Ok(Val::Bool(false)),
                    _ => Ok(Val::Bool(true)),
                };
            }
            (operator::OPTIONAL_SELECT, [operand, field]) => {
                let operand = self.expression(*operand)?;
                let ExprKind::Literal(Literal::String(field)) = self.program.checked.ast.kind(*field) else {
                    return Err(EvalError::NoOverload);
                };
                self.charge(runtime::SELECT)?;
                return optional(&operand, |value| field_if_set(value, field));
            }
            ("or" | "orValue", [other]) if let Some(target) = call.target => {
                // The other value is only computed if it is needed.
                let Val::Optional(value) = self.expression(target)? else {
                    return Err(EvalError::NoOverload);
                };
                self.charge(1)?;
                return match value {
                    Some(value) if call.function == "or" => Ok(Val::Optional(Some(value))),
                    Some(value) => Ok(Arc::unwrap_or_clone(value)),
                    None => self.expression(*other),
                };
            }
            _ => {}
        }
        let Some(Reference::Function { name, overloads, is_qualified }) = self.program.checked.reference(id)
        else {
            return Err(EvalError::new(format!("unknown function: {}", call.function)));
        };
        let mut values: SmallVec<[Val<'a>; 4]> = SmallVec::new();
        if let Some(target) = call.target.filter(|_| !is_qualified) {
            values.push(self.expression(target)?);
        }
        for argument in arguments {
            values.push(self.expression(*argument)?);
        }
        self.context.read_texts(&values)?;
        let (result, overload) = match (name.as_str(), &values[..]) {
            (operator::EQUALS, [first, second]) => {
                (Val::Bool(first.equals(second, &self.context)?), "equals")
            }
            (operator::NOT_EQUALS, [first, second]) => {
                (Val::Bool(!first.equals(second, &self.context)?), "not_equals")
            }
            (operator::INDEX, [operand, index]) => {
                self.charge(runtime::SELECT)?;
                return match operand {
                    Val::Optional(_) => optional(operand, |value| element(value, index)),
                    _ => element(operand, index)?.ok_or_else(|| missing(operand, index)),
                };
            }
            (operator::OPTIONAL_INDEX, [operand, index]) => {
                self.charge(runtime::SELECT)?;
                return optional(operand, |value| element(value, index));
            }
            _ => {
                let fits = |types: &[crate::types::Type]| {
                    types.len() == values.len() && types.iter().zip(&values).all(|(ty, value)| value.fits(ty))
                };
                let overload = overloads.iter().find(|overload| fits(&overload.arguments));
                let overload = overload.ok_or(EvalError::NoOverload)?;
                // Before the call, because some functions are expensive.
                self.charge(runtime::before(name, overload.id, &values, &self.context))?;
                ((overload.run)(&self.context, &values)?, overload.id)
            }
        };
        self.charge(runtime::after(name, overload, &values, &result))?;
        Ok(result)
    }

    /// `&&` and `||`: one operand that decides is enough, even if the other one fails.
    fn logic(&mut self, first: ExprId, second: ExprId, decisive: bool) -> Evaluated<'a> {
        let first = self.expression(first);
        match first {
            Ok(Val::Bool(value)) if value == decisive => return Ok(Val::Bool(value)),
            Err(EvalError::CostLimit) => return first,
            _ => {}
        }
        match (self.expression(second), first) {
            (Ok(Val::Bool(value)), _) if value == decisive => Ok(Val::Bool(value)),
            (Err(EvalError::CostLimit), _) => Err(EvalError::CostLimit),
            (_, Err(error)) | (Err(error), _) => Err(error),
            (Ok(Val::Bool(value)), Ok(Val::Bool(_))) => Ok(Val::Bool(value)),
            _ => Err(EvalError::NoOverload),
        }
    }
}

/// New list or map, unless it has too many levels.
fn nested(value: Val<'_>) -> Evaluated<'_> {
    value.check_depth().map(|()| value)
}

fn insert<'a>(entries: &mut BTreeMap<Key, Val<'a>>, key: &Val<'a>, value: Val<'a>) -> Result<(), EvalError> {
    let unsupported = || EvalError::new(format!("unsupported key type: {}", key.ty().name()));
    let key = match key {
        Val::Double(_) => return Err(unsupported()),
        key => Key::of(key).ok_or_else(unsupported)?,
    };
    if entries.contains_key(&key) {
        return Err(EvalError::new(format!("insert failed: key {} already exists", Val::from(key))));
    }
    entries.insert(key, value);
    Ok(())
}

fn select<'a>(operand: &Val<'a>, field: &Str) -> Evaluated<'a> {
    match operand {
        Val::Map(map) => map.get_str(field)?.ok_or_else(|| EvalError::new(format!("no such key: {field}"))),
        Val::Optional(_) => optional(operand, |value| field_if_set(value, field)),
        Val::List(_) => Err(EvalError::new("unsupported index type 'string' in list")),
        _ => Err(EvalError::new(format!("no such key: {field}"))),
    }
}

/// Value of a field, if it is set.
fn field_if_set<'a>(operand: &Val<'a>, field: &Str) -> Result<Option<Val<'a>>, EvalError> {
    if has_field(operand, field)? { select(operand, field).map(Some) } else { Ok(None) }
}

fn has_field(operand: &Val<'_>, field: &Str) -> Result<bool, EvalError> {
    match operand {
        Val::Map(map) => Ok(map.get_str(field)?.is_some()),
        Val::Optional(Some(value)) => has_field(value, field),
        Val::List(_) => Err(EvalError::new("unsupported index type 'string' in list")),
        // Policies rely on this for `oldObject`, which is null in a create.
        _ => Ok(false),
    }
}

/// Optional result of `read`, applied to the value in an optional one, or to the value itself.
fn optional<'a>(
    operand: &Val<'a>,
    read: impl FnOnce(&Val<'a>) -> Result<Option<Val<'a>>, EvalError>,
) -> Evaluated<'a> {
    let value = match operand {
        Val::Optional(None) => None,
        Val::Optional(Some(value)) => read(value)?,
        value => read(value)?,
    };
    Ok(Val::Optional(value.map(Arc::new)))
}

/// Element of a list or map, if there is one.
fn element<'a>(operand: &Val<'a>, index: &Val<'a>) -> Result<Option<Val<'a>>, EvalError> {
    match operand {
        Val::List(list) => match Key::of(index) {
            Some(Key::Int(at)) => usize::try_from(at).map_or(Ok(None), |at| list.get(at)),
            Some(Key::Uint(at)) => usize::try_from(at).map_or(Ok(None), |at| list.get(at)),
            _ => Err(EvalError::new(format!("unsupported index type '{}' in list", index.ty().name()))),
        },
        Val::Map(map) => match Key::of(index) {
            Some(key) => map.get(&key),
            None if matches!(index, Val::Double(_)) => Ok(None),
            None => Err(EvalError::new(format!("unsupported key type: {}", index.ty().name()))),
        },
        _ => Ok(None),
    }
}

fn missing(operand: &Val<'_>, index: &Val<'_>) -> EvalError {
    EvalError::new(match operand {
        Val::List(_) => format!("index out of bounds: {index}"),
        _ => format!("no such key: {index}"),
    })
}

//! Evaluator: computes the value of a checked expression.

mod attribute;
mod call;
mod comprehension;
mod context;

pub(crate) use call::dispatch;
pub(crate) use context::Context;

use crate::ast::{Element, Entry, ExprId, ExprKind, Field};
use crate::cost::runtime;
use crate::messages::Message;
use crate::program::{Program, Usage};
use crate::value::{Key, Map, ParsedBytes, Val};
use pintle_meta::evaluation::{Budget, Shortage};
use pintle_meta::{KubernetesVersion, Str};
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

    /// Kubernetes version of the server that evaluates. A stored program is compiled once for all versions, so it does
    /// not know that. It matters only for values with a schema.
    fn version(&self) -> KubernetesVersion {
        KubernetesVersion::DEFAULT
    }

    /// The count that [`DeclaredType::read`](crate::DeclaredType::read) has got for the variables.
    fn parsed_bytes(&self) -> Option<&'a ParsedBytes> {
        None
    }
}

/// Names and values.
impl<'a, const N: usize> Variables<'a> for [(&str, Val<'a>); N] {
    fn get(&self, name: &str) -> Option<Result<Val<'a>, EvalError>> {
        self.iter().find(|(variable, _)| *variable == name).map(|(_, value)| Ok(value.clone()))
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
        budget: Budget<'a>,
    ) -> (Evaluated<'a>, Usage) {
        let mut context = Context::new(&program.checked.patterns, limit, budget);
        context.version = variables.version();
        context.parsed = variables.parsed_bytes();
        if let Some(parsed) = context.parsed {
            // What was parsed before is not the work of this expression.
            parsed.take();
        }

        let mut evaluation = Evaluation { program, variables, locals: Vec::new(), cost: 0, limit, context };
        let result = evaluation.expression(program.checked.ast.root);
        let is_stopped = matches!(result, Err(EvalError::CostLimit));

        let usage = Usage {
            cost: evaluation.cost,
            cost_of_steps: evaluation.context.cost_of_steps(),
            is_out_of_steps: is_stopped && evaluation.context.is_out_of_steps(),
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
        if let Some(value) = checked.constants.get(id) {
            return Ok(value.clone());
        }

        let built_before = self.context.built_bytes();
        let result = match checked.ast.kind(id) {
            ExprKind::Missing => Err(EvalError::NoOverload),
            ExprKind::Literal(literal) => Ok(Val::from(literal)),
            ExprKind::Call(call) if !attribute::is_attribute(call) => self.call(id, call),
            ExprKind::Ident(_) | ExprKind::Select { .. } | ExprKind::Call(_) => {
                self.attribute(id, runtime::IDENT)
            }
            ExprKind::List(elements) => self.list(elements),
            ExprKind::Map(entries) => self.map(entries),
            ExprKind::Object { type_name, fields } => self.object(type_name, fields),
            ExprKind::Comprehension(comprehension) => self.comprehension(comprehension),
        };
        self.context.count_result(built_before, result.as_ref().unwrap_or(&Val::Null))?;
        result
    }

    /// Result of an expression whose error does not end the evaluation. Only the cost limit and a shortage do.
    fn attempt(&mut self, id: ExprId) -> Result<Evaluated<'a>, EvalError> {
        match self.expression(id) {
            Err(error) if error.stops_evaluation() => Err(error),
            result => Ok(result),
        }
    }

    fn list(&mut self, elements: &[Element]) -> Evaluated<'a> {
        self.charge(runtime::LIST)?;

        let mut items = Vec::with_capacity(elements.len());
        for element in elements {
            match self.expression(element.value)? {
                Val::Optional(value) if element.optional => items.extend(value.map(Arc::unwrap_or_clone)),
                value if element.optional => {
                    let message =
                        format!("cannot initialize optional list element from non-optional value {value}");
                    return Err(EvalError::new(message));
                }
                value => items.push(value),
            }
        }

        within_depth_limit(Val::list(items))
    }

    fn map(&mut self, entries: &[Entry]) -> Evaluated<'a> {
        self.charge(runtime::MAP)?;

        let mut map_entries = BTreeMap::new();
        for entry in entries {
            let key = self.expression(entry.key)?;
            let value = self.expression(entry.value)?;
            set_entry(&mut map_entries, map_key(&key)?, value, entry.optional)?;
        }

        within_depth_limit(Val::Map(Map::new(map_entries)))
    }

    fn object(&mut self, type_name: &'a Str, fields: &[Field]) -> Evaluated<'a> {
        self.charge(runtime::OBJECT)?;

        let mut map_entries = BTreeMap::new();
        for field in fields {
            let value = self.expression(field.value)?;
            set_entry(&mut map_entries, Key::String(field.name.clone()), value, field.optional)?;
        }

        within_depth_limit(match Message::named(type_name) {
            Some(message) => message.value(&map_entries, &self.context)?,
            None => Val::Map(Map::of_type(map_entries, Some(type_name))),
        })
    }
}

/// New list or map, unless it has too many levels.
fn within_depth_limit(value: Val<'_>) -> Evaluated<'_> {
    value.check_depth()?;
    Ok(value)
}

fn map_key(key: &Val<'_>) -> Result<Key, EvalError> {
    Key::of(key).ok_or_else(|| EvalError::new(format!("unsupported key type: {}", key.ty().name())))
}

/// Sets an entry of a new map or object. The last entry with a key counts, even if it is an empty optional one.
fn set_entry<'a>(
    entries: &mut BTreeMap<Key, Val<'a>>,
    key: Key,
    value: Val<'a>,
    is_optional: bool,
) -> Result<(), EvalError> {
    match value {
        value if !is_optional => entries.insert(key, value),
        Val::Optional(Some(value)) => entries.insert(key, Arc::unwrap_or_clone(value)),
        Val::Optional(None) => entries.remove(&key),
        value => {
            let key = Val::from(key);
            return Err(EvalError::new(format!(
                "cannot initialize optional entry '{key}' from non-optional value {value}"
            )));
        }
    };
    Ok(())
}

/// Why an expression has no value.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum EvalError {
    /// Error of a function or of the data. It is shared, because a loop passes it on in each iteration.
    #[error("{0}")]
    Failed(Arc<str>),
    /// A function does not accept the types of its arguments.
    #[error("no such overload")]
    NoOverload,
    /// Like `NoOverload`, with the name of the function and possibly those types.
    #[error("no such overload: {0}")]
    NoOverloadOf(Arc<str>),
    /// The evaluation is too expensive and was stopped.
    #[error("operation cancelled: actual cost limit exceeded")]
    CostLimit,
    /// The budget has run short. [`Budget::run`] then returns that, whatever the caller makes of this error.
    #[error(transparent)]
    Shortage(#[from] Shortage),
}

impl EvalError {
    /// Whether no operator or loop may absorb the error.
    pub(crate) fn stops_evaluation(&self) -> bool {
        matches!(self, EvalError::CostLimit | EvalError::Shortage(_))
    }

    /// Whether a function does not accept the types of its arguments, with or without their names in the message.
    pub fn is_no_overload(&self) -> bool {
        matches!(self, EvalError::NoOverload | EvalError::NoOverloadOf(_))
    }

    pub(crate) fn new(message: impl Into<String>) -> EvalError {
        EvalError::Failed(message.into().into())
    }
}

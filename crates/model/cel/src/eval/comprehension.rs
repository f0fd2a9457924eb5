//! Loops.

use super::{Evaluated, Evaluation, map_key};
use crate::ast::{ACCUMULATOR, Comprehension, Element, ExprId, ExprKind, operator};
use crate::cost::runtime;
use crate::eval::EvalError;
use crate::value::{Key, List, Map, Val};
use std::sync::Arc;

impl<'a> Evaluation<'_, 'a> {
    pub(super) fn comprehension(&mut self, comprehension: &'a Comprehension) -> Evaluated<'a> {
        let range = self.expression(comprehension.range)?;
        let initial = self.attempt(comprehension.initial)?;

        let outer = self.locals.len();
        self.locals.push((&comprehension.accumulator, initial));
        let result = self.iterate(comprehension, &range).and_then(|()| {
            self.locals.truncate(outer + 1);
            self.expression(comprehension.result)
        });

        self.locals.truncate(outer);
        result
    }

    fn iterate(&mut self, comprehension: &'a Comprehension, range: &Val<'a>) -> Result<(), EvalError> {
        match (range, comprehension.second_variable.is_some()) {
            (Val::List(list), false) => {
                for item in list.iter() {
                    if !self.run_iteration(comprehension, item, None)? {
                        break;
                    }
                }
            }
            (Val::List(list), true) => {
                for (index, item) in list.iter().enumerate() {
                    if !self.run_iteration(comprehension, Ok(Val::Int(index as i64)), Some(item))? {
                        break;
                    }
                }
            }
            (Val::Map(map), has_second_variable) => {
                for key in map.keys() {
                    let value = if has_second_variable { map.get(&key).transpose() } else { None };
                    if has_second_variable && value.is_none() {
                        continue;
                    }
                    if !self.run_iteration(comprehension, Ok(key.into()), value)? {
                        break;
                    }
                }
            }
            (other, true) => {
                return Err(EvalError::new(format!(
                    "unsupported comprehension range type: {}",
                    other.go_type()
                )));
            }
            (other, false) => {
                return Err(EvalError::new(format!("got '{}', expected iterable type", other.go_type())));
            }
        }
        Ok(())
    }

    /// Runs one iteration. Returns false if the loop condition ends the loop.
    fn run_iteration(
        &mut self,
        comprehension: &'a Comprehension,
        first: Evaluated<'a>,
        second: Option<Evaluated<'a>>,
    ) -> Result<bool, EvalError> {
        let accumulator = self.locals.len() - 1;
        self.locals.push((&comprehension.variable, first));
        if let (Some(name), Some(value)) = (&comprehension.second_variable, second) {
            self.locals.push((name, value));
        }

        let should_continue = matches!(self.expression(comprehension.condition)?, Val::Bool(true));
        if should_continue {
            match self.step(accumulator, comprehension.step) {
                Err(error) if error.stops_evaluation() => return Err(error),
                // A later iteration can make the error irrelevant, as in `all` and `exists`.
                Err(error) => self.locals[accumulator].1 = Err(error),
                Ok(()) => {}
            }
        }

        self.locals.truncate(accumulator + 1);
        Ok(should_continue)
    }

    /// Sets the accumulator to the value of an expression. Lists and maps that only grow are not copied.
    fn step(&mut self, accumulator: usize, id: ExprId) -> Result<(), EvalError> {
        let ast = &self.program.checked.ast;
        let is_accumulator =
            |id: ExprId| matches!(ast.kind(id), ExprKind::Ident(name) if name == ACCUMULATOR);

        if let ExprKind::Call(call) = ast.kind(id) {
            match (call.function.as_str(), call.arguments.as_slice()) {
                (operator::CONDITIONAL, [filter, step, unchanged]) if is_accumulator(*unchanged) => {
                    return match self.expression(*filter)? {
                        Val::Bool(true) => self.step(accumulator, *step),
                        Val::Bool(false) => Ok(()),
                        _ => Err(EvalError::NoOverload),
                    };
                }
                (operator::ADD, [target, item])
                    if is_accumulator(*target)
                        && let ExprKind::List(items) = ast.kind(*item)
                        && let [Element { value, optional: false }] = items.as_slice() =>
                {
                    // The cost of `accumulator + [value]`: the variable, the list and the call.
                    let is_constant = self.program.checked.constants.get(*item).is_some();
                    self.charge(runtime::IDENT + if is_constant { 0 } else { runtime::LIST } + 1)?;
                    let value = self.attempt(*value)?;

                    let Val::List(List::Items { items, depth, .. }) = self.accumulated(accumulator)? else {
                        return Err(EvalError::NoOverload);
                    };
                    let value = value?;
                    *depth = (*depth).max(value.depth() + 1);
                    Arc::make_mut(items).push(value);
                    return self.check_depth(accumulator);
                }
                (operator::MAP_INSERT, [target, rest @ ..]) if is_accumulator(*target) => {
                    return self.insert(accumulator, rest);
                }
                _ => {}
            }
        }

        self.locals[accumulator].1 = Ok(self.expression(id)?);
        Ok(())
    }

    /// Adds a key with its value, or all entries of a map.
    fn insert(&mut self, accumulator: usize, arguments: &[ExprId]) -> Result<(), EvalError> {
        self.charge(runtime::IDENT + 1)?;
        self.accumulated(accumulator)?;

        let mut added = Vec::new();
        match arguments {
            [key, value] => added.push((self.expression(*key)?, self.expression(*value)?)),
            [entries] => {
                let Val::Map(entries) = self.expression(*entries)? else { return Err(EvalError::NoOverload) };
                self.context.copy(entries.len())?;
                for key in entries.keys() {
                    if let Some(value) = entries.get(&key)? {
                        added.push((Val::from(Key::clone(&key)), value));
                    }
                }
            }
            _ => return Err(EvalError::NoOverload),
        }

        let Val::Map(Map::Entries { entries, depth, .. }) = self.accumulated(accumulator)? else {
            return Err(EvalError::NoOverload);
        };

        let entries = Arc::make_mut(entries);
        for (key, value) in added {
            *depth = (*depth).max(value.depth() + 1);
            if entries.insert(map_key(&key)?, value).is_some() {
                return Err(EvalError::new(format!("insert failed: key {key} already exists")));
            }
        }

        self.check_depth(accumulator)
    }

    /// Value of the accumulator, or the error of an earlier iteration.
    fn accumulated(&mut self, accumulator: usize) -> Result<&mut Val<'a>, EvalError> {
        self.locals[accumulator].1.as_mut().map_err(|error| error.clone())
    }

    fn check_depth(&self, accumulator: usize) -> Result<(), EvalError> {
        self.locals[accumulator].1.as_ref().map_or(Ok(()), Val::check_depth)
    }
}

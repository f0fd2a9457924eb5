//! What functions share during an evaluation: compiled regular expressions, and a limit of their work.

use super::EvalError;
use crate::check::Patterns;
use crate::value::Val;
use pintle_meta::Str;
use regex::Regex;
use std::cell::{Cell, RefCell};
use std::sync::Arc;

/// Steps of an evaluation that its cost does not cover. Kubernetes counts a list of lists like a list of numbers, and the
/// sum of two lists like that of two numbers. Usual expressions take a few steps for each unit of cost.
const STEPS_MAX: u64 = 20_000_000;
/// Steps to copy a value into another list.
const COPY: u64 = 8;
/// Steps to compile a regular expression.
const COMPILE: u64 = 20_000;
/// Bytes that are read in one step.
const READ: usize = 256;
/// Bytes that are written in one step.
const WRITTEN: usize = 8;

/// State of one evaluation for its functions.
pub(crate) struct Context<'a> {
    patterns: &'a Patterns,
    /// The last regular expression that is no literal: loops often use the same one in each turn.
    last_pattern: RefCell<Option<(Str, Arc<Regex>)>>,
    /// Steps that are left.
    steps: Cell<u64>,
}

impl<'a> Context<'a> {
    pub(crate) fn new(patterns: &'a Patterns) -> Context<'a> {
        Context { patterns, last_pattern: RefCell::new(None), steps: Cell::new(STEPS_MAX) }
    }

    /// Counts steps.
    ///
    /// # Errors
    /// [`EvalError::CostLimit`] if none are left.
    pub(crate) fn work(&self, steps: u64) -> Result<(), EvalError> {
        let left = self.steps.get().checked_sub(steps);
        self.steps.set(left.unwrap_or_default());
        left.map(|_| ()).ok_or(EvalError::CostLimit)
    }

    /// Counts the steps to copy this number of values.
    pub(crate) fn copy(&self, values: usize) -> Result<(), EvalError> {
        self.work((values as u64).saturating_mul(COPY))
    }

    /// Counts the steps to read this number of bytes.
    pub(crate) fn read(&self, bytes: usize) -> Result<(), EvalError> {
        if bytes < READ { Ok(()) } else { self.work((bytes / READ) as u64) }
    }

    /// Counts the steps to write this number of bytes.
    pub(crate) fn write(&self, bytes: usize) -> Result<(), EvalError> {
        self.work((bytes / WRITTEN) as u64)
    }

    /// Counts the steps to read the texts among the arguments of a function.
    pub(super) fn read_texts(&self, arguments: &[Val<'_>]) -> Result<(), EvalError> {
        let length = |value: &Val<'_>| if let Val::String(text) = value { text.len() } else { 0 };
        self.read(arguments.iter().map(length).sum())
    }

    /// Compiled regular expression.
    ///
    /// # Errors
    /// If Go would not accept it.
    pub(crate) fn pattern(&self, text: &Str) -> Result<Arc<Regex>, EvalError> {
        if let Some(known) = self.patterns.get(text) {
            return Ok(Arc::clone(known));
        }
        if let Some((last, known)) = &*self.last_pattern.borrow()
            && last == text
        {
            return Ok(Arc::clone(known));
        }
        self.work(COMPILE)?;
        let compiled =
            pintle_meta::regexp::compile(text).map_err(|error| EvalError::new(error.to_string()))?;
        let compiled = Arc::new(compiled);
        *self.last_pattern.borrow_mut() = Some((text.clone(), Arc::clone(&compiled)));
        Ok(compiled)
    }
}

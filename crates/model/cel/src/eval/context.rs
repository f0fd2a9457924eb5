//! What functions share during an evaluation: compiled regular expressions, a limit of their work, and a count of
//! their memory.

use super::EvalError;
use crate::check::Patterns;
use crate::value::{ParsedBytes, Val};
use pintle_meta::evaluation::Budget;
use pintle_meta::regexp::{self, SearchError};
use pintle_meta::{KubernetesVersion, Str};
use std::cell::{Cell, RefCell};
use std::sync::Arc;

/// Steps that count as one unit of cost. Kubernetes' costs do not cover all work: a list of lists costs as
/// much as a list of numbers, and the sum of two lists as much as that of two numbers. Usual expressions take
/// a few steps for each unit, so that only their cost counts.
const STEPS_PER_COST: u64 = 20;
/// Steps to copy a value into another list.
const COPY: u64 = 8;
/// Steps to compile one byte of a regular expression.
const COMPILE: u64 = 2;
/// Steps of a search with a regular expression that take as long as one step.
const SEARCHED: u64 = 8;
/// Bytes that are read in one step.
const READ: usize = 256;
/// Bytes that are written in one step.
const WRITTEN: usize = 8;
/// Bytes of base64, of a duration or of a time that are parsed in one step.
const PARSED: usize = 8;

/// State of one evaluation for its functions.
pub(crate) struct Context<'a> {
    /// Version whose semantics apply.
    pub(crate) version: KubernetesVersion,
    /// `None` if no variable has a type with formats.
    pub(crate) parsed: Option<&'a ParsedBytes>,
    patterns: &'a Patterns,
    /// The last regular expression that is not a literal: loops often use the same one in each iteration.
    last_pattern: RefCell<Option<(Str, Arc<regexp::Program>)>>,
    /// Steps that are left.
    steps: Cell<u64>,
    /// Steps at the start.
    steps_max: u64,
    /// Memory of the values that the evaluation has built, and may still use.
    built_bytes: Cell<usize>,
    /// Unlike the steps above, it depends on the load of the server.
    budget: Budget<'a>,
}

impl<'a> Context<'a> {
    /// Context with as many steps as count for at most `cost_limit`.
    pub(crate) fn new(patterns: &'a Patterns, cost_limit: u64, budget: Budget<'a>) -> Context<'a> {
        let steps_max = cost_limit.saturating_add(1).saturating_mul(STEPS_PER_COST) - 1;
        Context {
            version: KubernetesVersion::DEFAULT,
            parsed: None,
            patterns,
            last_pattern: RefCell::new(None),
            steps: Cell::new(steps_max),
            steps_max,
            built_bytes: Cell::new(0),
            budget,
        }
    }

    /// Cost that the steps so far count for.
    pub(super) fn cost_of_steps(&self) -> u64 {
        (self.steps_max - self.steps.get()) / STEPS_PER_COST
    }

    /// Whether no steps are left.
    pub(super) fn is_out_of_steps(&self) -> bool {
        self.steps.get() == 0
    }

    /// Counts steps, and those of the texts that were parsed since the last call.
    ///
    /// # Errors
    /// [`EvalError::CostLimit`] if none are left, and [`EvalError::Shortage`].
    pub(crate) fn work(&self, steps: u64) -> Result<(), EvalError> {
        let parsed_bytes = self.parsed.map_or(0, ParsedBytes::take);
        let steps = steps.saturating_add((parsed_bytes / PARSED) as u64);
        let Some(left) = self.steps.get().checked_sub(steps) else {
            self.steps.set(0);
            return Err(EvalError::CostLimit);
        };

        self.steps.set(left);
        Ok(self.budget.spend(steps)?)
    }

    /// Counts the memory and the time for new values. A function calls this in advance if its result can be much larger
    /// than its arguments. It adds no cost, so only a shortage is an error.
    pub(crate) fn allocate(&self, bytes: usize) -> Result<(), EvalError> {
        self.budget.spend((bytes / WRITTEN) as u64)?;
        self.hold(bytes)
    }

    fn hold(&self, bytes: usize) -> Result<(), EvalError> {
        self.budget.hold(bytes)?;
        self.built_bytes.set(self.built_bytes.get() + bytes);
        Ok(())
    }

    pub(super) fn built_bytes(&self) -> usize {
        self.built_bytes.get()
    }

    /// Counts the result of a part of the expression, which began at `built_before` bytes. A result that contains no other
    /// values frees all that were built for it, as in `text.split(',').size()`.
    #[inline]
    pub(super) fn count_result(&self, built_before: usize, result: &Val<'_>) -> Result<(), EvalError> {
        let built = self.built_bytes.get() - built_before;
        let own = result.unshared_bytes();
        if own > built {
            self.allocate(own - built)?;
        } else if built > 0 && result.is_scalar() {
            let kept = result.bytes().min(built);
            self.budget.release(built - kept);
            self.built_bytes.set(built_before + kept);
        }
        Ok(())
    }

    /// Counts the steps and the memory to copy this number of values.
    pub(crate) fn copy(&self, values: usize) -> Result<(), EvalError> {
        self.work((values as u64).saturating_mul(COPY))?;
        self.hold(values * size_of::<Val<'_>>())
    }

    /// Counts the steps to read this number of bytes.
    pub(crate) fn read(&self, bytes: usize) -> Result<(), EvalError> {
        if bytes < READ { Ok(()) } else { self.work((bytes / READ) as u64) }
    }

    /// Counts the steps and the memory to write this number of bytes.
    pub(crate) fn write(&self, bytes: usize) -> Result<(), EvalError> {
        self.work((bytes / WRITTEN) as u64)?;
        self.hold(bytes)
    }

    /// Counts the steps to read the texts among the arguments of a function.
    pub(crate) fn read_texts(&self, arguments: &[Val<'_>]) -> Result<(), EvalError> {
        self.read(arguments.iter().map(Val::bytes).sum())
    }

    /// Runs a search with a regular expression, and counts its steps.
    ///
    /// # Errors
    /// If Go would not accept the expression, [`EvalError::CostLimit`] and [`EvalError::Shortage`].
    pub(crate) fn search<T>(
        &self,
        pattern: &Str,
        search: impl FnOnce(&regexp::Program, &mut u64, Budget<'_>) -> Result<T, SearchError>,
    ) -> Result<T, EvalError> {
        let program = self.pattern(pattern)?;

        let allowed = self.steps.get().saturating_mul(SEARCHED);
        let mut left = allowed;
        let found = search(&program, &mut left, self.budget);
        self.work((allowed - left).div_ceil(SEARCHED))?;
        found.map_err(|error| match error {
            SearchError::OutOfSteps => EvalError::CostLimit,
            SearchError::Shortage(shortage) => EvalError::Shortage(shortage),
        })
    }

    fn pattern(&self, text: &Str) -> Result<Arc<regexp::Program>, EvalError> {
        if let Some(known) = self.patterns.get(text) {
            return Ok(Arc::clone(known));
        }
        if let Some((last, known)) = &*self.last_pattern.borrow()
            && last == text
        {
            return Ok(Arc::clone(known));
        }

        self.work(COMPILE * text.len() as u64)?;
        let compiled = regexp::compile(text).map_err(|error| EvalError::new(error.to_string()))?;
        let compiled = Arc::new(compiled);
        *self.last_pattern.borrow_mut() = Some((text.clone(), Arc::clone(&compiled)));
        Ok(compiled)
    }
}

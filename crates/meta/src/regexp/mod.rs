//! Regular expressions in Go's syntax (RE2), as schemas and CEL expressions contain them.
//!
//! ```text
//! text --parse--> syntax tree --> Program --matcher, with a number of steps--> matches
//! ```
//!
//! Expressions come from clients. So compiling takes time and memory in step with their length, and searches
//! count their steps. docs/decisions/own-regexp.md says why this is not the `regex` crate.

mod class;
mod matcher;
mod parse;
mod program;
mod unicode;

pub use matcher::OutOfSteps;
pub use program::Program;

use crate::Str;
use std::sync::OnceLock;

/// Error of a malformed expression, with Go's message.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("error parsing regexp: {reason}: `{part}`")]
pub struct RegexpError {
    reason: &'static str,
    part: String,
}

/// Regular expression that is compiled when it is first used.
#[derive(Debug)]
pub struct Regexp {
    source: Str,
    program: OnceLock<Result<Program, RegexpError>>,
}

impl Regexp {
    /// Expression with this text, which is not checked yet.
    pub fn new(source: impl Into<Str>) -> Regexp {
        Regexp { source: source.into(), program: OnceLock::new() }
    }

    /// Text of the expression.
    pub fn source(&self) -> &str {
        &self.source
    }

    /// Compiled expression.
    ///
    /// # Errors
    /// [`RegexpError`] if Go would not accept it.
    pub fn program(&self) -> Result<&Program, &RegexpError> {
        self.program.get_or_init(|| compile(&self.source)).as_ref()
    }

    /// Whether a part of `text` matches. The steps have no limit, so this is not for expressions of clients.
    ///
    /// # Errors
    /// [`RegexpError`] if Go would not accept the expression.
    pub fn is_match(&self, text: &str) -> Result<bool, &RegexpError> {
        let mut steps = u64::MAX;
        Ok(self.program()?.is_match(text, &mut steps) == Ok(true))
    }
}

/// Compiles an expression in Go's syntax.
///
/// # Errors
/// [`RegexpError`] if Go would not accept it.
pub fn compile(source: &str) -> Result<Program, RegexpError> {
    parse::parse(source).map(Program::new)
}

fn error(reason: &'static str, part: &str) -> RegexpError {
    RegexpError { reason, part: part.to_owned() }
}

/// Text from the start of `from` up to the start of `rest`, which is its end.
fn between<'a>(from: &'a str, rest: &str) -> &'a str {
    &from[..from.len() - rest.len()]
}

#[cfg(test)]
mod tests;

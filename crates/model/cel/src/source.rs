//! Text of an expression, and errors that point at a position in it.

use std::fmt::{self, Write as _};
use std::sync::Arc;

/// Longer lines are not shown in errors.
const SNIPPET_MAX: usize = 16_384;
/// Maximum number of errors of one expression.
pub(crate) const ERRORS_MAX: usize = 100;

/// Position in an expression: the number of code points before it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Position(pub(crate) u32);

/// Error at a position in an expression. Errors that concern the whole expression have none.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Issue {
    /// Position, if there is one.
    pub position: Option<Position>,
    /// Message.
    pub message: String,
}

/// Errors of an expression that cannot be compiled, sorted by position. The text has the form of cel-go's errors.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub struct CompileError {
    text: Arc<str>,
    issues: Vec<Issue>,
    truncated: usize,
}

impl CompileError {
    pub(crate) fn new(text: &str, mut issues: Vec<Issue>) -> CompileError {
        issues.sort_by_key(|issue| issue.position);
        let truncated = issues.len().saturating_sub(ERRORS_MAX);
        issues.truncate(ERRORS_MAX);
        CompileError { text: text.into(), issues, truncated }
    }

    /// The errors.
    pub fn issues(&self) -> &[Issue] {
        &self.issues
    }

    /// Line from 1 and column from 0 of a position.
    pub fn line_and_column(&self, position: Position) -> (usize, usize) {
        let before = self.text.chars().take(position.0 as usize);
        before.fold((1, 0), |(line, column), c| if c == '\n' { (line + 1, 0) } else { (line, column + 1) })
    }

    fn write(&self, issue: &Issue, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Some(position) = issue.position else {
            return write!(f, "ERROR: <input>:-1:0: {}", issue.message);
        };

        let (line, column) = self.line_and_column(position);
        // cel-go finds no column in an empty text.
        let display_column = if self.text.is_empty() { 0 } else { column + 1 };
        write!(f, "ERROR: <input>:{line}:{display_column}: {}", issue.message)?;

        let Some(snippet) = self.text.split('\n').nth(line - 1) else { return Ok(()) };
        if self.text.is_empty() || snippet.len() > SNIPPET_MAX {
            return Ok(());
        }

        write!(f, "\n | {}\n | ", snippet.replace('\t', " "))?;
        // Like cel-go, this puts a full-width dot or caret below each character that is not ASCII.
        let mut chars = snippet.chars();
        for c in chars.by_ref().take(column) {
            f.write_char(if c.is_ascii() { '.' } else { '\u{ff0e}' })?;
        }
        f.write_char(if chars.next().is_none_or(|c| c.is_ascii()) { '^' } else { '\u{ff3e}' })
    }
}

impl fmt::Display for CompileError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (index, issue) in self.issues.iter().enumerate() {
            if index > 0 {
                f.write_char('\n')?;
            }
            self.write(issue, f)?;
        }

        if self.truncated > 0 {
            write!(f, "\n{} more errors were truncated", self.truncated)?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn errors_show_their_line_with_a_caret() {
        let issue = |position, message: &str| Issue { position, message: message.to_owned() };
        let error = CompileError::new(
            "1 +\n\t'é' == y",
            vec![
                issue(Some(Position(12)), "second"),
                issue(None, "whole"),
                issue(Some(Position(6)), "first"),
            ],
        );

        assert_eq!(
            error.to_string(),
            "ERROR: <input>:-1:0: whole\nERROR: <input>:2:3: first\n |  'é' == y\n | ..\u{ff3e}\n\
             ERROR: <input>:2:9: second\n |  'é' == y\n | ..\u{ff0e}.....^"
        );
    }
}

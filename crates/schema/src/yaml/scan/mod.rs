//! Text to tokens. Indentation becomes tokens too, and a key is known as one only when its `:` is found, so
//! tokens wait in a queue while the first of them may start a key.

mod block;
mod cursor;
mod directive;
mod fetch;
mod keys;
mod plain;
mod quoted;
mod run;
mod tag;
mod token;

pub(super) use token::{Token, TokenKind};

use super::YamlError;
use super::text::Text;
use cursor::{Cursor, Mark};
use keys::SimpleKeys;
use pintle_meta::value::DEPTH_MAX;
use std::collections::VecDeque;

/// Finds tokens, one at a time.
#[derive(Debug)]
pub(super) struct Scanner<'a> {
    cursor: Cursor<'a>,
    /// Decoding error after the end of the text.
    fault: Option<&'static str>,
    queue: VecDeque<Token<'a>>,
    /// How many tokens left the queue.
    taken: usize,
    keys: SimpleKeys,
    /// Whether a simple key may start here.
    simple_key_allowed: bool,
    /// Column of the innermost block collection; -1 if there is none.
    indent: isize,
    indents: Vec<isize>,
}

impl<'a> Scanner<'a> {
    pub(super) fn new(text: &'a Text<'a>) -> Scanner<'a> {
        Scanner {
            cursor: Cursor::new(&text.text),
            fault: text.fault,
            queue: VecDeque::new(),
            taken: 0,
            keys: SimpleKeys::new(),
            simple_key_allowed: true,
            indent: -1,
            indents: Vec::new(),
        }
    }

    /// Next token, without consuming it. The last token is repeated.
    ///
    /// # Errors
    /// The first syntax error.
    pub(super) fn peek(&mut self) -> Result<&Token<'a>, YamlError> {
        while self.needs_more()? {
            // A decoding error takes precedence as soon as the scanner has looked at the bytes that have it.
            let fetched = self.fetch_next_token();
            if let Some(fault) = self.fault
                && self.cursor.looked_past_end.get()
            {
                return Err(YamlError::new(fault));
            }
            fetched?;
        }
        Ok(&self.queue[0])
    }

    /// Consumes the next token.
    ///
    /// # Errors
    /// As for [`Scanner::peek`].
    pub(super) fn take(&mut self) -> Result<Token<'a>, YamlError> {
        self.peek()?;
        if self.queue[0].kind == TokenKind::StreamEnd {
            return Ok(self.queue[0].clone());
        }

        self.taken += 1;
        Ok(self.queue.pop_front().expect("a token was just seen"))
    }

    fn needs_more(&mut self) -> Result<bool, YamlError> {
        Ok(self.queue.is_empty() || self.keys.may_start(self.taken, self.cursor.mark)?)
    }

    fn in_block(&self) -> bool {
        self.keys.flow_level() == 0
    }

    /// The number that the next token will have.
    fn next_number(&self) -> usize {
        self.taken + self.queue.len()
    }

    fn push(&mut self, kind: TokenKind<'a>, start: Mark) {
        self.queue.push_back(Token { kind, line: start.line });
    }

    /// Inserts a token before the one numbered `number`, or at the end if that one has left the queue.
    fn push_before(&mut self, number: usize, kind: TokenKind<'a>, start: Mark) {
        let end = self.queue.len();
        let index = number.checked_sub(self.taken).unwrap_or(end).min(end);
        self.queue.insert(index, Token { kind, line: start.line });
    }

    /// Starts a block collection at `start`, if that is indented further than the enclosing one.
    fn roll_indent(
        &mut self,
        kind: TokenKind<'a>,
        before: Option<usize>,
        start: Mark,
    ) -> Result<(), YamlError> {
        let column = start.column.cast_signed();
        if !self.in_block() || self.indent >= column {
            return Ok(());
        }

        self.indents.push(self.indent);
        self.indent = column;
        if self.indents.len() > DEPTH_MAX {
            return Err(self.error(format_args!("exceeded max depth of {DEPTH_MAX}")));
        }

        match before {
            Some(number) => self.push_before(number, kind, start),
            None => self.push(kind, start),
        }
        Ok(())
    }

    /// Ends the block collections that are further right than `column`.
    fn unroll_indent(&mut self, column: isize) {
        while self.in_block() && self.indent > column {
            self.push(TokenKind::BlockEnd, self.cursor.mark);
            self.indent = self.indents.pop().unwrap_or(-1);
        }
    }

    /// Records that a simple key may start here, if one is allowed.
    fn save_simple_key(&mut self) -> Result<(), YamlError> {
        if !self.simple_key_allowed {
            return Ok(());
        }
        let mark = self.cursor.mark;
        let required = self.in_block() && self.indent == mark.column.cast_signed();
        self.keys.save(self.next_number(), self.taken, required, mark)
    }

    fn remove_simple_key(&mut self) -> Result<(), YamlError> {
        self.keys.remove(self.cursor.mark)
    }

    fn error(&self, problem: impl std::fmt::Display) -> YamlError {
        YamlError::scanner(self.cursor.mark.line, problem)
    }
}

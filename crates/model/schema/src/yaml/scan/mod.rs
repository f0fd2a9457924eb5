//! Text to tokens. Indentation becomes tokens too, and a key is known as one only when its `:` is found, so
//! tokens wait in a queue while the first of them may start a key.
//!
//! Simple keys are tokens that become keys if a `:` follows on the same line. There is one candidate for each flow
//! level and one for the block around them. A key has at most 1,024 characters, so the scanner buffers few tokens.

mod block;
mod cursor;
mod fetch;
mod plain;
mod quoted;
mod run;
mod tag;

use super::YamlError;
use super::text::Text;
use cursor::{Cursor, Mark};
use pintle_meta::value::DEPTH_MAX;
use std::borrow::Cow;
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

/// A piece of the text and the line it starts in, from 0.
#[derive(Clone, Debug)]
pub(super) struct Token<'a> {
    pub(super) kind: TokenKind<'a>,
    pub(super) line: usize,
}

/// Kinds of tokens. Starts and ends of blocks, and many keys, come from indentation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum TokenKind<'a> {
    StreamEnd,
    VersionDirective { major: u8, minor: u8 },
    TagDirective { handle: Cow<'a, str>, prefix: Cow<'a, str> },
    DocumentStart,
    DocumentEnd,
    BlockSequenceStart,
    BlockMappingStart,
    BlockEnd,
    FlowSequenceStart,
    FlowSequenceEnd,
    FlowMappingStart,
    FlowMappingEnd,
    BlockEntry,
    FlowEntry,
    Key,
    Value,
    Alias(&'a str),
    Anchor(&'a str),
    Tag { handle: Cow<'a, str>, suffix: Cow<'a, str> },
    Scalar { text: Cow<'a, str>, plain: bool },
}

/// Characters of the longest simple key.
const KEY_MAX: usize = 1024;

/// A possible key.
#[derive(Clone, Copy, Debug, Default)]
struct SimpleKey {
    possible: bool,
    /// Whether only a key is allowed here, at the start of a line of a block mapping.
    required: bool,
    /// The number of the token that it starts with.
    token: usize,
    mark: Mark,
}

#[derive(Debug)]
struct SimpleKeys {
    levels: Vec<SimpleKey>,
    /// Token numbers, ascending, and the level whose key starts there.
    by_token: VecDeque<(usize, usize)>,
}

impl SimpleKeys {
    fn new() -> SimpleKeys {
        SimpleKeys { levels: vec![SimpleKey::default()], by_token: VecDeque::new() }
    }

    /// How many flow collections are open.
    fn flow_level(&self) -> usize {
        self.levels.len() - 1
    }

    /// Whether the token numbered `token` may be the start of a key.
    fn may_start(&mut self, token: usize, position: Mark) -> Result<bool, YamlError> {
        let Some(index) = self.index_of(token) else { return Ok(false) };
        let (_, level) = self.by_token[index];
        match self.levels.get_mut(level) {
            Some(key) => key.is_valid(position),
            None => Ok(false),
        }
    }

    /// Records that a key may start at `position`, with the token numbered `token`.
    fn save(&mut self, token: usize, taken: usize, required: bool, position: Mark) -> Result<(), YamlError> {
        self.remove(position)?;

        while self.by_token.front().is_some_and(|entry| entry.0 < taken) {
            self.by_token.pop_front();
        }

        let level = self.flow_level();
        self.levels[level] = SimpleKey { possible: true, required, token, mark: position };
        if self.by_token.back().is_some_and(|entry| entry.0 == token) {
            self.by_token.pop_back();
        }
        self.by_token.push_back((token, level));
        Ok(())
    }

    /// Removes the possible key of this level. That is an error if the key is required.
    fn remove(&mut self, position: Mark) -> Result<(), YamlError> {
        let level = self.flow_level();
        let key = &mut self.levels[level];
        if !key.possible {
            return Ok(());
        }
        if key.required {
            return Err(missing_colon(position));
        }

        key.possible = false;
        let token = key.token;
        self.forget(token);
        Ok(())
    }

    /// Consumes the key that a `:` at `position` belongs to.
    fn take(&mut self, position: Mark) -> Result<Option<SimpleKey>, YamlError> {
        let level = self.flow_level();
        let key = &mut self.levels[level];
        if !key.is_valid(position)? {
            return Ok(None);
        }

        key.possible = false;
        let key = *key;
        self.forget(key.token);
        Ok(Some(key))
    }

    /// Opens a flow collection at the token numbered `token`.
    fn open(&mut self, token: usize, position: Mark) {
        self.levels.push(SimpleKey { token, mark: position, ..SimpleKey::default() });
    }

    /// Closes a flow collection. As in go-yaml, an empty one cannot be a key.
    fn close(&mut self) {
        if self.levels.len() > 1
            && let Some(key) = self.levels.pop()
        {
            self.forget(key.token);
        }
    }

    fn forget(&mut self, token: usize) {
        if let Some(index) = self.index_of(token) {
            self.by_token.remove(index);
        }
    }

    fn index_of(&self, token: usize) -> Option<usize> {
        self.by_token.binary_search_by_key(&token, |entry| entry.0).ok()
    }
}

impl SimpleKey {
    fn is_valid(&mut self, position: Mark) -> Result<bool, YamlError> {
        if self.possible && (self.mark.line < position.line || self.mark.index + KEY_MAX < position.index) {
            if self.required {
                return Err(missing_colon(position));
            }
            self.possible = false;
        }
        Ok(self.possible)
    }
}

fn missing_colon(position: Mark) -> YamlError {
    YamlError::scanner(position.line, "could not find expected ':'")
}

//! Simple keys: tokens that become keys if a `:` follows on the same line.
//!
//! There is one candidate for each flow level and one for the block around them. A key has at most 1,024 characters, so
//! the scanner buffers few tokens.

use super::cursor::Mark;
use crate::yaml::YamlError;
use std::collections::VecDeque;

/// Characters of the longest simple key.
const KEY_MAX: usize = 1024;

/// A possible key.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct SimpleKey {
    possible: bool,
    /// Whether only a key is allowed here, at the start of a line of a block mapping.
    required: bool,
    /// The number of the token that it starts with.
    pub(super) token: usize,
    pub(super) mark: Mark,
}

#[derive(Debug)]
pub(super) struct SimpleKeys {
    levels: Vec<SimpleKey>,
    /// Token numbers, ascending, and the level whose key starts there.
    by_token: VecDeque<(usize, usize)>,
}

impl SimpleKeys {
    pub(super) fn new() -> SimpleKeys {
        SimpleKeys { levels: vec![SimpleKey::default()], by_token: VecDeque::new() }
    }

    /// How many flow collections are open.
    pub(super) fn flow_level(&self) -> usize {
        self.levels.len() - 1
    }

    /// Whether the token numbered `token` may be the start of a key.
    pub(super) fn may_start(&mut self, token: usize, position: Mark) -> Result<bool, YamlError> {
        let Some(index) = self.index_of(token) else { return Ok(false) };
        let (_, level) = self.by_token[index];
        match self.levels.get_mut(level) {
            Some(key) => key.is_valid(position),
            None => Ok(false),
        }
    }

    /// Records that a key may start at `position`, with the token numbered `token`.
    pub(super) fn save(
        &mut self,
        token: usize,
        taken: usize,
        required: bool,
        position: Mark,
    ) -> Result<(), YamlError> {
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
    pub(super) fn remove(&mut self, position: Mark) -> Result<(), YamlError> {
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
    pub(super) fn take(&mut self, position: Mark) -> Result<Option<SimpleKey>, YamlError> {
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
    pub(super) fn open(&mut self, token: usize, position: Mark) {
        self.levels.push(SimpleKey { token, mark: position, ..SimpleKey::default() });
    }

    /// Closes a flow collection. As in go-yaml, an empty one cannot be a key.
    pub(super) fn close(&mut self) {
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

//! Block collections: one entry or pair per line, nested by indentation.

use super::{EventKind, Grammar, Next, State, TokenKind, empty_at};

impl<'a> Grammar<'a> {
    pub(super) fn parse_block_sequence_entry(&mut self, first: bool) -> Next<'a> {
        if first {
            self.scanner.take()?;
        }

        match self.peek()? {
            TokenKind::BlockEntry => {
                let line = self.scanner.take()?.line;
                self.state = State::BlockEntry { first: false };
                if matches!(self.peek()?, TokenKind::BlockEntry | TokenKind::BlockEnd) {
                    return Ok(empty_at(line));
                }
                self.states.push(self.state);
                self.parse_node(true, false)
            }
            TokenKind::BlockEnd => self.close(EventKind::SequenceEnd),
            _ => self.fail("did not find expected '-' indicator"),
        }
    }

    /// An entry of a sequence that is a mapping's value and no further right than its key.
    pub(super) fn parse_indentless_sequence_entry(&mut self) -> Next<'a> {
        if *self.peek()? != TokenKind::BlockEntry {
            self.pop();
            return self.event(EventKind::SequenceEnd);
        }

        let line = self.scanner.take()?.line;
        let kind = self.peek()?;
        if *kind == TokenKind::BlockEntry || ends_pair(kind) {
            return Ok(empty_at(line));
        }
        self.states.push(State::IndentlessEntry);
        self.parse_node(true, false)
    }

    pub(super) fn parse_block_mapping_key(&mut self, first: bool) -> Next<'a> {
        if first {
            self.scanner.take()?;
        }

        match self.peek()? {
            TokenKind::Key => {
                let line = self.scanner.take()?.line;
                self.parse_block_key_or_value(line, State::BlockValue)
            }
            TokenKind::BlockEnd => self.close(EventKind::MappingEnd),
            _ => self.fail("did not find expected key"),
        }
    }

    pub(super) fn parse_block_mapping_value(&mut self) -> Next<'a> {
        if *self.peek()? != TokenKind::Value {
            self.state = State::BlockKey { first: false };
            return self.empty_scalar();
        }

        let line = self.scanner.take()?.line;
        self.parse_block_key_or_value(line, State::BlockKey { first: false })
    }

    /// Key or value after a `?` or `:` in `line`.
    fn parse_block_key_or_value(&mut self, line: usize, next_state: State) -> Next<'a> {
        self.state = next_state;
        if ends_pair(self.peek()?) {
            return Ok(empty_at(line));
        }
        self.states.push(next_state);
        self.parse_node(true, true)
    }
}

fn ends_pair(kind: &TokenKind<'_>) -> bool {
    matches!(kind, TokenKind::Key | TokenKind::Value | TokenKind::BlockEnd)
}

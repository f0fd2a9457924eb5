//! Flow collections: JSON's syntax with less punctuation. A pair in a list is a map with one key.

use super::{Event, EventKind, Grammar, Next, State, TokenKind, empty_at};

impl<'a> Grammar<'a> {
    pub(super) fn parse_flow_sequence_entry(&mut self, first: bool) -> Next<'a> {
        if first {
            self.scanner.take()?;
        } else if *self.peek()? != TokenKind::FlowSequenceEnd {
            if *self.peek()? != TokenKind::FlowEntry {
                return self.fail("did not find expected ',' or ']'");
            }
            self.scanner.take()?;
        }

        match self.peek()? {
            TokenKind::FlowSequenceEnd => self.close(EventKind::SequenceEnd),
            TokenKind::Key => {
                self.state = State::FlowPairKey;
                let line = self.scanner.take()?.line;
                Ok(Event { kind: EventKind::MappingStart { anchor: None }, line })
            }
            _ => {
                self.states.push(State::FlowEntry { first: false });
                self.parse_node(false, false)
            }
        }
    }

    pub(super) fn parse_flow_sequence_entry_mapping_key(&mut self) -> Next<'a> {
        match self.peek()? {
            TokenKind::Value | TokenKind::FlowEntry | TokenKind::FlowSequenceEnd => {
                // libyaml drops this token too, so that the next one is rejected.
                let line = self.scanner.take()?.line;
                self.state = State::FlowPairValue;
                Ok(empty_at(line))
            }
            _ => {
                self.states.push(State::FlowPairValue);
                self.parse_node(false, false)
            }
        }
    }

    pub(super) fn parse_flow_sequence_entry_mapping_value(&mut self) -> Next<'a> {
        let line = self.line()?;
        self.state = State::FlowPairEnd;

        if *self.peek()? == TokenKind::Value {
            self.scanner.take()?;
            if !matches!(self.peek()?, TokenKind::FlowEntry | TokenKind::FlowSequenceEnd) {
                self.states.push(State::FlowPairEnd);
                return self.parse_node(false, false);
            }
        }
        Ok(empty_at(line))
    }

    pub(super) fn parse_flow_sequence_entry_mapping_end(&mut self) -> Next<'a> {
        self.state = State::FlowEntry { first: false };
        self.event(EventKind::MappingEnd)
    }

    pub(super) fn parse_flow_mapping_key(&mut self, first: bool) -> Next<'a> {
        if first {
            self.scanner.take()?;
        } else if *self.peek()? != TokenKind::FlowMappingEnd {
            if *self.peek()? != TokenKind::FlowEntry {
                return self.fail("did not find expected ',' or '}'");
            }
            self.scanner.take()?;
        }

        match self.peek()? {
            TokenKind::FlowMappingEnd => self.close(EventKind::MappingEnd),
            TokenKind::Key => {
                self.scanner.take()?;
                self.parse_flow_key_or_value(State::FlowValue { empty: false })
            }
            _ => {
                self.states.push(State::FlowValue { empty: true });
                self.parse_node(false, false)
            }
        }
    }

    pub(super) fn parse_flow_mapping_value(&mut self, empty: bool) -> Next<'a> {
        let next_state = State::FlowKey { first: false };
        if !empty && *self.peek()? == TokenKind::Value {
            self.scanner.take()?;
            return self.parse_flow_key_or_value(next_state);
        }

        self.state = next_state;
        self.empty_scalar()
    }

    /// Key or value after a `?` or `:`.
    fn parse_flow_key_or_value(&mut self, next_state: State) -> Next<'a> {
        self.state = next_state;
        let kind = self.peek()?;
        let is_key = matches!(next_state, State::FlowValue { .. });
        if matches!(kind, TokenKind::FlowEntry | TokenKind::FlowMappingEnd)
            || (is_key && *kind == TokenKind::Value)
        {
            return self.empty_scalar();
        }

        self.states.push(next_state);
        self.parse_node(false, false)
    }
}

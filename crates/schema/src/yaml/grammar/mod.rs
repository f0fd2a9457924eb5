//! Tokens to events: libyaml's grammar as a stack of states, so that nesting costs no call stack.

mod block;
mod directive;
mod flow;
mod node;

use super::YamlError;
use super::scan::{Scanner, TokenKind};
use super::text::Text;
use directive::Directives;
use std::borrow::Cow;

/// Parser event, and the line it starts in, from 0.
#[derive(Debug)]
pub(super) struct Event<'a> {
    pub(super) kind: EventKind<'a>,
    pub(super) line: usize,
}

#[derive(Debug)]
pub(super) enum EventKind<'a> {
    StreamEnd,
    DocumentStart,
    DocumentEnd,
    Alias(&'a str),
    Scalar(Scalar<'a>),
    SequenceStart { anchor: Option<&'a str> },
    SequenceEnd,
    MappingStart { anchor: Option<&'a str> },
    MappingEnd,
}

/// A scalar as it is written.
#[derive(Debug)]
pub(super) struct Scalar<'a> {
    pub(super) anchor: Option<&'a str>,
    pub(super) text: Cow<'a, str>,
    /// Full tag; empty if there is none.
    pub(super) tag: Box<str>,
    /// Whether the text decides the type: there is neither a tag nor quotes.
    pub(super) implicit: bool,
}

/// State of the parser.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    DocumentStart,
    DocumentContent,
    BlockNode,
    DocumentEnd,
    BlockEntry { first: bool },
    IndentlessEntry,
    BlockKey { first: bool },
    BlockValue,
    FlowEntry { first: bool },
    FlowPairKey,
    FlowPairValue,
    FlowPairEnd,
    FlowKey { first: bool },
    FlowValue { empty: bool },
    End,
}

/// Turns tokens into events.
#[derive(Debug)]
pub(super) struct Grammar<'a> {
    scanner: Scanner<'a>,
    state: State,
    /// States to return to after the open collections.
    states: Vec<State>,
    directives: Directives,
}

type Next<'a> = Result<Event<'a>, YamlError>;

impl<'a> Grammar<'a> {
    pub(super) fn new(text: &'a Text<'a>) -> Grammar<'a> {
        let scanner = Scanner::new(text);
        Grammar {
            scanner,
            state: State::DocumentStart,
            states: Vec::new(),
            directives: Directives::default(),
        }
    }

    /// Next event of the current document; `StreamEnd` after its end.
    ///
    /// # Errors
    /// The first syntax error.
    pub(super) fn next(&mut self) -> Next<'a> {
        match self.state {
            State::DocumentStart => self.parse_document_start(),
            State::DocumentContent => self.parse_document_content(),
            State::BlockNode => self.parse_node(true, false),
            State::DocumentEnd => self.parse_document_end(),
            State::BlockEntry { first } => self.parse_block_sequence_entry(first),
            State::IndentlessEntry => self.parse_indentless_sequence_entry(),
            State::BlockKey { first } => self.parse_block_mapping_key(first),
            State::BlockValue => self.parse_block_mapping_value(),
            State::FlowEntry { first } => self.parse_flow_sequence_entry(first),
            State::FlowPairKey => self.parse_flow_sequence_entry_mapping_key(),
            State::FlowPairValue => self.parse_flow_sequence_entry_mapping_value(),
            State::FlowPairEnd => self.parse_flow_sequence_entry_mapping_end(),
            State::FlowKey { first } => self.parse_flow_mapping_key(first),
            State::FlowValue { empty } => self.parse_flow_mapping_value(empty),
            State::End => Ok(Event { kind: EventKind::StreamEnd, line: 0 }),
        }
    }

    /// Goes to the next document, before the first or after the end of one. Returns its line, counted from 0; `None`
    /// at the end of the text.
    ///
    /// # Errors
    /// A syntax error before the document.
    pub(super) fn next_document(&mut self) -> Result<Option<usize>, YamlError> {
        while *self.peek()? == TokenKind::DocumentEnd {
            self.scanner.take()?;
        }
        if *self.peek()? == TokenKind::StreamEnd {
            return Ok(None);
        }

        self.state = State::DocumentStart;
        self.directives = Directives::default();
        self.line().map(Some)
    }

    fn parse_document_start(&mut self) -> Next<'a> {
        let kind = self.peek()?;
        if *kind == TokenKind::StreamEnd {
            self.state = State::End;
            return self.event(EventKind::StreamEnd);
        }

        let explicit = is_document_start(kind);
        let line = self.line()?;
        self.states.push(State::DocumentEnd);
        self.state = if explicit { State::DocumentContent } else { State::BlockNode };

        if explicit {
            self.process_directives()?;
            if *self.peek()? != TokenKind::DocumentStart {
                return self.fail("did not find expected <document start>");
            }
            self.scanner.take()?;
        }
        Ok(Event { kind: EventKind::DocumentStart, line })
    }

    fn parse_document_content(&mut self) -> Next<'a> {
        let kind = self.peek()?;
        if is_document_start(kind) || matches!(kind, TokenKind::DocumentEnd | TokenKind::StreamEnd) {
            self.pop();
            return self.empty_scalar();
        }
        self.parse_node(true, false)
    }

    /// Ends the document before the next token, which is not read unless [`Grammar::next_document`] is called.
    fn parse_document_end(&mut self) -> Next<'a> {
        self.state = State::End;
        self.event(EventKind::DocumentEnd)
    }

    fn peek(&mut self) -> Result<&TokenKind<'a>, YamlError> {
        self.scanner.peek().map(|token| &token.kind)
    }

    /// The line of the next token.
    fn line(&mut self) -> Result<usize, YamlError> {
        self.scanner.peek().map(|token| token.line)
    }

    /// Event at the position of the next token.
    fn event(&mut self, kind: EventKind<'a>) -> Next<'a> {
        Ok(Event { kind, line: self.line()? })
    }

    /// Returns to the state that follows the current node.
    fn pop(&mut self) {
        self.state = self.states.pop().expect("each node was entered with the state that follows it");
    }

    /// Ends a collection with the next token.
    fn close(&mut self, kind: EventKind<'a>) -> Next<'a> {
        self.pop();
        Ok(Event { kind, line: self.scanner.take()?.line })
    }

    /// Missing scalar at the position of the next token.
    fn empty_scalar(&mut self) -> Next<'a> {
        let line = self.line()?;
        Ok(empty_at(line))
    }

    fn fail(&mut self, problem: &str) -> Next<'a> {
        Err(YamlError::grammar(self.line()?, problem))
    }
}

fn empty_at<'a>(line: usize) -> Event<'a> {
    let scalar = Scalar { anchor: None, text: Cow::Borrowed(""), tag: Box::default(), implicit: true };
    Event { kind: EventKind::Scalar(scalar), line }
}

fn is_document_start(kind: &TokenKind<'_>) -> bool {
    matches!(
        kind,
        TokenKind::VersionDirective { .. } | TokenKind::TagDirective { .. } | TokenKind::DocumentStart
    )
}

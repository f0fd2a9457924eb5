//! Tokens to events: libyaml's grammar as a stack of states, so that nesting costs no call stack.

mod block;
mod flow;

use super::YamlError;
use super::scan::{Scanner, TokenKind};
use super::text::Text;
use std::borrow::Cow;
use std::collections::HashMap;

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

/// Anchor and tag before the content of a node. A node is an alias, or properties and then a scalar or the start of a
/// collection.
struct Properties<'a> {
    anchor: Option<&'a str>,
    tag: Box<str>,
}

impl<'a> Grammar<'a> {
    /// Reads a node; `block` if it may be a block collection, `indentless` if entries may start at once.
    fn parse_node(&mut self, block: bool, indentless: bool) -> Next<'a> {
        let line = self.line()?;
        if let TokenKind::Alias(name) = *self.peek()? {
            self.scanner.take()?;
            self.pop();
            return Ok(Event { kind: EventKind::Alias(name), line });
        }

        let Properties { anchor, tag } = self.parse_properties()?;
        let kind = match self.peek()? {
            TokenKind::Scalar { .. } => return self.parse_scalar(anchor, tag, line),
            TokenKind::BlockEntry if indentless => {
                self.state = State::IndentlessEntry;
                EventKind::SequenceStart { anchor }
            }
            TokenKind::FlowSequenceStart => {
                self.state = State::FlowEntry { first: true };
                EventKind::SequenceStart { anchor }
            }
            TokenKind::FlowMappingStart => {
                self.state = State::FlowKey { first: true };
                EventKind::MappingStart { anchor }
            }
            TokenKind::BlockSequenceStart if block => {
                self.state = State::BlockEntry { first: true };
                EventKind::SequenceStart { anchor }
            }
            TokenKind::BlockMappingStart if block => {
                self.state = State::BlockKey { first: true };
                EventKind::MappingStart { anchor }
            }
            _ if anchor.is_some() || !tag.is_empty() => {
                self.pop();
                let implicit = tag.is_empty();
                EventKind::Scalar(Scalar { anchor, text: Cow::Borrowed(""), tag, implicit })
            }
            _ => return self.fail("did not find expected node content"),
        };
        Ok(Event { kind, line })
    }

    fn parse_scalar(&mut self, anchor: Option<&'a str>, tag: Box<str>, line: usize) -> Next<'a> {
        self.pop();
        let TokenKind::Scalar { text, plain } = self.scanner.take()?.kind else {
            unreachable!("the token was seen to be a scalar")
        };
        let implicit = (tag.is_empty() && plain) || *tag == *"!";
        Ok(Event { kind: EventKind::Scalar(Scalar { anchor, text, tag, implicit }), line })
    }

    /// Reads an anchor and a tag, in either order.
    fn parse_properties(&mut self) -> Result<Properties<'a>, YamlError> {
        let mut anchor = None;
        let mut tag = None;
        loop {
            match self.peek()? {
                TokenKind::Anchor(name) if anchor.is_none() => anchor = Some(*name),
                TokenKind::Tag { handle, suffix } if tag.is_none() => {
                    tag = Some((handle.clone(), suffix.clone(), self.line()?));
                }
                _ => break,
            }
            self.scanner.take()?;
        }

        let tag = match tag {
            None => Box::default(),
            Some((handle, suffix, line)) => {
                let undefined = || YamlError::grammar(line, "found undefined tag handle");
                self.directives.resolve(&handle, &suffix).ok_or_else(undefined)?
            }
        };
        Ok(Properties { anchor, tag })
    }
}

/// The `%YAML` and `%TAG` directives of one document, and the tags that they define.
#[derive(Debug, Default)]
struct Directives {
    prefixes: HashMap<String, String>,
}

impl Directives {
    /// Full tag of a handle and a suffix; `None` if the handle is not defined.
    fn resolve(&self, handle: &str, suffix: &str) -> Option<Box<str>> {
        let prefix = match (self.prefixes.get(handle), handle) {
            (Some(prefix), _) => prefix,
            (None, "" | "!") => handle,
            (None, "!!") => "tag:yaml.org,2002:",
            (None, _) => return None,
        };
        Some(format!("{prefix}{suffix}").into_boxed_str())
    }
}

impl Grammar<'_> {
    /// Reads the directives before a document.
    fn process_directives(&mut self) -> Result<(), YamlError> {
        let mut has_version = false;
        loop {
            let line = self.line()?;
            match self.peek()? {
                TokenKind::VersionDirective { .. } if has_version => {
                    return Err(YamlError::grammar(line, "found duplicate %YAML directive"));
                }
                TokenKind::VersionDirective { major: 1, minor: 1 } => has_version = true,
                TokenKind::VersionDirective { .. } => {
                    return Err(YamlError::grammar(line, "found incompatible YAML document"));
                }
                TokenKind::TagDirective { handle, prefix } => {
                    let handle = handle.to_string();
                    let prefix = prefix.to_string();
                    if self.directives.prefixes.insert(handle, prefix).is_some() {
                        return Err(YamlError::grammar(line, "found duplicate %TAG directive"));
                    }
                }
                _ => return Ok(()),
            }
            self.scanner.take()?;
        }
    }
}

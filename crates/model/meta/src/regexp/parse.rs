//! Parser of Go's syntax, with Go's errors and limits.

use super::class::{self, Class};
use super::{RegexpError, between, error};

/// Largest number of repetitions, also of nested ones together.
const REPEAT_MAX: u32 = 1_000;

/// Largest number of instructions that Go compiles an expression to.
const SIZE_MAX: u64 = (128 << 20) / 40;

/// Levels of a syntax tree.
const HEIGHT_MAX: u32 = 1_000;

/// Syntax tree. Groups leave no trace in it, because captures are not used.
#[derive(Debug)]
pub(super) enum Node {
    Character(char),
    Class(Box<Class>),
    Assertion(Assertion),
    Sequence(Vec<Node>),
    /// The first one is preferred.
    Alternatives(Vec<Node>),
    Repetition(Box<Node>, Repetition),
}

/// Condition on the position between two characters.
#[derive(Clone, Copy, Debug)]
pub(super) enum Assertion {
    TextStart,
    TextEnd,
    LineStart,
    LineEnd,
    WordBoundary,
    NoWordBoundary,
}

/// How often an element is repeated.
#[derive(Clone, Copy, Debug)]
pub(super) struct Repetition {
    pub(super) min: u32,
    /// `None` if there is no limit.
    pub(super) max: Option<u32>,
    /// Whether one more turn is preferred to what follows.
    pub(super) is_greedy: bool,
}

impl Repetition {
    /// Turns that must be distinguished. Without a limit, all turns from `min` on are alike.
    pub(super) fn turns(self) -> u32 {
        self.max.unwrap_or(self.min).max(1)
    }
}

/// Parses an expression, in time and memory that are linear in its length.
///
/// Upstream: regexp/syntax.Parse
pub(super) fn parse(source: &str) -> Result<Node, RegexpError> {
    let mut parser = Parser {
        source,
        rest: source,
        last_name_end: source.rfind(":]").map(|at| source.len() - at),
        flags: Flags::default(),
        group: Group::default(),
        outer_groups: Vec::new(),
    };

    // Repetition operator that has just been parsed.
    let mut last_repeat = None;
    while !parser.rest.is_empty() {
        last_repeat = parser.next(last_repeat)?;
    }
    if !parser.outer_groups.is_empty() {
        return Err(error("missing closing )", source));
    }

    Ok(check_limits(parser.group.into_element(), source)?.node)
}

/// Upstream: regexp/syntax.parser.checkLimits
fn check_limits(element: Element, source: &str) -> Result<Element, RegexpError> {
    if element.size > SIZE_MAX {
        return Err(error("expression too large", source));
    }
    if element.height > HEIGHT_MAX {
        return Err(error("expression nests too deeply", source));
    }
    Ok(element)
}

#[derive(Clone, Copy, Default)]
struct Flags {
    /// `i`
    ignores_case: bool,
    /// `m`
    is_multiline: bool,
    /// `s`
    dot_matches_newline: bool,
    /// `U`
    is_lazy: bool,
}

/// What an operator can repeat, with the measures that Go limits.
struct Element {
    node: Node,
    /// The largest product of nested repetitions.
    repetitions: u32,
    /// Instructions in Go.
    size: u64,
    height: u32,
}

impl Element {
    /// The only one of `parts`, or the node that `join` makes of all.
    fn joined(mut parts: Vec<Element>, join: fn(Vec<Node>) -> Node) -> Element {
        if parts.len() == 1 {
            return parts.remove(0);
        }

        Element {
            repetitions: parts.iter().map(|part| part.repetitions).max().unwrap_or(1),
            size: parts.iter().map(|part| part.size).sum::<u64>().max(1),
            height: parts.iter().map(|part| part.height).max().unwrap_or(0) + 1,
            node: join(parts.into_iter().map(|part| part.node).collect()),
        }
    }

    /// Upstream: regexp/syntax.parser.calcSize, regexp/syntax.repeatIsValid
    fn repeated(self, repetition: Repetition) -> Element {
        if repetition.max == Some(0) {
            return Element::joined(Vec::new(), Node::Sequence);
        }

        let branches = repetition.max.map_or(1, |max| max - repetition.min);
        Element {
            repetitions: self.repetitions * repetition.turns(),
            size: self.size * u64::from(repetition.turns()) + u64::from(branches),
            height: self.height + 1,
            node: Node::Repetition(Box::new(self.node), repetition),
        }
    }
}

/// An open group, or the whole expression.
#[derive(Default)]
struct Group {
    /// Alternatives before the last `|`.
    alternatives: Vec<Element>,
    /// Elements after the last `|`.
    sequence: Vec<Element>,
    captures: bool,
    /// Flags that apply again after the group.
    outer_flags: Flags,
}

impl Group {
    fn end_alternative(&mut self) {
        let sequence = std::mem::take(&mut self.sequence);
        self.alternatives.push(Element::joined(sequence, Node::Sequence));
    }

    fn into_element(mut self) -> Element {
        self.end_alternative();
        let branches = self.alternatives.len() as u64 - 1;

        let mut element = Element::joined(self.alternatives, Node::Alternatives);
        element.size += branches;
        if self.captures {
            element.size += 2;
            element.height += 1;
        }
        element
    }
}

struct Parser<'a> {
    source: &'a str,
    rest: &'a str,
    /// Bytes from the last `:]` to the end of the source.
    last_name_end: Option<usize>,
    flags: Flags,
    /// The innermost open group.
    group: Group,
    outer_groups: Vec<Group>,
}

impl<'a> Parser<'a> {
    /// Parses the next element or operator. Returns the text from a repetition operator on.
    fn next(&mut self, last_repeat: Option<&'a str>) -> Result<Option<&'a str>, RegexpError> {
        let text = self.rest;
        if let Some((min, max, after)) = repetition_operator(text) {
            self.rest = after;
            self.repeat(text, min, max, last_repeat)?;
            return Ok(Some(text));
        }

        let mut characters = text.chars();
        let Some(first) = characters.next() else { return Ok(None) };
        self.rest = characters.as_str();
        match first {
            '(' if self.rest.starts_with('?') => self.parse_perl_flags(text)?,
            '(' => self.open(true),
            '|' => self.group.end_alternative(),
            ')' => self.close()?,
            '^' if self.flags.is_multiline => self.push(Node::Assertion(Assertion::LineStart)),
            '^' => self.push(Node::Assertion(Assertion::TextStart)),
            '$' if self.flags.is_multiline => self.push(Node::Assertion(Assertion::LineEnd)),
            '$' => self.push(Node::Assertion(Assertion::TextEnd)),
            '.' => self.push_class(Class::dot(self.flags.dot_matches_newline)),
            '[' => {
                let (class, after) = class::parse_class(text, self.last_name_end)?;
                self.push_class(class);
                self.rest = after;
            }
            '\\' => self.escape(text)?,
            other => self.push_literal(other.into()),
        }
        Ok(None)
    }

    fn push(&mut self, node: Node) {
        self.group.sequence.push(Element { node, repetitions: 1, size: 1, height: 1 });
    }

    fn push_class(&mut self, mut class: Class) {
        class.ignores_case = self.flags.ignores_case;
        self.push(Node::Class(Box::new(class)));
    }

    /// `code` may be half of a surrogate pair, which is in no text.
    fn push_literal(&mut self, code: u32) {
        match char::from_u32(code) {
            Some(character) if !self.flags.ignores_case => self.push(Node::Character(character)),
            _ => self.push_class(Class::single(code)),
        }
    }

    fn open(&mut self, captures: bool) {
        let inner = Group { captures, outer_flags: self.flags, ..Group::default() };
        self.outer_groups.push(std::mem::replace(&mut self.group, inner));
    }

    fn close(&mut self) -> Result<(), RegexpError> {
        let outer = self.outer_groups.pop().ok_or_else(|| error("unexpected )", self.source))?;
        let inner = std::mem::replace(&mut self.group, outer);
        self.flags = inner.outer_flags;
        self.group.sequence.push(check_limits(inner.into_element(), self.source)?);
        Ok(())
    }

    /// Applies the operator at the start of `text` to the last element.
    ///
    /// Upstream: regexp/syntax.parser.repeat
    fn repeat(
        &mut self,
        text: &'a str,
        min: u32,
        max: Option<u32>,
        last_repeat: Option<&str>,
    ) -> Result<(), RegexpError> {
        if min > REPEAT_MAX || max.is_some_and(|max| !(min..=REPEAT_MAX).contains(&max)) {
            return Err(error("invalid repeat count", between(text, self.rest)));
        }

        let mut is_greedy = !self.flags.is_lazy;
        if let Some(after) = self.rest.strip_prefix('?') {
            is_greedy = !is_greedy;
            self.rest = after;
        }
        if let Some(last) = last_repeat {
            return Err(error("invalid nested repetition operator", between(last, self.rest)));
        }

        let operator = between(text, self.rest);
        let Some(inner) = self.group.sequence.pop() else {
            return Err(error("missing argument to repetition operator", operator));
        };

        let repeated = inner.repeated(Repetition { min, max, is_greedy });
        if repeated.repetitions > REPEAT_MAX {
            return Err(error("invalid repeat count", operator));
        }
        self.group.sequence.push(check_limits(repeated, self.source)?);
        Ok(())
    }

    /// Group or flags at the start of `text`, which begins with `(?`.
    ///
    /// Upstream: regexp/syntax.parser.parsePerlFlags
    fn parse_perl_flags(&mut self, text: &'a str) -> Result<(), RegexpError> {
        let mut rest = &text[2..];
        let name = rest.strip_prefix("P<").or_else(|| rest.strip_prefix('<')).filter(|name| !name.is_empty());
        if let Some(name) = name {
            let Some((name, after)) = name.split_once('>') else {
                return Err(error("invalid named capture", text));
            };
            if name.is_empty() || !name.chars().all(class::is_word) {
                return Err(error("invalid named capture", between(text, after)));
            }

            self.open(true);
            self.rest = after;
            return Ok(());
        }

        let mut flags = self.flags;
        let mut turns_on = true;
        let mut previous = '?';
        while let Some(letter) = rest.chars().next() {
            rest = &rest[letter.len_utf8()..];
            match letter {
                'i' => flags.ignores_case = turns_on,
                'm' => flags.is_multiline = turns_on,
                's' => flags.dot_matches_newline = turns_on,
                'U' => flags.is_lazy = turns_on,
                '-' if turns_on => turns_on = false,
                ':' | ')' if previous != '-' => {
                    if letter == ':' {
                        self.open(false);
                    }
                    self.flags = flags;
                    self.rest = rest;
                    return Ok(());
                }
                _ => break,
            }
            previous = letter;
        }
        Err(error("invalid or unsupported Perl syntax", between(text, rest)))
    }

    /// Escape sequence at the start of `text`.
    fn escape(&mut self, text: &'a str) -> Result<(), RegexpError> {
        let assertion = match text.as_bytes().get(1) {
            Some(b'A') => Assertion::TextStart,
            Some(b'z') => Assertion::TextEnd,
            Some(b'b') => Assertion::WordBoundary,
            Some(b'B') => Assertion::NoWordBoundary,
            Some(b'Q') => {
                let (literal, after) = text[2..].split_once(r"\E").unwrap_or((&text[2..], ""));
                for character in literal.chars() {
                    self.push_literal(character.into());
                }
                self.rest = after;
                return Ok(());
            }
            _ => return self.escaped_characters(text),
        };

        self.push(Node::Assertion(assertion));
        self.rest = &text[2..];
        Ok(())
    }

    /// Class with a name or escaped character at the start of `text`.
    fn escaped_characters(&mut self, text: &'a str) -> Result<(), RegexpError> {
        if let Some((named, after)) = class::parse_perl_class_escape(text)? {
            self.push_class(Class::from(named));
            self.rest = after;
            return Ok(());
        }

        let (code, after) = class::parse_escape(text)?;
        self.push_literal(code);
        self.rest = after;
        Ok(())
    }
}

/// Least and largest number of turns of an operator at the start of `text`, and what follows.
fn repetition_operator(text: &str) -> Option<(u32, Option<u32>, &str)> {
    match text.as_bytes().first()? {
        b'*' => Some((0, None, &text[1..])),
        b'+' => Some((1, None, &text[1..])),
        b'?' => Some((0, Some(1), &text[1..])),
        _ => parse_repeat(text),
    }
}

/// `{2}`, `{2,}` or `{2,3}` at the start of `text`, and what follows. Other braces are literal.
///
/// Upstream: regexp/syntax.parser.parseRepeat
fn parse_repeat(text: &str) -> Option<(u32, Option<u32>, &str)> {
    let (low, rest) = parse_int(text.strip_prefix('{')?)?;
    if let Some(rest) = rest.strip_prefix('}') {
        return Some((low, Some(low), rest));
    }

    let rest = rest.strip_prefix(',')?;
    if let Some(rest) = rest.strip_prefix('}') {
        return Some((low, None, rest));
    }
    let (high, rest) = parse_int(rest)?;
    Some((low, Some(high), rest.strip_prefix('}')?))
}

/// Number without leading zeros. Too large ones become the largest.
fn parse_int(text: &str) -> Option<(u32, &str)> {
    let (digits, rest) = text.split_at(text.find(|c: char| !c.is_ascii_digit()).unwrap_or(text.len()));
    let has_leading_zero = digits.len() > 1 && digits.starts_with('0');
    if digits.is_empty() || has_leading_zero {
        return None;
    }
    Some((digits.parse().unwrap_or(u32::MAX), rest))
}

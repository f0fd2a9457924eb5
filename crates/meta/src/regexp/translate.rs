//! Translation of Go's syntax into that of the `regex` crate, with the errors of Go's parser.

use super::RegexpError;
use super::class::{self, error};

/// Largest number of repetitions, also of nested ones together.
const REPEAT_MAX: u32 = 1_000;

/// Bytes of a compiled character.
const CHARACTER_SIZE: usize = 40;
/// Bytes of a compiled class of ASCII characters.
const ASCII_SIZE: usize = 100;
/// Bytes of a compiled class that has most characters beyond ASCII, such as `.`.
const WIDE_SIZE: usize = 600;
/// Bytes of a compiled class of Unicode, such as `\pL`.
const UNICODE_SIZE: usize = 40_000;

/// Expression in the syntax of the `regex` crate, and an estimate of its compiled size in bytes.
///
/// Upstream: regexp/syntax.Parse
pub(super) fn translate(source: &str) -> Result<(String, usize), RegexpError> {
    let mut parser = Parser {
        source,
        rest: source,
        out: String::with_capacity(source.len() + 16),
        flags: String::new(),
        groups: vec![Group::default()],
    };
    // Repetition operator that has just been parsed.
    let mut last_repeat = None;
    while !parser.rest.is_empty() {
        last_repeat = parser.next(last_repeat)?;
    }
    match parser.groups.as_slice() {
        [whole] => Ok((parser.out, whole.total_size())),
        _ => Err(error("missing closing )", source)),
    }
}

/// An open group, or the whole expression.
#[derive(Default)]
struct Group {
    /// The last element; `None` if there is no element to repeat.
    last: Option<Element>,
    /// The largest product of repetitions in an element.
    largest: u32,
    /// Size of the elements before the last one.
    size: usize,
}

impl Group {
    fn total_size(&self) -> usize {
        self.size.saturating_add(self.last.map_or(0, |last| last.size))
    }
}

/// What an operator can repeat.
#[derive(Clone, Copy)]
struct Element {
    /// Product of the repetitions in it.
    repetitions: u32,
    /// Bytes when it is compiled.
    size: usize,
}

struct Parser<'a> {
    source: &'a str,
    rest: &'a str,
    out: String,
    /// Flags that have been read. They are written before the next element: Go applies a repetition that follows them to
    /// the element before them.
    flags: String,
    groups: Vec<Group>,
}

impl<'a> Parser<'a> {
    /// Translates the next element or operator. Returns the text from a repetition operator on.
    fn next(&mut self, last_repeat: Option<&'a str>) -> Result<Option<&'a str>, RegexpError> {
        let mut characters = self.rest.chars();
        let Some(first) = characters.next() else { return Ok(None) };
        let behind = characters.as_str();
        let repeats = matches!(first, '*' | '+' | '?') || first == '{' && bounds(self.rest).is_some();
        let may_be_flags = first == '(' && behind.starts_with('?');
        if !repeats && !may_be_flags {
            self.out.push_str(&std::mem::take(&mut self.flags));
        }
        match first {
            '(' if behind.starts_with('?') => self.perl_group()?,
            '(' => {
                self.open("(");
                self.rest = behind;
            }
            '|' => {
                self.out.push('|');
                let group = self.group();
                group.size = group.total_size();
                group.last = None;
                self.rest = behind;
            }
            ')' => self.close(behind)?,
            '^' | '$' | '.' => {
                self.out.push(first);
                self.element(1, if first == '.' { WIDE_SIZE } else { CHARACTER_SIZE });
                self.rest = behind;
            }
            '[' => {
                let start = self.out.len();
                self.rest = class::brackets(self.rest, &mut self.out)?;
                self.class(start);
            }
            '*' | '+' | '?' => {
                let before = self.rest;
                self.repeat(before, behind, None, last_repeat)?;
                return Ok(Some(before));
            }
            '{' => {
                if let Some((low, high, behind)) = bounds(self.rest) {
                    let before = self.rest;
                    let valid =
                        low <= REPEAT_MAX && high.is_none_or(|high| (low..=REPEAT_MAX).contains(&high));
                    if !valid {
                        return Err(error("invalid repeat count", between(before, behind)));
                    }
                    self.repeat(before, behind, Some((low, high)), last_repeat)?;
                    return Ok(Some(before));
                }
                self.literal('{');
                self.rest = behind;
            }
            '\\' => self.escape()?,
            other => {
                self.literal(other);
                self.rest = behind;
            }
        }
        Ok(None)
    }

    fn group(&mut self) -> &mut Group {
        // The first one is only closed by an error.
        let last = self.groups.len() - 1;
        &mut self.groups[last]
    }

    fn element(&mut self, repetitions: u32, size: usize) {
        let group = self.group();
        group.size = group.total_size();
        group.last = Some(Element { repetitions, size });
        group.largest = group.largest.max(repetitions);
    }

    /// Class whose translation begins at `start`.
    fn class(&mut self, start: usize) {
        let text = &self.out[start..];
        let of_unicode = text.matches(r"\p{").count() + text.matches(r"\P{").count();
        let own_size = if text.contains('^') { WIDE_SIZE } else { ASCII_SIZE };
        let size = own_size + text.len() + UNICODE_SIZE * of_unicode;
        self.element(1, size);
    }

    fn literal(&mut self, character: char) {
        class::push_character(character, &mut self.out);
        self.element(1, CHARACTER_SIZE);
    }

    fn open(&mut self, text: &str) {
        self.out.push_str(&std::mem::take(&mut self.flags));
        self.out.push_str(text);
        self.groups.push(Group::default());
    }

    fn close(&mut self, behind: &'a str) -> Result<(), RegexpError> {
        let inner = self.groups.pop().filter(|_| !self.groups.is_empty());
        let Some(inner) = inner else { return Err(error("unexpected )", self.source)) };
        self.out.push(')');
        self.element(inner.largest.max(1), inner.total_size().saturating_add(CHARACTER_SIZE));
        self.rest = behind;
        Ok(())
    }

    /// Upstream: regexp/syntax.parser.repeat
    fn repeat(
        &mut self,
        before: &'a str,
        behind: &'a str,
        bounds: Option<(u32, Option<u32>)>,
        last_repeat: Option<&str>,
    ) -> Result<(), RegexpError> {
        let behind = behind.strip_prefix('?').unwrap_or(behind);
        if let Some(last) = last_repeat {
            return Err(error("invalid nested repetition operator", between(last, behind)));
        }
        let operator = between(before, behind);
        let Some(inner) = self.group().last else {
            return Err(error("missing argument to repetition operator", operator));
        };
        if let Some((low, high)) = bounds {
            // `{0}` removes its element, and with it the repetitions in it.
            let times = high.unwrap_or(low);
            let all = if times == 0 { 1 } else { inner.repetitions.saturating_mul(times) };
            if times >= 2 && all > REPEAT_MAX {
                return Err(error("invalid repeat count", operator));
            }
            let group = self.group();
            group.largest = group.largest.max(all);
            let size = inner.size.saturating_mul(times.max(1) as usize);
            group.last = Some(Element { repetitions: all, size });
        }
        self.out.push_str(operator);
        self.rest = behind;
        Ok(())
    }

    /// Group or flags that begin with `(?`.
    ///
    /// Upstream: regexp/syntax.parser.parsePerlFlags
    fn perl_group(&mut self) -> Result<(), RegexpError> {
        let (whole, mut rest) = (self.rest, &self.rest[2..]);
        let name = rest.strip_prefix("P<").or_else(|| rest.strip_prefix('<')).filter(|name| !name.is_empty());
        if let Some(name) = name {
            let Some((name, behind)) = name.split_once('>') else {
                return Err(error("invalid named capture", whole));
            };
            let is_word = |byte: u8| byte == b'_' || byte.is_ascii_alphanumeric();
            if name.is_empty() || !name.bytes().all(is_word) {
                return Err(error("invalid named capture", between(whole, behind)));
            }
            // Names of groups are never used, and those of the `regex` crate cannot begin with a digit.
            self.open("(");
            self.rest = behind;
            return Ok(());
        }
        let (mut on, mut off) = (String::new(), String::new());
        let (mut negative, mut saw_flag) = (false, false);
        while let Some(letter) = rest.chars().next() {
            rest = &rest[letter.len_utf8()..];
            match letter {
                'i' | 'm' | 's' | 'U' => {
                    saw_flag = true;
                    let (set, other) = if negative { (&mut off, &mut on) } else { (&mut on, &mut off) };
                    other.retain(|flag| flag != letter);
                    if !set.contains(letter) {
                        set.push(letter);
                    }
                }
                '-' if !negative => (negative, saw_flag) = (true, false),
                ':' | ')' if !negative || saw_flag => {
                    let minus = if off.is_empty() { "" } else { "-" };
                    if letter == ':' {
                        self.open(&format!("(?{on}{minus}{off}:"));
                    } else if !(on.is_empty() && off.is_empty()) {
                        self.flags.push_str(&format!("(?{on}{minus}{off})"));
                    }
                    self.rest = rest;
                    return Ok(());
                }
                _ => break,
            }
        }
        Err(error("invalid or unsupported Perl syntax", between(whole, rest)))
    }

    fn escape(&mut self) -> Result<(), RegexpError> {
        let rest = self.rest;
        let assertion = match rest.as_bytes().get(1) {
            Some(b'A') => r"\A",
            Some(b'z') => r"\z",
            Some(b'b') => r"(?-u:\b)",
            Some(b'B') => r"(?-u:\B)",
            Some(b'C') => return Err(error("invalid escape sequence", &rest[..2])),
            Some(b'Q') => {
                let (literal, behind) = rest[2..].split_once(r"\E").unwrap_or((&rest[2..], ""));
                literal.chars().for_each(|character| self.literal(character));
                self.rest = behind;
                return Ok(());
            }
            _ => {
                let start = self.out.len();
                if let Some(behind) = class::named(rest, &mut self.out)? {
                    self.class(start);
                    self.rest = behind;
                    return Ok(());
                }
                let (character, behind) = class::escaped(rest)?;
                match character {
                    Some(character) => self.literal(character),
                    // Half of a surrogate pair is in no text.
                    None => {
                        self.out.push_str(class::NOTHING);
                        self.element(1, ASCII_SIZE);
                    }
                }
                self.rest = behind;
                return Ok(());
            }
        };
        self.out.push_str(assertion);
        self.element(1, CHARACTER_SIZE);
        self.rest = &rest[2..];
        Ok(())
    }
}

/// `{2}`, `{2,}` or `{2,3}` at the start of `text`, and what follows. Other braces are literal.
///
/// Upstream: regexp/syntax.parser.parseRepeat
fn bounds(text: &str) -> Option<(u32, Option<u32>, &str)> {
    let (low, rest) = number(text.strip_prefix('{')?)?;
    if let Some(rest) = rest.strip_prefix('}') {
        return Some((low, Some(low), rest));
    }
    let rest = rest.strip_prefix(',')?;
    if let Some(rest) = rest.strip_prefix('}') {
        return Some((low, None, rest));
    }
    let (high, rest) = number(rest)?;
    Some((low, Some(high), rest.strip_prefix('}')?))
}

/// Number without leading zeros. Too large ones become the largest.
fn number(text: &str) -> Option<(u32, &str)> {
    let (digits, rest) = text.split_at(text.find(|c: char| !c.is_ascii_digit()).unwrap_or(text.len()));
    let valid = !digits.is_empty() && (digits.len() == 1 || !digits.starts_with('0'));
    valid.then(|| (digits.parse().unwrap_or(u32::MAX), rest))
}

/// Text from the start of `from` up to the start of `rest`, which is its end.
pub(super) fn between<'a>(from: &'a str, rest: &str) -> &'a str {
    &from[..from.len() - rest.len()]
}

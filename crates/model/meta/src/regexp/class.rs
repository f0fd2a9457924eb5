//! Character classes and escaped characters.
//!
//! A class refers to the tables that it names and folds case when it is matched, so it is no larger than its
//! text.

use super::unicode::{self, Table};
use super::{RegexpError, between, error};

const DIGITS: Table = &[('0', '9')];
const SPACES: Table = &[('\t', '\n'), ('\x0c', '\r'), (' ', ' ')];
const WORD: Table = &[('0', '9'), ('A', 'Z'), ('_', '_'), ('a', 'z')];

/// Classes such as `[:alpha:]`.
const POSIX: [(&str, Table); 14] = [
    ("alnum", &[('0', '9'), ('A', 'Z'), ('a', 'z')]),
    ("alpha", &[('A', 'Z'), ('a', 'z')]),
    ("ascii", &[('\0', '\x7f')]),
    ("blank", &[('\t', '\t'), (' ', ' ')]),
    ("cntrl", &[('\0', '\x1f'), ('\x7f', '\x7f')]),
    ("digit", DIGITS),
    ("graph", &[('!', '~')]),
    ("lower", &[('a', 'z')]),
    ("print", &[(' ', '~')]),
    ("punct", &[('!', '/'), (':', '@'), ('[', '`'), ('{', '~')]),
    ("space", &[('\t', '\r'), (' ', ' ')]),
    ("upper", &[('A', 'Z')]),
    ("word", WORD),
    ("xdigit", &[('0', '9'), ('A', 'F'), ('a', 'f')]),
];

/// Set of characters.
#[derive(Debug, Default)]
pub(super) struct Class {
    /// First and last code points of ranges that are sorted and do not overlap.
    ranges: Vec<(u32, u32)>,
    named: Vec<Named>,
    is_negated: bool,
    pub(super) ignores_case: bool,
}

/// Class with a name, such as `\d` or `\P{Greek}`.
#[derive(Clone, Copy, Debug)]
pub(super) struct Named {
    table: Table,
    is_negated: bool,
}

impl Class {
    /// Class of one code point.
    pub(super) fn single(code: u32) -> Class {
        Class { ranges: vec![(code, code)], ..Class::default() }
    }

    /// Class of `.`.
    pub(super) fn dot(matches_newline: bool) -> Class {
        let excluded = if matches_newline { Class::default() } else { Class::single('\n'.into()) };
        Class { is_negated: true, ..excluded }
    }

    /// Number of tables that [`Class::contains`] may search.
    pub(super) fn tables(&self) -> usize {
        self.named.len()
    }

    /// Whether the class has a character. `cases` is the character, with its other cases if the class ignores
    /// case.
    pub(super) fn contains(&self, cases: &[char]) -> bool {
        // As in Go, case is folded before a class is negated.
        let is_in = |named: &Named| cases.iter().any(|case| covers(named.table, *case)) != named.is_negated;
        let is_in_ranges = cases.iter().any(|case| covers(&self.ranges, u32::from(*case)));
        let is_listed = is_in_ranges || self.named.iter().any(is_in);
        is_listed != self.is_negated
    }

    /// Sorts the parts and merges those that overlap.
    fn normalize(&mut self) {
        self.ranges.sort_unstable();
        self.ranges.dedup_by(|next, previous| {
            let overlaps = next.0 <= previous.1;
            if overlaps {
                previous.1 = previous.1.max(next.1);
            }
            overlaps
        });

        let identity = |named: &Named| (named.table.as_ptr(), named.table.len(), named.is_negated);
        self.named.sort_unstable_by_key(identity);
        self.named.dedup_by_key(|named| identity(named));
    }
}

impl From<Named> for Class {
    fn from(named: Named) -> Class {
        Class { named: vec![named], ..Class::default() }
    }
}

/// Whether one of the sorted ranges has `item`.
fn covers<T: Copy + Ord>(ranges: &[(T, T)], item: T) -> bool {
    let at = ranges.partition_point(|(_, last)| *last < item);
    ranges.get(at).is_some_and(|(first, _)| *first <= item)
}

/// Whether `\w` has the character.
pub(super) fn is_word(character: char) -> bool {
    covers(WORD, character)
}

/// Class in brackets at the start of `text`, and what follows. `last_name_end` is the number of bytes from
/// the last `:]` to the end of the expression.
///
/// Upstream: regexp/syntax.parser.parseClass
pub(super) fn parse_class(text: &str, last_name_end: Option<usize>) -> Result<(Class, &str), RegexpError> {
    let mut class = Class::default();
    let mut rest = &text[1..];
    if let Some(after) = rest.strip_prefix('^') {
        class.is_negated = true;
        rest = after;
    }

    // A `]` in the first place stands for itself.
    loop {
        let found = match parse_named_class(rest, last_name_end)? {
            None => parse_perl_class_escape(rest)?,
            found => found,
        };
        if let Some((named, after)) = found {
            class.named.push(named);
            rest = after;
        } else {
            let (range, after) = parse_range(rest, text)?;
            class.ranges.push(range);
            rest = after;
        }

        if let Some(after) = rest.strip_prefix(']') {
            class.normalize();
            return Ok((class, after));
        }
    }
}

/// Range or single character at the start of `text`, and what follows; `whole` is the text from the bracket
/// on.
fn parse_range<'a>(text: &'a str, whole: &str) -> Result<((u32, u32), &'a str), RegexpError> {
    let (first, rest) = parse_class_char(text, whole)?;
    let Some(after) = rest.strip_prefix('-').filter(|after| !after.is_empty() && !after.starts_with(']'))
    else {
        return Ok(((first, first), rest));
    };

    let (last, rest) = parse_class_char(after, whole)?;
    if last < first {
        return Err(error("invalid character class range", between(text, rest)));
    }
    Ok(((first, last), rest))
}

/// Code point of one character in brackets; `whole` is the text from the bracket on.
fn parse_class_char<'a>(text: &'a str, whole: &str) -> Result<(u32, &'a str), RegexpError> {
    if text.starts_with('\\') {
        return parse_escape(text);
    }
    let first = text.chars().next().ok_or_else(|| error("missing closing ]", whole))?;
    Ok((first.into(), &text[first.len_utf8()..]))
}

/// Class such as `[:alpha:]` at the start of `text`, and what follows; `None` if there is none.
///
/// Upstream: regexp/syntax.parser.parseNamedClass
fn parse_named_class(text: &str, last_name_end: Option<usize>) -> Result<Option<(Named, &str)>, RegexpError> {
    let Some(inner) = text.strip_prefix("[:") else { return Ok(None) };
    // Otherwise each `[:` without an end would search the rest of the expression.
    if last_name_end.is_none_or(|bytes| bytes > inner.len()) {
        return Ok(None);
    }
    let Some((name, after)) = inner.split_once(":]") else { return Ok(None) };

    let is_negated = name.starts_with('^');
    let name = &name[usize::from(is_negated)..];
    match POSIX.into_iter().find(|(known, _)| *known == name) {
        Some((_, table)) => Ok(Some((Named { table, is_negated }, after))),
        None => Err(error("invalid character class range", between(text, after))),
    }
}

/// Class such as `\d` or `\p{Greek}` at the start of `text`, and what follows; `None` if there is none.
///
/// Upstream: regexp/syntax.parser.parsePerlClassEscape
pub(super) fn parse_perl_class_escape(text: &str) -> Result<Option<(Named, &str)>, RegexpError> {
    let [b'\\', letter, ..] = text.as_bytes() else { return Ok(None) };
    let is_negated = letter.is_ascii_uppercase();
    let table = match letter.to_ascii_lowercase() {
        b'd' => DIGITS,
        b's' => SPACES,
        b'w' => WORD,
        b'p' => return parse_unicode_class(text, is_negated).map(Some),
        _ => return Ok(None),
    };
    Ok(Some((Named { table, is_negated }, &text[2..])))
}

/// Upstream: regexp/syntax.parser.parseUnicodeClass
fn parse_unicode_class(text: &str, is_negated: bool) -> Result<(Named, &str), RegexpError> {
    let invalid = |part: &str| error("invalid character class range", part);
    let inner = &text[2..];
    let (name, after) = match inner.strip_prefix('{') {
        Some(inner) => inner.split_once('}').ok_or_else(|| invalid(text))?,
        None => inner.split_at(inner.chars().next().map_or(0, char::len_utf8)),
    };

    let has_caret = name.starts_with('^');
    let table =
        unicode::table(&name[usize::from(has_caret)..]).ok_or_else(|| invalid(between(text, after)))?;
    Ok((Named { table, is_negated: is_negated != has_caret }, after))
}

/// Code point of the escaped character at the start of `text`, and what follows.
///
/// Upstream: regexp/syntax.parser.parseEscape
pub(super) fn parse_escape(text: &str) -> Result<(u32, &str), RegexpError> {
    let mut characters = text[1..].chars();
    let Some(first) = characters.next() else {
        return Err(error("trailing backslash at end of expression", ""));
    };
    let rest = characters.as_str();

    let invalid = |rest: &str| Err(error("invalid escape sequence", between(text, rest)));
    let is_octal = |text: &str| text.starts_with(|c: char| matches!(c, '0'..='7'));
    let code = match first {
        '1'..='7' if !is_octal(rest) => return invalid(rest),
        '0'..='7' => {
            let more_digits = rest.bytes().take(2).take_while(|byte| matches!(byte, b'0'..=b'7')).count();
            let digits = &text[1..2 + more_digits];
            return Ok((u32::from_str_radix(digits, 8).unwrap_or_default(), &rest[more_digits..]));
        }
        'x' => return parse_hexadecimal(rest).or_else(invalid),
        'a' => 7,
        'f' => 12,
        'n' => 10,
        'r' => 13,
        't' => 9,
        'v' => 11,
        other if other.is_ascii() && !other.is_ascii_alphanumeric() => other.into(),
        _ => return invalid(rest),
    };
    Ok((code, rest))
}

/// `41` or `{1F600}`. The error is the text behind the character that is wrong.
fn parse_hexadecimal(text: &str) -> Result<(u32, &str), &str> {
    let mut characters = text.chars();
    let mut next = || {
        let found = characters.next();
        (found, characters.as_str())
    };

    let (Some(first), _) = next() else { return Err("") };
    if first != '{' {
        let (second, rest) = next();
        let digit = |c: Option<char>| c.and_then(|c| c.to_digit(16));
        return match (digit(Some(first)), digit(second)) {
            (Some(high), Some(low)) => Ok((high * 16 + low, rest)),
            _ => Err(rest),
        };
    }

    let mut code = 0;
    let mut digits = 0;
    loop {
        let (found, rest) = next();
        match found {
            Some('}') if digits > 0 => return Ok((code, rest)),
            Some(digit) => match digit.to_digit(16) {
                Some(digit) if code * 16 + digit <= 0x10_FFFF => code = code * 16 + digit,
                _ => return Err(rest),
            },
            None => return Err(rest),
        }
        digits += 1;
    }
}

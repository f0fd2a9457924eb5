//! Scalars in the plainest style that is parsed as the same text.

use super::writer::Writer;
use crate::yaml::resolve;

/// The longest key, in bytes, that needs no `?`.
const SIMPLE_KEY_MAX: usize = 128;

/// Position of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum NodePosition {
    /// It is the document.
    Root,
    Item,
    /// It is the value of a key, or a key after `?`.
    Value,
    SimpleKey,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Style {
    Plain,
    SingleQuoted,
    DoubleQuoted,
    Literal,
}

/// Whether `key` can be written on one line before its colon.
pub(super) fn is_simple_key(key: &str) -> bool {
    key.len() <= SIMPLE_KEY_MAX && !key.contains(is_break)
}

/// Writes a scalar that needs no quotes.
pub(super) fn word(out: &mut Writer, word: &str, position: NodePosition) {
    write(out, word, Style::Plain, position);
}

/// Writes text.
pub(super) fn text(out: &mut Writer, text: &str, position: NodePosition) {
    write(out, text, select_scalar_style(text, position), position);
}

/// Writes text in double quotes, on one line.
pub(super) fn quoted(out: &mut Writer, text: &str) {
    write_double_quoted(out, text, false);
}

fn select_scalar_style(text: &str, position: NodePosition) -> Style {
    let Analysis { multiline, plain_allowed, single_quoted_allowed, literal_allowed } = analyze_scalar(text);
    if text.contains('\n') {
        let literal = literal_allowed && position != NodePosition::SimpleKey;
        return if literal { Style::Literal } else { Style::DoubleQuoted };
    }

    let is_multiline_key = multiline && position == NodePosition::SimpleKey;
    if !resolve::is_text(text) || is_base_60(text) || is_multiline_key {
        return Style::DoubleQuoted;
    }

    match (plain_allowed, single_quoted_allowed) {
        (true, _) => Style::Plain,
        (false, true) => Style::SingleQuoted,
        (false, false) => Style::DoubleQuoted,
    }
}

/// Whether YAML 1.1 would read `text` as a number in base 60, such as `1:30`. go-yaml does not, but others do.
fn is_base_60(text: &str) -> bool {
    let is_digits = |part: &str| part.bytes().all(|byte| byte.is_ascii_digit() || byte == b'_');
    let is_sixtieth = |part: &str| match part.as_bytes() {
        [b'0'..=b'9'] => true,
        [tens, ones] => matches!(tens, b'0'..=b'5') && ones.is_ascii_digit(),
        _ => false,
    };

    let unsigned = text.strip_prefix(['-', '+']).unwrap_or(text);
    let mut parts = unsigned.split(':');
    let first = parts.next().unwrap_or_default();
    if !first.starts_with(|c: char| c.is_ascii_digit()) || !is_digits(first) {
        return false;
    }

    let Some(last) = parts.next_back() else { return false };
    let (last, fraction) = last.split_once('.').unwrap_or((last, ""));
    parts.all(is_sixtieth) && is_sixtieth(last) && is_digits(fraction)
}

fn write(out: &mut Writer, text: &str, style: Style, position: NodePosition) {
    let outer = out.increase_indent_for_scalar();
    let fold = position != NodePosition::SimpleKey;
    match style {
        Style::Plain => write_plain(out, text, fold),
        Style::SingleQuoted => write_single_quoted(out, text, fold),
        Style::DoubleQuoted => write_double_quoted(out, text, fold),
        Style::Literal => write_literal(out, text),
    }
    out.restore_indent(outer);
}

fn write_plain(out: &mut Writer, text: &str, fold: bool) {
    out.separate();
    if !fold || !text.contains(' ') {
        out.put(text);
    } else {
        write_folded(out, text, |_| {});
    }
    out.end_scalar();
}

fn write_single_quoted(out: &mut Writer, text: &str, fold: bool) {
    out.indicator("'", false);
    if fold {
        write_folded(out, text, |out| out.put("'"));
    } else {
        out.put(&text.replace('\'', "''"));
    }
    out.close("'");
}

/// Writes words, and a line break instead of a lone space beyond the width. Calls `quote` before each single quote.
fn write_folded(out: &mut Writer, text: &str, quote: impl Fn(&mut Writer)) {
    let mut after_space = false;
    let mut after_break = false;
    let mut rest = text;
    while let Some(c) = rest.chars().next() {
        let is_first = rest.len() == text.len();
        rest = &rest[c.len_utf8()..];

        if c == ' ' {
            let is_lone = !after_space && !is_first && !rest.is_empty() && !rest.starts_with(' ');
            if is_lone && out.is_wide() {
                out.indent();
            } else {
                out.put(" ");
            }
            after_space = true;
        } else if is_break(c) {
            if !after_break && c == '\n' {
                out.line_break();
            }
            out.put_break(c);
            after_break = true;
        } else {
            if after_break {
                out.indent();
            }
            if c == '\'' {
                quote(out);
            }
            out.put_text(c);
            after_space = false;
            after_break = false;
        }
    }
}

fn write_double_quoted(out: &mut Writer, text: &str, fold: bool) {
    out.indicator("\"", false);
    let mut after_space = false;
    let mut rest = text;
    while let Some(c) = rest.chars().next() {
        let is_first = rest.len() == text.len();
        rest = &rest[c.len_utf8()..];

        if c != ' ' {
            match escape(c) {
                Some(escaped) => out.put(&escaped),
                None => out.put_char(c),
            }
        } else if fold && !after_space && !is_first && !rest.is_empty() && out.is_wide() {
            out.indent();
            // Spaces at the start of the next line would be read as indentation.
            if rest.starts_with(' ') {
                out.put("\\");
            }
        } else {
            out.put(" ");
        }
        after_space = c == ' ';
    }
    out.close("\"");
}

fn escape(c: char) -> Option<String> {
    let letter = match c {
        '"' => '"',
        '\\' => '\\',
        '\0' => '0',
        '\u{7}' => 'a',
        '\u{8}' => 'b',
        '\t' => 't',
        '\n' => 'n',
        '\u{b}' => 'v',
        '\u{c}' => 'f',
        '\r' => 'r',
        '\u{1b}' => 'e',
        '\u{85}' => 'N',
        '\u{2028}' => 'L',
        '\u{2029}' => 'P',
        _ if is_printable(c) => return None,
        _ => {
            let code = u32::from(c);
            return Some(match code {
                0..=0xff => format!("\\x{code:02X}"),
                0x100..=0xffff => format!("\\u{code:04X}"),
                _ => format!("\\U{code:08X}"),
            });
        }
    };
    Some(format!("\\{letter}"))
}

fn write_literal(out: &mut Writer, text: &str) {
    out.indicator("|", false);
    if text.starts_with(|c: char| c == ' ' || is_break(c)) {
        out.close("2");
    }

    // Chomping indicator: `-` without a final line break, `+` if there are several or the text is only one.
    let mut from_end = text.chars().rev();
    if !from_end.next().is_some_and(is_break) {
        out.close("-");
    } else if from_end.next().is_none_or(is_break) {
        out.close("+");
    }

    out.start_lines();
    let mut at_start = true;
    for c in text.chars() {
        if is_break(c) {
            out.put_break(c);
            at_start = true;
            continue;
        }
        if at_start {
            out.indent();
            at_start = false;
        }
        out.put_text(c);
    }
}

/// Properties of a text that decide in which styles it can be written so that it reads back the same.
#[derive(Clone, Copy, Debug)]
struct Analysis {
    multiline: bool,
    plain_allowed: bool,
    single_quoted_allowed: bool,
    literal_allowed: bool,
}

/// Analyzes `text` in one pass.
fn analyze_scalar(text: &str) -> Analysis {
    if text.is_empty() {
        return Analysis {
            multiline: false,
            plain_allowed: true,
            single_quoted_allowed: true,
            literal_allowed: false,
        };
    }

    let mut indicators = text.starts_with("---") || text.starts_with("...");
    let mut line_breaks = false;
    let mut special_characters = false;
    let mut break_space = false;
    let mut space_break = false;
    let mut previous = None;
    let mut preceded_by_whitespace = true;
    let mut rest = text.chars();

    while let Some(c) = rest.next() {
        let followed_by_whitespace =
            rest.as_str().chars().next().is_none_or(|next| matches!(next, ' ' | '\t'));
        indicators |= match c {
            '#' => preceded_by_whitespace,
            ':' => followed_by_whitespace,
            '-' | '?' => previous.is_none() && followed_by_whitespace,
            ',' | '[' | ']' | '{' | '}' | '&' | '*' | '!' | '|' | '>' | '\'' | '"' | '%' | '@' | '`' => {
                previous.is_none()
            }
            _ => false,
        };

        special_characters |= !is_printable(c);
        line_breaks |= is_break(c);
        break_space |= c == ' ' && previous.is_some_and(is_break);
        space_break |= is_break(c) && previous == Some(' ');
        preceded_by_whitespace = c == ' ' || c == '\t' || is_break(c) || c == '\0';
        previous = Some(c);
    }

    let is_space_or_break = |c: char| c == ' ' || is_break(c);
    let has_outer_whitespace = text.starts_with(is_space_or_break) || text.ends_with(is_space_or_break);
    let quoted_only = space_break || special_characters;
    Analysis {
        multiline: line_breaks,
        plain_allowed: !(has_outer_whitespace || break_space || line_breaks || indicators || quoted_only),
        single_quoted_allowed: !(break_space || quoted_only),
        literal_allowed: !(text.ends_with(' ') || quoted_only),
    }
}

/// Whether YAML 1.1 treats `c` as a line break.
fn is_break(c: char) -> bool {
    matches!(c, '\n' | '\r' | '\u{85}' | '\u{2028}' | '\u{2029}')
}

/// Whether go-yaml prints `c` as it is. It does so for nothing beyond U+FFFF.
fn is_printable(c: char) -> bool {
    matches!(c, '\n' | ' '..='~' | '\u{a0}'..='\u{fefe}' | '\u{ff00}'..='\u{fffd}')
}

//! Scalars in the plainest style that is parsed as the same text.

use super::analysis::{Analysis, analyze_scalar, is_break, is_printable};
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

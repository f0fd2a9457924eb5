//! Prints values as JSON like Go's encoding/json: `<`, `>`, `&`, U+2028 and U+2029 are escaped, and floats have Go's
//! format.

use super::words::plain_len;
use super::{Value, lossy_text};
use std::cell::Cell;
use std::io::Write;

/// Levels of a document that are indented. Deeper values are printed on one line: their indentation would
/// make the text thousands of times as large as the document.
pub const INDENTED_LEVELS_MAX: usize = 100;

/// Largest buffer that a thread keeps between documents, in bytes.
const BUFFER_MAX: usize = 32 * 1024;

thread_local! {
    /// Buffer in which documents are printed, so that the result is allocated once and in its final size.
    static BUFFER: Cell<Vec<u8>> = const { Cell::new(Vec::new()) };
}

/// Prints `value` as compact JSON. The result usually has room for a line end.
pub fn to_json(value: &Value) -> Vec<u8> {
    let mut buffer = BUFFER.take();
    write_json(value, &mut buffer);
    if buffer.capacity() > BUFFER_MAX {
        return buffer;
    }

    let mut json = Vec::with_capacity(buffer.len() + 1);
    json.append(&mut buffer);
    BUFFER.set(buffer);
    json
}

/// Appends `value` as compact JSON.
pub fn write_json(value: &Value, out: &mut Vec<u8>) {
    match value {
        Value::Null => out.extend_from_slice(b"null"),
        Value::Bool(true) => out.extend_from_slice(b"true"),
        Value::Bool(false) => out.extend_from_slice(b"false"),
        Value::Int(number) => write_integer(*number, out),
        Value::Float(number) if number.is_finite() => out.extend_from_slice(float_text(*number).as_bytes()),
        // JSON has no infinity and no NaN.
        Value::Float(_) => out.extend_from_slice(b"null"),
        Value::Number(text) => out.extend_from_slice(text.as_bytes()),
        Value::String(text) => write_json_string(text, out),
        Value::Lossy(lossy) => write_json_string(lossy.text(), out),
        Value::List(items) => enclosed(b"[]", items.iter(), None, out, write_json),
        Value::Map(members) if let Some(json) = members.as_json() => out.extend_from_slice(json),
        Value::Map(members) if let Some(json) = members.raw_json() => write_compact(json, out),
        Value::Map(members) => enclosed(b"{}", members.iter(), None, out, |(key, value), out| {
            write_json_string(key, out);
            out.push(b':');
            write_json(value, out);
        }),
    }
}

/// Prints `value` as JSON with an indentation of two spaces, down to [`INDENTED_LEVELS_MAX`].
pub fn to_pretty_json(value: &Value) -> Vec<u8> {
    let mut out = Vec::with_capacity(512);
    write_indented(value, 0, &mut out);
    out
}

/// Prints a number as Go's encoding/json prints a float64: without an exponent from 1e-6 up to 1e21.
///
/// Unlike there, an exponent has at least two digits, as in the keys of managed fields. Stored raw JSON depends on it.
pub fn float_text(number: f64) -> String {
    let magnitude = number.abs();
    if magnitude == 0.0 || (1e-6..1e21).contains(&magnitude) {
        return format!("{number}");
    }

    let text = format!("{number:e}");
    match text.split_once("e-") {
        Some((digits, exponent)) => format!("{digits}e-{exponent:0>2}"),
        None => text.replacen('e', "e+", 1),
    }
}

/// Appends `text` as a JSON string.
pub fn write_json_string(text: &str, out: &mut Vec<u8>) {
    out.push(b'"');
    write_json_text(text, out);
    out.push(b'"');
}

/// Appends `text` as a part of a JSON string: escaped, but without quotes.
#[inline]
pub fn write_json_text(text: &str, out: &mut Vec<u8>) {
    if plain_len(text.as_bytes()) == text.len() {
        out.extend_from_slice(text.as_bytes());
    } else {
        write_with_escapes(text, out);
    }
}

/// Appends UTF-8 as a JSON string. Returns `None` and appends nothing when `text` is not UTF-8.
pub fn write_json_utf8(text: &[u8], out: &mut Vec<u8>) -> Option<()> {
    // Plain ASCII needs no check of each character.
    if plain_len(text) < text.len() {
        write_json_string(std::str::from_utf8(text).ok()?, out);
        return Some(());
    }

    out.reserve(text.len() + 2);
    out.push(b'"');
    out.extend_from_slice(text);
    out.push(b'"');
    Some(())
}

/// Appends valid JSON as Go prints a raw message: without white space, and with its own escapes. Unlike Go, it
/// replaces invalid UTF-8, for which many clients would reject a whole list.
fn write_compact(json: &[u8], out: &mut Vec<u8>) {
    let mut in_string = false;
    let mut is_escaped = false;

    for character in lossy_text(json).chars() {
        match character {
            ' ' | '\t' | '\r' | '\n' if !in_string => {}
            '\\' => out.push(b'\\'),
            '"' if is_escaped => out.push(b'"'),
            '"' => {
                in_string = !in_string;
                out.push(b'"');
            }
            other => write_escaped(other, out),
        }
        is_escaped = character == '\\' && !is_escaped;
    }
}

fn write_with_escapes(text: &str, out: &mut Vec<u8>) {
    /// First byte of U+2028 and U+2029, the only characters outside of ASCII that are escaped.
    const SEPARATOR_START: u8 = 0xE2;

    let mut rest = text;
    loop {
        let mut length = plain_len(rest.as_bytes());
        let is_copied = |byte: &&u8| !byte.is_ascii() && **byte != SEPARATOR_START;
        length += rest.as_bytes()[length..].iter().take_while(is_copied).count();

        let (copied, after) = rest.split_at(length);
        out.extend_from_slice(copied.as_bytes());

        let mut characters = after.chars();
        let Some(character) = characters.next() else { return };
        write_escaped(character, out);
        rest = characters.as_str();
    }
}

fn write_escaped(character: char, out: &mut Vec<u8>) {
    match character {
        '"' => out.extend_from_slice(br#"\""#),
        '\\' => out.extend_from_slice(br"\\"),
        '\u{8}' => out.extend_from_slice(br"\b"),
        '\t' => out.extend_from_slice(br"\t"),
        '\n' => out.extend_from_slice(br"\n"),
        '\u{c}' => out.extend_from_slice(br"\f"),
        '\r' => out.extend_from_slice(br"\r"),
        '\0'..='\u{1f}' | '<' | '>' | '&' | '\u{2028}' | '\u{2029}' => {
            write_all(format_args!("\\u{:04x}", u32::from(character)), out);
        }
        plain => out.extend_from_slice(plain.encode_utf8(&mut [0; 4]).as_bytes()),
    }
}

fn write_integer(number: i64, out: &mut Vec<u8>) {
    if number < 0 {
        out.push(b'-');
    }

    let mut digits = [b'0'; 20];
    let mut start = digits.len();
    let mut rest = number.unsigned_abs();
    loop {
        start -= 1;
        digits[start] += (rest % 10) as u8;
        rest /= 10;
        if rest == 0 {
            break;
        }
    }
    out.extend_from_slice(&digits[start..]);
}

/// `indent` is the indentation of the value.
fn write_indented(value: &Value, indent: usize, out: &mut Vec<u8>) {
    if indent >= 2 * INDENTED_LEVELS_MAX {
        write_json(value, out);
        return;
    }

    match value {
        Value::List(items) => {
            enclosed(b"[]", items.iter(), Some(indent), out, |item, out| {
                write_indented(item, indent + 2, out)
            });
        }
        Value::Map(members) => enclosed(b"{}", members.iter(), Some(indent), out, |(key, value), out| {
            write_json_string(key, out);
            out.extend_from_slice(b": ");
            write_indented(value, indent + 2, out);
        }),
        _ => write_json(value, out),
    }
}

/// `indent` is the indentation of the container, or `None` to print a single line.
#[inline(always)]
fn enclosed<T>(
    brackets: &[u8; 2],
    items: impl ExactSizeIterator<Item = T>,
    indent: Option<usize>,
    out: &mut Vec<u8>,
    mut print: impl FnMut(T, &mut Vec<u8>),
) {
    let inner = indent.map(|indent| indent + 2);
    let is_empty = items.len() == 0;

    out.push(brackets[0]);
    for (at, item) in items.enumerate() {
        if at > 0 {
            out.push(b',');
        }
        new_line(inner, out);
        print(item, out);
    }
    if !is_empty {
        new_line(indent, out);
    }
    out.push(brackets[1]);
}

#[inline]
fn new_line(indent: Option<usize>, out: &mut Vec<u8>) {
    if let Some(indent) = indent {
        out.push(b'\n');
        out.resize(out.len() + indent, b' ');
    }
}

fn write_all(text: std::fmt::Arguments<'_>, out: &mut Vec<u8>) {
    out.write_fmt(text).expect("writing to memory cannot fail");
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::value::parse;

    fn round_trip(text: &str) -> String {
        String::from_utf8(to_json(&parse(text.as_bytes()).unwrap())).unwrap()
    }

    #[test]
    fn numbers_and_strings_print_as_in_go() {
        for (input, output) in [
            ("9223372036854775807", "9223372036854775807"),
            ("9223372036854775808", "9223372036854776000"),
            // The nearest float, exact to the last bit.
            (
                "111666666666666666666666666666666666666666666666666666666666666666666666666666666661",
                "1.1166666666666667e+83",
            ),
            ("[-9223372036854775808,0,-10]", "[-9223372036854775808,0,-10]"),
            (r#""日本語 \u2029€é\"""#, r#""日本語 \u2029€é\"""#),
            ("1.0", "1"),
            ("1e21", "1e+21"),
            ("1e20", "100000000000000000000"),
            ("0.0000001", "1e-07"),
            ("0.000001", "0.000001"),
            (r#""a<b>&\u2028\u00e9\t\u0001""#, "\"a\\u003cb\\u003e\\u0026\\u2028é\\t\\u0001\""),
            (r#"{"b":[1,{}],"a":null}"#, r#"{"b":[1,{}],"a":null}"#),
        ] {
            assert_eq!(round_trip(input), output);
        }
    }

    #[test]
    fn deep_values_are_not_indented() {
        let text = format!("{}{}1{}", "[".repeat(300), "1,".repeat(10_000), "]".repeat(300));
        let value = parse(text.as_bytes()).unwrap();

        let pretty = to_pretty_json(&value);
        assert!(pretty.len() < 3 * text.len(), "{}", pretty.len());
        assert_eq!(parse(&pretty).unwrap(), value);
    }

    #[test]
    fn pretty_json_is_indented_by_two_spaces() {
        let value = parse(br#"{"a":[1],"b":{}}"#).unwrap();
        assert_eq!(to_pretty_json(&value), b"{\n  \"a\": [\n    1\n  ],\n  \"b\": {}\n}");
    }
}

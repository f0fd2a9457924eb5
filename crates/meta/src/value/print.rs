//! Prints values as JSON like Go's encoding/json: `<`, `>`, `&`, U+2028 and U+2029 are escaped, and floats have Go's
//! format.

use super::Value;
use std::io::Write;

/// Levels of a document that are indented. Deeper values are printed on one line: their indentation would
/// make the text thousands of times as large as the document.
pub const INDENTED_LEVELS_MAX: usize = 100;

/// Prints `value` as compact JSON.
pub fn to_json(value: &Value) -> Vec<u8> {
    let mut out = Vec::with_capacity(256);
    write_json(value, &mut out);
    out
}

/// Appends `value` as compact JSON.
pub fn write_json(value: &Value, out: &mut Vec<u8>) {
    print(value, None, out);
}

/// Prints `value` as JSON with an indentation of two spaces, down to [`INDENTED_LEVELS_MAX`].
pub fn to_pretty_json(value: &Value) -> Vec<u8> {
    let mut out = Vec::with_capacity(512);
    print(value, Some(0), &mut out);
    out
}

/// Prints a number as Go's encoding/json prints a float64: without an exponent from 1e-6 up to 1e21.
pub fn float_text(number: f64) -> String {
    let size = number.abs();
    if size == 0.0 || (1e-6..1e21).contains(&size) {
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
    let mut rest = text;
    while let Some(at) = rest.bytes().position(|byte| MAYBE_ESCAPED[usize::from(byte)]) {
        let (before, after) = rest.split_at(at);
        out.extend_from_slice(before.as_bytes());
        let mut characters = after.chars();
        characters.next().into_iter().for_each(|character| write_escaped(character, out));
        rest = characters.as_str();
    }
    out.extend_from_slice(rest.as_bytes());
    out.push(b'"');
}

/// Appends UTF-8 as a JSON string. Returns `None` and appends nothing when `text` is not UTF-8.
pub fn write_json_utf8(text: &[u8], out: &mut Vec<u8>) -> Option<()> {
    // Plain ASCII needs no check of each character.
    if text.iter().any(|byte| *byte >= 0x80 || MAYBE_ESCAPED[usize::from(*byte)]) {
        write_json_string(std::str::from_utf8(text).ok()?, out);
        return Some(());
    }
    out.reserve(text.len() + 2);
    out.push(b'"');
    out.extend_from_slice(text);
    out.push(b'"');
    Some(())
}

/// The first bytes of all characters that must be escaped, and of some others.
const MAYBE_ESCAPED: [bool; 256] = {
    let mut table = [false; 256];
    let mut control = 0;
    while control < 0x20 {
        table[control] = true;
        control += 1;
    }
    table[b'"' as usize] = true;
    table[b'\\' as usize] = true;
    table[b'<' as usize] = true;
    table[b'>' as usize] = true;
    table[b'&' as usize] = true;
    table[0xE2] = true;
    table
};

fn write_escaped(character: char, out: &mut Vec<u8>) {
    let short: &[u8] = match character {
        '"' => br#"\""#,
        '\\' => br"\\",
        '\u{8}' => br"\b",
        '\t' => br"\t",
        '\n' => br"\n",
        '\u{c}' => br"\f",
        '\r' => br"\r",
        '\0'..='\u{1f}' | '<' | '>' | '&' | '\u{2028}' | '\u{2029}' => {
            return write_all(format_args!("\\u{:04x}", u32::from(character)), out);
        }
        plain => return out.extend_from_slice(plain.encode_utf8(&mut [0; 4]).as_bytes()),
    };
    out.extend_from_slice(short);
}

/// `indent` is the indentation of the value, or `None` to print a single line.
fn print(value: &Value, indent: Option<usize>, out: &mut Vec<u8>) {
    match value {
        Value::Null => out.extend_from_slice(b"null"),
        Value::Bool(flag) => out.extend_from_slice(if *flag { b"true" } else { b"false" }),
        Value::Int(number) => write_all(format_args!("{number}"), out),
        Value::Float(number) if number.is_finite() => out.extend_from_slice(float_text(*number).as_bytes()),
        // JSON has no infinity and no NaN.
        Value::Float(_) => out.extend_from_slice(b"null"),
        Value::Number(text) => out.extend_from_slice(text.as_bytes()),
        Value::String(text) => write_json_string(text, out),
        Value::List(items) => {
            enclosed(b"[]", items.iter(), indent, out, print);
        }
        Value::Map(members) => enclosed(b"{}", members.iter(), indent, out, |(key, value), indent, out| {
            write_json_string(key, out);
            out.extend_from_slice(if indent.is_some() { b": " } else { b":" });
            print(value, indent, out);
        }),
    }
}

fn enclosed<T>(
    brackets: &[u8; 2],
    items: impl ExactSizeIterator<Item = T>,
    indent: Option<usize>,
    out: &mut Vec<u8>,
    mut print: impl FnMut(T, Option<usize>, &mut Vec<u8>),
) {
    out.push(brackets[0]);
    let indent = indent.filter(|indent| *indent < 2 * INDENTED_LEVELS_MAX);
    let (inner, is_empty) = (indent.map(|indent| indent + 2), items.len() == 0);
    for (at, item) in items.enumerate() {
        if at > 0 {
            out.push(b',');
        }
        new_line(inner, out);
        print(item, inner, out);
    }
    if !is_empty {
        new_line(indent, out);
    }
    out.push(brackets[1]);
}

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

    fn round(text: &str) -> String {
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
            ("1.0", "1"),
            ("1e21", "1e+21"),
            ("1e20", "100000000000000000000"),
            ("0.0000001", "1e-07"),
            ("0.000001", "0.000001"),
            (r#""a<b>&\u2028\u00e9\t\u0001""#, "\"a\\u003cb\\u003e\\u0026\\u2028é\\t\\u0001\""),
            (r#"{"b":[1,{}],"a":null}"#, r#"{"b":[1,{}],"a":null}"#),
        ] {
            assert_eq!(round(input), output);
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

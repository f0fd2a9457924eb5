//! YAML text in the style of kube-apiserver: block style, indented by four columns, and by two in list items.

use pintle_meta::Value;
use pintle_meta::value::{float_text, write_json_string};
use std::fmt::Write;

/// `value` as a YAML document.
pub(super) fn write(value: &Value) -> String {
    let mut out = String::new();
    if is_block(value) {
        write_block(value, 0, false, &mut out);
    } else {
        write_scalar(value, &mut out);
        out.push('\n');
    }
    out
}

/// Writes a list or map that is not empty. Each line is indented by `indent`, except the first one if it continues a
/// line.
fn write_block(value: &Value, indent: usize, mut continues_line: bool, out: &mut String) {
    let mut write_indent = |out: &mut String| {
        if !continues_line {
            out.extend(std::iter::repeat_n(' ', indent));
        }
        continues_line = false;
    };

    match value {
        Value::List(items) => {
            for item in items {
                write_indent(out);
                out.push_str("- ");
                if is_block(item) {
                    write_block(item, indent + 2, true, out);
                } else {
                    write_scalar(item, out);
                    out.push('\n');
                }
            }
        }
        Value::Map(map) => {
            for (key, value) in map.iter() {
                write_indent(out);
                write_string(key, out);
                out.push(':');
                if is_block(value) {
                    out.push('\n');
                    write_block(value, (indent + 4) / 4 * 4, false, out);
                } else {
                    out.push(' ');
                    write_scalar(value, out);
                    out.push('\n');
                }
            }
        }
        other => write_scalar(other, out),
    }
}

fn is_block(value: &Value) -> bool {
    matches!(value, Value::List(_) | Value::Map(_)) && !value.is_empty()
}

fn write_scalar(value: &Value, out: &mut String) {
    match value {
        Value::Null => out.push_str("null"),
        Value::Bool(flag) => out.push_str(if *flag { "true" } else { "false" }),
        Value::Int(number) => {
            let _ = write!(out, "{number}");
        }
        Value::Float(number) => out.push_str(&float_text(*number)),
        Value::Number(text) => out.push_str(text),
        Value::String(text) => write_string(text, out),
        Value::Lossy(lossy) => write_string(lossy.text(), out),
        Value::List(_) => out.push_str("[]"),
        Value::Map(_) => out.push_str("{}"),
    }
}

/// Writes text in double quotes if it needs escapes or would be read as another type, in single quotes if it has
/// characters with a meaning in YAML, and else plain.
fn write_string(text: &str, out: &mut String) {
    let needs_escapes = text
        .chars()
        .any(|character| character.is_control() || matches!(character, '\u{2028}' | '\u{2029}' | '\u{feff}'));

    if needs_escapes || resolves_to_other_type(text) {
        let mut json = Vec::new();
        write_json_string(text, &mut json);
        out.push_str(&String::from_utf8_lossy(&json));
    } else if is_plain(text) {
        out.push_str(text);
    } else {
        let _ = write!(out, "'{}'", text.replace('\'', "''"));
    }
}

/// Words that YAML 1.1 or 1.2 reads as null, booleans, numbers or times.
fn resolves_to_other_type(text: &str) -> bool {
    let lower = text.to_ascii_lowercase();
    let is_keyword = matches!(
        lower.as_str(),
        "" | "~"
            | "null"
            | "true"
            | "false"
            | "y"
            | "n"
            | "yes"
            | "no"
            | "on"
            | "off"
            | "<<"
            | ".nan"
            | ".inf"
            | "-.inf"
            | "+.inf"
    );

    let digits = text.trim_start_matches(['-', '+']);
    is_keyword || looks_like_number(digits)
}

fn looks_like_number(unsigned: &str) -> bool {
    unsigned.starts_with(|first: char| first.is_ascii_digit() || first == '.')
        && unsigned.chars().all(|character| character.is_ascii_alphanumeric() || "._:-+".contains(character))
}

fn is_plain(text: &str) -> bool {
    let mut chars = text.chars();
    let first = chars.next().unwrap_or(' ');
    let second = chars.next().unwrap_or(' ');
    let starts_with_indicator =
        ",[]{}#&*!|>'\"%@`".contains(first) || ("-?:".contains(first) && second == ' ');

    !starts_with_indicator
        && !text.starts_with(' ')
        && !text.ends_with([' ', ':'])
        && !text.contains(": ")
        && !text.contains(" #")
        && text != "---"
        && text != "..."
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_meta::value::parse;

    #[track_caller]
    fn check(json: &str, expected: &str) {
        assert_eq!(write(&parse(json.as_bytes()).unwrap()), expected, "{json}");
    }

    #[test]
    fn extensions_match_kube_apiserver() {
        check(r#""atomic""#, "atomic\n");
        check(r#"["name","cert sign"]"#, "- name\n- cert sign\n");
        check(r#"[{"group":"","kind":"Pod","version":"v1"}]"#, "- group: \"\"\n  kind: Pod\n  version: v1\n");
        check(
            r#"[{"discriminator":"type","fields-to-discriminateBy":{"a":"A"}}]"#,
            "- discriminator: type\n  fields-to-discriminateBy:\n    a: A\n",
        );
        check(r#"{"a":{"b":[1,{"c":true}]},"d":{}}"#, "a:\n    b:\n        - 1\n        - c: true\nd: {}\n");
    }

    #[test]
    fn texts_stay_texts() {
        check(r#""1""#, "\"1\"\n");
        check(r#""yes""#, "\"yes\"\n");
        check(r#""*""#, "'*'\n");
        check(r#""- it's""#, "'- it''s'\n");
        check(r#""a: b""#, "'a: b'\n");
        check(r#""two\nlines""#, "\"two\\nlines\"\n");
        check(r#""v1.2:x""#, "v1.2:x\n");
    }
}

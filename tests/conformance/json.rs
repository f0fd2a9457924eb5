//! JSON as the cases need it: numbers keep their text, and the layout is made for diffs.

use crate::Fallible;
use pintle_meta::Value;
use serde_json::value::RawValue;

/// Length up to which a container stays on one line.
const LINE_MAX: usize = 120;
const INDENT: &str = "  ";

/// Parses one document. Unlike the parser of the server, it tells `1.0` from `1`, and rounds nothing.
pub(crate) fn parse(text: &str) -> Fallible<Value> {
    let checked: &RawValue = serde_json::from_str(text)?;
    read_value(&mut checked.get())
}

/// Takes a value from the start of valid JSON.
fn read_value(rest: &mut &str) -> Fallible<Value> {
    if skip(rest, '{') {
        let mut entries = Vec::new();
        while !skip(rest, '}') {
            let key: String = serde_json::from_str(read_scalar(rest)?)?;
            entries.push((key.into(), read_value(rest)?));
        }
        return Ok(Value::Map(entries.into_iter().collect()));
    }

    if skip(rest, '[') {
        let mut items = Vec::new();
        while !skip(rest, ']') {
            items.push(read_value(rest)?);
        }
        return Ok(Value::from_iter(items));
    }

    Ok(match read_scalar(rest)? {
        "null" => Value::Null,
        "true" => true.into(),
        "false" => false.into(),
        "-0" => Value::Number("-0".into()),
        text if text.starts_with('"') => serde_json::from_str::<String>(text)?.into(),
        number => number.parse().map_or_else(|_| Value::Number(number.into()), Value::Int),
    })
}

/// Skips white space and separators, and then `bracket` if it follows.
fn skip(rest: &mut &str, bracket: char) -> bool {
    let token = rest.trim_ascii_start().trim_start_matches([',', ':']).trim_ascii_start();
    let after = token.strip_prefix(bracket);
    *rest = after.unwrap_or(token);
    after.is_some()
}

fn read_scalar<'a>(rest: &mut &'a str) -> Fallible<&'a str> {
    let scalar: &RawValue =
        serde_json::Deserializer::from_str(rest).into_iter().next().ok_or("no value")??;
    *rest = &rest[scalar.get().len()..];
    Ok(scalar.get())
}

/// The value on one line.
pub(crate) fn line(value: &Value) -> String {
    match value {
        Value::Map(map) => {
            let entries: Vec<_> = map.iter().map(|(key, child)| label(key) + &line(child)).collect();
            format!("{{{}}}", entries.join(", "))
        }
        Value::List(list) => format!("[{}]", list.iter().map(line).collect::<Vec<_>>().join(", ")),
        Value::String(text) => quoted(text),
        scalar => String::from_utf8_lossy(&pintle_meta::value::to_json(scalar)).into_owned(),
    }
}

/// The value as a file. A container that fits on a line stays on one. In others, each entry starts a line, except
/// that lists of scalars fill their lines.
pub(crate) fn file(value: &Value) -> String {
    lay_out(value, "", "") + "\n"
}

fn lay_out(value: &Value, indent: &str, prefix: &str) -> String {
    let whole = format!("{indent}{prefix}{}", line(value));
    if whole.len() < LINE_MAX || value.is_empty() {
        return whole;
    }

    let inner = format!("{indent}{INDENT}");
    let (open, lines, close): (_, Vec<String>, _) = match value {
        Value::Map(map) => {
            ('{', map.iter().map(|(key, child)| lay_out(child, &inner, &label(key))).collect(), '}')
        }
        Value::List(list) if list.iter().all(is_scalar) => ('[', fill(list, &inner), ']'),
        Value::List(list) => ('[', list.iter().map(|item| lay_out(item, &inner, "")).collect(), ']'),
        _ => return whole,
    };
    format!("{indent}{prefix}{open}\n{}\n{indent}{close}", lines.join(",\n"))
}

fn fill(scalars: &[Value], indent: &str) -> Vec<String> {
    let mut lines: Vec<String> = Vec::new();
    for scalar in scalars.iter().map(line) {
        match lines.last_mut() {
            Some(last) if last.len() + ", ".len() + scalar.len() < LINE_MAX => {
                *last += &format!(", {scalar}")
            }
            _ => lines.push(format!("{indent}{scalar}")),
        }
    }
    lines
}

fn is_scalar(value: &Value) -> bool {
    !matches!(value, Value::Map(_) | Value::List(_))
}

fn label(key: &str) -> String {
    quoted(key) + ": "
}

fn quoted(text: &str) -> String {
    serde_json::to_string(text).expect("every string has a JSON form")
}

/// Keys and indexes of a JSON pointer (RFC 6901).
pub(crate) fn pointer_parts(pointer: &str) -> Vec<String> {
    pointer.split('/').skip(1).map(|part| part.replace("~1", "/").replace("~0", "~")).collect()
}

/// The value at a JSON pointer; null if there is none.
pub(crate) fn at(root: &Value, pointer: &str) -> Value {
    let found = pointer_parts(pointer).iter().try_fold(root, |value, part| match value {
        Value::List(list) => list.get(part.parse::<usize>().ok()?),
        _ => value.get(part),
    });
    found.cloned().unwrap_or_default()
}

/// Copy of a value in which `change` has replaced each key and each string.
pub(crate) fn map_strings(value: &Value, change: &impl Fn(&str) -> Value) -> Value {
    match value {
        Value::String(text) => change(text),
        Value::List(list) => list.iter().map(|item| map_strings(item, change)).collect(),
        Value::Map(map) => {
            let entries =
                map.iter().map(|(key, child)| (text(&change(key)).into(), map_strings(child, change)));
            Value::Map(entries.collect())
        }
        _ => value.clone(),
    }
}

/// A string without its quotes; any other value as JSON.
pub(crate) fn text(value: &Value) -> String {
    value.as_str().map_or_else(|| line(value), str::to_owned)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_strings_and_the_order_of_keys_survive() {
        let text =
            r#"{"z": [1, 1.0, -0, 1e+300, 12345678901234567890123], "a": {"<\"é\n": [[], {}, null, true]}}"#;
        assert_eq!(line(&parse(text).unwrap()), text);
    }

    #[test]
    fn invalid_json_is_an_error_with_its_position() {
        for text in ["", "{", "[1,]", "[1 2]", r#"{"a" 1}"#, "1 1", "404 page not found"] {
            assert!(parse(text).unwrap_err().to_string().contains("line 1"), "{text}");
        }
    }

    #[test]
    fn only_long_containers_are_broken_into_lines() {
        let expand = |text: &str| text.replace('W', &"x".repeat(50));
        let value = parse(&expand(r#"{"short":{"a":[1]},"long":["W","W","W"]}"#)).unwrap();

        let lines = "{\n  \"short\": {\"a\": [1]},\n  \"long\": [\n    \"W\", \"W\",\n    \"W\"\n  ]\n}\n";
        assert_eq!(file(&value), expand(lines));
    }

    #[test]
    fn pointers_reach_into_lists_and_escaped_keys() {
        let value = parse(r#"{"a/b": [{"~": 7}]}"#).unwrap();
        assert_eq!(at(&value, "/a~1b/0/~0"), Value::Int(7));
        assert_eq!(at(&value, "/a~1b/1/~0"), Value::Null);
    }
}

//! Paths to fields of a schema: `.spec.name` or `.spec['a.b']`.

use crate::structural::{Structural, push_member};

/// Why a path does not lead to a field of the schema.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct FieldPathError(String);

impl From<&str> for FieldPathError {
    fn from(text: &str) -> FieldPathError {
        FieldPathError(text.to_owned())
    }
}

/// Checks a path, and returns it in the form of errors.
///
/// # Errors
/// If the path is malformed, or the schema has no such field.
pub fn normalize_field_path(text: &str, schema: &Structural) -> Result<String, FieldPathError> {
    find_field(text, schema).map(|(path, _)| path)
}

/// Field at a path: the path in the form of errors, and the schema of the field.
///
/// Upstream: schema/cel.ValidFieldPath
///
/// # Errors
/// If the path is malformed, or the schema has no such field.
pub fn find_field<'a>(
    text: &str,
    schema: &'a Structural,
) -> Result<(String, &'a Structural), FieldPathError> {
    const END: &str = "unexpected end of JSON path";
    let mut path = String::new();
    let mut rest = text;
    let mut schema = schema;

    while let Some(token) = next_token(&mut rest) {
        let name = match token {
            "[" => {
                let quoted = next_token(&mut rest).ok_or(END)?;
                let inner = quoted.strip_prefix('\'').and_then(|inner| inner.strip_suffix('\''));
                let inner = inner.ok_or_else(|| {
                    FieldPathError(format!("expected single quoted string but got {quoted}"))
                })?;
                unescape_single_quote(inner)?
            }
            "." => next_token(&mut rest).ok_or(END)?.to_owned(),
            other => return Err(FieldPathError(format!("expected [ or . but got: {other}"))),
        };

        let is_property = !schema.properties.is_empty();
        let child = if is_property { schema.property(&name) } else { schema.values() };
        schema = child.ok_or("does not refer to a valid field")?;

        if is_property {
            push_member(&mut path, &name);
        } else {
            path.push_str(&format!("[{name}]"));
        }

        if token == "[" {
            match next_token(&mut rest).ok_or(END)? {
                "]" => {}
                other => return Err(FieldPathError(format!("expected ] but got {other}"))),
            }
        }
    }
    Ok((path, schema))
}

/// A dot, a bracket, a quoted text, or the text up to one of them.
fn next_token<'a>(rest: &mut &'a str) -> Option<&'a str> {
    let text = *rest;
    let end = match text.chars().next()? {
        '.' | '[' | ']' => 1,
        '\'' => {
            let is_end = |(index, _): &(usize, &str)| *index > 0 && !text[..*index].ends_with('\\');
            text.match_indices('\'').find(is_end).map_or(text.len(), |(index, _)| index + 1)
        }
        _ => text.find(['.', '[', ']']).unwrap_or(text.len()),
    };

    let (token, after) = text.split_at(end);
    *rest = after;
    Some(token)
}

/// Upstream: schema/cel.unescapeSingleQuote
fn unescape_single_quote(text: &str) -> Result<String, FieldPathError> {
    let mut result = String::with_capacity(text.len());
    let mut characters = text.chars();
    while let Some(character) = characters.next() {
        if character != '\\' {
            result.push(character);
            continue;
        }

        result.push(match characters.next() {
            Some('a') => '\u{7}',
            Some('b') => '\u{8}',
            Some('f') => '\u{c}',
            Some('n') => '\n',
            Some('r') => '\r',
            Some('t') => '\t',
            Some('v') => '\u{b}',
            Some(same @ ('\'' | '\\')) => same,
            Some(other) => {
                return Err(FieldPathError(format!("invalid string literal: invalid escape char \\{other}")));
            }
            None => '\\',
        });
    }
    Ok(result)
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_meta::value::parse;

    #[test]
    fn finds_properties_and_keys() {
        let schema = br#"{"type":"object","properties":{"a":{"type":"object","additionalProperties":{"type":"string"}},
            "b.c":{"type":"integer"}}}"#;
        let schema = Structural::compile(&parse(schema).unwrap()).unwrap();
        for (text, path) in [
            (".a['x.y']", Ok("a[x.y]")),
            (".a.x", Ok("a[x]")),
            ("['b.c']", Ok("b.c")),
            (r".a['it\'s']", Ok("a[it's]")),
            (".b", Err("does not refer to a valid field")),
            (".a.x.y", Err("does not refer to a valid field")),
            ("a.b", Err("expected [ or . but got: a")),
            (".", Err("unexpected end of JSON path")),
            (".a[0]", Err("expected single quoted string but got 0")),
            (".a['x'", Err("unexpected end of JSON path")),
            (r".a['\d']", Err(r"invalid string literal: invalid escape char \d")),
        ] {
            let normalized = normalize_field_path(text, &schema).map_err(|error| error.to_string());
            assert_eq!(normalized, path.map(str::to_owned).map_err(str::to_owned), "{text}");
        }
    }
}

//! Parser of `Content-Type` that accepts what Go's `mime.ParseMediaType` accepts.

use http::HeaderMap;
use std::collections::HashMap;
use std::collections::hash_map::Entry;

/// Media type of a body, in lower case; "" without the header, `None` for an invalid one.
pub(crate) fn content_type(headers: &HeaderMap) -> Option<String> {
    let Some(value) = headers.get(http::header::CONTENT_TYPE) else { return Some(String::new()) };
    let text = value.to_str().ok()?;
    if text.is_empty() {
        return Some(String::new());
    }

    let (media_type, parameters) = text.split_at(text.find(';').unwrap_or(text.len()));
    let media_type = media_type.trim().to_lowercase();
    let (ty, rest) = token(&media_type);
    let has_valid_rest = match rest.strip_prefix('/') {
        Some(rest) => matches!(token(rest), (subtype, "") if !subtype.is_empty()),
        None => rest.is_empty(),
    };

    if ty.is_empty() || !has_valid_rest || !are_parameters_valid(parameters) {
        return None;
    }
    Some(media_type)
}

/// Whether `text` is a sequence of `;name=value`. Values may be quoted, a trailing semicolon is allowed, and
/// a repeated name must have the same value.
fn are_parameters_valid(mut text: &str) -> bool {
    let mut seen: HashMap<String, String> = HashMap::new();
    loop {
        text = text.trim_start();
        // Trims only the start: trimming the end for each parameter would take quadratic time.
        if text.strip_prefix(';').unwrap_or(text).trim_start().is_empty() {
            return true;
        }

        let Some((name, value, rest)) = parameter(text) else { return false };
        match seen.entry(name) {
            Entry::Occupied(first) if *first.get() != value => return false,
            Entry::Occupied(_) => {}
            Entry::Vacant(free) => {
                free.insert(value);
            }
        }
        text = rest;
    }
}

fn parameter(text: &str) -> Option<(String, String, &str)> {
    let (name, rest) = token(text.strip_prefix(';')?.trim_start());
    let rest = rest.trim_start().strip_prefix('=')?.trim_start();
    if name.is_empty() {
        return None;
    }

    let (value, rest) = match rest.strip_prefix('"') {
        Some(quoted) => unquoted(quoted)?,
        None => match token(rest) {
            ("", _) => return None,
            (value, rest) => (value.to_owned(), rest),
        },
    };
    Some((name.to_lowercase(), value, rest))
}

/// Splits `text` at the closing quote, and unescapes the part before it.
fn unquoted(text: &str) -> Option<(String, &str)> {
    let mut value = String::new();
    let mut escaped = false;
    for (at, c) in text.char_indices() {
        match c {
            _ if escaped => {
                value.push(c);
                escaped = false;
            }
            '\\' => escaped = true,
            '"' => return Some((value, &text[at + 1..])),
            c => value.push(c),
        }
    }
    None
}

/// Splits `text` after its leading token.
fn token(text: &str) -> (&str, &str) {
    let is_token = |c: char| c.is_ascii_graphic() && !"()<>@,;:\\\"/[]?=".contains(c);
    text.split_at(text.find(|c| !is_token(c)).unwrap_or(text.len()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn content_type_is_parsed_like_go() {
        for (text, want) in [
            ("", Some("")),
            ("application/json", Some("application/json")),
            ("Application/JSON ; charset=UTF-8;", Some("application/json")),
            ("application/json;charset=\"a;\\\"b\"; x=1", Some("application/json")),
            ("application/json;x=1;X=1", Some("application/json")),
            ("json", Some("json")),
            ("application/json;x=1;x=2", None),
            ("application/json;charset", None),
            ("application/json;charset=", None),
            ("application/json;charset=\"a", None),
            ("application/json, application/yaml", None),
            ("application/", None),
            (";charset=utf-8", None),
        ] {
            let mut headers = HeaderMap::new();
            headers.insert(http::header::CONTENT_TYPE, text.parse().unwrap());
            assert_eq!(content_type(&headers).as_deref(), want, "{text}");
        }
        assert_eq!(content_type(&HeaderMap::new()).as_deref(), Some(""));
    }

    /// With a quadratic parser, this takes minutes.
    #[test]
    fn parameters_are_parsed_in_linear_time() {
        let parameters: String = (0..120_000).map(|number| format!(";{number:x}=1")).collect();
        let text = format!("application/json{parameters}{}", " ".repeat(100_000));
        assert_eq!(parsed(&text).as_deref(), Some("application/json"));
        assert_eq!(parsed(&format!("{text};0=2")), None);
    }

    fn parsed(text: &str) -> Option<String> {
        let mut headers = HeaderMap::new();
        headers.insert(http::header::CONTENT_TYPE, text.parse().unwrap());
        content_type(&headers)
    }
}

//! Functions of texts. Positions count characters.
//!
//! Upstream: ext.Strings

use super::check_length;
use crate::declarations::Declaration;
use crate::eval::{Context, EvalError, Evaluated};
use crate::value::Val;

pub(super) fn declarations() -> Vec<Declaration> {
    vec![
        ("string_char_at_int", "string.charAt(int): string", |_, values| match values {
            [Val::String(text), Val::Int(at)] => match position(text, *at) {
                Some(start) => Ok(Val::string(text[start..].chars().take(1).collect::<String>())),
                None => Err(out_of_range(*at)),
            },
            _ => Err(EvalError::NoOverload),
        }),
        ("string_index_of_string", "string.indexOf(string): int", |_, values| index_of(values)),
        ("string_index_of_string_int", "string.indexOf(string, int): int", |_, values| index_of(values)),
        ("string_last_index_of_string", "string.lastIndexOf(string): int", |_, values| last_index_of(values)),
        ("string_last_index_of_string_int", "string.lastIndexOf(string, int): int", |_, values| {
            last_index_of(values)
        }),
        ("string_lower_ascii", "string.lowerAscii(): string", |_, values| {
            convert(values, |text| text.to_ascii_lowercase())
        }),
        ("string_upper_ascii", "string.upperAscii(): string", |_, values| {
            convert(values, |text| text.to_ascii_uppercase())
        }),
        ("string_trim", "string.trim(): string", |_, values| convert(values, |text| text.trim().to_owned())),
        ("string_replace_string_string", "string.replace(string, string): string", replace),
        ("string_replace_string_string_int", "string.replace(string, string, int): string", replace),
        ("string_split_string", "string.split(string): list(string)", |_, values| split(values)),
        ("string_split_string_int", "string.split(string, int): list(string)", |_, values| split(values)),
        ("string_substring_int", "string.substring(int): string", |_, values| substring(values)),
        ("string_substring_int_int", "string.substring(int, int): string", |_, values| substring(values)),
        ("strings_quote", "strings.quote(string): string", |_, values| convert(values, quote)),
        ("list_join", "list(string).join(): string", |_, values| join(values)),
        ("list_join_string", "list(string).join(string): string", |_, values| join(values)),
    ]
}

/// Functions that are newer than the version in Kubernetes.
#[cfg(test)]
pub(super) fn later() -> Vec<Declaration> {
    vec![("string_reverse", "string.reverse(): string", |_, values| {
        convert(values, |text| text.chars().rev().collect())
    })]
}

fn out_of_range(at: i64) -> EvalError {
    EvalError::new(format!("index out of range: {at}"))
}

/// Byte index of the character at `at`, which may be the end.
fn position(text: &str, at: i64) -> Option<usize> {
    let at = usize::try_from(at).ok()?;
    if text.is_ascii() {
        return (at <= text.len()).then_some(at);
    }
    text.char_indices().map(|(index, _)| index).chain([text.len()]).nth(at)
}

fn convert<'a>(values: &[Val<'a>], with: fn(&str) -> String) -> Evaluated<'a> {
    match values {
        [Val::String(text)] => Ok(Val::string(with(text))),
        _ => Err(EvalError::NoOverload),
    }
}

fn index_of<'a>(values: &[Val<'a>]) -> Evaluated<'a> {
    let (text, part, from) = match values {
        [Val::String(text), Val::String(part)] => (text, part, 0),
        [Val::String(text), Val::String(part), Val::Int(from)] => (text, part, *from),
        _ => return Err(EvalError::NoOverload),
    };
    if part.is_empty() {
        return Ok(Val::Int(from));
    }
    if from < 0 {
        return Err(out_of_range(from));
    }
    let Some(start) = position(text, from) else { return Ok(Val::Int(-1)) };
    let found = text[start..].find(part.as_str());
    Ok(Val::Int(found.map_or(-1, |at| from + text[start..start + at].chars().count() as i64)))
}

fn last_index_of<'a>(values: &[Val<'a>]) -> Evaluated<'a> {
    let (text, part, from) = match values {
        [Val::String(text), Val::String(part)] => (text, part, None),
        [Val::String(text), Val::String(part), Val::Int(from)] => (text, part, Some(*from)),
        _ => return Err(EvalError::NoOverload),
    };
    let length = text.chars().count() as i64;
    let from = from.unwrap_or(if part.is_empty() { length } else { (length - 1).max(0) });
    if part.is_empty() {
        return Ok(Val::Int(from));
    }
    if from < 0 {
        return Err(out_of_range(from));
    }
    if from >= length {
        return Ok(Val::Int(-1));
    }
    // The last match may begin at `from`, so the text up to its end is searched.
    let end = position(text, from).map_or(text.len(), |start| {
        let mut end = (start + part.len()).min(text.len());
        while !text.is_char_boundary(end) {
            end -= 1;
        }
        end
    });
    let found = text[..end].rfind(part.as_str());
    Ok(Val::Int(found.map_or(-1, |at| text[..at].chars().count() as i64)))
}

fn replace<'a>(context: &Context<'_>, values: &[Val<'a>]) -> Evaluated<'a> {
    let (text, old, new, most) = match values {
        [Val::String(text), Val::String(old), Val::String(new)] => (text, old, new, -1),
        [Val::String(text), Val::String(old), Val::String(new), Val::Int(most)] => (text, old, new, *most),
        _ => return Err(EvalError::NoOverload),
    };
    let most = usize::try_from(most).unwrap_or(usize::MAX);
    let count = text.matches(old.as_str()).count().min(most);
    let length = text.len().saturating_add(count.saturating_mul(new.len()));
    check_length(length)?;
    context.write(length)?;
    Ok(Val::string(text.replacen(old.as_str(), new, most)))
}

fn split<'a>(values: &[Val<'a>]) -> Evaluated<'a> {
    let (text, separator, most) = match values {
        [Val::String(text), Val::String(separator)] => (text, separator, -1),
        [Val::String(text), Val::String(separator), Val::Int(most)] => (text, separator, *most),
        _ => return Err(EvalError::NoOverload),
    };
    let most = usize::try_from(most).unwrap_or(usize::MAX);
    let parts: Vec<&str> = if most == 0 {
        Vec::new()
    } else if separator.is_empty() {
        // Into characters; the last part has the rest.
        let mut parts = Vec::new();
        let mut rest = text.as_str();
        while let Some(c) = rest.chars().next() {
            let length = if parts.len() + 1 == most { rest.len() } else { c.len_utf8() };
            parts.push(&rest[..length]);
            rest = &rest[length..];
        }
        parts
    } else {
        text.splitn(most, separator.as_str()).collect()
    };
    Ok(Val::list(parts.into_iter().map(Val::string).collect()))
}

fn substring<'a>(values: &[Val<'a>]) -> Evaluated<'a> {
    let (text, start, end) = match values {
        [Val::String(text), Val::Int(start)] => (text, *start, None),
        [Val::String(text), Val::Int(start), Val::Int(end)] => (text, *start, Some(*end)),
        _ => return Err(EvalError::NoOverload),
    };
    if let Some(end) = end.filter(|end| start > *end) {
        return Err(EvalError::new(format!("invalid substring range. start: {start}, end: {end}")));
    }
    let from = position(text, start).ok_or_else(|| out_of_range(start))?;
    let to = end.map_or(Some(text.len()), |end| position(text, end));
    let to = to.ok_or_else(|| out_of_range(end.unwrap_or_default()))?;
    Ok(Val::string(&text[from..to]))
}

fn join<'a>(values: &[Val<'a>]) -> Evaluated<'a> {
    let (list, separator) = match values {
        [Val::List(list)] => (list, ""),
        [Val::List(list), Val::String(separator)] => (list, separator.as_str()),
        _ => return Err(EvalError::NoOverload),
    };
    let mut joined = String::new();
    for (at, item) in list.iter().enumerate() {
        if at > 0 {
            joined += separator;
        }
        match item? {
            Val::String(text) => joined += &text,
            other => return Err(EvalError::new(format!("join: invalid input: {other}"))),
        }
        check_length(joined.len())?;
    }
    Ok(Val::string(joined))
}

fn quote(text: &str) -> String {
    let mut quoted = String::with_capacity(text.len() + 2);
    quoted.push('"');
    for c in text.chars() {
        match c {
            '\u{7}' => quoted += "\\a",
            '\u{8}' => quoted += "\\b",
            '\u{c}' => quoted += "\\f",
            '\n' => quoted += "\\n",
            '\r' => quoted += "\\r",
            '\t' => quoted += "\\t",
            '\u{b}' => quoted += "\\v",
            '\\' => quoted += "\\\\",
            '"' => quoted += "\\\"",
            _ => quoted.push(c),
        }
    }
    quoted.push('"');
    quoted
}

//! Functions of strings. Indexes count characters, not bytes.
//!
//! Upstream: ext.Strings

use super::check_length;
use crate::declarations::Declaration;
use crate::eval::{Context, EvalError, Evaluated};
use crate::value::Val;

pub(super) fn declarations() -> Vec<Declaration> {
    vec![
        ("string_char_at_int", "string.charAt(int): string", |_, values| match values {
            [Val::String(text), Val::Int(index)] => match byte_offset(text, *index) {
                Some(start) => Ok(Val::string(text[start..].chars().take(1).collect::<String>())),
                None => Err(out_of_range(*index)),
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
        ("string_split_string", "string.split(string): list(string)", split),
        ("string_split_string_int", "string.split(string, int): list(string)", split),
        ("string_substring_int", "string.substring(int): string", |_, values| substring(values)),
        ("string_substring_int_int", "string.substring(int, int): string", |_, values| substring(values)),
        ("strings_quote", "strings.quote(string): string", |_, values| convert(values, quote)),
        ("list_join", "list(string).join(): string", join),
        ("list_join_string", "list(string).join(string): string", join),
    ]
}

/// Functions that are newer than the version in Kubernetes.
#[cfg(test)]
pub(super) fn later() -> Vec<Declaration> {
    vec![("string_reverse", "string.reverse(): string", |_, values| {
        convert(values, |text| text.chars().rev().collect())
    })]
}

fn out_of_range(index: i64) -> EvalError {
    EvalError::new(format!("index out of range: {index}"))
}

/// Byte offset of the character at `index`, which may be the end.
fn byte_offset(text: &str, index: i64) -> Option<usize> {
    let index = usize::try_from(index).ok()?;
    if text.is_ascii() {
        return (index <= text.len()).then_some(index);
    }
    text.char_indices().map(|(offset, _)| offset).chain([text.len()]).nth(index)
}

fn convert<'a>(values: &[Val<'a>], transform: fn(&str) -> String) -> Evaluated<'a> {
    match values {
        [Val::String(text)] => Ok(Val::string(transform(text))),
        _ => Err(EvalError::NoOverload),
    }
}

fn index_of<'a>(values: &[Val<'a>]) -> Evaluated<'a> {
    let (text, substr, from) = match values {
        [Val::String(text), Val::String(substr)] => (text, substr, 0),
        [Val::String(text), Val::String(substr), Val::Int(from)] => (text, substr, *from),
        _ => return Err(EvalError::NoOverload),
    };

    if substr.is_empty() {
        return Ok(Val::Int(from));
    }
    if from < 0 {
        return Err(out_of_range(from));
    }

    let Some(start) = byte_offset(text, from) else { return Ok(Val::Int(-1)) };
    let Some(offset) = text[start..].find(substr.as_str()) else { return Ok(Val::Int(-1)) };
    Ok(Val::Int(from + text[start..start + offset].chars().count() as i64))
}

fn last_index_of<'a>(values: &[Val<'a>]) -> Evaluated<'a> {
    let (text, substr, from) = match values {
        [Val::String(text), Val::String(substr)] => (text, substr, None),
        [Val::String(text), Val::String(substr), Val::Int(from)] => (text, substr, Some(*from)),
        _ => return Err(EvalError::NoOverload),
    };
    let length = text.chars().count() as i64;
    let from = from.unwrap_or(if substr.is_empty() { length } else { (length - 1).max(0) });

    if substr.is_empty() {
        return Ok(Val::Int(from));
    }
    if from < 0 {
        return Err(out_of_range(from));
    }
    if from >= length {
        return Ok(Val::Int(-1));
    }

    // The last match may begin at `from`, so the text up to its end is searched.
    let end =
        byte_offset(text, from).map_or(text.len(), |start| text.floor_char_boundary(start + substr.len()));
    let Some(offset) = text[..end].rfind(substr.as_str()) else { return Ok(Val::Int(-1)) };
    Ok(Val::Int(text[..offset].chars().count() as i64))
}

fn replace<'a>(context: &Context<'_>, values: &[Val<'a>]) -> Evaluated<'a> {
    let (text, old, new, limit) = match values {
        [Val::String(text), Val::String(old), Val::String(new)] => (text, old, new, -1),
        [Val::String(text), Val::String(old), Val::String(new), Val::Int(limit)] => (text, old, new, *limit),
        _ => return Err(EvalError::NoOverload),
    };
    // A negative limit means no limit.
    let limit = usize::try_from(limit).unwrap_or(usize::MAX);

    // The length is checked before the result is allocated.
    let count = text.matches(old.as_str()).count().min(limit);
    let length = text.len().saturating_add(count.saturating_mul(new.len()));
    check_length(length)?;
    context.write(length)?;

    Ok(Val::string(text.replacen(old.as_str(), new, limit)))
}

fn split<'a>(context: &Context<'_>, values: &[Val<'a>]) -> Evaluated<'a> {
    let (text, separator, limit) = match values {
        [Val::String(text), Val::String(separator)] => (text, separator, -1),
        [Val::String(text), Val::String(separator), Val::Int(limit)] => (text, separator, *limit),
        _ => return Err(EvalError::NoOverload),
    };
    // A negative limit means no limit.
    let limit = usize::try_from(limit).unwrap_or(usize::MAX);

    let count = text.splitn(limit, separator.as_str()).count();
    context.allocate(text.len() + count * size_of::<(&str, Val<'_>)>())?;

    let parts: Vec<&str> = if limit == 0 {
        Vec::new()
    } else if separator.is_empty() {
        // Into characters; the last part has the rest.
        let mut parts = Vec::new();
        let mut rest = text.as_str();
        while let Some(c) = rest.chars().next() {
            let length = if parts.len() + 1 == limit { rest.len() } else { c.len_utf8() };
            parts.push(&rest[..length]);
            rest = &rest[length..];
        }
        parts
    } else {
        text.splitn(limit, separator.as_str()).collect()
    };
    Ok(Val::list(parts.into_iter().map(Val::string).collect()))
}

fn substring<'a>(values: &[Val<'a>]) -> Evaluated<'a> {
    let (text, start, end) = match values {
        [Val::String(text), Val::Int(start)] => (text, *start, None),
        [Val::String(text), Val::Int(start), Val::Int(end)] => (text, *start, Some(*end)),
        _ => return Err(EvalError::NoOverload),
    };
    if let Some(end) = end
        && start > end
    {
        return Err(EvalError::new(format!("invalid substring range. start: {start}, end: {end}")));
    }

    let from = byte_offset(text, start).ok_or_else(|| out_of_range(start))?;
    let to = match end {
        Some(end) => byte_offset(text, end).ok_or_else(|| out_of_range(end))?,
        None => text.len(),
    };
    Ok(Val::string(&text[from..to]))
}

fn join<'a>(context: &Context<'_>, values: &[Val<'a>]) -> Evaluated<'a> {
    let (list, separator) = match values {
        [Val::List(list)] => (list, ""),
        [Val::List(list), Val::String(separator)] => (list, separator.as_str()),
        _ => return Err(EvalError::NoOverload),
    };

    let mut joined = String::new();
    for (index, item) in list.iter().enumerate() {
        let length_before = joined.len();
        if index > 0 {
            joined += separator;
        }
        match item? {
            Val::String(text) => joined += &text,
            other => return Err(EvalError::new(format!("join: invalid input: {other}"))),
        }
        check_length(joined.len())?;
        context.allocate(size_of::<Val<'_>>() + joined.len() - length_before)?;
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

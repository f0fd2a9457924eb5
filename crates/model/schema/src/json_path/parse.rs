//! Parser of paths, with the errors of client-go's.

use super::{End, Filter, JsonPath, Node, Slice};
use pintle_meta::{Str, Value};

/// Characters that end a field name.
const TERMINATORS: [char; 12] = [' ', '\t', '\r', '\n', '.', ',', '[', ']', '$', '@', '{', '}'];

impl JsonPath {
    /// Parses `{path}`.
    ///
    /// Upstream: jsonpath.Parser
    ///
    /// # Errors
    /// client-go's text.
    pub fn parse(path: &str) -> Result<JsonPath, String> {
        parse_action(path).map(JsonPath)
    }
}

/// Actions in braces of a template.
fn parse_template(text: &str) -> Result<Vec<Vec<Node>>, String> {
    let mut rest = text;
    let mut actions = Vec::new();
    while let Some((_, action)) = rest.split_once('{') {
        let mut nodes = Vec::new();
        rest = parse_inside_action(action, &mut nodes)?;
        actions.push(nodes);
    }
    Ok(actions)
}

/// First action of `{text}`.
fn parse_action(text: &str) -> Result<Vec<Node>, String> {
    let actions = parse_template(&format!("{{{text}}}"))?;
    Ok(actions.into_iter().next().unwrap_or_default())
}

/// Parses an action up to its closing brace and returns the rest.
fn parse_inside_action<'t>(action: &'t str, nodes: &mut Vec<Node>) -> Result<&'t str, String> {
    let mut rest = action;
    loop {
        if let Some(after) = rest.strip_prefix('}') {
            return Ok(after);
        }
        if let Some(after) = rest.strip_prefix("..") {
            if nodes.last() == Some(&Node::Recursive) {
                return Err("invalid multiple recursive descent".to_owned());
            }
            nodes.push(Node::Recursive);
            rest = if after.starts_with(is_alphanumeric) { parse_field(after, nodes) } else { after };
            continue;
        }

        let mut chars = rest.chars();
        let first = chars.next().filter(|first| !matches!(first, '\r' | '\n'));
        let (Some(first), after) = (first, chars.as_str()) else {
            return Err("unclosed action".to_owned());
        };

        rest = match first {
            // The current object.
            ' ' | '@' | '$' => after,
            '[' if after.starts_with("?(") => parse_filter(&after[2..], nodes)?,
            '[' => parse_array(after, nodes)?,
            '"' | '\'' => parse_quote(after, first, nodes)?,
            '.' => parse_field(after, nodes),
            '+' | '-' => parse_number(rest, after, nodes)?,
            first if first.is_ascii_digit() => parse_number(rest, rest, nodes)?,
            first if is_alphanumeric(first) => parse_identifier(rest, nodes),
            other => {
                let code = u32::from(other);
                return Err(format!("unrecognized character in action: U+{code:04X} '{other}'"));
            }
        };
    }
}

fn is_alphanumeric(character: char) -> bool {
    character == '_' || character.is_alphanumeric()
}

/// Field name, in which a backslash escapes the next character.
fn parse_field<'t>(text: &'t str, nodes: &mut Vec<Node>) -> &'t str {
    let mut escaped = false;
    let end = text.find(|character| {
        let is_end = !escaped && TERMINATORS.contains(&character);
        escaped = !escaped && character == '\\';
        is_end
    });

    let (name, rest) = text.split_at(end.unwrap_or(text.len()));
    nodes.push(if name == "*" { Node::Wildcard } else { Node::Field(name.replace('\\', "").into()) });
    rest
}

fn parse_identifier<'t>(text: &'t str, nodes: &mut Vec<Node>) -> &'t str {
    let rest = text.trim_start_matches(|character| !TERMINATORS.contains(&character));
    nodes.push(match &text[..text.len() - rest.len()] {
        "true" => Node::Literal(true.into()),
        "false" => Node::Literal(false.into()),
        _ => Node::Identifier,
    });
    rest
}

/// Number literal; `digits` is `signed` without its sign.
fn parse_number<'t>(signed: &'t str, digits: &'t str, nodes: &mut Vec<Node>) -> Result<&'t str, String> {
    let rest = digits.trim_start_matches(|character: char| character == '.' || character.is_ascii_digit());
    let text = &signed[..signed.len() - rest.len()];
    let value = match (text.parse::<i64>(), text.parse::<f64>()) {
        (Ok(number), _) => Value::Int(number),
        (_, Ok(number)) => Value::Float(number),
        _ => return Err(format!("cannot parse number {text}")),
    };

    nodes.push(Node::Literal(value));
    Ok(rest)
}

fn parse_quote<'t>(text: &'t str, quote: char, nodes: &mut Vec<Node>) -> Result<&'t str, String> {
    let mut previous = quote;
    for (index, character) in text.char_indices() {
        match character {
            '\n' => break,
            character if character == quote && previous != '\\' => {
                nodes.push(Node::Text(Value::from(unescape(&text[..index]))));
                return Ok(&text[index + 1..]);
            }
            character => previous = character,
        }
    }
    Err("unterminated quoted string".to_owned())
}

/// Text without its escapes. Invalid ones stay as they are.
fn unescape(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    let mut chars = text.chars();
    while let Some(character) = chars.next() {
        let ('\\', Some(escaped @ ('\\' | '\'' | '"' | 'n' | 'r' | 't'))) = (character, chars.clone().next())
        else {
            out.push(character);
            continue;
        };

        chars.next();
        out.push(match escaped {
            'n' => '\n',
            'r' => '\r',
            't' => '\t',
            other => other,
        });
    }
    out
}

/// Index, slice, quoted key, or a list of them.
fn parse_array<'t>(text: &'t str, nodes: &mut Vec<Node>) -> Result<&'t str, String> {
    let line = text.split('\n').next().unwrap_or_default();
    let (inner, _) = line.split_once(']').ok_or("unterminated array")?;
    let rest = &text[inner.len() + 1..];

    if inner.contains(',') {
        let paths = inner.split(',').map(|part| parse_action(&format!("[{}]", part.trim_matches(' '))));
        nodes.push(Node::Union(paths.collect::<Result<_, _>>()?));
    } else if let Some(key) = inner.strip_prefix('\'').and_then(|inner| inner.strip_suffix('\'')) {
        nodes.extend(parse_action(&format!(".{key}"))?);
    } else {
        nodes.push(Node::Slice(parse_slice(if inner == "*" { ":" } else { inner })?));
    }
    Ok(rest)
}

fn parse_slice(text: &str) -> Result<Slice, String> {
    let bounds: Vec<&str> = text.split(':').collect();
    let is_bound =
        |bound: &&str| bound.strip_prefix('-').unwrap_or(bound).bytes().all(|byte| byte.is_ascii_digit());
    if bounds.len() > 3 || !bounds.iter().all(is_bound) {
        return Err(format!("invalid array index {text}"));
    }

    let bound = |index: usize| match bounds.get(index) {
        None | Some(&"") => Ok(None),
        Some(text) => {
            text.parse::<i64>().map(Some).map_err(|_| format!("array index {text} is not a number"))
        }
    };
    let start = bound(0)?;
    let end = bound(1)?;
    let step = bound(2)?;

    Ok(Slice {
        start: start.unwrap_or_default(),
        end: match end {
            Some(end) => End::At(end),
            None if bounds.len() == 1 => End::One,
            None => End::Last,
        },
        step: step.unwrap_or(1),
    })
}

/// Filter expression `[?(@.a == "b")]`, after its opening parenthesis.
fn parse_filter<'t>(text: &'t str, nodes: &mut Vec<Node>) -> Result<&'t str, String> {
    let end = end_of_filter(text).ok_or("unterminated filter")?;
    let inner = &text[..end];
    let rest = &text[end + 1..];
    let rest = rest.strip_prefix(']').ok_or("unclosed array expect ]")?;

    let filter = match split_comparison(inner) {
        Some((left, operator, right)) => {
            Filter { left: parse_action(left)?, compared: Some((Str::from(operator), parse_action(right)?)) }
        }
        None => Filter { left: parse_action(inner)?, compared: None },
    };
    nodes.push(Node::Filter(filter));
    Ok(rest)
}

/// Left side, operator and right side of a filter; `None` if one of them is missing.
fn split_comparison(text: &str) -> Option<(&str, &str, &str)> {
    let is_operator = |character: char| matches!(character, '!' | '<' | '>' | '=');
    let (left, rest) = text.split_at(text.find(is_operator)?);
    let right = rest.trim_start_matches(is_operator);
    if left.is_empty() || right.is_empty() {
        return None;
    }

    let operator = &rest[..rest.len() - right.len()];
    Some((left, operator, right))
}

/// Position of the closing parenthesis outside quotes. A filter has one quoted text.
fn end_of_filter(text: &str) -> Option<usize> {
    let mut quote = None;
    let mut is_quote_closed = false;
    let mut previous = '(';
    for (index, character) in text.char_indices() {
        match character {
            '\n' => return None,
            '"' | '\'' if quote.is_none() => quote = Some(character),
            character if Some(character) == quote && previous != '\\' => is_quote_closed = true,
            ')' if quote.is_some() == is_quote_closed => return Some(index),
            _ => {}
        }
        previous = character;
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn accepts_paths_that_client_go_parses() {
        for path in [
            "spec.validations[0].expression",
            ".a\\.b['c.d'][*][-1][1:2:3][0,'a']",
            "..name",
            r#"$.items[?(@.a == "b)")].c"#,
            "items[?(@.a)]",
            "1.5 'text' true",
            "",
        ] {
            assert!(JsonPath::parse(path).is_ok(), "{path}");
        }
    }

    #[test]
    fn reports_errors_of_client_go() {
        for (path, error) in [
            ("spec.validations[", "unterminated array"),
            ("a[x]", "invalid array index x"),
            ("a[-]", "array index - is not a number"),
            ("a[?(@.b]", "unterminated filter"),
            ("a[?(@.b)", "unclosed array expect ]"),
            ("'a", "unterminated quoted string"),
            ("a....b", "invalid multiple recursive descent"),
            ("!", "unrecognized character in action: U+0021 '!'"),
            ("/a", "unrecognized character in action: U+002F '/'"),
            ("1.2.3", "cannot parse number 1.2.3"),
            ("a\nb", "unclosed action"),
        ] {
            assert_eq!(JsonPath::parse(path).err().as_deref(), Some(error), "{path}");
        }
    }
}

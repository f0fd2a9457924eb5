//! Parser of paths, with the errors of client-go's.

use super::{End, Filter, JsonPath, Node, Slice};
use pintle_meta::{Str, Value};

/// Characters that end a field name.
const ENDS: [char; 12] = [' ', '\t', '\r', '\n', '.', ',', '[', ']', '$', '@', '{', '}'];

impl JsonPath {
    /// Parses `{path}`.
    ///
    /// Upstream: jsonpath.Parser
    ///
    /// # Errors
    /// client-go's text.
    pub fn parse(path: &str) -> Result<JsonPath, String> {
        action(path).map(JsonPath)
    }
}

/// Actions in braces of a template.
fn template(text: &str) -> Result<Vec<Vec<Node>>, String> {
    let mut rest = text;
    let mut actions = Vec::new();
    while let Some((_, action)) = rest.split_once('{') {
        let mut nodes = Vec::new();
        rest = steps(action, &mut nodes)?;
        actions.push(nodes);
    }
    Ok(actions)
}

/// First action of `{text}`.
fn action(text: &str) -> Result<Vec<Node>, String> {
    Ok(template(&format!("{{{text}}}"))?.into_iter().next().unwrap_or_default())
}

/// Parses an action up to its closing brace and returns the rest.
fn steps<'t>(action: &'t str, nodes: &mut Vec<Node>) -> Result<&'t str, String> {
    let mut rest = action;
    loop {
        if let Some(behind) = rest.strip_prefix('}') {
            return Ok(behind);
        }
        if let Some(behind) = rest.strip_prefix("..") {
            if nodes.last() == Some(&Node::Descend) {
                return Err("invalid multiple recursive descent".to_owned());
            }
            nodes.push(Node::Descend);
            rest = if behind.starts_with(is_word) { field(behind, nodes) } else { behind };
            continue;
        }
        let mut letters = rest.chars();
        let first = letters.next().filter(|first| !matches!(first, '\r' | '\n'));
        let (Some(first), behind) = (first, letters.as_str()) else {
            return Err("unclosed action".to_owned());
        };
        rest = match first {
            // The current object.
            ' ' | '@' | '$' => behind,
            '[' if behind.starts_with("?(") => filter(&behind[2..], nodes)?,
            '[' => selection(behind, nodes)?,
            '"' | '\'' => quoted(behind, first, nodes)?,
            '.' => field(behind, nodes),
            '+' | '-' => number(rest, behind, nodes)?,
            first if first.is_ascii_digit() => number(rest, rest, nodes)?,
            first if is_word(first) => word(rest, nodes),
            other => {
                let code = u32::from(other);
                return Err(format!("unrecognized character in action: U+{code:04X} '{other}'"));
            }
        };
    }
}

fn is_word(letter: char) -> bool {
    letter == '_' || letter.is_alphanumeric()
}

/// Field name, in which a backslash escapes the next character.
fn field<'t>(text: &'t str, nodes: &mut Vec<Node>) -> &'t str {
    let mut escaped = false;
    let end = text.find(|letter| {
        let ends = !escaped && ENDS.contains(&letter);
        escaped = !escaped && letter == '\\';
        ends
    });
    let (name, rest) = text.split_at(end.unwrap_or(text.len()));
    nodes.push(if name == "*" { Node::Wildcard } else { Node::Field(name.replace('\\', "").into()) });
    rest
}

fn word<'t>(text: &'t str, nodes: &mut Vec<Node>) -> &'t str {
    let rest = text.trim_start_matches(|letter| !ENDS.contains(&letter));
    nodes.push(match &text[..text.len() - rest.len()] {
        "true" => Node::Literal(true.into()),
        "false" => Node::Literal(false.into()),
        _ => Node::Word,
    });
    rest
}

/// Number literal; `digits` is `whole` without its sign.
fn number<'t>(whole: &'t str, digits: &'t str, nodes: &mut Vec<Node>) -> Result<&'t str, String> {
    let rest = digits.trim_start_matches(|letter: char| letter == '.' || letter.is_ascii_digit());
    let text = &whole[..whole.len() - rest.len()];
    let value = match (text.parse::<i64>(), text.parse::<f64>()) {
        (Ok(number), _) => Value::Int(number),
        (_, Ok(number)) => Value::Float(number),
        _ => return Err(format!("cannot parse number {text}")),
    };
    nodes.push(Node::Literal(value));
    Ok(rest)
}

fn quoted<'t>(text: &'t str, quote: char, nodes: &mut Vec<Node>) -> Result<&'t str, String> {
    let mut before = quote;
    for (at, letter) in text.char_indices() {
        match letter {
            '\n' => break,
            letter if letter == quote && before != '\\' => {
                nodes.push(Node::Text(Value::from(unescaped(&text[..at]))));
                return Ok(&text[at + 1..]);
            }
            letter => before = letter,
        }
    }
    Err("unterminated quoted string".to_owned())
}

/// Text without its escapes. Invalid ones stay as they are.
fn unescaped(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    let mut letters = text.chars();
    while let Some(letter) = letters.next() {
        out.push(match (letter, letters.clone().next()) {
            ('\\', Some(escaped @ ('\\' | '\'' | '"' | 'n' | 'r' | 't'))) => {
                letters.next();
                match escaped {
                    'n' => '\n',
                    'r' => '\r',
                    't' => '\t',
                    same => same,
                }
            }
            _ => letter,
        });
    }
    out
}

/// Index, slice, quoted key, or a list of them.
fn selection<'t>(text: &'t str, nodes: &mut Vec<Node>) -> Result<&'t str, String> {
    let line = text.split('\n').next().unwrap_or_default();
    let (inner, _) = line.split_once(']').ok_or("unterminated array")?;
    let rest = &text[inner.len() + 1..];
    if inner.contains(',') {
        let paths = inner.split(',').map(|part| action(&format!("[{}]", part.trim_matches(' '))));
        nodes.push(Node::Union(paths.collect::<Result<_, _>>()?));
    } else if let Some(key) = inner.strip_prefix('\'').and_then(|inner| inner.strip_suffix('\'')) {
        nodes.extend(action(&format!(".{key}"))?);
    } else {
        nodes.push(Node::Slice(slice(if inner == "*" { ":" } else { inner })?));
    }
    Ok(rest)
}

fn slice(text: &str) -> Result<Slice, String> {
    let bounds: Vec<&str> = text.split(':').collect();
    let is_bound =
        |bound: &&str| bound.strip_prefix('-').unwrap_or(bound).bytes().all(|byte| byte.is_ascii_digit());
    if bounds.len() > 3 || !bounds.iter().all(is_bound) {
        return Err(format!("invalid array index {text}"));
    }
    let bound = |at: usize| match bounds.get(at) {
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
fn filter<'t>(text: &'t str, nodes: &mut Vec<Node>) -> Result<&'t str, String> {
    let end = end_of_filter(text).ok_or("unterminated filter")?;
    let inner = &text[..end];
    let rest = &text[end + 1..];
    let rest = rest.strip_prefix(']').ok_or("unclosed array expect ]")?;
    let is_operator = |letter: char| matches!(letter, '!' | '<' | '>' | '=');
    let start = inner.find(is_operator).filter(|start| *start > 0);
    let sides = start.and_then(|start| {
        let right = inner[start..].trim_start_matches(is_operator);
        let operator = &inner[start..inner.len() - right.len()];
        (!right.is_empty()).then_some((&inner[..start], operator, right))
    });
    nodes.push(Node::Filter(match sides {
        Some((left, operator, right)) => {
            Filter { left: action(left)?, compared: Some((Str::from(operator), action(right)?)) }
        }
        None => Filter { left: action(inner)?, compared: None },
    }));
    Ok(rest)
}

/// Position of the closing parenthesis outside quotes. A filter has one quoted text.
fn end_of_filter(text: &str) -> Option<usize> {
    let mut quote = None;
    let mut closed = false;
    let mut before = '(';
    for (at, letter) in text.char_indices() {
        match letter {
            '\n' => return None,
            '"' | '\'' if quote.is_none() => quote = Some(letter),
            letter if Some(letter) == quote && before != '\\' => closed = true,
            ')' if quote.is_some() == closed => return Some(at),
            _ => {}
        }
        before = letter;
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

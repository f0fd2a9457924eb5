//! Differences between a recorded response and an actual one. Only the order of keys does not count.

use crate::json;
use pintle_meta::Value;

/// Number of characters of a value that a difference shows.
const EXCERPT_MAX: usize = 1000;

/// One line for each difference, which starts with its JSON pointer.
pub(crate) fn differences(recorded: &Value, actual: &Value) -> Vec<String> {
    let mut found = Vec::new();
    compare("", Some(recorded), Some(actual), &mut found);
    found
}

fn compare(path: &str, recorded: Option<&Value>, actual: Option<&Value>, found: &mut Vec<String>) {
    match (recorded, actual) {
        (Some(Value::Map(recorded)), Some(Value::Map(actual))) => {
            let additional = actual.keys().filter(|key| !recorded.contains_key(key));
            for key in recorded.keys().chain(additional) {
                compare(&format!("{path}/{key}"), recorded.get(key), actual.get(key), found);
            }
        }
        (Some(Value::List(recorded)), Some(Value::List(actual))) => {
            for index in 0..recorded.len().max(actual.len()) {
                compare(&format!("{path}/{index}"), recorded.get(index), actual.get(index), found);
            }
        }
        _ if recorded == actual => {}
        _ => found.push(format!("{path}: recorded {}, got {}", excerpt(recorded), excerpt(actual))),
    }
}

fn excerpt(value: Option<&Value>) -> String {
    let text = value.map_or_else(|| "nothing".to_owned(), json::line);
    match text.char_indices().nth(EXCERPT_MAX) {
        Some((end, _)) => format!("{}...", &text[..end]),
        None => text,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn between(recorded: &str, actual: &str) -> Vec<String> {
        differences(&json::parse(recorded).unwrap(), &json::parse(actual).unwrap())
    }

    #[test]
    fn order_of_keys_is_no_difference() {
        let found = between(r#"{"a": 1, "b": {"c": 2, "d": 3}}"#, r#"{"b": {"d": 3, "c": 2}, "a": 1}"#);
        assert!(found.is_empty());
    }

    #[test]
    fn all_else_is_a_difference() {
        for (recorded, actual, difference) in [
            (r#"{"a": {"b": "x"}}"#, r#"{"a": {"b": "X"}}"#, r#"/a/b: recorded "x", got "X""#),
            (r#"{"a": null}"#, "{}", "/a: recorded null, got nothing"),
            ("{}", r#"{"a": []}"#, "/a: recorded nothing, got []"),
            ("[[]]", "[null]", "/0: recorded [], got null"),
            ("[[]]", "[{}]", "/0: recorded [], got {}"),
            ("[1]", "[1, 1]", "/1: recorded nothing, got 1"),
            ("[1, 1]", "[1]", "/1: recorded 1, got nothing"),
            ("[1]", r#"["1"]"#, r#"/0: recorded 1, got "1""#),
            ("[1]", "[true]", "/0: recorded 1, got true"),
            ("[1.0]", "[1]", "/0: recorded 1.0, got 1"),
        ] {
            assert_eq!(between(recorded, actual), [difference]);
        }
        assert_eq!(between("[1, 2]", "[2, 1]").len(), 2);
        assert_eq!(between("12345678901234567890123", "12345678901234567890124").len(), 1);
    }
}

//! Document as printed by Go's `%v`, for kube-apiserver's error texts.

use pintle_meta::Value;
use pintle_meta::value::float_text;

/// Go type of a value that was decoded from JSON.
pub(super) fn go_type(value: &Value) -> &'static str {
    match value {
        Value::Null => "%!s(<nil>)",
        other => other.go_type(),
    }
}

/// Document as printed by Go's `%s`, which adds the type of values that are not strings: `%!s(int64=7)`.
pub(super) fn go_string_text(value: &Value) -> String {
    match value.plain() {
        Value::String(text) => text.to_string(),
        Value::Null => go_type(value).to_owned(),
        Value::List(list) => {
            format!("[{}]", list.iter().map(go_string_text).collect::<Vec<_>>().join(" "))
        }
        Value::Map(map) => {
            let mut members: Vec<String> =
                map.iter().map(|(key, value)| format!("{key}:{}", go_string_text(value))).collect();
            members.sort_unstable();
            format!("map[{}]", members.join(" "))
        }
        scalar => format!("%!s({}={})", go_type(scalar), go_map_text(scalar)),
    }
}

/// `map[a:1 b:[x y]]`
pub fn go_map_text(value: &Value) -> String {
    match value {
        Value::Null => "<nil>".to_owned(),
        Value::Bool(flag) => flag.to_string(),
        Value::Int(number) => number.to_string(),
        Value::Float(number) => float_text(*number),
        Value::String(text) | Value::Number(text) => text.to_string(),
        Value::Lossy(lossy) => lossy.text().to_owned(),
        Value::List(list) => format!("[{}]", list.iter().map(go_map_text).collect::<Vec<_>>().join(" ")),
        Value::Map(map) => {
            let mut members: Vec<(&str, &Value)> =
                map.iter().map(|(key, value)| (key.as_str(), value)).collect();
            members.sort_by_key(|(key, _)| *key);

            let members: Vec<String> =
                members.into_iter().map(|(key, value)| format!("{key}:{}", go_map_text(value))).collect();
            format!("map[{}]", members.join(" "))
        }
    }
}

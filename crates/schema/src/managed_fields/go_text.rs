//! Text of structured-merge-diff's `value.Value`, as in kube-apiserver's errors.

use pintle_meta::Value;
use pintle_meta::field::go_quote;

use crate::patch::strategic::go_map_text;
use crate::yaml::format_float_shortest;

/// `%v`: `&{[x]}`
pub(super) fn unstructured_text(value: &Value) -> String {
    format!("&{{{}}}", go_map_text(value))
}

/// `%#v`: `&value.valueUnstructured{Value:1}`
pub(super) fn unstructured_syntax(value: &Value) -> String {
    format!("&value.valueUnstructured{{Value:{}}}", go_syntax(value))
}

fn go_syntax(value: &Value) -> String {
    match value {
        Value::Null => "interface {}(nil)".to_owned(),
        Value::Bool(flag) => flag.to_string(),
        Value::Int(number) => number.to_string(),
        Value::Float(number) => format_float_shortest(*number),
        Value::Number(text) => text.to_string(),
        Value::String(text) => go_quote(text),
        Value::Lossy(lossy) => go_quote(lossy.text()),
        Value::List(list) => {
            let items: Vec<String> = list.iter().map(go_syntax).collect();
            format!("{}{{{}}}", value.go_type(), items.join(", "))
        }
        Value::Map(map) => {
            let mut members: Vec<_> = map.iter().collect();
            members.sort_by_key(|(key, _)| *key);
            let members: Vec<String> = members
                .into_iter()
                .map(|(key, value)| format!("{}:{}", go_quote(key), go_syntax(value)))
                .collect();
            format!("{}{{{}}}", value.go_type(), members.join(", "))
        }
    }
}

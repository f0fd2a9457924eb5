//! Values as Go's `%#v` writes them, for kube-apiserver's errors about keys.

use super::number;
use super::resolve::Plain;
use pintle_meta::Value;
use pintle_meta::field::go_quote;

/// Bytes of a value after which an error cuts it off.
const SHOWN_MAX: usize = 4096;

/// A scalar, as the value of an interface.
pub(super) fn plain(value: &Plain) -> String {
    match value {
        Plain::Null => "<nil>".to_owned(),
        Plain::Bool(flag) => flag.to_string(),
        Plain::Int(number) => number.to_string(),
        Plain::Uint(number) => format!("{number:#x}"),
        Plain::Float(number) => float(*number),
        Plain::Text(text) => go_quote(text),
    }
}

/// A value with its content, cut off after [`SHOWN_MAX`] bytes.
pub(super) fn value(value: &Value) -> String {
    if value.is_null() {
        return "<nil>".to_owned();
    }

    let mut out = String::new();
    let mut pending = vec![Piece::Value(value)];
    while let Some(piece) = pending.pop() {
        if out.len() > SHOWN_MAX {
            break;
        }
        match piece {
            Piece::Text(text) => out.push_str(text),
            Piece::Key(key) => {
                out.push_str(&go_quote(key));
                out.push(':');
            }
            Piece::Value(value) => write(value, &mut out, &mut pending),
        }
    }
    out
}

enum Piece<'a> {
    Text(&'static str),
    Key(&'a str),
    Value(&'a Value),
}

/// Writes the start of `value` and pushes its content to `pending` in reverse order.
fn write<'a>(value: &'a Value, out: &mut String, pending: &mut Vec<Piece<'a>>) {
    match value {
        Value::Null => out.push_str("interface {}(nil)"),
        Value::Bool(flag) => out.push_str(&flag.to_string()),
        Value::Int(number) => out.push_str(&number.to_string()),
        Value::Float(number) => out.push_str(&float(*number)),
        Value::Number(text) => out.push_str(&float(text.parse().unwrap_or_default())),
        Value::String(text) => out.push_str(&go_quote(text)),
        Value::Lossy(lossy) => out.push_str(&go_quote(lossy.text())),
        Value::List(list) => {
            out.push_str("[]interface {}{");
            pending.push(Piece::Text("}"));
            for (index, item) in list.iter().enumerate().rev() {
                pending.push(Piece::Value(item));
                if index > 0 {
                    pending.push(Piece::Text(", "));
                }
            }
        }
        Value::Map(map) => {
            out.push_str("map[interface {}]interface {}{");
            pending.push(Piece::Text("}"));
            for (index, (key, value)) in map.iter().enumerate().rev() {
                pending.push(Piece::Value(value));
                pending.push(Piece::Key(key));
                if index > 0 {
                    pending.push(Piece::Text(", "));
                }
            }
        }
    }
}

fn float(number: f64) -> String {
    match number {
        f64::INFINITY => "+Inf".to_owned(),
        f64::NEG_INFINITY => "-Inf".to_owned(),
        _ if number.is_nan() => "NaN".to_owned(),
        _ => number::format_float_shortest(number),
    }
}

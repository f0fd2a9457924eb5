//! Conversions between types, and functions of texts that every environment has.

use super::numbers::{overflow, time_overflow, unsigned_overflow};
use crate::declarations::Declaration;
use crate::eval::{Context, EvalError, Evaluated};
use crate::value::{Timestamp, Val, duration_text, float_text, parse_float};
use pintle_meta::time::{Duration, Time};

pub(super) fn declarations() -> Vec<Declaration> {
    vec![
        ("type", "type(T): type(T)", |_, values| match values {
            [value] => Ok(Val::Type(value.ty())),
            _ => Err(EvalError::NoOverload),
        }),
        ("to_dyn", "dyn(T): dyn", identity),
        ("bool_to_bool", "bool(bool): bool", identity),
        ("string_to_bool", "bool(string): bool", to_bool),
        ("bytes_to_bytes", "bytes(bytes): bytes", identity),
        ("string_to_bytes", "bytes(string): bytes", to_bytes),
        ("double_to_double", "double(double): double", identity),
        ("int64_to_double", "double(int): double", to_double),
        ("string_to_double", "double(string): double", to_double),
        ("uint64_to_double", "double(uint): double", to_double),
        ("duration_to_duration", "duration(duration): duration", identity),
        ("int64_to_duration", "duration(int): duration", to_duration),
        ("string_to_duration", "duration(string): duration", to_duration),
        ("int64_to_int64", "int(int): int", identity),
        ("double_to_int64", "int(double): int", to_int),
        ("duration_to_int64", "int(duration): int", to_int),
        ("string_to_int64", "int(string): int", to_int),
        ("timestamp_to_int64", "int(timestamp): int", to_int),
        ("uint64_to_int64", "int(uint): int", to_int),
        ("string_to_string", "string(string): string", identity),
        ("bool_to_string", "string(bool): string", to_string),
        ("bytes_to_string", "string(bytes): string", to_string),
        ("double_to_string", "string(double): string", to_string),
        ("duration_to_string", "string(duration): string", to_string),
        ("int64_to_string", "string(int): string", to_string),
        ("timestamp_to_string", "string(timestamp): string", to_string),
        ("uint64_to_string", "string(uint): string", to_string),
        ("timestamp_to_timestamp", "timestamp(timestamp): timestamp", identity),
        ("int64_to_timestamp", "timestamp(int): timestamp", to_timestamp),
        ("string_to_timestamp", "timestamp(string): timestamp", to_timestamp),
        ("uint64_to_uint64", "uint(uint): uint", identity),
        ("double_to_uint64", "uint(double): uint", to_uint),
        ("int64_to_uint64", "uint(int): uint", to_uint),
        ("string_to_uint64", "uint(string): uint", to_uint),
        ("contains_string", "string.contains(string): bool", |_, values| {
            test_strings(values, |a, b| a.contains(b))
        }),
        ("ends_with_string", "string.endsWith(string): bool", |_, values| {
            test_strings(values, |a, b| a.ends_with(b))
        }),
        ("starts_with_string", "string.startsWith(string): bool", |_, values| {
            test_strings(values, |a, b| a.starts_with(b))
        }),
        ("matches", "matches(string, string): bool", matches),
        ("matches_string", "string.matches(string): bool", matches),
    ]
}

fn identity<'a>(_: &Context<'_>, values: &[Val<'a>]) -> Evaluated<'a> {
    values.first().cloned().ok_or(EvalError::NoOverload)
}

fn test_strings<'a>(values: &[Val<'a>], test: fn(&str, &str) -> bool) -> Evaluated<'a> {
    match values {
        [Val::String(first), Val::String(second)] => Ok(Val::Bool(test(first, second))),
        _ => Err(EvalError::NoOverload),
    }
}

fn matches<'a>(context: &Context<'_>, values: &[Val<'a>]) -> Evaluated<'a> {
    match values {
        [Val::String(text), Val::String(pattern)] => context
            .search(pattern, |program, steps, budget| program.is_match(text, steps, budget))
            .map(Val::Bool),
        _ => Err(EvalError::NoOverload),
    }
}

fn conversion_error(value: &Val<'_>, ty: &str) -> EvalError {
    EvalError::new(format!("type conversion error from '{}' to '{ty}'", value.ty().name()))
}

fn to_bool<'a>(_: &Context<'_>, values: &[Val<'a>]) -> Evaluated<'a> {
    match values {
        [Val::String(text)] => match text.as_str() {
            "1" | "t" | "T" | "TRUE" | "true" | "True" => Ok(Val::Bool(true)),
            "0" | "f" | "F" | "FALSE" | "false" | "False" => Ok(Val::Bool(false)),
            _ => Err(conversion_error(&values[0], "bool")),
        },
        _ => Err(EvalError::NoOverload),
    }
}

fn to_bytes<'a>(context: &Context<'_>, values: &[Val<'a>]) -> Evaluated<'a> {
    let [Val::String(text)] = values else { return Err(EvalError::NoOverload) };
    context.write(text.len())?;
    Ok(Val::Bytes(text.as_bytes().into()))
}

fn to_double<'a>(_: &Context<'_>, values: &[Val<'a>]) -> Evaluated<'a> {
    Ok(Val::Double(match values {
        [Val::Int(number)] => *number as f64,
        [Val::Uint(number)] => *number as f64,
        [Val::String(text)] => parse_float(text).ok_or_else(|| conversion_error(&values[0], "double"))?,
        _ => return Err(EvalError::NoOverload),
    }))
}

fn to_duration<'a>(_: &Context<'_>, values: &[Val<'a>]) -> Evaluated<'a> {
    match values {
        // cel-go declares this conversion, but does not have it.
        [Val::Int(_)] => Err(conversion_error(&values[0], "google.protobuf.Duration")),
        [Val::String(text)] => Duration::parse(text)
            .map(|duration| Val::Duration(duration.nanos()))
            .map_err(|_| conversion_error(&values[0], "google.protobuf.Duration")),
        _ => Err(EvalError::NoOverload),
    }
}

fn to_int<'a>(_: &Context<'_>, values: &[Val<'a>]) -> Evaluated<'a> {
    Ok(Val::Int(match values {
        [Val::Double(number)] if number.abs() < 9_223_372_036_854_775_808.0 => *number as i64,
        [Val::Double(_)] => return Err(overflow()),
        [Val::Duration(nanos)] => *nanos,
        [Val::Timestamp(time)] => time.unix(),
        [Val::Uint(number)] => i64::try_from(*number).map_err(|_| overflow())?,
        [Val::String(text)] => text.parse().map_err(|_| conversion_error(&values[0], "int"))?,
        _ => return Err(EvalError::NoOverload),
    }))
}

fn to_uint<'a>(_: &Context<'_>, values: &[Val<'a>]) -> Evaluated<'a> {
    Ok(Val::Uint(match values {
        [Val::Double(number)] if (0.0..18_446_744_073_709_551_616.0).contains(number) => *number as u64,
        [Val::Double(_)] => return Err(unsigned_overflow()),
        [Val::Int(number)] => u64::try_from(*number).map_err(|_| unsigned_overflow())?,
        // Rust's parser accepts a plus sign, Go's `ParseUint` does not.
        [Val::String(text)] if !text.starts_with('+') => {
            text.parse().map_err(|_| conversion_error(&values[0], "uint"))?
        }
        [Val::String(_)] => return Err(conversion_error(&values[0], "uint")),
        _ => return Err(EvalError::NoOverload),
    }))
}

fn to_string<'a>(context: &Context<'_>, values: &[Val<'a>]) -> Evaluated<'a> {
    let text = match values {
        [Val::Bytes(bytes)] => std::str::from_utf8(bytes)
            .map(str::to_owned)
            .map_err(|_| EvalError::new("invalid UTF-8 in bytes, cannot convert to string"))?,
        [Val::Double(number)] => float_text(*number),
        [Val::Duration(nanos)] => duration_text(*nanos),
        [value] => value.to_string(),
        _ => return Err(EvalError::NoOverload),
    };

    context.write(text.len())?;
    Ok(Val::string(text))
}

fn to_timestamp<'a>(_: &Context<'_>, values: &[Val<'a>]) -> Evaluated<'a> {
    match values {
        [Val::Int(seconds)] => {
            Timestamp::from_unix(*seconds, 0).map(Val::Timestamp).ok_or_else(time_overflow)
        }
        [Val::String(text)] => {
            let time =
                Time::parse(text).map_err(|_| conversion_error(&values[0], "google.protobuf.Timestamp"))?;
            Timestamp::parsed(time, text).in_range().map(Val::Timestamp).ok_or_else(time_overflow)
        }
        _ => Err(EvalError::NoOverload),
    }
}

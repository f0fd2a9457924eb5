//! Comparisons, and operators on collections. The evaluator itself handles logic and indexes; they are declared
//! here for the checker.

use super::by_evaluator;
use crate::declarations::Declaration;
use crate::eval::{Context, EvalError, Evaluated, Run};
use crate::value::{Key, Val};
use std::cmp::Ordering;

/// All overloads of a comparison.
macro_rules! comparison {
    ($id:literal, $name:literal, $run:expr) => {{
        let run: Run = $run;
        [
            (concat!($id, "_bool"), concat!($name, "(bool, bool): bool"), run),
            (concat!($id, "_int64"), concat!($name, "(int, int): bool"), run),
            (concat!($id, "_int64_double"), concat!($name, "(int, double): bool"), run),
            (concat!($id, "_int64_uint64"), concat!($name, "(int, uint): bool"), run),
            (concat!($id, "_uint64"), concat!($name, "(uint, uint): bool"), run),
            (concat!($id, "_uint64_double"), concat!($name, "(uint, double): bool"), run),
            (concat!($id, "_uint64_int64"), concat!($name, "(uint, int): bool"), run),
            (concat!($id, "_double"), concat!($name, "(double, double): bool"), run),
            (concat!($id, "_double_int64"), concat!($name, "(double, int): bool"), run),
            (concat!($id, "_double_uint64"), concat!($name, "(double, uint): bool"), run),
            (concat!($id, "_string"), concat!($name, "(string, string): bool"), run),
            (concat!($id, "_bytes"), concat!($name, "(bytes, bytes): bool"), run),
            (concat!($id, "_timestamp"), concat!($name, "(timestamp, timestamp): bool"), run),
            (concat!($id, "_duration"), concat!($name, "(duration, duration): bool"), run),
        ]
    }};
}

pub(super) fn declarations() -> Vec<Declaration> {
    let mut overloads: Vec<Declaration> = vec![
        ("conditional", "_?_:_(bool, T, T): T", by_evaluator),
        ("logical_and", "_&&_(bool, bool): bool", by_evaluator),
        ("logical_or", "_||_(bool, bool): bool", by_evaluator),
        ("logical_not", "!_(bool): bool", |_, values| match values {
            [Val::Bool(flag)] => Ok(Val::Bool(!flag)),
            _ => Err(EvalError::NoOverload),
        }),
        ("not_strictly_false", "@not_strictly_false(bool): bool", by_evaluator),
        ("equals", "_==_(T, T): bool", |context, values| equals(context, values).map(Val::Bool)),
        ("not_equals", "_!=_(T, T): bool", |context, values| match equals(context, values) {
            Err(error) if error.stops_evaluation() => Err(error),
            // Values that cannot be compared are different.
            equal => Ok(Val::Bool(equal != Ok(true))),
        }),
        ("index_list", "_[_](list(T), int): T", by_evaluator),
        ("index_map", "_[_](map(K, V), K): V", by_evaluator),
        ("in_list", "@in(T, list(T)): bool", contains),
        ("in_map", "@in(K, map(K, V)): bool", contains),
        ("size_bytes", "size(bytes): int", size),
        ("bytes_size", "bytes.size(): int", size),
        ("size_list", "size(list(T)): int", size),
        ("list_size", "list(T).size(): int", size),
        ("size_map", "size(map(K, V)): int", size),
        ("map_size", "map(K, V).size(): int", size),
        ("size_string", "size(string): int", size),
        ("string_size", "string.size(): int", size),
        ("@mapInsert_map_key_value", "cel.@mapInsert(map(K, V), K, V): map(K, V)", by_evaluator),
        ("@mapInsert_map_map", "cel.@mapInsert(map(K, V), map(K, V)): map(K, V)", by_evaluator),
    ];

    overloads.extend(comparison!("less", "_<_", |_, values| compare(values, Ordering::is_lt)));
    overloads.extend(comparison!("less_equals", "_<=_", |_, values| compare(values, Ordering::is_le)));
    overloads.extend(comparison!("greater", "_>_", |_, values| compare(values, Ordering::is_gt)));
    overloads.extend(comparison!("greater_equals", "_>=_", |_, values| compare(values, Ordering::is_ge)));
    overloads
}

fn equals(context: &Context<'_>, values: &[Val<'_>]) -> Result<bool, EvalError> {
    let [first, second] = values else { return Err(EvalError::NoOverload) };
    if !first.can_equal(second) {
        return Err(EvalError::NoOverload);
    }
    first.equals(second, context)
}

fn compare<'a>(values: &[Val<'a>], matches: fn(Ordering) -> bool) -> Evaluated<'a> {
    let [first, second] = values else { return Err(EvalError::NoOverload) };
    let is_number = |value: &Val<'_>| matches!(value, Val::Int(_) | Val::Uint(_) | Val::Double(_));
    match first.compare(second) {
        Some(order) => Ok(Val::Bool(matches(order))),
        None if is_number(first) && is_number(second) => Err(EvalError::new("NaN values cannot be ordered")),
        None => Err(EvalError::NoOverload),
    }
}

fn contains<'a>(context: &Context<'_>, values: &[Val<'a>]) -> Evaluated<'a> {
    match values {
        [value, Val::List(list)] => list.contains(value, context).map(Val::Bool),
        [key, map @ Val::Map(_)] if map.has_schema() && key.as_str().is_none() => Err(EvalError::NoOverload),
        [key, Val::Map(map)] => {
            let Some(key) = Key::of(key) else { return Ok(Val::Bool(false)) };
            Ok(Val::Bool(map.get(&key)?.is_some()))
        }
        _ => Err(EvalError::NoOverload),
    }
}

fn size<'a>(_: &Context<'_>, values: &[Val<'a>]) -> Evaluated<'a> {
    match values {
        [value @ (Val::String(_) | Val::Bytes(_) | Val::List(_) | Val::Map(_))] => {
            Ok(Val::Int(value.size() as i64))
        }
        _ => Err(EvalError::NoOverload),
    }
}

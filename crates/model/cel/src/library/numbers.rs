//! Arithmetic, also on texts, lists and times.

use super::check_length;
use crate::declarations::Declaration;
use crate::eval::{Context, EvalError, Evaluated};
use crate::value::{Val, join};
use pintle_meta::Str;

pub(super) fn declarations() -> Vec<Declaration> {
    vec![
        ("add_bytes", "_+_(bytes, bytes): bytes", add),
        ("add_double", "_+_(double, double): double", add),
        ("add_duration_duration", "_+_(duration, duration): duration", add),
        ("add_duration_timestamp", "_+_(duration, timestamp): timestamp", add),
        ("add_timestamp_duration", "_+_(timestamp, duration): timestamp", add),
        ("add_int64", "_+_(int, int): int", add),
        ("add_list", "_+_(list(T), list(T)): list(T)", add),
        ("add_string", "_+_(string, string): string", add),
        ("add_uint64", "_+_(uint, uint): uint", add),
        ("subtract_double", "_-_(double, double): double", subtract),
        ("subtract_duration_duration", "_-_(duration, duration): duration", subtract),
        ("subtract_int64", "_-_(int, int): int", subtract),
        ("subtract_timestamp_duration", "_-_(timestamp, duration): timestamp", subtract),
        ("subtract_timestamp_timestamp", "_-_(timestamp, timestamp): duration", subtract),
        ("subtract_uint64", "_-_(uint, uint): uint", subtract),
        ("multiply_double", "_*_(double, double): double", multiply),
        ("multiply_int64", "_*_(int, int): int", multiply),
        ("multiply_uint64", "_*_(uint, uint): uint", multiply),
        ("divide_double", "_/_(double, double): double", divide),
        ("divide_int64", "_/_(int, int): int", divide),
        ("divide_uint64", "_/_(uint, uint): uint", divide),
        ("modulo_int64", "_%_(int, int): int", modulo),
        ("modulo_uint64", "_%_(uint, uint): uint", modulo),
        ("negate_double", "-_(double): double", negate),
        ("negate_int64", "-_(int): int", negate),
    ]
}

pub(super) fn overflow() -> EvalError {
    EvalError::new("integer overflow")
}

pub(super) fn unsigned_overflow() -> EvalError {
    EvalError::new("unsigned integer overflow")
}

pub(super) fn time_overflow() -> EvalError {
    EvalError::new("timestamp overflow")
}

/// Sum of two values other than lists. The sum of a list's items uses it, too.
pub(super) fn sum<'a>(first: &Val<'a>, second: &Val<'a>) -> Evaluated<'a> {
    Ok(match (first, second) {
        (Val::Int(first), Val::Int(second)) => Val::Int(first.checked_add(*second).ok_or_else(overflow)?),
        (Val::Uint(first), Val::Uint(second)) => {
            Val::Uint(first.checked_add(*second).ok_or_else(unsigned_overflow)?)
        }
        (Val::Double(first), Val::Double(second)) => Val::Double(first + second),
        (Val::Duration(first), Val::Duration(second)) => {
            Val::Duration(first.checked_add(*second).ok_or_else(overflow)?)
        }
        (Val::Timestamp(time), Val::Duration(nanos)) | (Val::Duration(nanos), Val::Timestamp(time)) => {
            Val::Timestamp(time.add(*nanos).ok_or_else(time_overflow)?)
        }
        (Val::String(first), Val::String(second)) => {
            check_length(first.len() + second.len())?;
            let mut text = Str::with_capacity(first.len() + second.len());
            text.push_str(first);
            text.push_str(second);
            Val::String(text)
        }
        (Val::Bytes(first), Val::Bytes(second)) => {
            check_length(first.len() + second.len())?;
            Val::Bytes([first.as_ref(), second.as_ref()].concat().into())
        }
        _ => return Err(EvalError::NoOverload),
    })
}

fn add<'a>(context: &Context<'_>, values: &[Val<'a>]) -> Evaluated<'a> {
    let [first, second] = values else { return Err(EvalError::NoOverload) };
    match (first, second) {
        (Val::List(first), Val::List(second)) => join(context, first, second).map(Val::List),
        _ => {
            // The call costs only 1 if the checker does not know that these are strings, so the copy counts as steps.
            context.write(first.bytes() + second.bytes())?;
            sum(first, second)
        }
    }
}

fn subtract<'a>(_: &Context<'_>, values: &[Val<'a>]) -> Evaluated<'a> {
    Ok(match values {
        [Val::Int(first), Val::Int(second)] => Val::Int(first.checked_sub(*second).ok_or_else(overflow)?),
        [Val::Uint(first), Val::Uint(second)] => {
            Val::Uint(first.checked_sub(*second).ok_or_else(unsigned_overflow)?)
        }
        [Val::Double(first), Val::Double(second)] => Val::Double(first - second),
        [Val::Duration(first), Val::Duration(second)] => {
            Val::Duration(first.checked_sub(*second).ok_or_else(overflow)?)
        }
        [Val::Timestamp(time), Val::Duration(nanos)] => {
            let earlier = nanos.checked_neg().and_then(|nanos| time.add(nanos));
            Val::Timestamp(earlier.ok_or_else(time_overflow)?)
        }
        [Val::Timestamp(time), Val::Timestamp(earlier)] => {
            Val::Duration(time.since(*earlier).ok_or_else(overflow)?)
        }
        _ => return Err(EvalError::NoOverload),
    })
}

fn multiply<'a>(_: &Context<'_>, values: &[Val<'a>]) -> Evaluated<'a> {
    Ok(match values {
        [Val::Int(first), Val::Int(second)] => Val::Int(first.checked_mul(*second).ok_or_else(overflow)?),
        [Val::Uint(first), Val::Uint(second)] => {
            Val::Uint(first.checked_mul(*second).ok_or_else(unsigned_overflow)?)
        }
        [Val::Double(first), Val::Double(second)] => Val::Double(first * second),
        _ => return Err(EvalError::NoOverload),
    })
}

fn divide<'a>(_: &Context<'_>, values: &[Val<'a>]) -> Evaluated<'a> {
    Ok(match values {
        [Val::Int(_), Val::Int(0)] | [Val::Uint(_), Val::Uint(0)] => {
            return Err(EvalError::new("division by zero"));
        }
        [Val::Int(first), Val::Int(second)] => Val::Int(first.checked_div(*second).ok_or_else(overflow)?),
        [Val::Uint(first), Val::Uint(second)] => Val::Uint(first / second),
        [Val::Double(first), Val::Double(second)] => Val::Double(first / second),
        _ => return Err(EvalError::NoOverload),
    })
}

fn modulo<'a>(_: &Context<'_>, values: &[Val<'a>]) -> Evaluated<'a> {
    Ok(match values {
        [Val::Int(_), Val::Int(0)] | [Val::Uint(_), Val::Uint(0)] => {
            return Err(EvalError::new("modulus by zero"));
        }
        [Val::Int(first), Val::Int(second)] => Val::Int(first.checked_rem(*second).ok_or_else(overflow)?),
        [Val::Uint(first), Val::Uint(second)] => Val::Uint(first % second),
        _ => return Err(EvalError::NoOverload),
    })
}

fn negate<'a>(_: &Context<'_>, values: &[Val<'a>]) -> Evaluated<'a> {
    match values {
        [Val::Int(number)] => number.checked_neg().map(Val::Int).ok_or_else(overflow),
        [Val::Double(number)] => Ok(Val::Double(-number)),
        [Val::Duration(nanos)] => nanos.checked_neg().map(Val::Duration).ok_or_else(overflow),
        _ => Err(EvalError::NoOverload),
    }
}

//! Quantities.
//!
//! Upstream: library.Quantity

use crate::declarations::Declaration;
use crate::eval::{EvalError, Evaluated};
use crate::value::{Extension, Val};
use pintle_meta::Quantity;
use pintle_meta::quantity::Format;
use std::cmp::Ordering;

pub(super) fn declarations() -> Vec<Declaration> {
    vec![
        ("string_to_quantity", "quantity(string): Quantity", |_, values| match values {
            [Val::String(text)] => Quantity::parse(text)
                .map(|quantity| Val::extension(Extension::Quantity(quantity)))
                .map_err(|error| EvalError::new(error.to_string())),
            _ => Err(EvalError::NoOverload),
        }),
        ("is_quantity_string", "isQuantity(string): bool", |_, values| match values {
            [Val::String(text)] => Ok(Val::Bool(Quantity::parse(text).is_ok())),
            _ => Err(EvalError::NoOverload),
        }),
        ("quantity_sign", "sign(Quantity): int", |_, values| {
            of_quantity(values, |value| Ok(Val::Int(value.sign().into())))
        }),
        ("quantity_get_float", "Quantity.asApproximateFloat(): double", |_, values| {
            of_quantity(values, |value| Ok(Val::Double(value.approximate())))
        }),
        ("quantity_get_int", "Quantity.asInteger(): int", |_, values| {
            of_quantity(values, |value| {
                value.as_i64().map(Val::Int).ok_or_else(|| EvalError::new("cannot convert value to integer"))
            })
        }),
        ("quantity_is_integer", "Quantity.isInteger(): bool", |_, values| {
            of_quantity(values, |value| Ok(Val::Bool(value.as_i64().is_some())))
        }),
        ("quantity_is_greater_than", "Quantity.isGreaterThan(Quantity): bool", |_, values| {
            compare(values, |order| Val::Bool(order.is_gt()))
        }),
        ("quantity_is_less_than", "Quantity.isLessThan(Quantity): bool", |_, values| {
            compare(values, |order| Val::Bool(order.is_lt()))
        }),
        ("quantity_compare_to", "Quantity.compareTo(Quantity): int", |_, values| {
            compare(values, |order| Val::Int(order as i64))
        }),
        ("quantity_add", "Quantity.add(Quantity): Quantity", |_, values| arithmetic(values, Quantity::add)),
        ("quantity_add_int", "Quantity.add(int): Quantity", |_, values| arithmetic(values, Quantity::add)),
        ("quantity_sub", "Quantity.sub(Quantity): Quantity", |_, values| arithmetic(values, Quantity::sub)),
        ("quantity_sub_int", "Quantity.sub(int): Quantity", |_, values| arithmetic(values, Quantity::sub)),
    ]
}

fn quantity<'v>(value: &'v Val<'_>) -> Result<&'v Quantity, EvalError> {
    match value {
        Val::Extension(value) if let Extension::Quantity(quantity) = &**value => Ok(quantity),
        _ => Err(EvalError::NoOverload),
    }
}

fn of_quantity<'a>(values: &[Val<'a>], read: fn(&Quantity) -> Evaluated<'a>) -> Evaluated<'a> {
    let [value] = values else { return Err(EvalError::NoOverload) };
    read(quantity(value)?)
}

fn compare<'a>(values: &[Val<'a>], result: fn(Ordering) -> Val<'a>) -> Evaluated<'a> {
    let [first, second] = values else { return Err(EvalError::NoOverload) };
    Ok(result(quantity(first)?.cmp(quantity(second)?)))
}

fn arithmetic<'a>(values: &[Val<'a>], operation: fn(&mut Quantity, &Quantity)) -> Evaluated<'a> {
    let [first, second] = values else { return Err(EvalError::NoOverload) };

    let mut result = quantity(first)?.clone();
    match second {
        Val::Int(number) => operation(&mut result, &Quantity::new(*number, Format::DecimalSi)),
        _ => operation(&mut result, quantity(second)?),
    }
    Ok(Val::extension(Extension::Quantity(result)))
}

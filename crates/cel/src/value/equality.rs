//! Equality and order of values.

use super::{DeclaredKind, Extension, List, ListKind, Map, Val, keyed};
use crate::eval::{Context, EvalError};
use std::cmp::Ordering;
use std::mem::discriminant;

impl Val<'_> {
    /// Whether two values are equal. Numbers are compared across their types; all other values of different types are
    /// different.
    ///
    /// # Errors
    /// If a part of an object does not have its declared type, or the values are too large.
    pub(crate) fn equals(&self, other: &Val<'_>, context: &Context<'_>) -> Result<bool, EvalError> {
        context.work(1)?;
        Ok(match (self, other) {
            (Val::Null, Val::Null) => true,
            (Val::Bool(first), Val::Bool(second)) => first == second,
            (Val::String(first), Val::String(second)) => {
                context.read(first.len().min(second.len()))?;
                first == second
            }
            (Val::Bytes(first), Val::Bytes(second)) => {
                context.read(first.len().min(second.len()))?;
                first == second
            }
            (Val::Duration(first), Val::Duration(second)) => first == second,
            (Val::Timestamp(first), Val::Timestamp(second)) => first.cmp(second) == Ordering::Equal,
            (Val::List(first), Val::List(second)) => lists_equal(first, second, context)?,
            (Val::Map(first), Val::Map(second)) => maps_equal(first, second, context)?,
            (Val::Type(first), Val::Type(second)) => first.name() == second.name(),
            (Val::Optional(first), Val::Optional(second)) => match (first, second) {
                (Some(first), Some(second)) => first.equals(second, context)?,
                (None, None) => true,
                _ => false,
            },
            (Val::Extension(first), Val::Extension(second)) => {
                if let Extension::Url(_, text) = &**first {
                    context.read(text.len())?;
                }
                first == second
            }
            _ => compare_numbers(self, other) == Some(Ordering::Equal),
        })
    }

    /// Whether `==` accepts `other` on its right. Kubernetes' own values only accept their type, and null.
    pub(crate) fn can_equal(&self, other: &Self) -> bool {
        match (self, other) {
            (_, Val::Null) => true,
            _ if self.has_schema() => discriminant(self) == discriminant(other),
            (Val::Extension(first), Val::Extension(second)) => {
                discriminant(&**first) == discriminant(&**second)
            }
            (Val::Extension(_), _) => false,
            _ => true,
        }
    }

    /// Whether values of this type have an order.
    pub(crate) fn is_ordered(&self) -> bool {
        !matches!(
            self,
            Val::Null | Val::List(_) | Val::Map(_) | Val::Type(_) | Val::Optional(_) | Val::Extension(_)
        )
    }

    /// Order of two values, if they have one.
    pub(crate) fn compare(&self, other: &Val<'_>) -> Option<Ordering> {
        match (self, other) {
            (Val::Bool(first), Val::Bool(second)) => Some(first.cmp(second)),
            (Val::String(first), Val::String(second)) => Some(first.cmp(second)),
            (Val::Bytes(first), Val::Bytes(second)) => Some(first.cmp(second)),
            (Val::Duration(first), Val::Duration(second)) => Some(first.cmp(second)),
            (Val::Timestamp(first), Val::Timestamp(second)) => Some(first.cmp(second)),
            _ => compare_numbers(self, other),
        }
    }
}

impl List<'_> {
    /// Whether an item is equal to a value.
    ///
    /// # Errors
    /// Those of [`Val::equals`].
    pub(crate) fn contains(&self, value: &Val<'_>, context: &Context<'_>) -> Result<bool, EvalError> {
        for item in self.iter() {
            if item?.equals(value, context)? {
                return Ok(true);
            }
        }
        Ok(false)
    }
}

/// Order of two numbers of any types. `None` for other values and NaN.
fn compare_numbers(first: &Val<'_>, second: &Val<'_>) -> Option<Ordering> {
    let as_integer = |value: &Val<'_>| match value {
        Val::Int(number) => Some(i128::from(*number)),
        Val::Uint(number) => Some(i128::from(*number)),
        _ => None,
    };

    match (as_integer(first), as_integer(second), first, second) {
        (Some(first), Some(second), ..) => Some(first.cmp(&second)),
        (Some(first), _, _, Val::Double(second)) => (first as f64).partial_cmp(second),
        (_, Some(second), Val::Double(first), _) => first.partial_cmp(&(second as f64)),
        (_, _, Val::Double(first), Val::Double(second)) => first.partial_cmp(second),
        _ => None,
    }
}

fn lists_equal(first: &List<'_>, second: &List<'_>, context: &Context<'_>) -> Result<bool, EvalError> {
    if first.len() != second.len() {
        return Ok(false);
    }
    if *first.kind() != ListKind::Atomic {
        return keyed::has_same_items(first, second, context);
    }

    for (item, other) in first.iter().zip(second.iter()) {
        if !item?.equals(&other?, context)? {
            return Ok(false);
        }
    }
    Ok(true)
}

fn maps_equal(first: &Map<'_>, second: &Map<'_>, context: &Context<'_>) -> Result<bool, EvalError> {
    // With a schema, a member may have the wrong type, which is an error.
    if let (Map::Json { map: first, ty: None }, Map::Json { map: second, .. }) = (first, second)
        && first.shares(second)
    {
        return Ok(true);
    }
    if first.len() != second.len() {
        return Ok(false);
    }

    // Fields without a declared type are compared as JSON.
    if let (Map::Json { map, ty: Some(ty) }, Map::Json { map: other, .. }) = (first, second)
        && let DeclaredKind::Object(object) = &ty.kind
    {
        let mut undeclared = map.iter().filter(|(name, _)| object.name_of(name).is_none());
        if undeclared.any(|(name, value)| other.get(name).is_some_and(|other| other != value)) {
            return Ok(false);
        }
    }

    // Only one of them may have a type that escapes its names.
    for key in first.as_json().keys() {
        let is_equal = match (first.member(&key)?, second.member(&key)?) {
            (Some(value), Some(other)) => value.equals(&other, context)?,
            (None, None) => true,
            _ => false,
        };
        if !is_equal {
            return Ok(false);
        }
    }
    Ok(true)
}

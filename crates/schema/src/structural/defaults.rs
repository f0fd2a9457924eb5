//! Defaults of structural schemas.

use super::schema::Structural;
use pintle_meta::value::to_json;
use pintle_meta::{Str, Value};

/// Bytes of the defaults that one object can get. A list of empty objects would otherwise grow without limit.
const SIZE_MAX: usize = 32 * 1024 * 1024;

/// Bytes of a member besides its value.
const MEMBER_SIZE: usize = 16;

/// Error of an object that would get too many defaults.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("default values would make the object larger by more than {SIZE_MAX} bytes")]
pub struct TooManyDefaults;

/// Sets missing members, and nulls that are no values, to their defaults. The members of a changed object are sorted by
/// name.
///
/// # Errors
/// [`TooManyDefaults`]; the object has not changed then.
///
/// Upstream: apiserver/schema/defaulting.Default
pub fn set_defaults(schema: &Structural, object: &mut Value) -> Result<(), TooManyDefaults> {
    let mut left = SIZE_MAX;
    let changed = with_defaults(schema, object, &mut left);
    if left == 0 {
        return Err(TooManyDefaults);
    }
    if let Some(changed) = changed {
        *object = changed;
    }
    Ok(())
}

/// Whether an object has no defaults because [`set_defaults`] refused to set them.
pub(super) fn too_many_defaults(schema: &Structural, object: &Value) -> bool {
    let mut left = SIZE_MAX;
    // Nothing changes if the object has its defaults.
    with_defaults(schema, object, &mut left);
    left == 0
}

/// The default of a schema, with the defaults of the schemas below it, and its size in bytes.
pub(super) fn complete(schema: &Structural) -> (Value, usize) {
    if schema.default.is_null() {
        return (Value::Null, 0);
    }
    // A definition has a limited size, and the defaults below this one are shared.
    let mut left = usize::MAX;
    let value = with_defaults(schema, &schema.default, &mut left).unwrap_or_else(|| schema.default.clone());
    (value, MEMBER_SIZE + to_json(&schema.default).len() + (usize::MAX - left))
}

/// The value with defaults; `None` if nothing changes. `left` is the size that defaults may still have; it is 0 after an
/// error.
fn with_defaults(schema: &Structural, value: &Value, left: &mut usize) -> Option<Value> {
    if !schema.contains.defaults || *left == 0 {
        return None;
    }
    match value {
        Value::Map(map) => {
            let mut changed = map.replaced(|key, value| replaced(schema.member(key)?, value, left));
            let is_missing = |(name, schema): &&(Str, _)| {
                let schema: &std::sync::Arc<Structural> = schema;
                !schema.default.is_null() && !map.contains_key(name)
            };
            for (name, schema) in schema.properties.iter().filter(is_missing) {
                let default = default_of(schema, left)?;
                changed.get_or_insert_with(|| map.clone()).push(name.clone(), default);
            }
            changed.map(|mut changed| {
                changed.sort();
                Value::Map(changed)
            })
        }
        Value::List(list) => {
            let items = schema.items.as_deref()?;
            list.replaced(|item| replaced(items, item, left)).map(Value::List)
        }
        _ => None,
    }
}

/// The default instead of a null that is no value, or the value with the defaults below it.
fn replaced(schema: &Structural, value: &Value, left: &mut usize) -> Option<Value> {
    if !value.is_null() {
        return with_defaults(schema, value, left);
    }
    if schema.nullable || schema.default.is_null() { None } else { default_of(schema, left) }
}

fn default_of(schema: &Structural, left: &mut usize) -> Option<Value> {
    *left = left.saturating_sub(schema.default_size);
    (*left > 0).then(|| schema.complete_default.clone())
}

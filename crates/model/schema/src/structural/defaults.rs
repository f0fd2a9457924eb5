//! Defaults of structural schemas.
//!
//! A default gets the defaults below it, so it can double on each level of a schema. Therefore sizes are
//! computed first, in time that is linear in the schema and the object, and only defaults within the limit
//! are ever built.

use super::is_scalar;
use super::schema::Structural;
use pintle_meta::value::to_json;
use pintle_meta::{Str, Value};

/// Bytes of the defaults that one object can get. A list of empty objects would otherwise grow without limit.
const SIZE_MAX: usize = 32 * 1024 * 1024;

/// Bytes of a member besides its name and its value.
const MEMBER_SIZE: usize = 16;

/// Error of an object that would get too many defaults.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("default values would make the object larger by more than {SIZE_MAX} bytes")]
pub struct TooManyDefaults;

/// Defaults of one schema. Sizes beyond the limit are not distinguished.
#[derive(Clone, Debug, Default)]
pub(super) struct Defaults {
    /// Bytes of the schema's own default, with the defaults below it.
    size: usize,
    /// Indexes of the properties that have a default.
    properties: Vec<usize>,
    /// Bytes that these add to an empty object.
    properties_size: usize,
    /// Most bytes that a single value gets, here or anywhere below.
    largest: usize,
}

impl Defaults {
    /// Defaults of a schema whose items and properties have theirs.
    pub(super) fn of(schema: &Structural) -> Defaults {
        let mut defaults = Defaults::default();
        for (index, (name, property)) in schema.properties.iter().enumerate() {
            if !property.default.is_null() {
                defaults.properties.push(index);
                defaults.properties_size += member_size(name, property);
            }
        }

        if !schema.default.is_null() {
            let size_below = added_size(schema, defaults.properties_size, &schema.default);
            defaults.size = SIZE_MAX.min(to_json(&schema.default).len() + size_below);
        }

        let properties = schema.properties.iter().map(|(_, property)| property);
        let children = properties.chain(&schema.items).chain(schema.values());
        let own = defaults.size.max(defaults.properties_size);
        defaults.largest = children.map(|child| child.defaults.largest).fold(own, usize::max);
        defaults
    }
}

impl Structural {
    /// Most bytes that defaults add to an object with this number of values. It is known before the object is decoded.
    pub fn defaults_size_max(&self, values: usize) -> usize {
        SIZE_MAX.min(self.defaults.largest.saturating_mul(values))
    }
}

/// Sets missing members, and nulls that are no values, to their defaults. The members of a changed object are sorted by
/// name.
///
/// # Errors
/// [`TooManyDefaults`]; the object has not changed then.
///
/// Upstream: apiserver/schema/defaulting.Default
pub fn set_defaults(schema: &Structural, object: &mut Value) -> Result<(), TooManyDefaults> {
    let added = added_size(schema, schema.defaults.properties_size, object);
    if added == SIZE_MAX {
        return Err(TooManyDefaults);
    }

    // Each default adds some bytes, so 0 means that nothing changes.
    if added > 0
        && let Some(changed) = with_defaults(schema, object)
    {
        *object = changed;
    }
    Ok(())
}

/// Whether [`set_defaults`] fails for an object.
pub(super) fn too_many_defaults(schema: &Structural, object: &Value) -> bool {
    added_size(schema, schema.defaults.properties_size, object) == SIZE_MAX
}

fn member_size(name: &str, property: &Structural) -> usize {
    MEMBER_SIZE + name.len() + property.defaults.size
}

/// Bytes that [`with_defaults`] adds to a value, at most [`SIZE_MAX`]. `properties_size` is that of the
/// schema.
fn added_size(schema: &Structural, properties_size: usize, value: &Value) -> usize {
    if !schema.contains.defaults {
        return 0;
    }

    let child_size = |schema: &Structural, value: &Value| {
        if takes_default(schema, value) {
            schema.defaults.size
        } else {
            added_size(schema, schema.defaults.properties_size, value)
        }
    };

    let size = match (value, &schema.items) {
        (Value::Map(map), _) => {
            // Every property with a default counts as missing, until it turns up in the map.
            let mut size = properties_size;
            for (name, value) in map.iter() {
                if properties_size == 0 && is_scalar(value) {
                    continue;
                }
                if let Some(property) = schema.property(name) {
                    size += child_size(property, value);
                    if !property.default.is_null() {
                        size -= member_size(name, property);
                    }
                } else if let Some(values) = schema.values() {
                    size += child_size(values, value);
                }
            }
            size
        }
        (Value::List(list), Some(items)) => list.iter().map(|item| child_size(items, item)).sum(),
        _ => 0,
    };
    size.min(SIZE_MAX)
}

/// The value with defaults; `None` if nothing changes.
fn with_defaults(schema: &Structural, value: &Value) -> Option<Value> {
    if !schema.contains.defaults {
        return None;
    }

    match value {
        Value::Map(map) => {
            let changed = map.replaced(|key, value| {
                if is_scalar(value) {
                    return None;
                }
                replaced(schema.member(key)?, value)
            });

            let missing: Vec<(Str, Value)> = schema
                .defaults
                .properties
                .iter()
                .map(|index| &schema.properties[*index])
                .filter(|(name, _)| !map.contains_key(name))
                .map(|(name, property)| (name.clone(), default_of(property)))
                .collect();
            if changed.is_none() && missing.is_empty() {
                return None;
            }

            let mut changed = changed.unwrap_or_else(|| map.clone());
            changed.extend(missing);
            changed.sort();
            Some(Value::Map(changed))
        }
        Value::List(list) => {
            let items = schema.items.as_deref()?;
            list.replaced(|item| replaced(items, item)).map(Value::List)
        }
        _ => None,
    }
}

/// The default instead of a null that is no value, or the value with the defaults below it.
fn replaced(schema: &Structural, value: &Value) -> Option<Value> {
    if takes_default(schema, value) { Some(default_of(schema)) } else { with_defaults(schema, value) }
}

fn takes_default(schema: &Structural, value: &Value) -> bool {
    value.is_null() && !schema.nullable && !schema.default.is_null()
}

/// The default of a schema, with the defaults below it.
fn default_of(schema: &Structural) -> Value {
    with_defaults(schema, &schema.default).unwrap_or_else(|| schema.default.clone())
}

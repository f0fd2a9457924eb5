//! Pruning: removal of members that the schema does not have, and of nulls that are no values.
//!
//! The defaults in a schema are pruned too. Validation of a CRD accepts unknown fields in the metadata of embedded
//! objects, because a later release may know them. Objects must not get them.

use super::embedded::{MalformedMetadata, coerce_embedded_metadata};
use super::schema::{AdditionalProperties, Structural};
use super::{is_scalar, push_member};
use crate::edit::{self, Edit};
use crate::types::Struct;
use pintle_meta::Value;
use std::fmt::Write;

/// Members that all objects have.
const META_FIELDS: [&str; 3] = ["apiVersion", "kind", "metadata"];

/// Bytes of the paths of all unknown members: in a deep object, each one has a long path.
pub(super) const PATHS_MAX: usize = 8 * 1024 * 1024;

/// Removes from a custom object the members that its schema does not have, then nulls that are neither valid nor
/// replaced by a default. Adds the paths of unknown members to `unknown`, sorted: `spec.template.x`.
///
/// Upstream: apiserver/schema/pruning.PruneWithOptions
/// Upstream: apiserver/schema/defaulting.PruneNonNullableNullsWithoutDefaults
pub fn prune(schema: &Structural, object: &mut Value, unknown: Option<&mut Vec<String>>) {
    if let Some(pruned) = Pruner::default().prune(Some(schema), object, true) {
        if let Some(unknown) = unknown {
            unknown.extend(unknown_paths(schema, object));
        }
        *object = pruned;
    }

    if let Some(pruned) = without_nulls(Some(schema), object) {
        *object = pruned;
    }
}

/// Whether a value below the root of an object has members that its schema does not have.
pub fn has_unknown_members(schema: &Structural, value: &Value) -> bool {
    Pruner::default().prune(Some(schema), value, schema.embedded_resource).is_some()
}

/// Sorted paths of the unknown members of an object. Few objects have any, so this is a walk of its own.
fn unknown_paths(schema: &Structural, object: &Value) -> Vec<String> {
    let mut pruner = Pruner { paths: Some(Vec::new()), ..Pruner::default() };
    pruner.prune(Some(schema), object, true);

    let mut paths = pruner.paths.unwrap_or_default();
    paths.sort();
    paths
}

#[derive(Default)]
struct Pruner {
    /// Paths of unknown members, if the caller collects them.
    paths: Option<Vec<String>>,
    /// Path of the current value; empty unless `paths` are collected.
    path: String,
    /// Bytes of `paths`.
    size: usize,
}

impl Pruner {
    /// Pruned value; `None` if nothing changes. `is_resource` is whether it has metadata.
    fn prune(&mut self, schema: Option<&Structural>, value: &Value, is_resource: bool) -> Option<Value> {
        if schema.is_some_and(|schema| schema.preserve_unknown_fields) {
            return self.skip_prune(schema, value, is_resource);
        }

        match value {
            Value::Map(map) => {
                let pruned = edit::members(map, |key, value| {
                    if is_resource && META_FIELDS.contains(&key) {
                        return Edit::Keep;
                    }
                    match member_schema(schema, key) {
                        Some(schema) => self.prune_member(key, schema, value).into(),
                        None => {
                            self.record_unknown(key);
                            Edit::Remove
                        }
                    }
                });
                pruned.map(Value::Map)
            }
            Value::List(list) => {
                let items = schema.and_then(|schema| schema.items.as_deref());

                let mut index = 0;
                let pruned = list.replaced(|item| {
                    let pruned = self.prune_item(index, |pruner| pruner.prune_value(items, item));
                    index += 1;
                    pruned
                });
                pruned.map(Value::List)
            }
            _ => None,
        }
    }

    fn prune_value(&mut self, schema: Option<&Structural>, value: &Value) -> Option<Value> {
        self.prune(schema, value, schema.is_some_and(|schema| schema.embedded_resource))
    }

    /// Value whose unknown members stay. Known ones are pruned by their own schema.
    ///
    /// Upstream: apiserver/schema/pruning.skipPrune
    fn skip_prune(&mut self, schema: Option<&Structural>, value: &Value, is_resource: bool) -> Option<Value> {
        let schema = schema?;
        match value {
            Value::Map(map) => {
                let pruned = map.replaced(|key, value| {
                    if is_resource && META_FIELDS.contains(&key) {
                        return None;
                    }
                    self.prune_member(key, member_schema(Some(schema), key)?, value)
                });
                pruned.map(Value::Map)
            }
            Value::List(list) => {
                let items = schema.items.as_deref();
                let is_resource = items.is_some_and(|items| items.embedded_resource);

                let mut index = 0;
                let pruned = list.replaced(|item| {
                    let pruned = self.prune_item(index, |pruner| pruner.skip_prune(items, item, is_resource));
                    index += 1;
                    pruned
                });
                pruned.map(Value::List)
            }
            _ => None,
        }
    }

    fn prune_member(&mut self, key: &str, schema: Option<&Structural>, value: &Value) -> Option<Value> {
        if is_scalar(value) {
            return None;
        }

        let length = self.path.len();
        if self.paths.is_some() {
            push_member(&mut self.path, key);
        }
        let pruned = self.prune_value(schema, value);
        self.path.truncate(length);
        pruned
    }

    fn prune_item(
        &mut self,
        index: usize,
        prune: impl FnOnce(&mut Pruner) -> Option<Value>,
    ) -> Option<Value> {
        let length = self.path.len();
        if self.paths.is_some() {
            // Writing to a String cannot fail.
            let _ = write!(self.path, "[{index}]");
        }
        let pruned = prune(self);
        self.path.truncate(length);
        pruned
    }

    fn record_unknown(&mut self, key: &str) {
        if self.size > PATHS_MAX {
            return;
        }
        let Some(paths) = &mut self.paths else { return };
        if self.path.is_empty() && META_FIELDS.contains(&key) {
            return;
        }

        let length = self.path.len();
        push_member(&mut self.path, key);
        self.size += self.path.len();
        paths.push(self.path.clone());
        self.path.truncate(length);
    }
}

/// Schema of a member: `None` if the member is unknown, `Some(None)` if it may have any value.
fn member_schema<'a>(schema: Option<&'a Structural>, key: &str) -> Option<Option<&'a Structural>> {
    let schema = schema?;
    if let Some(property) = schema.property(key) {
        return Some(Some(property));
    }
    match schema.additional_properties.as_ref()? {
        AdditionalProperties::Schema(schema) => Some(Some(schema)),
        AdditionalProperties::Any | AdditionalProperties::None => Some(None),
    }
}

fn without_nulls(schema: Option<&Structural>, value: &Value) -> Option<Value> {
    // Nulls are only removed where a schema forbids them.
    let schema = schema?;
    match value {
        Value::Map(map) => {
            let pruned = edit::members(map, |key, value| {
                if is_scalar(value) {
                    return Edit::Keep;
                }

                let schema = schema.member(key).map(|schema| &**schema);
                match value {
                    Value::Null if schema.is_some_and(Structural::prunes_null) => Edit::Remove,
                    _ => without_nulls(schema, value).into(),
                }
            });
            pruned.map(Value::Map)
        }
        Value::List(list) => {
            let items = schema.items.as_deref();
            list.replaced(|item| without_nulls(items, item)).map(Value::List)
        }
        _ => None,
    }
}

/// `document`, the `openAPIV3Schema` of `root`, with defaults whose embedded metadata has the type
/// `metadata`; `None` if nothing changes.
///
/// Upstream: apiserver/schema/defaulting.PruneDefaults
pub(crate) fn prune_defaults(root: &Structural, document: &Value, metadata: &Struct) -> Option<Value> {
    if !root.contains.defaults || !root.contains.embedded_resources {
        return None;
    }
    DefaultsPruner { root, metadata, path: Vec::new() }.schema(document)
}

struct DefaultsPruner<'a> {
    root: &'a Structural,
    metadata: &'a Struct,
    /// Where the values of the current schema are in an object.
    path: Vec<Step>,
}

enum Step {
    Member(String),
    Item,
}

impl DefaultsPruner<'_> {
    fn schema(&mut self, schema: &Value) -> Option<Value> {
        let changed = schema.as_map()?.replaced(|keyword, value| match keyword {
            "default" => self.default(value),
            "items" => self.below(Step::Item, value),
            "additionalProperties" => self.below(Step::Member("*".to_owned()), value),
            "properties" => {
                let properties = value.as_map()?;
                let changed =
                    properties.replaced(|name, schema| self.below(Step::Member(name.to_owned()), schema));
                changed.map(Value::Map)
            }
            _ => None,
        });
        changed.map(Value::Map)
    }

    fn below(&mut self, step: Step, schema: &Value) -> Option<Value> {
        self.path.push(step);
        let changed = self.schema(schema);
        self.path.pop();
        changed
    }

    /// Prunes a default within the smallest object that has it, because it may be a part of metadata. Null if
    /// nothing is left.
    fn default(&self, default: &Value) -> Option<Value> {
        let mut object = self.path.iter().rev().fold(default.clone(), |value, step| match step {
            Step::Member(name) => Value::from([(name.as_str(), value)]),
            Step::Item => std::iter::once(value).collect(),
        });
        coerce_embedded_metadata(self.root, &mut object, self.metadata, MalformedMetadata::Drop, None)
            .ok()?;

        let pruned = self.path.iter().try_fold(&object, |value, step| match step {
            Step::Member(name) => value.get(name),
            Step::Item => value.items_at(&[]).first(),
        });
        let pruned = pruned.cloned().unwrap_or_default();
        if pruned == *default { None } else { Some(pruned) }
    }
}

//! Pruning of the defaults in a schema. Validation of a CRD accepts unknown fields in the metadata of embedded
//! objects, because a later release may know them. Objects must not get them.

use super::Structural;
use super::embedded::{MalformedMetadata, coerce_embedded_metadata};
use crate::types::Struct;
use pintle_meta::Value;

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

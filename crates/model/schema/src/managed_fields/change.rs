//! Effect of a write on other managers: changed fields are removed from their sets, each in the manager's own version.
//! Like structured-merge-diff's merge.Updater.

use super::compare::NewDocument;
use super::managers::{ManagedFields, ManagedSet, Manager};
use super::set::Node;
use super::shape::{FieldType, Root, Shape};
use super::{Comparison, FieldSet, Versions};
use crate::form::without_empty;
use crate::types::Struct;
use pintle_meta::{KubernetesVersion, List, Map, Object, ObjectMut, Str, Value};
use std::sync::Arc;

/// Write of an object, with everything that managed fields depend on.
pub struct Write<'a> {
    /// Versions of the resource.
    pub versions: &'a dyn Versions,
    /// Type of the documents.
    pub schema: &'a Struct,
    /// Group and version of the documents.
    pub api_version: &'a str,
    /// Field manager.
    pub manager: &'a str,
    /// Subresource, or "".
    pub subresource: &'a str,
    /// Fields that this write cannot change. Their differences are ignored.
    pub ignored: &'a FieldSet,
    /// Current time in the format of metadata.
    pub now: &'a str,
    /// Kubernetes version of the server.
    pub kubernetes: KubernetesVersion,
}

/// Managed fields cannot be computed.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct ManagedFieldsError(pub(super) String);

/// Fields that a write takes from other managers.
#[derive(Debug, Default, PartialEq)]
pub struct Conflicts(pub(super) Vec<(Manager, FieldSet)>);

impl Write<'_> {
    /// Identity of the manager.
    pub(super) fn writer(&self, applies: bool) -> Manager {
        Manager {
            name: if self.manager.is_empty() { "unknown".into() } else { self.manager.into() },
            applies,
            api_version: if applies { Str::new() } else { self.api_version.into() },
            subresource: self.subresource.into(),
        }
    }

    /// Converts a document from version `from` to `to`. A custom object keeps the fields that `to` lacks, for
    /// the way back.
    ///
    /// Upstream: internal.versionConverter.Convert
    ///
    /// # Errors
    /// The conversion fails.
    pub(super) fn convert(
        &self,
        document: &Value,
        from: &str,
        to: &str,
    ) -> Result<Value, ManagedFieldsError> {
        if from == to {
            return Ok(document.clone());
        }

        self.versions.convert(document.clone(), from, to).map_err(ManagedFieldsError)
    }
}

impl ManagedFieldsError {
    /// The same error as the cause of `failure`.
    pub(super) fn within(self, failure: &str) -> ManagedFieldsError {
        ManagedFieldsError(format!("{failure}: {self}"))
    }
}

/// The live document in the version of the write, and in those of its managers.
pub(super) struct Live<'a> {
    pub(super) document: &'a Value,
    others: Vec<Versioned>,
}

/// Document in another version than that of the write.
struct Versioned {
    api_version: Str,
    schema: Arc<Struct>,
    document: Value,
}

impl<'a> Live<'a> {
    /// Converts `document` to each known version of `managers`.
    ///
    /// # Errors
    /// Those of [`Write::convert`].
    pub(super) fn new(
        write: &Write<'_>,
        document: &'a Value,
        managers: &ManagedFields,
    ) -> Result<Live<'a>, ManagedFieldsError> {
        let mut others: Vec<Versioned> = Vec::new();
        for ManagedSet { api_version, .. } in managers.0.values() {
            if api_version == write.api_version
                || others.iter().any(|other| other.api_version == *api_version)
            {
                continue;
            }

            let Some(schema) = write.versions.schema(api_version) else { continue };
            let document = write.convert(document, write.api_version, api_version)?;
            others.push(Versioned { api_version: api_version.clone(), schema, document });
        }
        Ok(Live { document, others })
    }

    /// `document` alone. Managers of other versions then lose the fields that have the same path there.
    pub(super) fn unconverted(document: &'a Value) -> Live<'a> {
        Live { document, others: Vec::new() }
    }

    /// Changes from this document to `after`, in the other versions of `managers`.
    ///
    /// # Errors
    /// The documents cannot be converted or compared.
    pub(super) fn changes_in_other_versions(
        &self,
        write: &Write<'_>,
        after: &Value,
        managers: &ManagedFields,
    ) -> Result<Vec<(Str, ChangedFields)>, ManagedFieldsError> {
        let mut others = Vec::new();
        for Versioned { api_version, schema, document } in &self.others {
            // An applier that changes its version may have been the only manager in the old one.
            if !managers.0.values().any(|manager_set| manager_set.api_version == *api_version) {
                continue;
            }

            let after = write.convert(after, write.api_version, api_version);
            let after = after.map_err(|error| error.within("failed to convert new object"))?;
            let mut changed = ChangedFields::between(schema, document, &after, NewDocument::Decoded)?;
            if write.versions.ignores_reset_fields(api_version, write.subresource) {
                changed = changed.without(write.ignored);
            }
            others.push((api_version.clone(), changed));
        }
        Ok(others)
    }
}

/// Updates the sets of all managers to the current schema, and removes managers of unknown versions. Returns whether
/// anything changed.
pub(super) fn reconcile_all(write: &Write<'_>, managers: &mut ManagedFields) -> bool {
    let mut is_changed = false;
    managers.0.retain(|_, manager_set| {
        let mut schema = None;
        if manager_set.api_version != write.api_version {
            schema = write.versions.schema(&manager_set.api_version);
            if schema.is_none() {
                is_changed = true;
                return false;
            }
        }

        if let Some(fields) = reconcile(&manager_set.fields, schema.as_deref().unwrap_or(write.schema)) {
            manager_set.fields = fields;
            is_changed = true;
        }
        true
    });
    is_changed
}

/// Fields that a write changes, in one version.
pub(super) struct ChangedFields {
    /// Modified or added.
    pub(super) written: FieldSet,
    pub(super) removed: FieldSet,
}

impl ChangedFields {
    /// Compares two documents of type `schema`.
    ///
    /// # Errors
    /// The documents cannot be compared.
    pub(super) fn between(
        schema: &Struct,
        live: &Value,
        after: &Value,
        new_document: NewDocument,
    ) -> Result<ChangedFields, ManagedFieldsError> {
        let Comparison { removed, modified, added } = Comparison::with(schema, live, after, new_document)
            .map_err(|error| ManagedFieldsError(format!("failed to compare objects: {error}")))?;
        Ok(ChangedFields { written: modified.union(added), removed })
    }

    /// The changes without the fields in or below `ignored`.
    pub(super) fn without(self, ignored: &FieldSet) -> ChangedFields {
        ChangedFields {
            written: self.written.recursive_difference(ignored),
            removed: self.removed.recursive_difference(ignored),
        }
    }
}

/// Changes of a write by version.
pub(super) struct Changes {
    pub(super) in_write_version: ChangedFields,
    /// A version that is missing here has the changes of the version of the write.
    pub(super) others: Vec<(Str, ChangedFields)>,
}

impl Changes {
    fn in_version(&self, version: &str) -> &ChangedFields {
        let other = self.others.iter().find(|(other, _)| other == version);
        other.map_or(&self.in_write_version, |(_, changed)| changed)
    }

    /// Modified or added fields that other managers than `writer` own.
    pub(super) fn conflicts(&self, managers: &ManagedFields, writer: &Manager) -> Conflicts {
        let mut conflicts = Vec::new();
        for (manager, manager_set) in managers.0.iter().filter(|(manager, _)| *manager != writer) {
            let changed = self.in_version(&manager_set.api_version);
            let fields = manager_set.fields.intersection(&changed.written);
            if !fields.is_empty() {
                conflicts.push((manager.clone(), fields));
            }
        }

        conflicts.sort_by_key(|(manager, _)| manager.identifier());
        Conflicts(conflicts)
    }

    /// Removes the changed fields from all managers but `writer`. Managers without fields are removed.
    pub(super) fn take_from(&self, managers: &mut ManagedFields, writer: Option<&Manager>) {
        managers.0.retain(|manager, manager_set| {
            if Some(manager) != writer {
                let changed = self.in_version(&manager_set.api_version);
                let fields = std::mem::take(&mut manager_set.fields);
                manager_set.fields = fields.difference(&changed.written).difference(&changed.removed);
            }
            !manager_set.fields.is_empty()
        });
    }
}

/// Detection of writes that change nothing. Like kube-apiserver's IgnoreManagedFieldsTimestampsTransformer.
///
/// Whether `object` differs from `old` in the timestamps of managed fields only. Such a write is not stored. Empty
/// lists and maps equal missing ones.
pub fn only_times_differ(ty: &Struct, object: &Value, old: &Value) -> bool {
    let Some(new_entries) = entries(object) else { return false };
    let Some(old_entries) = entries(old) else { return false };
    if new_entries.len() != old_entries.len() || new_entries == old_entries {
        return false;
    }

    let has_same_entries =
        new_entries.iter().zip(old_entries.iter()).all(|(entry, old)| is_same_but_time(entry, old));
    has_same_entries && without_managed_fields(ty, object) == without_managed_fields(ty, old)
}

fn entries(object: &Value) -> Option<&List> {
    object.metadata()?.get("managedFields")?.as_list()
}

fn is_same_but_time(entry: &Value, old: &Value) -> bool {
    let (Some(entry), Some(old)) = (entry.as_map(), old.as_map()) else { return entry == old };
    let is_subset = |entry: &Map, other: &Map| {
        entry.iter().all(|(key, value)| key == "time" || other.get(key) == Some(value))
    };
    is_subset(entry, old) && is_subset(old, entry)
}

fn without_managed_fields(ty: &Struct, object: &Value) -> Option<Map> {
    let mut object = object.clone();
    object.remove_meta("managedFields");
    let map = object.as_map()?;
    Some(without_empty(ty, map).unwrap_or_else(|| map.clone()))
}

/// Update of stored managed fields after a change of the schema. Like structured-merge-diff's
/// ReconcileFieldSetWithSchema.
///
/// `set` by the current rules of type `ty`: fields below an atomic value become the value itself, and an atomic value
/// that became granular is dropped. Unknown fields stay. `None` if nothing changes, as for most sets.
pub(super) fn reconcile(set: &FieldSet, ty: &Struct) -> Option<FieldSet> {
    let root = Root::of(ty);
    let shape = root.shape();
    if has_parts_of_atomic(set, shape) { Some(collapse_atomics(set, shape)) } else { None }
}

fn has_parts_of_atomic(set: &FieldSet, shape: Shape<'_>) -> bool {
    set.nodes().iter().filter(|node| !node.children.is_empty()).any(|node| {
        let Some(field_type) = type_at(shape, node.element.name()) else { return false };
        is_atomic(field_type) || has_parts_of_atomic(&node.children, field_type.shape())
    })
}

fn collapse_atomics(set: &FieldSet, shape: Shape<'_>) -> FieldSet {
    let nodes = set.nodes().iter().map(|node| match type_at(shape, node.element.name()) {
        Some(field_type) if !node.children.is_empty() && is_atomic(field_type) => {
            Node::member(node.element.clone())
        }
        Some(field_type) => Node {
            element: node.element.clone(),
            member: node.member,
            children: collapse_atomics(&node.children, field_type.shape()),
        },
        None => node.clone(),
    });
    FieldSet::of_nodes(nodes.collect())
}

/// Whether this is an atomic list or map.
pub(super) fn is_atomic(field_type: FieldType<'_>) -> bool {
    field_type.is_atomic() && !matches!(field_type.shape(), Shape::Scalar(_) | Shape::Any)
}

/// Type of the field `name`, or without a name that of an item; `None` if it is unknown.
pub(super) fn type_at<'a>(shape: Shape<'a>, name: Option<&str>) -> Option<FieldType<'a>> {
    match shape {
        Shape::List(ty) => Some(FieldType::of(&ty.item)),
        Shape::Map(value) => Some(FieldType::of(value)),
        Shape::Struct(..) => shape.member(name?),
        Shape::Scalar(_) | Shape::Any => None,
    }
}

#[cfg(test)]
mod tests {
    use super::super::tests::kind;
    use super::*;
    use pintle_meta::value::parse;
    use pintle_testkit::{json_text, quoted};

    #[test]
    fn ignores_timestamps_of_managed_fields() {
        let object = |time: &str, spec: &str| {
            let managed = json_text!([{"manager": "a", "time": quoted!("{time}")}]);
            let text = json_text!({"metadata": {"managedFields": managed}, "spec": spec});
            parse(text.as_bytes()).unwrap()
        };

        let old = object("1", r#"{"set":["a"]}"#);
        assert!(only_times_differ(&kind(), &object("2", r#"{"set":["a"]}"#), &old));
        assert!(!only_times_differ(&kind(), &old, &old));
        assert!(!only_times_differ(&kind(), &object("2", r#"{"set":["b"]}"#), &old));
    }
}

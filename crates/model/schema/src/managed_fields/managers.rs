//! `metadata.managedFields`: entries by manager, operation, version and subresource. Also converts documents to the
//! versions of their managers.

use super::{FieldSet, fields_v1};
use crate::object_meta::set_meta;
use crate::resource::Resource;
use crate::types::Struct;
use crate::{decode, form};
use pintle_meta::field::go_quote;
use pintle_meta::{Map, Object, ObjectMut, Str, Value};
use std::collections::BTreeMap;
use std::sync::Arc;

/// Identity of a manager. That of an applier does not depend on the version.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Manager {
    /// Name.
    pub name: Str,
    /// Operation Apply; otherwise Update.
    pub applies: bool,
    /// Version of the fields; empty for appliers.
    pub api_version: Str,
    /// Subresource, or "".
    pub subresource: Str,
}

impl Manager {
    /// Text by which kube-apiserver sorts managers.
    pub(super) fn identifier(&self) -> String {
        let operation = if self.applies { "Apply" } else { "Update" };

        let mut text = String::from("{");
        for (key, value) in [
            ("manager", self.name.as_str()),
            ("operation", operation),
            ("apiVersion", &self.api_version),
            ("subresource", &self.subresource),
        ] {
            if !value.is_empty() {
                let separator = if text.len() > 1 { "," } else { "" };
                text.push_str(&format!("{separator}{key:?}:{}", go_quote(value)));
            }
        }
        text.push('}');
        text
    }
}

/// Fields of a manager.
#[derive(Clone, Debug, PartialEq)]
pub struct ManagedSet {
    /// Fields in the form of `api_version`.
    pub fields: FieldSet,
    /// Version of the fields.
    pub api_version: Str,
    /// Time of the last change, or "".
    pub time: Str,
}

/// Managers of an object and their fields.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ManagedFields(pub BTreeMap<Manager, ManagedSet>);

/// Managed fields in a request.
pub enum RequestedFields {
    /// No list, or one that cannot be decoded.
    Absent,
    /// Reset: an empty list, or a list with one empty entry.
    Reset,
    /// Entries that can be decoded.
    Entries(ManagedFields),
}

impl ManagedFields {
    /// Managed fields in the request `object`.
    pub fn requested_by(object: &Value) -> RequestedFields {
        let Some(list) = object.metadata().and_then(|meta| meta.get("managedFields")) else {
            return RequestedFields::Absent;
        };
        let Some(entries) = list.as_list() else { return RequestedFields::Absent };

        if is_reset(entries) {
            return RequestedFields::Reset;
        }
        read_all(entries).map_or(RequestedFields::Absent, RequestedFields::Entries)
    }

    /// Managed fields of a stored object. Invalid entries are ignored.
    pub fn of(object: &Value) -> ManagedFields {
        match ManagedFields::requested_by(object) {
            RequestedFields::Entries(managers) => managers,
            RequestedFields::Absent | RequestedFields::Reset => ManagedFields::default(),
        }
    }

    /// Sets the managed fields of `object`, which has the type `schema`.
    pub fn write_to(&self, schema: &Struct, object: &mut Value) {
        if let Some(document) = self.to_document() {
            set_meta(schema, object, "managedFields", document);
        } else {
            object.remove_meta("managedFields");
        }
    }

    /// Entries in kube-apiserver's order; `None` if there are none.
    pub fn to_document(&self) -> Option<Value> {
        to_list(self.entries().collect())
    }

    /// Parses the fields of `entry`, which replaces an earlier one of its manager. `None` if they are invalid.
    pub(super) fn insert(&mut self, entry: Entry) -> Option<()> {
        let Entry { manager, api_version, time, fields_v1 } = entry;
        let fields = fields_v1::from_document(&fields_v1)?;
        self.0.insert(manager, ManagedSet { fields, api_version, time });
        Some(())
    }

    /// Prints the fields of each manager.
    pub(super) fn entries(&self) -> impl Iterator<Item = Entry> {
        self.0.iter().map(|(manager, manager_set)| Entry {
            manager: manager.clone(),
            api_version: manager_set.api_version.clone(),
            time: manager_set.time.clone(),
            fields_v1: fields_v1::to_document(&manager_set.fields),
        })
    }
}

/// Parses all entries; `None` if kube-apiserver rejects one.
fn read_all(entries: &[Value]) -> Option<ManagedFields> {
    let mut managers = ManagedFields::default();
    for document in entries {
        managers.insert(Entry::read(document)?)?;
    }
    Some(managers)
}

/// Members of an entry that has all of them.
const MEMBERS: usize = 7;

/// Entry as it is in a document, with its fields as FieldsV1. They are not parsed, and may be invalid.
pub(super) struct Entry {
    pub(super) manager: Manager,
    /// Version of the fields.
    pub(super) api_version: Str,
    /// Time of the last change, or "".
    pub(super) time: Str,
    /// Null if the entry has none.
    pub(super) fields_v1: Value,
}

impl Entry {
    /// `None` if kube-apiserver rejects the entry, whatever its fields are.
    pub(super) fn read(document: &Value) -> Option<Entry> {
        let text = |key: &str| match document.get(key) {
            Some(Value::String(text)) => text.clone(),
            // The text of a time beyond the year 9999 could not be encoded again.
            Some(Value::Lossy(lossy)) if key != "time" => lossy.text().into(),
            _ => Str::new(),
        };

        let applies = match document.text_at(&["operation"]) {
            "Apply" => true,
            "Update" => false,
            _ => return None,
        };
        let api_version = text("apiVersion");
        if api_version.is_empty() || document.text_at(&["fieldsType"]) != "FieldsV1" {
            return None;
        }

        let manager = Manager {
            name: text("manager"),
            applies,
            api_version: if applies { Str::new() } else { api_version.clone() },
            subresource: text("subresource"),
        };

        let fields_v1 = document.get("fieldsV1").cloned().unwrap_or_default();
        Some(Entry { manager, api_version, time: text("time"), fields_v1 })
    }

    /// Upstream: internal.sortEncodedManagedFields
    fn sort_key(&self) -> (bool, [&str; 4]) {
        let manager = &self.manager;
        (
            // Appliers come first.
            !manager.applies,
            [&self.time, &manager.name, &self.api_version, &manager.subresource].map(Str::as_str),
        )
    }

    fn into_document(self) -> Value {
        let operation = if self.manager.applies { "Apply" } else { "Update" };

        let mut map = Map::with_capacity(MEMBERS);
        push_unless_empty(&mut map, "manager", self.manager.name);
        map.push("operation".into(), operation.into());
        push_unless_empty(&mut map, "apiVersion", self.api_version);
        push_unless_empty(&mut map, "time", self.time);
        map.push("fieldsType".into(), "FieldsV1".into());
        map.push("fieldsV1".into(), self.fields_v1);
        push_unless_empty(&mut map, "subresource", self.manager.subresource);
        Value::Map(map)
    }
}

/// Whether a client asks to remove all managed fields: with an empty list, or a list with one empty entry.
pub(super) fn is_reset(entries: &[Value]) -> bool {
    match entries {
        [] => true,
        [entry] => entry.as_map().is_some_and(Map::is_empty),
        _ => false,
    }
}

/// List of the entries in kube-apiserver's order; `None` if there are none.
pub(super) fn to_list(mut entries: Vec<Entry>) -> Option<Value> {
    if entries.is_empty() {
        return None;
    }

    entries.sort_by(|a, b| a.sort_key().cmp(&b.sort_key()));
    Some(entries.into_iter().map(Entry::into_document).collect())
}

fn push_unless_empty(map: &mut Map, key: &str, text: Str) {
    if !text.is_empty() {
        map.push(key.into(), Value::String(text));
    }
}

/// Versions of a resource. Like structured-merge-diff's merge.Converter.
pub trait Versions {
    /// Type of this group and version; `None` if it is unknown.
    fn schema(&self, api_version: &str) -> Option<Arc<Struct>>;

    /// Whether the fields that a write through `subresource` cannot change are ignored in `api_version`, too,
    /// which is not the version of the write.
    fn ignores_reset_fields(&self, _api_version: &str, _subresource: &str) -> bool {
        true
    }

    /// Converts a document from version `from` to `to`, which are known and differ.
    ///
    /// Sets no defaults: a missing field must be missing in all versions, or it would be added back.
    ///
    /// # Errors
    /// kube-apiserver's text, if the document does not match its type or a webhook fails.
    fn convert(&self, document: Value, from: &str, to: &str) -> Result<Value, String>;
}

impl Versions for Resource {
    /// kube-apiserver has the types of all versions of a CRD, but of a built-in resource only those that it
    /// serves. Those of later releases count too, or a write would drop the managers that a newer server has stored.
    fn schema(&self, api_version: &str) -> Option<Arc<Struct>> {
        let version = self.version_of(api_version)?;
        let is_known = version.served || version.is_of_later_release || self.is_custom();
        is_known.then(|| Arc::clone(&version.schema))
    }

    /// Upstream: customresource.customResourceStrategy.GetResetFields, apiserver.getStatusResetFields
    fn ignores_reset_fields(&self, api_version: &str, subresource: &str) -> bool {
        if !self.is_custom() {
            return true;
        }
        self.version_of(api_version).is_some_and(|version| version.subresource(subresource).is_some())
    }

    fn convert(&self, document: Value, from: &str, to: &str) -> Result<Value, String> {
        let unknown = || format!("no version {from} or {to}");
        let (from, to) = self.version_of(from).zip(self.version_of(to)).ok_or_else(unknown)?;
        let decoded = decode::unstructured(document, &from.schema).map_err(|error| error.to_string())?;
        Ok(form::convert(self, from, to, decoded.value))
    }
}

impl Resource {
    /// Version with this group and version.
    pub fn version_of(&self, api_version: &str) -> Option<&crate::resource::Version> {
        let (group, name) = form::split_api_version(api_version);
        self.versions.iter().find(|version| version.kind.version == name && version.kind.group == group)
    }
}

/// Documents that are never converted: views of objects, like Scale.
#[derive(Debug)]
pub struct OneVersion {
    /// Group and version.
    pub api_version: Str,
    /// Type of the documents.
    pub schema: Arc<Struct>,
}

impl Versions for OneVersion {
    fn schema(&self, api_version: &str) -> Option<Arc<Struct>> {
        if api_version == self.api_version { Some(self.schema.clone()) } else { None }
    }

    fn convert(&self, document: Value, _from: &str, _to: &str) -> Result<Value, String> {
        Ok(document)
    }
}

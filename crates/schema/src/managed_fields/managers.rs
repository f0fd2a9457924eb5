//! `metadata.managedFields`: entries by manager, operation, version and subresource.

use super::{FieldSet, fields_v1};
use crate::object_meta::set_meta;
use crate::types::Struct;
use pintle_meta::field::go_quote;
use pintle_meta::{Map, Object, ObjectMut, Str, Value};
use std::collections::BTreeMap;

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
        let mut text = String::from("{");
        let operation = if self.applies { "Apply" } else { "Update" };
        for (key, value) in [
            ("manager", self.name.as_str()),
            ("operation", operation),
            ("apiVersion", &self.api_version),
            ("subresource", &self.subresource),
        ] {
            if !value.is_empty() {
                text.push_str(&format!(
                    "{}{key:?}:{}",
                    if text.len() > 1 { "," } else { "" },
                    go_quote(value)
                ));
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
    /// None.
    Nothing,
    /// Reset: an empty list, or a list with one empty entry.
    Reset,
    /// These.
    These(ManagedFields),
}

impl ManagedFields {
    /// Managed fields in the request `object`.
    pub fn requested_by(object: &Value) -> RequestedFields {
        let Some(list) = object.metadata().and_then(|meta| meta.get("managedFields")) else {
            return RequestedFields::Nothing;
        };
        let Some(entries) = list.as_list() else { return RequestedFields::Nothing };
        match &entries[..] {
            [] => RequestedFields::Reset,
            [one] if one.as_map().is_some_and(Map::is_empty) => RequestedFields::Reset,
            _ => read_all(entries).map_or(RequestedFields::Nothing, RequestedFields::These),
        }
    }

    /// Managed fields of a stored object. Invalid entries are ignored.
    pub fn of(object: &Value) -> ManagedFields {
        match ManagedFields::requested_by(object) {
            RequestedFields::These(managers) => managers,
            RequestedFields::Nothing | RequestedFields::Reset => ManagedFields::default(),
        }
    }

    /// Sets the managed fields of `object`, which has the type `schema`.
    pub fn write_to(&self, schema: &Struct, object: &mut Value) {
        match self.to_document() {
            Some(document) => set_meta(schema, object, "managedFields", document),
            None => drop(object.remove_meta("managedFields")),
        }
    }

    /// Entries in kube-apiserver's order; `None` if there are none.
    pub fn to_document(&self) -> Option<Value> {
        if self.0.is_empty() {
            return None;
        }
        let key = |(manager, owned): &(&Manager, &ManagedSet)| {
            let (name, subresource) = (manager.name.clone(), manager.subresource.clone());
            (!manager.applies, owned.time.clone(), name, owned.api_version.clone(), subresource)
        };
        let mut sorted: Vec<(&Manager, &ManagedSet)> = self.0.iter().collect();
        sorted.sort_by_cached_key(key);
        Some(sorted.into_iter().map(|(manager, owned)| entry(manager, owned)).collect())
    }
}

fn entry(manager: &Manager, owned: &ManagedSet) -> Value {
    let mut map = Map::with_capacity(7);
    let mut push_text = |key: &str, text: &Str| {
        if !text.is_empty() {
            map.push(key.into(), Value::String(text.clone()));
        }
    };
    push_text("manager", &manager.name);
    push_text("operation", &Str::from(if manager.applies { "Apply" } else { "Update" }));
    push_text("apiVersion", &owned.api_version);
    push_text("time", &owned.time);
    push_text("fieldsType", &Str::from("FieldsV1"));

    map.push("fieldsV1".into(), fields_v1::to_document(&owned.fields));
    if !manager.subresource.is_empty() {
        map.push("subresource".into(), Value::String(manager.subresource.clone()));
    }
    Value::Map(map)
}

/// Parses all entries; `None` if kube-apiserver rejects one. Of several entries of a manager the last one counts.
fn read_all(entries: &[Value]) -> Option<ManagedFields> {
    let mut managers = ManagedFields::default();
    for entry in entries {
        let (manager, owned) = read(entry)?;
        managers.0.insert(manager, owned);
    }
    Some(managers)
}

/// Parses an entry; `None` if kube-apiserver rejects it.
fn read(entry: &Value) -> Option<(Manager, ManagedSet)> {
    let text = |key: &str| match entry.get(key) {
        Some(Value::String(text)) => text.clone(),
        _ => Str::new(),
    };
    let applies = match entry.text_at(&["operation"]) {
        "Apply" => true,
        "Update" => false,
        _ => return None,
    };
    let api_version = text("apiVersion");
    if api_version.is_empty() || entry.text_at(&["fieldsType"]) != "FieldsV1" {
        return None;
    }
    let fields = match entry.get("fieldsV1") {
        Some(document) => fields_v1::from_document(document)?,
        None => FieldSet::new(),
    };
    let manager = Manager {
        name: text("manager"),
        applies,
        api_version: if applies { Str::new() } else { api_version.clone() },
        subresource: text("subresource"),
    };
    Some((manager, ManagedSet { fields, api_version, time: text("time") }))
}

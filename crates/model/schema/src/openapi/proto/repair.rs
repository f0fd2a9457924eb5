//! Removes the parts of an OpenAPI v2 document that clients can't read. They parse all definitions at once, so one
//! error of an extension server or a CRD would make all other resources unusable for them.

use super::Form;
use super::table::{Field, Message, Messages, Shape, Source, Ty};
use pintle_meta::{Map, Value};
use std::collections::HashSet;

/// Deepest nesting of messages; a property takes two. With the pairs of names and values between them, it is less
/// than protobuf's encoder allows.
const DEPTH_MAX: usize = 500;

/// Repairs the definitions, parameters and paths of `document`. Its references may also lead into `base`. Returns
/// the names of those that had errors.
pub fn repair_v2(document: &mut Value, base: &Value) -> Vec<String> {
    let messages = Messages::of(Form::V2);
    let mut repair = Repair { messages, targets: HashSet::new(), has_changed: false, changed: Vec::new() };

    // Each definition that is an object stays. A parameter may not, so these become targets after their repair.
    repair.add_targets("definitions", [base, document]);
    repair.section(document, "definitions", "Schema");
    repair.section(document, "parameters", "Parameter");
    repair.add_targets("parameters", [base, document]);
    repair.section(document, "paths", "PathItem");
    repair.changed
}

struct Repair<'a> {
    messages: &'a Messages,
    /// All valid values of `$ref`.
    targets: HashSet<String>,
    /// Whether the current entry of a section had an error.
    has_changed: bool,
    changed: Vec<String>,
}

impl Repair<'_> {
    fn add_targets(&mut self, section: &str, documents: [&Value; 2]) {
        let entries =
            documents.into_iter().filter_map(|document| document[section].as_map()).flat_map(Map::iter);
        let objects = entries.filter(|(_, value)| value.as_map().is_some());
        self.targets.extend(objects.map(|(name, _)| format!("#/{section}/{name}")));
    }

    fn section(&mut self, document: &mut Value, section: &str, message: &'static str) {
        let Some(Value::Map(entries)) = document.entry_at(&[section]) else { return };
        entries.retain(|name, value| {
            self.has_changed = false;
            let is_kept = self.value(Ty::Message(message), value, 0);
            if self.has_changed || !is_kept {
                self.changed.push(name.to_owned());
            }
            is_kept
        });
    }

    /// Repairs a value. Like the functions below, it returns false if the value has to be removed.
    fn value(&mut self, ty: Ty, value: &mut Value, depth: usize) -> bool {
        match ty {
            Ty::String => value.as_str().is_some(),
            Ty::Bool => value.as_bool().is_some(),
            Ty::Int => value.as_int().is_some(),
            Ty::Double => matches!(value, Value::Int(_) | Value::Float(_)),
            Ty::Message(name) => depth < DEPTH_MAX && self.message(name, value, depth + 1),
        }
    }

    fn message(&mut self, name: &str, value: &mut Value, depth: usize) -> bool {
        if self.has_bad_reference(name, value) {
            // A schema without its `$ref` allows any value. Other messages would be empty, so they are removed.
            if name != "Schema" {
                return false;
            }
            value.take_at(&["$ref"]);
            self.has_changed = true;
        }

        let message = self.messages.get(name);
        let is_kept = match message.shape {
            Shape::Any => value.nests_within(DEPTH_MAX),
            Shape::Choice => message.chosen(value).is_some_and(|field| self.value(field.ty, value, depth)),
            Shape::OneOrMore if value.as_list().is_none() => self.value(message.fields[0].ty, value, depth),
            Shape::List | Shape::OneOrMore => self.list(message.fields[0].ty, value, depth),
            Shape::Object => self.object(message, value, depth),
        };
        if is_kept && name == "Schema" {
            self.has_changed |= repair_schema(value);
        }
        is_kept
    }

    fn has_bad_reference(&self, message: &str, value: &Value) -> bool {
        let Some(target) = value.get("$ref").and_then(Value::as_str) else {
            return message == "JsonReference";
        };

        let prefix = match message {
            "Schema" => "#/definitions/",
            "ParametersItem" => "#/parameters/",
            // Only definitions and parameters are merged.
            "ResponseValue" | "PathItem" => return true,
            _ => return false,
        };
        !target.starts_with(prefix) || !self.targets.contains(target)
    }

    fn list(&mut self, ty: Ty, value: &mut Value, depth: usize) -> bool {
        let Value::List(items) = value else { return false };

        let original_len = items.len();
        items.retain(|item| self.value(ty, item, depth));
        self.has_changed |= items.len() < original_len;
        true
    }

    fn object(&mut self, message: &Message, value: &mut Value, depth: usize) -> bool {
        let Value::Map(members) = value else { return false };

        let original_len = members.len();
        members.retain(|key, member| {
            let Some(field) = field_of(message, key) else { return false };
            match field.source {
                Source::Member(_) if field.repeated => self.list(field.ty, member, depth),
                Source::Member(_) => self.value(field.ty, member, depth),
                Source::Extensions | Source::Entries => {
                    self.value(self.messages.value_of(field.ty), member, depth)
                }
            }
        });
        self.has_changed |= members.len() < original_len;
        true
    }
}

/// The field that holds the member `key`.
fn field_of<'a>(message: &'a Message, key: &str) -> Option<&'a Field> {
    let specific = message.fields.iter().find(|field| match &field.source {
        Source::Member(name) => name == key,
        Source::Extensions => key.starts_with("x-"),
        Source::Entries => false,
    });
    specific.or_else(|| message.fields.iter().find(|field| matches!(field.source, Source::Entries)))
}

/// Loosens a schema until clients accept it, but not the schemas in it. Returns whether it had to. Go clients require
/// more of a schema than the types of its members.
///
/// Upstream: proto.Definitions.ParseSchema, schemaconv.ToSchema
fn repair_schema(schema: &mut Value) -> bool {
    let members = schema.as_map().into_iter().flat_map(Map::iter);
    let invalid: Vec<_> =
        members.filter(|(key, value)| !is_valid(schema, key, value)).map(|(key, _)| key.clone()).collect();

    for key in &invalid {
        schema.take_at(&[key]);
    }
    !invalid.is_empty()
}

fn is_valid(schema: &Value, key: &str, value: &Value) -> bool {
    let text = value.as_str().unwrap_or_default();
    match key {
        "type" | "properties" if schema.get("$ref").is_some() => false,
        "type" => match unwrap_single(value).as_str() {
            Some("array") => unwrap_single(&schema["items"]).as_map().is_some(),
            other => matches!(other, Some("object" | "string" | "number" | "integer" | "boolean")),
        },
        "x-kubernetes-list-type" if text == "map" => schema["x-kubernetes-list-map-keys"].as_list().is_some(),
        "x-kubernetes-list-type" => matches!(text, "atomic" | "set"),
        "x-kubernetes-map-type" => matches!(text, "atomic" | "granular"),
        "x-kubernetes-patch-merge-key" => value.as_str().is_some(),
        "x-kubernetes-patch-strategy" if schema.get("items").is_some() => {
            matches!(text, "merge" | "retainKeys" | "merge,retainKeys")
        }
        "x-kubernetes-unions" => are_valid_unions(value),
        _ => true,
    }
}

/// The only item of a list, or else the value itself.
fn unwrap_single(value: &Value) -> &Value {
    match value.items_at(&[]) {
        [item] => item,
        _ => value,
    }
}

/// No field may be in two unions, and no two fields of a union may have one value of the discriminator.
fn are_valid_unions(unions: &Value) -> bool {
    let Some(unions) = unions.as_list() else { return false };

    let mut names = HashSet::new();
    for union in unions.iter() {
        let Some(fields) = union["fields-to-discriminateBy"].as_map() else { return false };
        let values: HashSet<&str> = fields.values().filter_map(Value::as_str).collect();
        if values.len() < fields.len() {
            return false;
        }

        let discriminator = union.get("discriminator").map(Value::as_str);
        for name in fields.keys().map(|name| Some(name.as_str())).chain(discriminator) {
            if name.is_none() || !names.insert(name) {
                return false;
            }
        }
    }
    true
}

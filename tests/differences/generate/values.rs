//! Values for a schema, and random changes of them. The schema gives the structure; the rules in
//! data/grammar/fields.yaml give plausible values for a field, by its name.

use super::grammar::Grammar;
use super::openapi::OpenApi;
use crate::tree;
use pintle_meta::{Map, Value};
use rand::Rng;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom;

/// Nesting below which a new value has only required fields.
const DEPTH_MAX: usize = 3;

/// What a change does at the field that it has chosen.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Change {
    /// Sets a plausible value, or removes the field.
    Plausible,
    /// Sets a value that is probably invalid.
    Fault,
}

pub(super) struct Values<'a> {
    pub(super) grammar: &'a Grammar,
    pub(super) openapi: &'a OpenApi,
    pub(super) rng: StdRng,
}

impl Values<'_> {
    /// Random value of a rule that must exist.
    pub(super) fn expand(&mut self, rule: &str) -> Value {
        self.grammar.expand(rule, &mut self.rng).unwrap_or_else(|| panic!("data/grammar has no rule {rule}"))
    }

    /// Plausible value for the field `name`.
    pub(super) fn valid(&mut self, field: &Value, name: &str, depth: usize) -> Value {
        let schema = self.openapi.resolve(field);
        if let Some(value) = schema.items_at(&["enum"]).choose(&mut self.rng) {
            return value.clone();
        }
        if let Some(value) = self.by_name(field, name) {
            return value;
        }

        match schema.text_at(&["type"]) {
            "array" => {
                let length = self.rng.random_range(1..=2);
                (0..length).map(|_| self.valid(&schema["items"], name, depth + 1)).collect()
            }
            "object" => self.valid_object(schema, name, depth),
            "" => self.expand("any"),
            scalar => self.expand(scalar),
        }
    }

    /// Changes one field somewhere in `value`, and adds the containers that lead to it.
    pub(super) fn change(&mut self, value: &mut Value, field: &Value, name: &str, change: Change) {
        let schema = self.openapi.resolve(field);
        let is_new = value.is_null();
        if is_new {
            *value = self.valid(field, name, 1);
        }
        if is_new && change == Change::Plausible && self.rng.random_bool(0.5) {
            return;
        }

        let descends = self.rng.random_bool(0.95);
        match value {
            Value::Map(map) if descends && schema.get("properties").is_some() => {
                self.change_field(map, &schema["properties"], change);
            }
            Value::Map(map) if descends && schema["additionalProperties"].as_map().is_some() => {
                self.change_entry(map, &schema["additionalProperties"], name, change);
            }
            Value::List(list) if descends && !list.is_empty() => {
                let index = self.rng.random_range(0..list.len());
                match self.rng.random_range(0..12) {
                    0 => {
                        list.remove(index);
                    }
                    1 => list.insert(index, self.valid(&schema["items"], name, 1)),
                    2 if change == Change::Fault => list.push(list[index].clone()),
                    _ => self.change(&mut list.make_mut()[index], &schema["items"], name, change),
                }
            }
            _ if change == Change::Plausible => *value = self.valid(field, name, 1),
            _ => *value = self.faulty(schema),
        }
    }

    /// Changes something in one field of a struct. Those that it has, and large ones, are chosen more often.
    pub(super) fn change_field(&mut self, map: &mut Map, properties: &Value, change: Change) {
        let fields = tree::children(properties);
        let is_object = properties.get("metadata").is_some();
        let openapi = self.openapi;
        let weight = |(name, field): &(String, &Value)| match name.as_str() {
            "apiVersion" | "kind" if is_object => 0.02,
            "status" if is_object => 0.3,
            "managedFields" => 0.3,
            "metadata" => 1.0,
            _ if map.contains_key(name) => 2.0 * (openapi.size(field) as f64).powf(0.7),
            _ => (openapi.size(field) as f64).powf(0.7),
        };
        let Ok((name, field)) = fields.choose_weighted(&mut self.rng, weight) else { return };

        if map.contains_key(name) && self.rng.random_bool(0.06) {
            map.remove(name);
        } else if change == Change::Fault && self.rng.random_bool(0.005) {
            map.insert(name.to_uppercase(), self.valid(field, name, DEPTH_MAX));
        } else {
            self.change(map.entry(name), field, name, change);
        }
    }

    fn change_entry(&mut self, map: &mut Map, values: &Value, name: &str, change: Change) {
        if change == Change::Fault && self.rng.random_bool(0.4) {
            map.insert(self.expand("badString").text_at(&[]), self.valid(values, "value", 1));
            return;
        }

        let mut keys: Vec<String> = map.keys().map(|key| key.to_string()).collect();
        keys.push(self.key(name));
        let key = &keys[self.rng.random_range(0..keys.len())];
        if map.contains_key(key) && self.rng.random_bool(0.2) {
            map.remove(key);
        } else {
            self.change(map.entry(key), values, "value", change);
        }
    }

    fn valid_object(&mut self, schema: &Value, name: &str, depth: usize) -> Value {
        let mut map = Map::new();
        if schema["additionalProperties"].as_map().is_some() {
            map.insert(self.key(name), self.valid(&schema["additionalProperties"], "value", depth + 1));
        }

        let fields = tree::children(&schema["properties"]);
        let optional = if depth < DEPTH_MAX { (1.5 / fields.len() as f64).min(0.6) } else { 0.0 };
        for (name, field) in fields {
            // Many structs have a name that validation requires, and the schema does not.
            let is_required =
                name == "name" || schema.texts_at(&["required"]).any(|required| required == name);
            if is_required || self.rng.random_bool(optional) {
                map.insert(name.as_str(), self.valid(field, &name, depth + 1));
            }
        }
        map.into()
    }

    /// Value of the first rule that has the right type: for the definition, the format, the name of the field,
    /// or its last word.
    fn by_name(&mut self, field: &Value, name: &str) -> Option<Value> {
        let schema = self.openapi.resolve(field);
        let definition = field.text_at(&["$ref"]).rsplit('.').next().unwrap_or_default();
        for rule in [definition, schema.text_at(&["format"])] {
            if let Some(value) = self.grammar.expand(&format!("type.{rule}"), &mut self.rng) {
                return Some(value);
            }
        }

        let last_word = name[name.rfind(char::is_uppercase).unwrap_or(0)..].to_lowercase();
        let expected = schema.text_at(&["type"]).replace("integer", "number").replace("boolean", "bool");
        for rule in [name, last_word.as_str()] {
            let value = self.grammar.expand(&format!("field.{rule}"), &mut self.rng);
            if value.as_ref().is_some_and(|value| value.json_kind() == expected) {
                return value;
            }
        }
        None
    }

    /// Key for the map in the field `name`.
    fn key(&mut self, name: &str) -> String {
        let key = self.grammar.expand(&format!("key.{name}"), &mut self.rng);
        key.unwrap_or_else(|| self.expand("labelKey")).text_at(&[]).to_owned()
    }

    fn faulty(&mut self, schema: &Value) -> Value {
        if self.rng.random_bool(0.06) {
            return self.expand("any");
        }

        let rule = match schema.text_at(&["type"]) {
            "string" if schema["format"] == Value::from("int-or-string") => "badIntOrString",
            "string" => "badString",
            "integer" | "number" => "badInteger",
            "boolean" => "boolean",
            "array" => "badList",
            "object" => "badObject",
            _ => "any",
        };
        self.expand(rule)
    }
}

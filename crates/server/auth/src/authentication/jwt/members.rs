//! Members of JSON objects as Go's decoders see them: in order, and with duplicates. go-jose rejects
//! duplicates; encoding/json reads each of them, and ignores the case of names.

use pintle_meta::value::replace_invalid_text;
use pintle_meta::{Map, Str, Value};
use serde::de::{Deserialize, Deserializer, MapAccess, SeqAccess, Visitor};
use std::collections::HashSet;
use std::fmt;

/// JSON value whose objects keep all their members.
#[derive(Debug)]
pub(crate) enum Json {
    Object(Vec<(Str, Json)>),
    List(Vec<Json>),
    Scalar(Value),
}

impl Json {
    /// Parses a document of at most 127 levels.
    pub(crate) fn parse(bytes: &[u8]) -> Option<Json> {
        if let Ok(json) = serde_json::from_slice(bytes) {
            return Some(json);
        }

        // Go replaces invalid UTF-8, where serde_json fails.
        let replaced = replace_invalid_text(bytes)?;
        serde_json::from_slice(&replaced).ok()
    }

    /// Members of an object; none for other values.
    pub(crate) fn members(&self) -> &[(Str, Json)] {
        match self {
            Json::Object(members) => members,
            Json::List(_) | Json::Scalar(_) => &[],
        }
    }

    /// Last member with exactly this name.
    pub(crate) fn get(&self, name: &str) -> Option<&Json> {
        self.members().iter().rfind(|(key, _)| key == name).map(|(_, value)| value)
    }

    /// Values that encoding/json decodes into the field `name`, which is in lower case. Go also takes the
    /// long s and the Kelvin sign for letters of ASCII.
    ///
    /// Upstream: json.foldName
    pub(crate) fn field<'a>(&'a self, name: &'a str) -> impl Iterator<Item = &'a Json> {
        let fold = |letter: char| match letter {
            '\u{17f}' => 's',
            '\u{212a}' => 'k',
            other => other.to_ascii_lowercase(),
        };
        let is_named = move |key: &Str| key.chars().map(fold).eq(name.chars());

        self.members().iter().filter(move |(key, _)| is_named(key)).map(|(_, value)| value)
    }

    /// Text that encoding/json decodes into the string field `name`: the last one. `None` if a value has
    /// another type.
    pub(crate) fn text_field<'a>(&'a self, name: &'a str) -> Option<&'a str> {
        let mut text = "";
        for value in self.field(name).filter(|value| !value.is_null()) {
            text = value.as_text()?;
        }
        Some(text)
    }

    /// The value as a Go string, for which null is "".
    pub(crate) fn as_text(&self) -> Option<&str> {
        match self {
            Json::Scalar(Value::Null) => Some(""),
            Json::Scalar(value) => value.as_str(),
            Json::Object(_) | Json::List(_) => None,
        }
    }

    pub(crate) fn is_null(&self) -> bool {
        matches!(self, Json::Scalar(Value::Null))
    }

    /// Whether two members of this object have the same name.
    pub(crate) fn has_duplicates(&self) -> bool {
        let mut names = HashSet::new();
        for (name, _) in self.members() {
            let is_new = names.insert(name);
            if !is_new {
                return true;
            }
        }
        false
    }

    /// Whether this or any nested object has duplicates.
    pub(crate) fn contains_duplicates(&self) -> bool {
        match self {
            Json::Object(members) => {
                self.has_duplicates() || members.iter().any(|(_, value)| value.contains_duplicates())
            }
            Json::List(items) => items.iter().any(Json::contains_duplicates),
            Json::Scalar(_) => false,
        }
    }

    /// The value in which the last of several members with one name counts.
    pub(crate) fn to_value(&self) -> Value {
        match self {
            Json::Object(members) => {
                let entries = members.iter().map(|(name, value)| (name.clone(), value.to_value())).collect();
                Value::Map(Map::from_entries(entries, |_| {}))
            }
            Json::List(items) => items.iter().map(Json::to_value).collect(),
            Json::Scalar(value) => value.clone(),
        }
    }
}

impl<'de> Deserialize<'de> for Json {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Json, D::Error> {
        deserializer.deserialize_any(JsonVisitor)
    }
}

struct JsonVisitor;

impl<'de> Visitor<'de> for JsonVisitor {
    type Value = Json;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a JSON document")
    }

    fn visit_unit<E>(self) -> Result<Json, E> {
        Ok(Json::Scalar(Value::Null))
    }

    fn visit_bool<E>(self, flag: bool) -> Result<Json, E> {
        Ok(Json::Scalar(Value::Bool(flag)))
    }

    fn visit_i64<E>(self, number: i64) -> Result<Json, E> {
        Ok(Json::Scalar(Value::Int(number)))
    }

    fn visit_u64<E>(self, number: u64) -> Result<Json, E> {
        Ok(Json::Scalar(i64::try_from(number).map_or(Value::Float(number as f64), Value::Int)))
    }

    fn visit_f64<E>(self, number: f64) -> Result<Json, E> {
        Ok(Json::Scalar(Value::Float(number)))
    }

    fn visit_str<E>(self, text: &str) -> Result<Json, E> {
        Ok(Json::Scalar(Value::String(Str::from(text))))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut access: A) -> Result<Json, A::Error> {
        let mut items = Vec::new();
        while let Some(item) = access.next_element()? {
            items.push(item);
        }
        Ok(Json::List(items))
    }

    fn visit_map<A: MapAccess<'de>>(self, mut access: A) -> Result<Json, A::Error> {
        let mut members = Vec::new();
        while let Some(member) = access.next_entry()? {
            members.push(member);
        }
        Ok(Json::Object(members))
    }
}

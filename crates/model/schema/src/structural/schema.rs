//! Nodes of a structural schema.

use super::defaults::Defaults;
use super::format::Format;
use pintle_cel::DeclaredType;
use pintle_meta::regexp::Regexp;
use pintle_meta::{Str, Value};
use std::cmp::Ordering;
use std::collections::HashSet;
use std::sync::{Arc, OnceLock};

/// Schema of a value. Items and properties are shared, so that others can refer to a part of the schema.
#[derive(Clone, Debug, Default)]
pub struct Structural {
    /// `type`; `None` if the schema does not restrict it.
    pub ty: Option<SchemaType>,
    /// `nullable`: null is a value and not a missing one.
    pub nullable: bool,
    /// `x-kubernetes-int-or-string`.
    pub int_or_string: bool,
    /// `x-kubernetes-preserve-unknown-fields`.
    pub preserve_unknown_fields: bool,
    /// `x-kubernetes-embedded-resource`.
    pub embedded_resource: bool,
    /// `default`, or null.
    pub default: Value,
    /// `items`.
    pub items: Option<Arc<Structural>>,
    /// `properties`, sorted by name.
    pub properties: Vec<(Str, Arc<Structural>)>,
    /// `additionalProperties`.
    pub additional_properties: Option<AdditionalProperties>,
    /// `x-kubernetes-list-type`.
    pub list_type: ListType,
    /// `x-kubernetes-list-map-keys`.
    pub list_map_keys: Vec<Str>,
    /// `x-kubernetes-validations` in JSON.
    pub rules: Vec<Value>,
    /// Everything else that restricts values; `None` if nothing does.
    pub constraints: Option<Box<Constraints>>,
    /// Whether this schema or one below it has rules.
    pub(crate) has_rules: bool,
    /// Whether estimates of costs know the longest name of an object, as they do since Kubernetes 1.37.
    pub(crate) has_bounded_names: bool,
    /// Type of the values in expressions, when it is first needed. The types of the schemas above share it.
    pub(crate) declared_type: OnceLock<Option<DeclaredType>>,
    /// The names in `list_map_keys`, for lookups.
    pub(super) key_names: HashSet<Str>,
    /// What defaults add to a value.
    pub(super) defaults: Defaults,
    /// Whether this schema or one below it has a default, a set or map list, or an embedded object.
    pub(super) contains: Contains,
}

/// What a schema and those below it have, so that walks can skip subtrees without it.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Contains {
    pub(super) defaults: bool,
    pub(super) unique_lists: bool,
    pub(super) embedded_resources: bool,
}

/// `type` of a schema.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum SchemaType {
    /// List.
    Array,
    /// True or false.
    Boolean,
    /// Number without a fraction.
    Integer,
    /// Any number.
    Number,
    /// Struct or map.
    Object,
    /// Text.
    String,
}

impl SchemaType {
    /// Type with this name in OpenAPI.
    pub fn parse(name: &str) -> Option<SchemaType> {
        Some(match name {
            "array" => SchemaType::Array,
            "boolean" => SchemaType::Boolean,
            "integer" => SchemaType::Integer,
            "number" => SchemaType::Number,
            "object" => SchemaType::Object,
            "string" => SchemaType::String,
            _ => return None,
        })
    }

    /// Name in OpenAPI.
    pub fn name(self) -> &'static str {
        match self {
            SchemaType::Array => "array",
            SchemaType::Boolean => "boolean",
            SchemaType::Integer => "integer",
            SchemaType::Number => "number",
            SchemaType::Object => "object",
            SchemaType::String => "string",
        }
    }
}

/// `additionalProperties`.
#[derive(Clone, Debug)]
pub enum AdditionalProperties {
    /// True: any value. Pruning removes the members of objects in it.
    Any,
    /// False: no other members.
    None,
    /// Schema of the values.
    Schema(Arc<Structural>),
}

/// `x-kubernetes-list-type`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum ListType {
    /// One value, like a scalar.
    #[default]
    Atomic,
    /// Unique items.
    Set,
    /// Items that are identified by some of their members.
    Map,
}

/// Restrictions of values, which do not change their structure.
#[derive(Clone, Debug, Default)]
pub struct Constraints {
    /// `format` as it is in the schema, or "".
    pub format: Str,
    /// The format, if kube-apiserver checks it for this type.
    pub checked_format: Option<Format>,
    /// `maximum`.
    pub maximum: Option<f64>,
    /// `exclusiveMaximum`.
    pub exclusive_maximum: bool,
    /// `minimum`.
    pub minimum: Option<f64>,
    /// `exclusiveMinimum`.
    pub exclusive_minimum: bool,
    /// `multipleOf`.
    pub multiple_of: Option<f64>,
    /// `maxLength`.
    pub max_length: Option<i64>,
    /// `minLength`.
    pub min_length: Option<i64>,
    /// `pattern`.
    pub pattern: Option<Arc<Regexp>>,
    /// `maxItems`.
    pub max_items: Option<i64>,
    /// `minItems`.
    pub min_items: Option<i64>,
    /// `maxProperties`.
    pub max_properties: Option<i64>,
    /// `minProperties`.
    pub min_properties: Option<i64>,
    /// `required`.
    pub required: Vec<Str>,
    /// `enum`.
    pub allowed: Vec<Value>,
    /// `allOf`. Schemas here and below only have constraints.
    pub all_of: Vec<Structural>,
    /// `anyOf`.
    pub any_of: Vec<Structural>,
    /// `oneOf`.
    pub one_of: Vec<Structural>,
    /// `not`.
    pub not: Option<Box<Structural>>,
}

impl Structural {
    /// Schema that only has a type.
    pub(crate) fn of_type(ty: SchemaType) -> Structural {
        Structural { ty: Some(ty), ..Structural::default() }
    }

    /// Whether a member with this schema is removed if it is `null`.
    pub(crate) fn prunes_null(&self) -> bool {
        !self.nullable && self.default.is_null()
    }

    /// Schema of the property `name`.
    pub fn property(&self, name: &str) -> Option<&Arc<Structural>> {
        let name = name.as_bytes();
        let mut candidates = self.properties.as_slice();
        while !candidates.is_empty() {
            let middle = candidates.len() / 2;
            let (key, property) = &candidates[middle];
            let key = key.as_bytes();

            // Most names differ in their first byte, which saves the call of `memcmp`.
            match name.first().cmp(&key.first()).then_with(|| name.cmp(key)) {
                Ordering::Less => candidates = &candidates[..middle],
                Ordering::Equal => return Some(property),
                Ordering::Greater => candidates = &candidates[middle + 1..],
            }
        }
        None
    }

    /// Schema of all values of a map.
    pub fn values(&self) -> Option<&Arc<Structural>> {
        match &self.additional_properties {
            Some(AdditionalProperties::Schema(schema)) => Some(schema),
            _ => None,
        }
    }

    /// The same schema for an object with type and metadata, as those of custom resources are.
    #[must_use]
    pub fn of_resource(&self) -> Structural {
        let contains = Contains { embedded_resources: true, ..self.contains };
        Structural { embedded_resource: true, contains, declared_type: OnceLock::new(), ..self.clone() }
    }

    /// Schema of the member `name` of a struct or map.
    pub fn member(&self, name: &str) -> Option<&Arc<Structural>> {
        self.property(name).or_else(|| self.values())
    }
}

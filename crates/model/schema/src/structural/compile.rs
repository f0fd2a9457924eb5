//! Compilation of `openAPIV3Schema`.

use super::defaults::Defaults;
use super::format::Format;
use super::schema::{AdditionalProperties, Constraints, Contains, ListType, SchemaType, Structural};
use pintle_meta::regexp::Regexp;
use pintle_meta::{KubernetesVersion, Str, UngatedChange, Value};
use std::collections::HashMap;
use std::sync::Arc;

/// Maximum nesting of schemas.
const DEPTH_MAX: usize = 1_000;

/// Keywords that no structural schema has, each with its name in the error message.
const UNSUPPORTED: [(&str, &str); 7] = [
    ("id", "id"),
    ("$schema", "schema"),
    ("$ref", "$ref"),
    ("patternProperties", "patternProperties"),
    ("dependencies", "dependencies"),
    ("additionalItems", "additionalItems"),
    ("definitions", "definitions"),
];

impl Structural {
    /// Compiles the `openAPIV3Schema` of a version. Patterns are compiled when they are first used.
    ///
    /// # Errors
    /// kube-apiserver's message if the schema uses keywords that structural schemas cannot have, and a message if it is
    /// nested too deeply.
    ///
    /// Upstream: apiserver/schema.NewStructural
    pub fn compile(open_api_v3_schema: &Value) -> Result<Arc<Structural>, String> {
        Compiler::default().schema(open_api_v3_schema).map(Arc::new)
    }

    /// [`Structural::compile`] for the validation of a CRD in a Kubernetes version. With `accepts_unknown_types`, an
    /// unknown `type` counts as none, so that the other errors of the schema can be found.
    ///
    /// # Errors
    /// The other errors of [`Structural::compile`].
    pub fn compile_for_validation(
        open_api_v3_schema: &Value,
        version: KubernetesVersion,
        accepts_unknown_types: bool,
    ) -> Result<Arc<Structural>, String> {
        let has_bounded_names = UngatedChange::CelCostOfNamesIsBounded.applies(version);
        let mut compiler = Compiler { accepts_unknown_types, has_bounded_names, ..Compiler::default() };
        compiler.schema(open_api_v3_schema).map(Arc::new)
    }

    /// [`Structural::compile`] for a stored CRD. It ignores `$schema` and unknown types, which v1beta1 accepted, so
    /// that the rest of the schema applies.
    pub(crate) fn compile_stored(open_api_v3_schema: &Value) -> Result<Arc<Structural>, String> {
        let mut compiler =
            Compiler { accepts_unknown_types: true, ignores_dialect: true, ..Compiler::default() };
        compiler.schema(open_api_v3_schema).map(Arc::new)
    }
}

#[derive(Default)]
struct Compiler {
    depth: usize,
    accepts_unknown_types: bool,
    ignores_dialect: bool,
    has_bounded_names: bool,
    /// Generated schemas repeat the same patterns hundreds of times.
    patterns: HashMap<Str, Arc<Regexp>>,
}

impl Compiler {
    fn schema(&mut self, json: &Value) -> Result<Structural, String> {
        self.depth += 1;
        if self.depth > DEPTH_MAX {
            return Err(format!("OpenAPIV3Schema is nested more than {DEPTH_MAX} levels deep"));
        }

        for (key, name) in UNSUPPORTED {
            if self.ignores_dialect && key == "$schema" {
                continue;
            }
            if json.get(key).is_some_and(|value| !value.is_empty()) {
                return Err(format!("OpenAPIV3Schema '{name}' is not supported"));
            }
        }

        let ty = match text(json, "type") {
            "" => None,
            name if self.accepts_unknown_types => SchemaType::parse(name),
            name => Some(SchemaType::parse(name).ok_or_else(|| format!("type {name:?} is not supported"))?),
        };

        let mut structural = Structural {
            ty,
            nullable: flag(json, "nullable"),
            int_or_string: flag(json, "x-kubernetes-int-or-string"),
            preserve_unknown_fields: preserves_unknown_fields(json)?,
            embedded_resource: flag(json, "x-kubernetes-embedded-resource"),
            default: json.get("default").cloned().unwrap_or_default(),
            list_type: match text(json, "x-kubernetes-list-type") {
                "map" => ListType::Map,
                "set" => ListType::Set,
                _ => ListType::Atomic,
            },
            list_map_keys: texts(json, "x-kubernetes-list-map-keys"),
            rules: list(json, "x-kubernetes-validations").to_vec(),
            has_bounded_names: self.has_bounded_names,
            ..Structural::default()
        };

        structural.items = match json.get("items") {
            Some(Value::List(_)) => {
                return Err("OpenAPIV3Schema 'items' must be a schema, but is an array".to_owned());
            }
            Some(items) if !items.is_null() => Some(Arc::new(self.schema(items)?)),
            _ => None,
        };

        let properties = json.get("properties").and_then(Value::as_map);
        for (name, property) in properties.into_iter().flat_map(|map| map.iter()) {
            structural.properties.push((name.clone(), Arc::new(self.schema(property)?)));
        }
        // `Structural::property` does a binary search.
        structural.properties.sort_by(|a, b| a.0.cmp(&b.0));

        structural.additional_properties = match json.get("additionalProperties") {
            None | Some(Value::Null) => None,
            Some(Value::Bool(false)) => Some(AdditionalProperties::None),
            Some(Value::Bool(true)) => Some(AdditionalProperties::Any),
            Some(schema) => Some(AdditionalProperties::Schema(Arc::new(self.schema(schema)?))),
        };

        structural.constraints = self.constraints(json, &structural)?;

        // These are derived from the compiled children, so they come last.
        structural.contains = contains(&structural);
        structural.has_rules = has_rules(&structural);
        structural.key_names = structural.list_map_keys.iter().cloned().collect();
        structural.defaults = Defaults::of(&structural);

        self.depth -= 1;
        Ok(structural)
    }

    fn constraints(&mut self, json: &Value, schema: &Structural) -> Result<Option<Box<Constraints>>, String> {
        const KEYWORDS: [&str; 19] = [
            "format",
            "maximum",
            "minimum",
            "multipleOf",
            "maxLength",
            "minLength",
            "pattern",
            "maxItems",
            "minItems",
            "maxProperties",
            "minProperties",
            "required",
            "enum",
            "allOf",
            "anyOf",
            "oneOf",
            "not",
            "exclusiveMaximum",
            "exclusiveMinimum",
        ];
        if !KEYWORDS.iter().any(|keyword| json.get(keyword).is_some_and(|value| !value.is_null())) {
            return Ok(None);
        }

        let format = Str::from(text(json, "format"));
        // An int-or-string value is checked for the formats of strings.
        let checked_for = if schema.int_or_string { None } else { schema.ty };
        Ok(Some(Box::new(Constraints {
            checked_format: Format::of(&format, checked_for),
            format,
            maximum: number(json, "maximum"),
            exclusive_maximum: flag(json, "exclusiveMaximum"),
            minimum: number(json, "minimum"),
            exclusive_minimum: flag(json, "exclusiveMinimum"),
            multiple_of: number(json, "multipleOf"),
            max_length: int(json, "maxLength"),
            min_length: int(json, "minLength"),
            pattern: self.pattern(text(json, "pattern")),
            max_items: int(json, "maxItems"),
            min_items: int(json, "minItems"),
            max_properties: int(json, "maxProperties"),
            min_properties: int(json, "minProperties"),
            required: texts(json, "required"),
            allowed: list(json, "enum").to_vec(),
            all_of: self.schemas(list(json, "allOf"))?,
            any_of: self.schemas(list(json, "anyOf"))?,
            one_of: self.schemas(list(json, "oneOf"))?,
            not: match json.get("not") {
                Some(not) if !not.is_null() => Some(Box::new(self.schema(not)?)),
                _ => None,
            },
        })))
    }

    fn schemas(&mut self, schemas: &[Value]) -> Result<Vec<Structural>, String> {
        schemas.iter().map(|schema| self.schema(schema)).collect()
    }

    /// Malformed patterns are errors of the CRD, or of the values that are compared with them.
    fn pattern(&mut self, pattern: &str) -> Option<Arc<Regexp>> {
        if pattern.is_empty() {
            return None;
        }
        let shared = self.patterns.entry(pattern.into()).or_insert_with(|| Arc::new(Regexp::new(pattern)));
        Some(Arc::clone(shared))
    }
}

fn has_rules(schema: &Structural) -> bool {
    let properties = schema.properties.iter().map(|(_, property)| property);
    let mut all_of = schema.constraints.iter().flat_map(|constraints| &constraints.all_of);
    !schema.rules.is_empty()
        || properties.chain(&schema.items).chain(schema.values()).any(|child| child.has_rules)
        || all_of.any(|nested| nested.has_rules)
}

fn preserves_unknown_fields(json: &Value) -> Result<bool, String> {
    match json.get("x-kubernetes-preserve-unknown-fields") {
        Some(Value::Bool(false)) => {
            Err("internal error: 'x-kubernetes-preserve-unknown-fields' must be true or undefined".to_owned())
        }
        value => Ok(value.and_then(Value::as_bool).unwrap_or_default()),
    }
}

fn contains(schema: &Structural) -> Contains {
    let mut found = Contains {
        defaults: !schema.default.is_null(),
        unique_lists: schema.list_type != ListType::Atomic,
        embedded_resources: schema.embedded_resource,
    };

    let properties = schema.properties.iter().map(|(_, property)| property);
    for child in properties.chain(&schema.items).chain(schema.values()) {
        found.defaults |= child.contains.defaults;
        found.unique_lists |= child.contains.unique_lists;
        found.embedded_resources |= child.contains.embedded_resources;
    }
    found
}

fn text<'a>(json: &'a Value, key: &str) -> &'a str {
    json.get(key).and_then(Value::as_str).unwrap_or_default()
}

fn flag(json: &Value, key: &str) -> bool {
    json.get(key).and_then(Value::as_bool).unwrap_or_default()
}

fn int(json: &Value, key: &str) -> Option<i64> {
    json.get(key).and_then(Value::as_int)
}

fn number(json: &Value, key: &str) -> Option<f64> {
    match json.get(key)? {
        Value::Int(number) => Some(*number as f64),
        Value::Float(number) => Some(*number),
        _ => None,
    }
}

fn list<'a>(json: &'a Value, key: &str) -> &'a [Value] {
    json.get(key).and_then(Value::as_list).map_or(&[], |list| list)
}

fn texts(json: &Value, key: &str) -> Vec<Str> {
    list(json, key).iter().filter_map(Value::as_str).map(Str::from).collect()
}

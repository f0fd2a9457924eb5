//! OpenAPI definitions of a custom resource and its list: the schema of its CRD, with the members that all
//! objects have. Version 2 has fewer keywords.

use super::definition::{Dialect, kind_value};
use super::document::{Object, single};
use pintle_meta::{GroupVersionKind, Map, Str, Value};

/// The only definition to which that of a custom object refers.
pub const OBJECT_META: &str = "io.k8s.apimachinery.pkg.apis.meta.v1.ObjectMeta";
const LIST_META: &str = "io.k8s.apimachinery.pkg.apis.meta.v1.ListMeta";
const CONVENTIONS: &str =
    "https://git.k8s.io/community/contributors/devel/sig-architecture/api-conventions.md";

const INT_OR_STRING: &str = "x-kubernetes-int-or-string";
const EMBEDDED: &str = "x-kubernetes-embedded-resource";
const PRESERVE_UNKNOWN_FIELDS: &str = "x-kubernetes-preserve-unknown-fields";

/// Keywords in the order of kube-apiserver.
const KEYWORDS: [&str; 37] = [
    "description",
    "type",
    "nullable",
    "format",
    "title",
    "default",
    "maximum",
    "exclusiveMaximum",
    "minimum",
    "exclusiveMinimum",
    "maxLength",
    "minLength",
    "pattern",
    "maxItems",
    "minItems",
    "uniqueItems",
    "multipleOf",
    "enum",
    "maxProperties",
    "minProperties",
    "required",
    "items",
    "allOf",
    "oneOf",
    "anyOf",
    "not",
    "properties",
    "additionalProperties",
    "externalDocs",
    "example",
    EMBEDDED,
    INT_OR_STRING,
    "x-kubernetes-list-map-keys",
    "x-kubernetes-list-type",
    "x-kubernetes-map-type",
    PRESERVE_UNKNOWN_FIELDS,
    "x-kubernetes-validations",
];

/// Version of a custom resource, for its OpenAPI definitions.
#[derive(Debug)]
pub struct CustomKind<'a> {
    /// Kind of the objects.
    pub kind: &'a GroupVersionKind,
    /// Kind of their lists.
    pub list_kind: &'a str,
    /// Plural name.
    pub plural: &'a str,
    /// Name of the definition of an object.
    pub definition: &'a str,
    /// `openAPIV3Schema`; null if it is not structural.
    pub schema: Value,
    /// Whether members that the schema does not have are kept.
    pub keeps_unknown: bool,
    /// Fields that field selectors can use, besides those of metadata.
    pub selectable_fields: Vec<&'a str>,
    /// Descriptions of `apiVersion` and `kind`.
    pub type_meta: [&'a str; 2],
}

impl CustomKind<'_> {
    /// Definition of an object.
    ///
    /// Upstream: builder.buildKubeNative
    pub fn object(&self, version_3: bool) -> Value {
        let dialect = dialect(version_3);
        let keeps_unknown = self.keeps_unknown || is_set(&self.schema, PRESERVE_UNKNOWN_FIELDS);

        // Clients of version 2 reject members that a definition with properties does not have.
        let mut definition = if self.schema.is_null() || (!version_3 && keeps_unknown) {
            single("type", "object")
        } else {
            let standard = vec![
                (Str::from("apiVersion"), string(self.type_meta[0])),
                (Str::from("kind"), string(self.type_meta[1])),
                (Str::from("metadata"), metadata(dialect)),
            ];
            schema(&self.schema, dialect, standard)
        };

        self.extend(&mut definition, self.kind);
        definition
    }

    /// Definition of a list.
    ///
    /// Upstream: builder.buildListSchema
    pub fn list(&self, version_3: bool) -> Value {
        let dialect = dialect(version_3);

        let mut items = Object::new();
        items.set("description", format!("List of {}. More info: {CONVENTIONS}", self.plural));
        items.set("type", "array");
        items.set("items", single("$ref", dialect.reference(self.definition)));

        let text = format!("Standard list metadata. More info: {CONVENTIONS}#types-kinds");
        let properties = [
            ("apiVersion", string(self.type_meta[0])),
            ("items", items.finish()),
            ("kind", string(self.type_meta[1])),
            ("metadata", reference(dialect, LIST_META, &text)),
        ];

        let mut definition = Value::from([
            ("description", format!("{} is a list of {}", self.list_kind, self.kind.kind).into()),
            ("type", "object".into()),
            ("required", [Value::from("items")].into_iter().collect()),
            ("properties", Value::from(properties)),
        ]);
        self.extend(&mut definition, &self.kind.group_version().with_kind(self.list_kind));
        definition
    }

    fn extend(&self, definition: &mut Value, kind: &GroupVersionKind) {
        let Some(definition) = definition.as_map_mut() else { return };
        definition
            .insert("x-kubernetes-group-version-kind", [kind_value(kind)].into_iter().collect::<Value>());

        let fields: Value = self.selectable_fields.iter().map(|path| single("fieldPath", *path)).collect();
        if !fields.is_empty() {
            definition.insert("x-kubernetes-selectable-fields", fields);
        }
    }
}

fn dialect(version_3: bool) -> Dialect {
    if version_3 { Dialect::V3 } else { Dialect::V2 }
}

/// Published form of a schema. `standard` are the properties that all objects have.
///
/// Upstream: schema.Structural.ToKubeOpenAPI, builder.addEmbeddedProperties, v2.ToStructuralOpenAPIV2
fn schema(source: &Value, dialect: Dialect, mut standard: Vec<(Str, Value)>) -> Value {
    let keeps_unknown = is_set(source, PRESERVE_UNKNOWN_FIELDS);
    let is_v2 = dialect == Dialect::V2;
    // Old clients cannot handle these types next to members of another type.
    let is_untyped = is_v2 && (is_set(source, "nullable") || keeps_unknown);
    let is_embedded = is_set(source, EMBEDDED) && !(is_v2 && keeps_unknown);

    if is_embedded {
        standard.extend(embedded_members(dialect));
    }

    let mut object = Object::new();
    for keyword in KEYWORDS {
        let value = source.get(keyword);
        let published = match keyword {
            "type" if is_v2 => value.filter(|ty| has_type(source, ty, is_untyped)).cloned(),
            "type" => value.cloned(),
            "nullable" | "default" | "allOf" | "oneOf" | "anyOf" | "not" if is_v2 => None,
            "default" | "example" => value.cloned(),
            "allOf" | "oneOf" | "anyOf" => Some(alternatives(source, keyword)),
            "not" => value.map(nested),
            "required" => Some(required(source, is_v2, is_embedded)),
            "items" if is_untyped => None,
            "items" => value.map(|items| schema(items, dialect, Vec::new())),
            "properties" => {
                let declared = if is_untyped { None } else { value.and_then(Value::as_map) };
                Some(properties(declared, dialect, std::mem::take(&mut standard)))
            }
            "additionalProperties" => value.map(|values| match values {
                Value::Map(_) => schema(values, dialect, Vec::new()),
                allowed => allowed.clone(),
            }),
            _ => value.filter(|value| !is_unset(value)).cloned(),
        };

        // An empty schema allows all values; every other empty list or map is left out.
        let is_schema = matches!(keyword, "items" | "additionalProperties" | "not" | "default" | "example");
        let published = published.filter(|value| !value.is_null() && (is_schema || !is_unset(value)));
        object.set_some(keyword, published);
    }
    object.finish()
}

/// Published properties, sorted by name. The standard ones replace declared ones of the same name.
fn properties(declared: Option<&Map>, dialect: Dialect, standard: Vec<(Str, Value)>) -> Value {
    let standard_count = standard.len();
    let mut members = standard;
    for (name, member) in declared.into_iter().flat_map(|map| map.iter()) {
        if !members[..standard_count].iter().any(|(known, _)| known == name) {
            members.push((name.clone(), schema(member, dialect, Vec::new())));
        }
    }

    members.sort_by(|a, b| a.0.cmp(&b.0));
    Value::Map(members.into_iter().collect())
}

/// Whether a type can be published in version 2.
fn has_type(source: &Value, ty: &Value, is_untyped: bool) -> bool {
    if is_set(source, "nullable") {
        return false;
    }

    match ty.as_str() {
        Some("object") => !is_untyped,
        Some("array") => !is_untyped && source.get("items").is_some(),
        _ => true,
    }
}

/// Names of required members. Version 2 has no null, so that nullable members are optional.
fn required(source: &Value, is_v2: bool, is_embedded: bool) -> Value {
    let is_nullable = |path: &[&str]| source.at(path).is_some_and(|member| is_set(member, "nullable"));
    let mut names: Vec<Value> =
        source.get("required").and_then(Value::as_list).into_iter().flatten().cloned().collect();

    if is_v2 {
        let all_nullable = is_nullable(&["additionalProperties"]);
        names
            .retain(|name| !all_nullable && !is_nullable(&["properties", name.as_str().unwrap_or_default()]));
    }

    if is_embedded {
        for name in ["kind", "apiVersion"] {
            if !names.iter().any(|known| known.as_str() == Some(name)) {
                names.push(name.into());
            }
        }
    }
    names.into_iter().collect()
}

/// Schemas of `allOf`, `oneOf` or `anyOf`. A value that is an integer or a string has both types.
///
/// Upstream: schema.Structural.Unfold
fn alternatives(source: &Value, keyword: &str) -> Value {
    let declared: Vec<Value> =
        source.get(keyword).and_then(Value::as_list).into_iter().flatten().map(nested).collect();
    if !is_set(source, INT_OR_STRING) {
        return declared.into_iter().collect();
    }

    let int_or_string: Value = ["integer", "string"].into_iter().map(|ty| single("type", ty)).collect();
    let any_of = source.get("anyOf").filter(|any_of| !any_of.is_empty());
    let first_all_of = source.get("allOf").and_then(Value::as_list).and_then(|all_of| all_of.first());
    let is_unfolded = any_of == Some(&int_or_string)
        || first_all_of.and_then(|schema| schema.get("anyOf")) == Some(&int_or_string);

    match keyword {
        "anyOf" if any_of.is_none() && !is_unfolded => int_or_string,
        "allOf" if any_of.is_some() && !is_unfolded => {
            [single("anyOf", int_or_string)].into_iter().chain(declared).collect()
        }
        _ => declared.into_iter().collect(),
    }
}

/// Schema below `allOf`, `oneOf`, `anyOf` or `not`, which only checks values.
fn nested(source: &Value) -> Value {
    let mut object = Object::new();
    for keyword in KEYWORDS {
        let Some(value) = source.get(keyword) else { continue };
        let published = match (keyword, value) {
            ("allOf" | "oneOf" | "anyOf", Value::List(schemas)) => schemas.iter().map(nested).collect(),
            ("not" | "items", schema) => nested(schema),
            ("properties", Value::Map(members)) => {
                let mut members: Vec<(Str, Value)> =
                    members.iter().map(|(name, member)| (name.clone(), nested(member))).collect();
                members.sort_by(|a, b| a.0.cmp(&b.0));
                Value::Map(members.into_iter().collect())
            }
            ("additionalProperties", _) => continue,
            (_, value) => value.clone(),
        };
        if matches!(keyword, "not" | "items") || !is_unset(&published) {
            object.set(keyword, published);
        }
    }
    object.finish()
}

/// Members that an embedded object has, like all objects.
fn embedded_members(dialect: Dialect) -> Vec<(Str, Value)> {
    let version = "apiVersion defines the versioned schema of this representation of an object.";
    let kind = "kind is a string value representing the type of this object. In CamelCase.";
    vec![
        ("apiVersion".into(), string(&format!("{version} More info: {CONVENTIONS}#resources"))),
        ("kind".into(), string(&format!("{kind} More info: {CONVENTIONS}#types-kinds"))),
        ("metadata".into(), metadata(dialect)),
    ]
}

fn metadata(dialect: Dialect) -> Value {
    let text = format!("Standard object's metadata. More info: {CONVENTIONS}#metadata");
    reference(dialect, OBJECT_META, &text)
}

/// Reference with a description, which version 3 does not allow next to `$ref`.
fn reference(dialect: Dialect, definition: &str, description: &str) -> Value {
    let target = dialect.reference(definition);
    let target = match dialect {
        Dialect::V2 => ("$ref", target),
        Dialect::V3 => ("allOf", [single("$ref", target)].into_iter().collect()),
    };
    Value::from([("description", description.into()), target])
}

fn string(description: &str) -> Value {
    Value::from([("description", description.into()), ("type", "string".into())])
}

fn is_set(schema: &Value, keyword: &str) -> bool {
    schema.get(keyword).and_then(Value::as_bool) == Some(true)
}

/// Whether a keyword has no effect and is not printed.
fn is_unset(value: &Value) -> bool {
    match value {
        Value::Null | Value::Bool(false) => true,
        Value::String(text) => text.is_empty(),
        Value::List(items) => items.is_empty(),
        Value::Map(members) => members.is_empty(),
        // 0 is a limit.
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_meta::value::{parse, to_json};
    use pintle_testkit::json_text;

    fn published(schema: &str, version_3: bool) -> String {
        let kind = GroupVersionKind::new("example.com", "v1", "Widget");
        let custom = CustomKind {
            kind: &kind,
            list_kind: "WidgetList",
            plural: "widgets",
            definition: "com.example.v1.Widget",
            schema: parse(schema.as_bytes()).unwrap(),
            keeps_unknown: false,
            selectable_fields: vec!["spec.color"],
            type_meta: ["A", "K"],
        };

        let definition = custom.object(version_3);
        let spec = definition.at(&["properties", "spec"]).cloned().unwrap_or_default();
        String::from_utf8(to_json(&spec)).unwrap()
    }

    #[test]
    fn version_3_has_all_keywords_in_order() {
        let schema = |spec: &str| json_text!({"type": "object", "properties": {"spec": spec}});
        for (spec, expected) in [
            (
                r#"{"pattern":"^a","type":"string","default":"","nullable":true,"description":"d"}"#,
                r#"{"description":"d","type":"string","nullable":true,"default":"","pattern":"^a"}"#,
            ),
            (
                r#"{"x-kubernetes-int-or-string":true}"#,
                r#"{"anyOf":[{"type":"integer"},{"type":"string"}],"x-kubernetes-int-or-string":true}"#,
            ),
            (
                r#"{"x-kubernetes-int-or-string":true,"anyOf":[{"minimum":0}]}"#,
                r#"{"allOf":[{"anyOf":[{"type":"integer"},{"type":"string"}]}],"anyOf":[{"minimum":0}],"x-kubernetes-int-or-string":true}"#,
            ),
            (r#"{"type":"array","items":{}}"#, r#"{"type":"array","items":{}}"#),
            (
                r#"{"type":"object","additionalProperties":true}"#,
                r#"{"type":"object","additionalProperties":true}"#,
            ),
        ] {
            assert_eq!(published(&schema(spec), true), expected, "{spec}");
        }
    }

    #[test]
    fn version_2_leaves_out_what_old_clients_reject() {
        let schema = |spec: &str| json_text!({"type": "object", "properties": {"spec": spec}});
        for (spec, expected) in [
            (r#"{"type":"string","default":"a","nullable":true}"#, "{}"),
            (
                r#"{"type":"object","required":["a","b"],"properties":{"a":{"nullable":true,"type":"string"},"b":{"type":"string"}}}"#,
                r#"{"type":"object","required":["b"],"properties":{"a":{},"b":{"type":"string"}}}"#,
            ),
            (
                r#"{"type":"object","properties":{"a":{"type":"string"}},"x-kubernetes-preserve-unknown-fields":true}"#,
                r#"{"x-kubernetes-preserve-unknown-fields":true}"#,
            ),
            (r#"{"x-kubernetes-int-or-string":true}"#, r#"{"x-kubernetes-int-or-string":true}"#),
        ] {
            assert_eq!(published(&schema(spec), false), expected, "{spec}");
        }

        let open = r#"{"type":"object","x-kubernetes-preserve-unknown-fields":true,"properties":{"spec":{"type":"string"}}}"#;
        assert_eq!(published(open, false), "null");
    }

    #[test]
    fn embedded_objects_have_type_and_metadata() {
        let schema = r#"{"type":"object","properties":{"spec":{"type":"object","x-kubernetes-embedded-resource":true}}}"#;
        let spec = parse(published(schema, true).as_bytes()).unwrap();
        let names: Vec<&str> = spec
            .get("properties")
            .and_then(Value::as_map)
            .unwrap()
            .keys()
            .map(|name| name.as_str())
            .collect();
        assert_eq!(names, ["apiVersion", "kind", "metadata"]);
        assert_eq!(spec["required"], ["kind", "apiVersion"].into_iter().map(Value::from).collect());
    }
}

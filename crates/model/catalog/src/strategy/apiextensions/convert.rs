//! Conversion of CustomResourceDefinitions between v1 and v1beta1. In v1beta1 some fields apply to all versions; v1 has
//! them in each version.

use crate::fields;
use pintle_meta::{Map, Value};
use pintle_schema::Struct;

/// Fields that v1beta1 can have for all versions: their name there, and their name in a version.
const COMMON_FIELDS: [(&str, &str); 4] = [
    ("subresources", "subresources"),
    ("validation", "schema"),
    ("additionalPrinterColumns", "additionalPrinterColumns"),
    ("selectableFields", "selectableFields"),
];

/// Converts from v1 to v1beta1.
pub(super) fn to_v1beta1(object: &mut Value) {
    let Some(spec) = object.as_map_mut().and_then(|object| object.get_mut("spec")) else { return };

    rename_columns(spec, "jsonPath", "JSONPath");
    if let Some(spec) = spec.as_map_mut() {
        conversion_to_v1beta1(spec);
        // v1 omits false. v1beta1 omits a missing value, which means true.
        let preserves = spec.get("preserveUnknownFields").and_then(Value::as_bool).unwrap_or(false);
        *spec.entry("preserveUnknownFields") = preserves.into();
        move_common_fields_to_spec(spec);
    }
}

/// Converts from v1beta1 to v1.
pub(super) fn to_v1(object: &mut Value) {
    let Some(spec) = object.as_map_mut().and_then(|object| object.get_mut("spec")) else { return };

    if let Some(spec) = spec.as_map_mut() {
        if spec.get("versions").is_none_or(Value::is_empty)
            && let Some(version) = spec.get("version").filter(|version| !version.is_empty()).cloned()
        {
            *spec.entry("versions") = only_version(version);
        }
        spec.remove("version");
        copy_common_fields_to_versions(spec);
        conversion_to_v1(spec);
    }

    rename_columns(spec, "JSONPath", "jsonPath");
}

/// Defaults that only v1beta1 has.
pub(super) fn default_v1beta1(spec: &mut Value, ty: &Struct) {
    let is_empty = |spec: &Value, name: &str| spec.get(name).is_none_or(Value::is_empty);
    if is_empty(spec, "scope") {
        fields::set(ty, spec, "scope", "Namespaced");
    }

    let version = spec.get("version").cloned().unwrap_or_default();
    if is_empty(spec, "versions") && !version.is_empty() {
        fields::set(ty, spec, "versions", only_version(version));
    } else if version.is_empty()
        && let Some(first) = spec.items_at(&["versions"]).first().and_then(|first| first.get("name")).cloned()
    {
        fields::set(ty, spec, "version", first);
    }

    if spec.text_at(&["conversion", "strategy"]) == "Webhook"
        && spec.items_at(&["conversion", "conversionReviewVersions"]).is_empty()
        && let Some(entry) = spec.entry_at(&["conversion", "conversionReviewVersions"])
    {
        *entry = [Value::from("v1beta1")].into_iter().collect();
    }

    if spec.get("preserveUnknownFields").is_none_or(Value::is_null) {
        fields::set(ty, spec, "preserveUnknownFields", true);
    }
}

fn only_version(name: Value) -> Value {
    [Value::from([("name", name), ("served", true.into()), ("storage", true.into())])].into_iter().collect()
}

/// Moves fields that are equal in all versions to the spec, and sets `version` to the first one.
fn move_common_fields_to_spec(spec: &mut Map) {
    let Some(Value::List(versions)) = spec.get_mut("versions") else { return };
    let Some(first) = versions.first().cloned() else { return };

    let is_identical = |name: &str| {
        let first_value = non_empty_field(&first, name);
        versions.iter().all(|version| non_empty_field(version, name) == first_value)
    };
    let mut moved: Vec<(&str, &str)> =
        COMMON_FIELDS.into_iter().filter(|(_, name)| is_identical(name)).collect();
    if !moved.contains(&("validation", "schema")) {
        // Selectable fields are validated with the schema, so both stay in the same place.
        moved.retain(|(top_level_name, _)| *top_level_name != "selectableFields");
    }

    for version in versions.make_mut().iter_mut().filter_map(Value::as_map_mut) {
        version.retain(|key, _| !moved.iter().any(|(_, name)| *name == key));
    }

    *spec.entry("version") = first.get("name").cloned().unwrap_or_default();
    for (top_level_name, name) in moved {
        if let Some(value) = non_empty_field(&first, name) {
            *spec.entry(top_level_name) = value.clone();
        }
    }
}

/// Copies fields of the spec to each version.
fn copy_common_fields_to_versions(spec: &mut Map) {
    for (top_level_name, name) in COMMON_FIELDS {
        let Some(value) = spec.remove(top_level_name).filter(|value| !value.is_null()) else { continue };
        let Some(Value::List(versions)) = spec.get_mut("versions") else { continue };
        for version in versions.make_mut().iter_mut().filter_map(Value::as_map_mut) {
            *version.entry(name) = value.clone();
        }
    }
}

/// Value of a field; `None` if it is null or an empty list.
fn non_empty_field<'a>(version: &'a Value, name: &str) -> Option<&'a Value> {
    version.get(name).filter(|value| match value {
        Value::List(list) => !list.is_empty(),
        other => !other.is_null(),
    })
}

/// v1 has the fields of a webhook in `webhook`, v1beta1 has them next to the strategy.
fn conversion_to_v1beta1(spec: &mut Map) {
    let Some(Value::Map(conversion)) = spec.get_mut("conversion") else { return };
    let Some(Value::Map(mut webhook)) = conversion.remove("webhook") else { return };

    for (key, value) in webhook.take().filter(|(_, value)| !value.is_null()) {
        let name = if key == "clientConfig" { "webhookClientConfig" } else { key.as_str() };
        *conversion.entry(name) = value;
    }
}

fn conversion_to_v1(spec: &mut Map) {
    let Some(Value::Map(conversion)) = spec.get_mut("conversion") else { return };

    let mut webhook = Map::new();
    for (old, new) in
        [("webhookClientConfig", "clientConfig"), ("conversionReviewVersions", "conversionReviewVersions")]
    {
        if let Some(value) = conversion.remove(old).filter(|value| !value.is_null()) {
            webhook.push(new.into(), value);
        }
    }

    if !webhook.is_empty() {
        *conversion.entry("webhook") = Value::Map(webhook);
    }
}

/// Renames the JSONPath of printer columns.
fn rename_columns(spec: &mut Value, from: &str, to: &str) {
    let rename = |parent: &mut Value| {
        if parent.items_at(&["additionalPrinterColumns"]).is_empty() {
            return;
        }
        let Some(Value::List(columns)) = parent.entry_at(&["additionalPrinterColumns"]) else { return };
        for column in columns.make_mut() {
            if let (Some(path), Some(column)) = (column.take_at(&[from]), column.as_map_mut()) {
                *column.entry(to) = path;
            }
        }
    };

    rename(spec);
    if let Some(Value::List(versions)) = spec.as_map_mut().and_then(|spec| spec.get_mut("versions")) {
        versions.make_mut().iter_mut().for_each(rename);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_meta::value::parse;

    #[test]
    fn v1beta1_has_common_fields_once() {
        for (v1, v1beta1) in [
            (
                r#"{"spec":{"versions":[{"name":"a","schema":{"x":1},"subresources":{},
                    "additionalPrinterColumns":[{"name":"C","jsonPath":".c"}],"selectableFields":[{"jsonPath":".s"}]},
                    {"name":"b","schema":{"x":1}}]}}"#,
                r#"{"spec":{"preserveUnknownFields":false,"version":"a","validation":{"x":1},"versions":[
                    {"name":"a","subresources":{},"additionalPrinterColumns":[{"name":"C","JSONPath":".c"}],
                    "selectableFields":[{"jsonPath":".s"}]},{"name":"b"}]}}"#,
            ),
            (
                r#"{"spec":{"preserveUnknownFields":true,"versions":[
                    {"name":"a","schema":{"x":1},"selectableFields":[{"jsonPath":".s"}]},
                    {"name":"b","schema":{"x":2},"selectableFields":[{"jsonPath":".s"}]}]}}"#,
                r#"{"spec":{"preserveUnknownFields":true,"version":"a","versions":[
                    {"name":"a","schema":{"x":1},"selectableFields":[{"jsonPath":".s"}]},
                    {"name":"b","schema":{"x":2},"selectableFields":[{"jsonPath":".s"}]}]}}"#,
            ),
            (
                r#"{"spec":{"versions":[{"name":"a"}],"conversion":{"strategy":"Webhook","webhook":
                    {"clientConfig":{"url":"u"},"conversionReviewVersions":["v1"]}}}}"#,
                r#"{"spec":{"preserveUnknownFields":false,"version":"a","versions":[{"name":"a"}],"conversion":
                    {"strategy":"Webhook","webhookClientConfig":{"url":"u"},"conversionReviewVersions":["v1"]}}}"#,
            ),
        ] {
            let v1 = parse(v1.as_bytes()).unwrap();
            let v1beta1 = parse(v1beta1.as_bytes()).unwrap();

            let mut object = v1.clone();
            to_v1beta1(&mut object);
            assert_eq!(object, v1beta1);

            to_v1(&mut object);
            if v1["spec"].get("preserveUnknownFields").is_none() {
                // Canonical form omits false.
                assert_eq!(object.take_at(&["spec", "preserveUnknownFields"]), Some(false.into()));
            }
            assert_eq!(object, v1);
        }
    }
}

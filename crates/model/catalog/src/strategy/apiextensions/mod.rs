//! apiextensions.k8s.io: CustomResourceDefinition, stored as v1beta1.

mod convert;

use crate::cells::{condition, flag_at, joined};
use crate::custom::{CLEANUP_FINALIZER, set_condition};
use crate::feature_gates::FeatureGates;
use crate::fields;
use crate::fields::at_mut;
use pintle_meta::{Object, ObjectMut, UngatedChange, Value};
use pintle_schema::{FieldMask, Strategy, Struct, ValidationContext, decode};

/// Strategy of a kind in this group; `None` for the default one.
pub(super) fn of(kind: &str) -> Option<Box<dyn Strategy>> {
    match kind {
        "CustomResourceDefinition" => Some(Box::new(CustomResourceDefinition::default())),
        _ => None,
    }
}

/// OpenAPI name of the status, which is the same in all versions.
const STATUS: &str =
    "io.k8s.apiextensions-apiserver.pkg.apis.apiextensions.v1.CustomResourceDefinitionStatus";

/// apiextensions.k8s.io CustomResourceDefinition.
#[derive(Debug, Default)]
pub(in crate::strategy) struct CustomResourceDefinition {
    pub(in crate::strategy) gates: FeatureGates,
}

impl Strategy for CustomResourceDefinition {
    fn set_defaults(&self, version: &str, object: &mut Value) {
        let ty = |name: &str| {
            fields::definition(&format!(
                "io.k8s.apiextensions-apiserver.pkg.apis.apiextensions.{version}.{name}"
            ))
        };

        if let Some(spec) = object.as_map_mut().and_then(|object| object.get_mut("spec")) {
            if version == "v1beta1" {
                convert::default_v1beta1(spec, ty("CustomResourceDefinitionSpec"));
            }
            if let Some(names) = spec.as_map_mut().and_then(|spec| spec.get_mut("names")) {
                default_names(names, ty("CustomResourceDefinitionNames"));
            }
        }

        if object.items_at(&["status", "storedVersions"]).is_empty() {
            add_stored_version(object);
        }
    }

    fn defaulting_inputs(&self) -> FieldMask {
        FieldMask::Whole
    }

    fn prepare_for_create(&self, object: &mut Value, _ctx: &ValidationContext<'_>) {
        decode_nested_schemas(object);
        add_stored_version(object);
    }

    fn prepare_for_update(&self, object: &mut Value, _old: &Value, _ctx: &ValidationContext<'_>) {
        decode_nested_schemas(object);
        add_stored_version(object);
    }

    /// An update of the status sets `storedVersions` itself.
    fn prepare_for_subresource_update(
        &self,
        _object: &mut Value,
        _old: &Value,
        _ctx: &ValidationContext<'_>,
    ) {
    }

    fn has_custom_delete(&self) -> bool {
        true
    }

    fn first_delete_ignores_propagation(&self) -> bool {
        true
    }

    /// Upstream: customresourcedefinition.REST.Delete
    fn mark_terminating(&self, object: &mut Value) {
        let mut finalizers: Vec<String> = object.finalizers().map(str::to_owned).collect();
        if !finalizers.iter().any(|finalizer| finalizer == CLEANUP_FINALIZER) {
            finalizers.push(CLEANUP_FINALIZER.to_owned());
        }
        object.set_finalizers(finalizers.iter().map(String::as_str));

        let deletion_time = object.deletion_timestamp().unwrap_or_default().to_owned();
        let pending = (
            "True",
            "InstanceDeletionPending",
            "CustomResourceDefinition marked for deletion; CustomResource deletion will begin soon",
        );
        set_condition(object, "Terminating", pending, &deletion_time);
    }

    /// The first delete adds the finalizer.
    fn may_finish_deletion(&self, object: &Value) -> bool {
        object.deletion_timestamp().is_some()
    }

    fn convert(&self, from: &str, to: &str, object: &mut Value) {
        match (from, to) {
            ("v1", "v1beta1") => convert::to_v1beta1(object),
            ("v1beta1", "v1") => convert::to_v1(object),
            _ => {}
        }
    }

    /// Before 1.37 the kind has the default columns.
    ///
    /// Upstream: customresourcedefinition/tableconvertor.crdConvertor
    fn table_cells(&self, object: &Value, _now_unix_seconds: i64) -> Vec<Value> {
        if !UngatedChange::CrdColumns.applies(self.gates) {
            return Vec::new();
        }

        let short_names = joined(object.items_at(&["spec", "names", "shortNames"]), ",");
        let established = condition(object, "Established").map(|condition| condition.text_at(&["status"]));
        vec![served_versions(object).into(), short_names.into(), (established == Some("True")).into()]
    }

    fn status_has_table(&self) -> bool {
        false
    }
}

/// Cell with the served versions, such as `v1(storage),v2`.
fn served_versions(object: &Value) -> String {
    let mut labels = Vec::new();
    for version in object.items_at(&["spec", "versions"]) {
        if flag_at(version, &["served"]) {
            let suffix = if flag_at(version, &["storage"]) { "(storage)" } else { "" };
            labels.push(format!("{}{suffix}", version.text_at(&["name"])));
        }
    }

    labels.sort();
    labels.join(",")
}

/// Adds the storage version to `status.storedVersions`.
fn add_stored_version(object: &mut Value) {
    let Some(version) = storage_version(object) else { return };
    let mut versions = object.items_at(&["status", "storedVersions"]).to_vec();
    if !versions.contains(&version)
        && let Some(status) = object.entry_at(&["status"])
    {
        versions.push(version);
        let versions: Value = versions.into_iter().collect();
        fields::set(fields::definition(STATUS), status, "storedVersions", versions);
    }
}

fn default_names(names: &mut Value, ty: &pintle_schema::Struct) {
    let kind = names.text_at(&["kind"]).to_owned();
    if kind.is_empty() {
        return;
    }

    if names.text_at(&["singular"]).is_empty() {
        fields::set(ty, names, "singular", kind.to_lowercase());
    }
    if names.text_at(&["listKind"]).is_empty() {
        fields::set(ty, names, "listKind", format!("{kind}List"));
    }
}

/// Storage version of the CRD.
fn storage_version(object: &Value) -> Option<Value> {
    let versions = object.items_at(&["spec", "versions"]);
    versions.iter().find(|version| flag_at(version, &["storage"]))?.get("name").cloned()
}

const SCHEMA: &str = "io.k8s.apiextensions-apiserver.pkg.apis.apiextensions.v1.JSONSchemaProps";

/// Levels of such fields within each other that are decoded. Each level copies everything below it.
const LEVELS_MAX: usize = 16;

/// Decodes the schemas in `items`, `additionalProperties` and `additionalItems` of all versions of a CRD to their
/// canonical form.
///
/// These fields may also be a list or a boolean, so decoding keeps them as they came. Go decodes them like any schema,
/// but without reporting the unknown members that it drops.
///
/// Upstream: v1.JSONSchemaPropsOrArray.UnmarshalJSON, v1.JSONSchemaPropsOrBool.UnmarshalJSON
fn decode_nested_schemas(crd: &mut Value) {
    let ty = fields::definition(SCHEMA);
    let Some(Value::List(versions)) = at_mut(crd, &["spec", "versions"]) else { return };
    for version in versions.make_mut() {
        if let Some(schema) = at_mut(version, &["schema", "openAPIV3Schema"]) {
            decode_below(ty, schema, LEVELS_MAX);
        }
    }
}

/// `schema` is one schema that is decoded, or a list of those.
fn decode_below(ty: &Struct, schema: &mut Value, levels: usize) {
    let members = match schema {
        Value::Map(members) => members,
        Value::List(schemas) => {
            for schema in schemas.make_mut() {
                decode_below(ty, schema, levels);
            }
            return;
        }
        _ => return,
    };

    // Go ignores `items` unless it has at least one schema.
    let has_schema = |items: &Value| items.as_map().is_some() || !items.items_at(&[]).is_empty();
    if members.get("items").is_some_and(|items| !has_schema(items)) {
        members.remove("items");
    }

    for (name, member) in members.iter_mut() {
        match (name.as_str(), member) {
            ("items" | "additionalProperties" | "additionalItems", nested)
                if levels > 0 && nested.as_map().is_some() =>
            {
                // A schema with members of the wrong type is left to validation.
                if let Ok(decoded) = decode::value(nested.clone(), ty) {
                    *nested = decoded.value;
                    decode_below(ty, nested, levels - 1);
                }
            }
            ("properties", Value::Map(properties)) => {
                for (_, property) in properties.iter_mut() {
                    decode_below(ty, property, levels);
                }
            }
            ("allOf" | "anyOf" | "oneOf" | "not", schemas) => decode_below(ty, schemas, levels),
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cells::tests::check_default;
    use pintle_meta::value::parse;
    use pintle_testkit::json_text;

    #[test]
    fn defaults_names_and_stored_versions() {
        check_default(
            &CustomResourceDefinition::default(),
            "v1",
            &[
                (
                    r#"{"spec":{"names":{"plural":"","kind":""}}}"#,
                    r#"{"spec":{"names":{"plural":"","kind":""}}}"#,
                ),
                (
                    r#"{"spec":{"names":{"plural":"things","kind":"Thing"},
                        "versions":[{"name":"v1","storage":false},{"name":"v2","storage":true}]},
                        "status":{"conditions":null,"storedVersions":null}}"#,
                    r#"{"spec":{"names":{"plural":"things","singular":"thing","kind":"Thing","listKind":"ThingList"},
                        "versions":[{"name":"v1","storage":false},{"name":"v2","storage":true}]},
                        "status":{"conditions":null,"storedVersions":["v2"]}}"#,
                ),
                (
                    r#"{"spec":{"names":{"kind":"Thing","singular":"one","listKind":"Things"},
                        "versions":[{"name":"v1","storage":true}]},"status":{"storedVersions":["v0"]}}"#,
                    r#"{"spec":{"names":{"kind":"Thing","singular":"one","listKind":"Things"},
                        "versions":[{"name":"v1","storage":true}]},"status":{"storedVersions":["v0"]}}"#,
                ),
            ],
        );
    }

    #[test]
    fn delete_adds_finalizer_and_condition() {
        let mut object = parse(br#"{"metadata":{"finalizers":["a/b"],"deletionTimestamp":"then"}}"#).unwrap();

        for _ in 0..2 {
            CustomResourceDefinition::default().mark_terminating(&mut object);
        }

        assert_eq!(object.finalizers().collect::<Vec<_>>(), ["a/b", CLEANUP_FINALIZER]);
        let conditions = object.items_at(&["status", "conditions"]);
        assert_eq!((conditions.len(), conditions[0].text_at(&["lastTransitionTime"])), (1, "then"));
        assert!(CustomResourceDefinition::default().may_finish_deletion(&object));
        assert!(!CustomResourceDefinition::default().may_finish_deletion(&Value::map()));
    }

    #[test]
    fn update_adds_storage_version() {
        let crd = |versions: &str| {
            let spec = r#""spec":{"versions":[{"name":"v2","storage":true}]}"#;
            parse(json_text!({..spec, "status": {"storedVersions": versions}}).as_bytes()).unwrap()
        };
        let mut object = crd(r#"["v1"]"#);
        let old = object.clone();

        CustomResourceDefinition::default().prepare_for_subresource_update(
            &mut object,
            &old,
            &ValidationContext::default(),
        );
        assert_eq!(object, old);

        for _ in 0..2 {
            CustomResourceDefinition::default().prepare_for_update(
                &mut object,
                &old,
                &ValidationContext::default(),
            );
            assert_eq!(object, crd(r#"["v1","v2"]"#));
        }
    }

    #[test]
    fn v1beta1_object_gets_versions() {
        check_default(
            &CustomResourceDefinition::default(),
            "v1beta1",
            &[(
                r#"{"spec":{"names":{"kind":"T"},"version":"v1","conversion":{"strategy":"Webhook"}},
                    "status":{}}"#,
                r#"{"spec":{"names":{"kind":"T","singular":"t","listKind":"TList"},"version":"v1",
                    "scope":"Namespaced","versions":[{"name":"v1","served":true,"storage":true}],
                    "conversion":{"strategy":"Webhook","conversionReviewVersions":["v1beta1"]},
                    "preserveUnknownFields":true},"status":{"storedVersions":["v1"]}}"#,
            )],
        );
    }
}

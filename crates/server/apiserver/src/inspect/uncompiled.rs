//! Compiles what a server compiles in stored objects: the CEL expressions of admission, CRDs and device selectors,
//! and the schemas of CRDs with their patterns.

use super::{is_crd, storage_of};
use pintle_catalog::validation::gates_of_stored_selectors;
use pintle_meta::Value;
use pintle_schema::Resource;
use pintle_schema::structural::{AdditionalProperties, Structural};
use pintle_schema::validation::{ErrorList, FieldValue, ValidationContext};
use pintle_schema::validation_rules::ValidationRules;

/// Resources of the group resource.k8s.io that have device selectors. Those of DeviceTaintRules exist only in 1.34.
const WITH_SELECTORS: [&str; 4] =
    ["deviceclasses", "devicetaintrules", "resourceclaims", "resourceclaimtemplates"];

/// Fields of a decoded object that do not compile.
pub(super) fn fields(resource: &Resource, object: &Value) -> Vec<String> {
    if is_crd(resource) {
        return of_crd(object);
    }
    if resource.group == "resource.k8s.io" && WITH_SELECTORS.contains(&resource.names.plural.as_str()) {
        return of_selectors(resource, object);
    }

    let errors = pintle_admission::compile_errors(resource, object);
    errors.into_iter().map(|error| error.field).collect()
}

fn of_crd(crd: &Value) -> Vec<String> {
    let mut fields = Vec::new();
    for (at, version) in crd.items_at(&["spec", "versions"]).iter().enumerate() {
        let document = &version["schema"]["openAPIV3Schema"];
        if document.is_null() {
            continue;
        }

        let path = format!("spec.versions[{at}].schema.openAPIV3Schema");
        let Ok(schema) = Structural::compile(document) else {
            fields.push(path);
            continue;
        };

        if let Some(rules) = ValidationRules::compile(&schema) {
            fields.extend(rules.uncompiled(&path));
        }
        add_patterns(&schema, &path, &mut fields);
    }
    fields
}

fn add_patterns(schema: &Structural, path: &str, fields: &mut Vec<String>) {
    if let Some(items) = &schema.items {
        add_patterns(items, &format!("{path}.items"), fields);
    }
    if let Some(AdditionalProperties::Schema(values)) = &schema.additional_properties {
        add_patterns(values, &format!("{path}.additionalProperties"), fields);
    }
    for (name, property) in &schema.properties {
        add_patterns(property, &format!("{path}.properties[{name}]"), fields);
    }

    let Some(constraints) = &schema.constraints else { return };
    if constraints.pattern.as_ref().is_some_and(|pattern| pattern.program().is_err()) {
        fields.push(format!("{path}.pattern"));
    }

    let lists =
        [("allOf", &constraints.all_of), ("anyOf", &constraints.any_of), ("oneOf", &constraints.one_of)];
    for (keyword, schemas) in lists {
        for (at, nested) in schemas.iter().enumerate() {
            add_patterns(nested, &format!("{path}.{keyword}[{at}]"), fields);
        }
    }
    if let Some(not) = &constraints.not {
        add_patterns(not, &format!("{path}.not"), fields);
    }
}

/// The scheduler evaluates selectors. The server only compiles them when it validates a write.
fn of_selectors(resource: &Resource, object: &Value) -> Vec<String> {
    let context = ValidationContext { gates: gates_of_stored_selectors(), ..ValidationContext::default() };

    let mut errors = ErrorList::new();
    resource.validation.validate(
        &FieldValue::root(object, &storage_of(resource).schema),
        &context,
        &mut errors,
    );

    let fields = errors.into_vec().into_iter().map(|error| error.path);
    fields.filter(|field| field.ends_with(".cel.expression")).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_catalog::{catalog, server_resource};
    use pintle_config::default_gates;
    use pintle_meta::value::parse;
    use pintle_meta::{EffectiveVersion, KubernetesVersion};
    use serde_json::json;

    #[test]
    fn selector_may_use_the_syntax_of_the_newest_version() {
        let expressions = ["device.attributes['a.io'].`a-b` == 1", "device."];
        let selectors = expressions.map(|expression| json!({"cel": {"expression": expression}}));
        let class = parse(json!({"spec": {"selectors": selectors}}).to_string().as_bytes()).unwrap();

        let classes = catalog().resource("resource.k8s.io", "deviceclasses").unwrap();
        assert_eq!(of_selectors(classes, &class), ["spec.selectors[1].cel.expression"]);
    }

    #[test]
    fn selectors_of_a_taint_rule_are_compiled() {
        let rule = parse(br#"{"spec":{"deviceSelector":{"selectors":[{"cel":{"expression":"device."}}]}}}"#)
            .unwrap();
        let gates = default_gates(EffectiveVersion::of(KubernetesVersion::new(34)));
        let rules =
            server_resource(catalog().resource("resource.k8s.io", "devicetaintrules").unwrap(), gates);

        assert_eq!(fields(&rules, &rule), ["spec.deviceSelector.selectors[0].cel.expression"]);
    }
}

//! The condition NonStructuralSchema, of CRDs that were created in v1beta1: v1 rejects what it reports.

use super::structural;
use crate::fields;
use pintle_meta::Value;
use pintle_meta::field::aggregate;
use pintle_schema::structural::Structural;
use pintle_schema::validation::FieldValue;

const CRD: &str = "io.k8s.apiextensions-apiserver.pkg.apis.apiextensions.v1.CustomResourceDefinition";

/// Status, reason and message of the condition for a CRD in v1; `None` if it has to have no such condition.
///
/// See upstream: nonstructuralschema.calculateCondition
pub(crate) fn non_structural_condition(crd: &Value) -> Option<(&'static str, &'static str, String)> {
    let crd = FieldValue::root(crd, fields::definition(CRD));
    let mut errors = Vec::new();

    let preserves_unknown = crd.get("spec.preserveUnknownFields");
    if preserves_unknown.flag() {
        errors.push(preserves_unknown.invalid("must be false"));
    }

    let versions = crd.get("spec.versions");
    for version in versions.items() {
        let schema = version.get("schema.openAPIV3Schema");
        if !schema.is_set() {
            continue;
        }
        if let Err(error) = Structural::compile(schema.value()) {
            let name = version.value().text_at(&["name"]);
            let message = format!("failed to check validation schema for version {name}: {error}");
            return Some(("Unknown", "StructuralError", message));
        }
        errors.extend(structural::validate_structural(&schema));
    }

    if errors.is_empty() {
        return None;
    }
    Some(("True", "Violations", aggregate(errors)))
}

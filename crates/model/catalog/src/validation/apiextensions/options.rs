//! Rules that came after the first CRDs: an update may keep errors that the old CRD has.

use super::custom_resource_definition::is_established;
use super::schema::is_structural;
use super::{schema, spec};
use crate::validation::apiextensions::schema::keywords;
use pintle_cel::Compatibility;
use pintle_meta::Value;
use pintle_meta::evaluation::Budget;
use pintle_schema::structural::SchemaType;
use pintle_schema::validation::FieldValue;

/// See upstream: apiextensions.validationOptions
#[derive(Clone, Copy, Debug)]
pub(super) struct Options<'a> {
    /// Whether each version must have a schema, and not only served ones that are pruned.
    pub(super) requires_schemas: bool,
    /// Whether types must be those of OpenAPI.
    pub(super) requires_known_types: bool,
    /// Whether schemas must be structural, even if fields are not pruned.
    pub(super) requires_structural_schemas: bool,
    /// Whether defaults cannot have unknown fields.
    pub(super) requires_pruned_defaults: bool,
    /// Whether the items of sets must be atomic.
    pub(super) requires_atomic_set_items: bool,
    /// Whether keys of list items must be present.
    pub(super) requires_list_keys: bool,
    /// Whether conversion webhooks must accept a known version of ConversionReview.
    pub(super) requires_known_reviews: bool,
    /// Whether the CA bundle of a conversion webhook may be malformed: before the CRD is established, and if
    /// it was before.
    pub(super) allows_invalid_ca_bundle: bool,
    /// Spec that an update replaces: its versions may keep too many selectable fields.
    pub(super) old_spec: Option<&'a Value>,
    /// What the expressions of rules can use.
    pub(super) compatibility: &'a Compatibility,
    /// Budget for the validation of defaults.
    pub(super) budget: Budget<'a>,
}

impl<'a> Options<'a> {
    /// Rules for a new CRD.
    pub(super) fn new(compatibility: &'a Compatibility, budget: Budget<'a>) -> Options<'a> {
        Options {
            requires_schemas: true,
            requires_known_types: true,
            requires_structural_schemas: true,
            requires_pruned_defaults: true,
            requires_atomic_set_items: true,
            requires_list_keys: true,
            requires_known_reviews: true,
            allows_invalid_ca_bundle: true,
            old_spec: None,
            compatibility,
            budget,
        }
    }

    /// Rules for an update of `old`, without exceptions for its schemas.
    pub(super) fn strict_for_update(
        old: &FieldValue<'a>,
        compatibility: &'a Compatibility,
        budget: Budget<'a>,
    ) -> Options<'a> {
        let spec = old.value().get("spec");
        let conversion = spec.and_then(|spec| spec.get("conversion"));
        Options {
            requires_known_reviews: spec::has_known_review_or_none(conversion),
            allows_invalid_ca_bundle: !is_established(old) || spec::has_invalid_ca_bundle(conversion),
            old_spec: spec,
            ..Options::new(compatibility, budget)
        }
    }

    /// Whether the CRD that an update replaces prunes unknown fields. Only then did its schemas have to be structural.
    pub(super) fn was_pruned(&self) -> bool {
        self.old_spec.is_some_and(|old| old["preserveUnknownFields"].as_bool() == Some(false))
    }

    /// Whether an update does not change the schema of a version, which is in the CustomResourceValidation `schema`.
    ///
    /// See upstream: apiextensions.findVersionsWithUnchangedSchemas
    pub(super) fn keeps_schema(&self, version: &str, schema: &Value) -> bool {
        let Some(old) = self.old_spec else { return false };
        let versions = old.items_at(&["versions"]);
        let schema_of = |version: &'a Value| version.get("schema").filter(|schema| !schema.is_null());
        let old_schema = if versions.iter().any(|version| schema_of(version).is_some()) {
            versions.iter().find(|old| old.text_at(&["name"]) == version).and_then(schema_of)
        } else {
            old.get("validation")
        };
        old_schema == Some(schema)
    }

    /// Rules for an update of `old`.
    ///
    /// See upstream: apiextensions.requireOpenAPISchema, apiextensions.requireValidPropertyType
    /// See upstream: apiextensions.requireStructuralSchema, apiextensions.requirePrunedDefaults
    /// See upstream: apiextensions.requireAtomicSetType, apiextensions.requireMapListKeysMapSetValidation
    pub(super) fn for_update(
        old: &FieldValue<'a>,
        compatibility: &'a Compatibility,
        budget: Budget<'a>,
    ) -> Options<'a> {
        let spec = old.value().get("spec").unwrap_or(&Value::Null);
        let schemas = || schema::of_spec(spec);
        let any_schema = |predicate: &dyn Fn(&Value) -> bool| {
            schemas().any(|schema| schema::schema_has(schema, predicate))
        };
        let has_unknown_type = |schema: &Value| {
            let ty = schema.text_at(&["type"]);
            !ty.is_empty() && SchemaType::parse(ty).is_none()
        };

        Options {
            requires_schemas: schema::all_versions_specify_schema(spec),
            requires_known_types: !any_schema(&has_unknown_type),
            requires_structural_schemas: schemas().all(is_structural),
            requires_pruned_defaults: !schemas().any(schema::has_unpruned_defaults),
            requires_atomic_set_items: !any_schema(&keywords::has_non_atomic_set_type),
            requires_list_keys: !any_schema(&keywords::has_invalid_map_list_keys),
            ..Options::strict_for_update(old, compatibility, budget)
        }
    }
}

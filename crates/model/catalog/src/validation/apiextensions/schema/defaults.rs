//! Defaults must be valid values without unknown fields.

use super::super::options::Options;
use super::as_schema;
use crate::fields;
use pintle_cel::Compatibility;
use pintle_meta::field::aggregate;
use pintle_meta::{FieldError, KubernetesVersion, Value};
use pintle_schema::structural::{
    Checks, MalformedMetadata, Structural, coerce_embedded_metadata, default_errors, has_unknown_members,
    validate_embedded_metadata,
};
use pintle_schema::validation::{ErrorList, FieldValue};
use pintle_schema::validation_rules::{CostBudget, ValidationRules};
use std::collections::HashSet;
use std::sync::{Arc, LazyLock};

const OBJECT_META: &str = "io.k8s.apimachinery.pkg.apis.meta.v1.ObjectMeta";

/// Schema of an object of which only type and metadata are known.
static ANY_OBJECT: LazyLock<Arc<Structural>> = LazyLock::new(|| {
    let schema = Value::from([("type", "object".into()), ("x-kubernetes-embedded-resource", true.into())]);
    Structural::compile(&schema).expect("this schema is valid")
});

/// See upstream: apiserver/schema/defaulting.ValidateDefaults
pub(super) fn validate_defaults(
    schema: &FieldValue<'_>,
    compiled: &Structural,
    options: &Options<'_>,
    errors: &mut ErrorList,
) {
    let mut walker = Walker {
        options,
        steps: Vec::new(),
        checks: Checks::default(),
        cost_left: CostBudget::default(),
        errors,
    };
    walker.validate_schema(schema, &Arc::new(compiled.of_resource()), None, true, false);
}

struct Walker<'a> {
    options: &'a Options<'a>,
    /// Names and list items (`None`) from the closest object with metadata to the current schema.
    steps: Vec<Option<String>>,
    checks: Checks,
    cost_left: CostBudget,
    errors: &'a mut ErrorList,
}

impl Walker<'_> {
    /// `is_object` is whether values have metadata, `in_metadata` whether they are metadata or the type of an object.
    /// `rules` are those of the schema, if they have been compiled for a default above it.
    ///
    /// See upstream: apiserver/schema/defaulting.validate
    fn validate_schema(
        &mut self,
        field: &FieldValue<'_>,
        schema: &Arc<Structural>,
        rules: Option<&ValidationRules>,
        is_object: bool,
        in_metadata: bool,
    ) {
        if self.errors.is_full() {
            return;
        }

        // As upstream, these rules may use all libraries. Those of an update may be of a release with fewer checks.
        let is_update = self.options.old_spec.is_some();
        let compatibility = if is_update { Compatibility::stored() } else { Compatibility::default() };
        let has_default = !schema.default.is_null();
        let own_rules = if has_default && rules.is_none() {
            ValidationRules::of_value(schema, is_object, &compatibility)
        } else {
            None
        };
        let rules = rules.or(own_rules.as_ref());

        let outer_steps = if is_object { std::mem::take(&mut self.steps) } else { Vec::new() };
        let in_metadata = in_metadata && !is_object;
        if has_default {
            self.validate_default(&field.get("default"), schema, rules, in_metadata);
        }

        // Values of maps have no defaults in metadata, and upstream does not look at others.
        if let Some(items) = &schema.items {
            self.steps.push(None);
            as_schema(&field.get("items"), |field| {
                self.validate_schema(
                    field,
                    items,
                    rules.and_then(ValidationRules::of_items),
                    items.embedded_resource,
                    in_metadata,
                );
            });
            self.steps.pop();
        }

        let properties = field.get("properties");
        for (name, property) in &schema.properties {
            let is_metadata = is_object && matches!(name.as_str(), "metadata" | "apiVersion" | "kind");
            self.steps.push(Some(name.to_string()));
            let field = properties.key(name);
            // Above, metadata has a type of its own, whatever its schema says.
            let rules = if is_metadata { None } else { rules.and_then(|rules| rules.of_property(name)) };
            self.validate_schema(
                &field,
                property,
                rules,
                property.embedded_resource,
                in_metadata || is_metadata,
            );
            self.steps.pop();
        }

        if is_object {
            self.steps = outer_steps;
        }
    }

    fn validate_default(
        &mut self,
        field: &FieldValue<'_>,
        schema: &Arc<Structural>,
        rules: Option<&ValidationRules>,
        in_metadata: bool,
    ) {
        let errors_before = self.errors.len();
        if in_metadata {
            if let Err(detail) = self.check_metadata(&schema.default) {
                let detail = format!("must result in valid metadata: {detail}");
                self.errors.push(FieldError::invalid(field.path(), &schema.default, detail));
            }
            if self.errors.len() > errors_before {
                return;
            }
        } else {
            if self.options.requires_pruned_defaults && has_unknown_members(schema, &schema.default) {
                let detail = "must not have unknown fields";
                self.errors.push(FieldError::invalid(field.path(), &schema.default, detail));
            }

            let metadata_errors = embedded_errors(schema, &schema.default, self.errors.version());
            if !metadata_errors.is_empty() {
                self.errors
                    .extend(metadata_errors.into_iter().map(|error| with_path_prefix(&field.path(), error)));
                return;
            }
        }

        let errors_before = self.errors.len();
        default_errors(schema, field, &mut self.checks, self.options.budget, self.errors);
        if let Some(rules) = rules
            && self.errors.len() == errors_before
        {
            self.validate_rules(field, rules, &schema.default);
        }
    }

    /// Errors of the rules that a default breaks, as a new value and as one that does not change.
    fn validate_rules(&mut self, field: &FieldValue<'_>, rules: &ValidationRules, default: &Value) {
        let mut as_new = ErrorList::in_version(self.errors.version());
        let mut as_unchanged = ErrorList::in_version(self.errors.version());
        let budget = self.options.budget;
        let left_as_new = rules.validate_within(self.cost_left, default, None, budget, &mut as_new);
        // Warnings are about values that have not changed, which the other run reports as errors.
        let left_as_unchanged =
            rules.validate_within(self.cost_left, default, Some(default), budget, &mut as_unchanged);
        self.cost_left = left_as_new.least(left_as_unchanged);

        let reported: HashSet<String> = as_new.iter().map(ToString::to_string).collect();
        let others = as_unchanged.into_iter().filter(|error| !reported.contains(&error.to_string()));
        self.errors
            .extend(as_new.into_iter().chain(others).map(|error| with_path_prefix(&field.path(), error)));
    }

    /// Error of an object that only has this default in its metadata.
    fn check_metadata(&self, default: &Value) -> Result<(), String> {
        let wrap = |inner: Value, step: &Option<String>| match step {
            Some(name) => Value::from([(name.as_str(), inner)]),
            None => [inner].into_iter().collect(),
        };
        let mut object = self.steps.iter().rev().fold(default.clone(), wrap);

        for (name, value) in [("kind", "Validation"), ("apiVersion", "validation/v1")] {
            if let Some(map) = object.as_map_mut().filter(|map| !map.contains_key(name)) {
                map.insert(name, value);
            }
        }

        let errors = embedded_errors(&ANY_OBJECT, &object, self.errors.version());
        if errors.is_empty() { Ok(()) } else { Err(aggregate(errors)) }
    }
}

/// Errors of the types and metadata of objects in a value.
fn embedded_errors(schema: &Structural, value: &Value, version: KubernetesVersion) -> Vec<FieldError> {
    let mut value = value.clone();
    let metadata_type = fields::definition(OBJECT_META);
    let coerced =
        coerce_embedded_metadata(schema, &mut value, metadata_type, MalformedMetadata::Reject, None);
    if let Err(error) = coerced {
        return vec![error];
    }

    let mut errors = ErrorList::in_version(version);
    validate_embedded_metadata(schema, &value, &mut errors);
    errors.into_vec()
}

/// The same error below `path`.
fn with_path_prefix(path: &str, error: FieldError) -> FieldError {
    if error.path == "<nil>" {
        return FieldError { path: path.to_owned(), ..error };
    }
    let dot = if error.path.starts_with('[') { "" } else { "." };
    FieldError { path: format!("{path}{dot}{}", error.path), ..error }
}

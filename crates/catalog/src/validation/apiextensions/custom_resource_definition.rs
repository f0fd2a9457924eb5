//! CustomResourceDefinition.

use super::options::Options;
use super::{approval, formats, names, set_lists, spec};
use crate::cells::flag_at;
use crate::feature_gates::FeatureGates;
use crate::validation::expressions::compatibility;
use pintle_meta::{FieldError, KubernetesVersion};
use pintle_schema::Lookup;
use pintle_schema::validation::{
    ErrorList, FieldValue, Validation, ValidationContext, object_meta, validate_immutable_field,
    validate_object_meta_update_with_any_finalizer,
};

/// CustomResourceDefinition.
#[derive(Debug, Default)]
pub(in crate::validation) struct CustomResourceDefinition {
    pub(in crate::validation) gates: FeatureGates,
}

impl Validation for CustomResourceDefinition {
    /// Upstream: apiextensions-apiserver/apis/apiextensions.ValidateCustomResourceDefinition
    fn validate(&self, object: &FieldValue<'_>, ctx: &ValidationContext<'_>, errors: &mut ErrorList) {
        let spec = object.get("spec");
        let value = object.value();
        let required_name =
            format!("{}.{}", value.text_at(&["spec", "names", "plural"]), value.text_at(&["spec", "group"]));
        let name_check = |name: &str, is_prefix: bool| {
            let mut messages = pintle_meta::names::name_is_dns_subdomain(name, is_prefix);
            if name != required_name {
                messages.push(r#"must be spec.names.plural+"."+spec.group"#.to_owned());
            }
            messages
        };
        errors.extend(object_meta::validate(value, false, name_check, errors.version()));

        spec::validate_spec(&spec, &Options::new(&compatibility(ctx.gates, None)), errors);
        validate_status(object, errors);
        validate_stored_versions(object, errors);
        approval::validate_api_approval(object, None, errors);
        validate_preserve_unknown_fields(&spec, None, errors);
    }

    /// Upstream: apiextensions-apiserver/apis/apiextensions.ValidateCustomResourceDefinitionUpdate
    /// Upstream: apiextensions-apiserver/apis/apiextensions.ValidateUpdateCustomResourceDefinitionStatus
    fn validate_update(
        &self,
        object: &FieldValue<'_>,
        old: &FieldValue<'_>,
        ctx: &ValidationContext<'_>,
        errors: &mut ErrorList,
    ) {
        validate_object_meta_update_with_any_finalizer(object, old, errors);
        if ctx.subresource == "status" {
            validate_status(object, errors);
            return;
        }

        let mut spec_errors = ErrorList::in_version(errors.version());
        let new_spec = object.get("spec");
        let old_spec = old.get("spec");
        let compatibility = compatibility(ctx.gates, Some(old_spec.value()));
        spec::validate_spec(&new_spec, &Options::strict_for_update(old, &compatibility), &mut spec_errors);
        if !spec_errors.is_empty() {
            // Finding the errors that the old CRD may keep takes as long as validation, so it is done only on failure.
            spec_errors = ErrorList::in_version(errors.version());
            spec::validate_spec(&new_spec, &Options::for_update(old, &compatibility), &mut spec_errors);
        }
        errors.extend(spec_errors);

        validate_immutable_fields(&new_spec, &old_spec, is_established(old), errors);
        validate_status(object, errors);
        validate_stored_versions(object, errors);
        approval::validate_api_approval(object, Some(old), errors);
        validate_preserve_unknown_fields(&new_spec, Some(&old_spec), errors);
    }

    fn warnings(&self, object: &FieldValue<'_>, old: Option<&FieldValue<'_>>) -> Vec<String> {
        let mut warnings = formats::format_warnings(object, old, self.gates.min_compatibility_version());
        if self.gates.version() >= KubernetesVersion::new(37) {
            warnings.extend(set_lists::set_warnings(object, old));
        }
        warnings
    }

    fn subresource_warnings(&self, _: &FieldValue<'_>, _: &FieldValue<'_>, _: &str) -> Vec<String> {
        Vec::new()
    }
}

/// Whether the CRD has been served.
pub(super) fn is_established(crd: &FieldValue<'_>) -> bool {
    crd.value().items_at(&["status", "conditions"]).iter().any(|condition| {
        condition.text_at(&["type"]) == "Established" && condition.text_at(&["status"]) == "True"
    })
}

/// Fields on which stored objects depend.
///
/// Upstream: apiextensions-apiserver/apis/apiextensions.validateCustomResourceDefinitionSpecUpdate
fn validate_immutable_fields(
    spec: &FieldValue<'_>,
    old: &FieldValue<'_>,
    is_established: bool,
    errors: &mut ErrorList,
) {
    let immutable_fields: &[&str] = if is_established {
        &["scope", "names.kind", "group", "names.plural"]
    } else {
        &["group", "names.plural"]
    };
    for name in immutable_fields {
        validate_immutable_field(&spec.get(name), &old.get(name), errors);
    }
}

/// Upstream: apiextensions-apiserver/apis/apiextensions.ValidateCustomResourceDefinitionStatus
fn validate_status(object: &FieldValue<'_>, errors: &mut ErrorList) {
    let status = object.get("status");
    names::validate_names(&status.get("acceptedNames"), errors);
}

/// Upstream: apiextensions-apiserver/apis/apiextensions.ValidateCustomResourceDefinitionStoredVersions
fn validate_stored_versions(object: &FieldValue<'_>, errors: &mut ErrorList) {
    let status = object.get("status");
    let stored = status.get("storedVersions");
    if stored.is_empty() {
        errors.push(stored.invalid("must have at least one stored version"));
        return;
    }

    let names = || stored.list().iter().map(|name| name.as_str().unwrap_or_default());
    let last_indexes = Lookup::last(names());
    let mut declared = Lookup::new();
    for version in object.value().items_at(&["spec", "versions"]) {
        let name = version.text_at(&["name"]);
        // A second version of the same name does not count as stored.
        let is_stored = declared.add(name) && last_indexes.has(name);
        if flag_at(version, &["storage"]) && !is_stored {
            errors.push(stored.invalid(format!("must have the storage version {name}")));
        }
    }

    for (index, name) in names().enumerate() {
        // A name that is stored several times is reported once, at its last index.
        if last_indexes.get(name) == Some(index) && !declared.has(name) {
            errors.push(stored.item(index).invalid(format!(
                "missing from spec.versions; {name} was previously a storage version, and must remain in spec.versions until a storage migration ensures no data remains persisted in {name} and removes {name} from status.storedVersions"
            )));
        }
    }
}

/// Upstream: apiextensions-apiserver/apis/apiextensions.validatePreserveUnknownFields
fn validate_preserve_unknown_fields(
    spec: &FieldValue<'_>,
    old: Option<&FieldValue<'_>>,
    errors: &mut ErrorList,
) {
    const FIELD: &str = "preserveUnknownFields";
    if spec.get(FIELD).flag() && !old.is_some_and(|old| old.get(FIELD).flag()) {
        let detail = "cannot set to true, set x-kubernetes-preserve-unknown-fields to true in spec.versions[*].schema instead";
        errors.push(FieldError::invalid(spec.get(FIELD).path(), &true.into(), detail));
    }
}

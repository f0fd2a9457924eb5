//! CustomResourceDefinition, and its approval in the groups of the Kubernetes project. There are warnings about formats
//! that the server does not check, and about sets whose items are no scalars.

use super::options::Options;
use super::schema::{self, of_spec};
use super::spec;
use crate::cells::flag_at;
use crate::feature_gates::FeatureGates;
use crate::validation::expressions::compatibility;
use pintle_meta::field::go_quote;
use pintle_meta::url::Url;
use pintle_meta::{FieldError, KubernetesVersion, Object, UngatedChange, Value};
use pintle_schema::Lookup;
use pintle_schema::structural::{Format, SchemaType};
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

        spec::validate_spec(&spec, &Options::new(&compatibility(ctx.gates, None), ctx.budget), errors);
        validate_status(object, errors);
        validate_stored_versions(object, errors);
        validate_api_approval(object, None, errors);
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
        spec::validate_spec(
            &new_spec,
            &Options::strict_for_update(old, &compatibility, ctx.budget),
            &mut spec_errors,
        );
        if !spec_errors.is_empty() {
            // Finding the errors that the old CRD may keep takes as long as validation, so it is done only on failure.
            spec_errors = ErrorList::in_version(errors.version());
            spec::validate_spec(
                &new_spec,
                &Options::for_update(old, &compatibility, ctx.budget),
                &mut spec_errors,
            );
        }
        errors.extend(spec_errors);

        validate_immutable_fields(&new_spec, &old_spec, is_established(old), errors);
        validate_status(object, errors);
        validate_stored_versions(object, errors);
        validate_api_approval(object, Some(old), errors);
        validate_preserve_unknown_fields(&new_spec, Some(&old_spec), errors);
    }

    fn warnings(&self, object: &FieldValue<'_>, old: Option<&FieldValue<'_>>) -> Vec<String> {
        let mut warnings = format_warnings(object, old, self.gates.min_compatibility_version());
        if UngatedChange::WarningOfNonScalarSets.applies(self.gates) {
            warnings.extend(set_warnings(object, old));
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
    spec::validate_names(&status.get("acceptedNames"), errors);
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

const ANNOTATION: &str = "api-approved.kubernetes.io";
/// What is wrong without the annotation.
const MISSING: &str = r#"protected groups must have approval annotation "api-approved.kubernetes.io", see https://github.com/kubernetes/enhancements/pull/1111"#;
/// What is wrong with an annotation that is invalid.
const INVALID: &str = r#"protected groups must have approval annotation "api-approved.kubernetes.io" with either a URL or a reason starting with "unapproved", see https://github.com/kubernetes/enhancements/pull/1111"#;

/// What the annotation says.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Approval {
    Missing,
    Invalid,
    Approved,
    Bypassed,
}

/// See upstream: apihelpers.GetAPIApprovalState
fn api_approval_state(object: &Value) -> Approval {
    match annotation(object) {
        "" => Approval::Missing,
        text if text.starts_with("unapproved") => Approval::Bypassed,
        text => match Url::parse_request_uri(text) {
            Ok(url) if !url.host.is_empty() && !url.scheme.is_empty() => Approval::Approved,
            _ => Approval::Invalid,
        },
    }
}

fn annotation(object: &Value) -> &str {
    object
        .annotations()
        .and_then(|annotations| annotations.get(ANNOTATION))
        .and_then(Value::as_str)
        .unwrap_or_default()
}

/// Whether a group belongs to the Kubernetes project.
///
/// See upstream: apihelpers.IsProtectedCommunityGroup
fn is_protected_community_group(group: &str) -> bool {
    let is_in_domain =
        |domain: &str| group.strip_suffix(domain).is_some_and(|rest| rest.is_empty() || rest.ends_with('.'));
    is_in_domain("k8s.io") || is_in_domain("kubernetes.io")
}

/// Status, reason and message of the condition `KubernetesAPIApprovalPolicyConformant` of a CRD; `None` for
/// groups that need no approval.
///
/// See upstream: apiapproval.calculateCondition
pub(crate) fn approval_condition(crd: &Value) -> Option<(&'static str, &'static str, String)> {
    if !is_protected_community_group(crd.text_at(&["spec", "group"])) {
        return None;
    }

    let text = annotation(crd);
    Some(match api_approval_state(crd) {
        Approval::Missing => ("False", "MissingAnnotation", MISSING.to_owned()),
        Approval::Bypassed => ("False", "UnapprovedAnnotation", format!("not approved: {}", go_quote(text))),
        Approval::Approved => ("True", "ApprovedAnnotation", format!("approved in {text}")),
        Approval::Invalid => ("False", "InvalidAnnotation", INVALID.to_owned()),
    })
}

/// An update may keep what the old CRD has.
///
/// Upstream: apiextensions-apiserver/apis/apiextensions.validateAPIApproval
fn validate_api_approval(object: &FieldValue<'_>, old: Option<&FieldValue<'_>>, errors: &mut ErrorList) {
    let object = object.value();
    let state = api_approval_state(object);
    let is_unchanged = old.is_some_and(|old| api_approval_state(old.value()) == state);
    if is_unchanged || !is_protected_community_group(object.text_at(&["spec", "group"])) {
        return;
    }

    let path = format!("metadata.annotations[{ANNOTATION}]");
    match state {
        Approval::Approved | Approval::Bypassed => {}
        Approval::Missing => errors.push(FieldError::required(path, MISSING)),
        Approval::Invalid => {
            errors.push(FieldError::invalid(path, &annotation(object).into(), INVALID));
        }
    }
}

/// Warnings about the formats in a CRD. An update warns about new ones.
///
/// See upstream: customresourcedefinition.strategy.WarningsOnCreate, customresourcedefinition.strategy.WarningsOnUpdate
fn format_warnings(
    object: &FieldValue<'_>,
    old: Option<&FieldValue<'_>>,
    min_compatibility: KubernetesVersion,
) -> Vec<String> {
    let old_formats = old.map(|old| unrecognized_formats(old, min_compatibility)).unwrap_or_default();
    let old_formats = Lookup::of(old_formats.into_iter());

    let formats = unrecognized_formats(object, min_compatibility).into_iter();
    formats
        .filter(|format| !old_formats.has(*format))
        .map(|format| format!("unrecognized format {}", pintle_meta::field::go_quote(format)))
        .collect()
}

/// Formats that are not checked, each once.
fn unrecognized_formats<'a>(crd: &FieldValue<'a>, min_compatibility: KubernetesVersion) -> Vec<&'a str> {
    let mut formats = Vec::new();
    let mut seen = Lookup::new();
    for schema in crd.value().get("spec").into_iter().flat_map(of_spec) {
        schema::each_schema(schema, &mut |schema: &'a Value| {
            let ty = schema.text_at(&["type"]);
            let format = schema.text_at(&["format"]);
            let is_checked = (ty.is_empty() || SchemaType::parse(ty).is_some())
                && Format::of(format, SchemaType::parse(ty))
                    .is_some_and(|known| known.exists_in(min_compatibility));
            if !format.is_empty() && !is_checked && seen.add(format) {
                formats.push(format);
            }
        });
    }
    formats
}

/// Warnings about the sets in a CRD. An update warns about a type of items that the old CRD has in no set.
///
/// See upstream: customresourcedefinition.getNonScalarListTypeSetWarnings
fn set_warnings(object: &FieldValue<'_>, old: Option<&FieldValue<'_>>) -> Vec<String> {
    let is_new = |ty: &&str| has_set_of(object, ty) && !old.is_some_and(|old| has_set_of(old, ty));
    let warning = |ty: &str| {
        format!(
            "x-kubernetes-list-type: set for items of type {ty:?} is not supported by server-side apply or \
             CEL validation rules"
        )
    };
    ["array", "object"].into_iter().filter(is_new).map(warning).collect()
}

fn has_set_of(crd: &FieldValue<'_>, ty: &str) -> bool {
    let is_set = |schema: &Value| {
        schema.text_at(&["x-kubernetes-list-type"]) == "set" && schema.text_at(&["items", "type"]) == ty
    };
    of_spec(&crd.value()["spec"]).any(|schema| schema::schema_has(schema, &is_set))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fields;
    use pintle_meta::value::parse;
    use pintle_testkit::{json_text, quoted};

    #[test]
    fn only_new_sets_of_objects_or_lists_get_a_warning() {
        let crd = |ty: &str| {
            let set = json_text!({"x-kubernetes-list-type": "set", "items": {"type": quoted!("{ty}")}});
            let text = json_text!({"spec": {"validation": {"openAPIV3Schema": {"properties": {"a": set}}}}});
            parse(text.as_bytes()).unwrap()
        };
        let schema = fields::definition(
            "io.k8s.apiextensions-apiserver.pkg.apis.apiextensions.v1beta1.CustomResourceDefinition",
        );
        let update = |old: &str, new: &str| {
            set_warnings(&FieldValue::root(&crd(new), schema), Some(&FieldValue::root(&crd(old), schema)))
        };

        let expected = "x-kubernetes-list-type: set for items of type \"object\" is not supported by \
                        server-side apply or CEL validation rules";
        assert_eq!(update("array", "object"), [expected]);
        assert!(update("object", "object").is_empty());
        assert!(update("object", "string").is_empty());
    }
}

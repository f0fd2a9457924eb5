//! Validation of SubjectAccessReview and its variants, in authorization.k8s.io.

use pintle_meta::{FieldError, UngatedChange, Value, names};
use pintle_schema::validation::{ErrorList, FieldValue, Validation, ValidationContext};

/// Validation of a kind in this group; `None` if only its metadata is validated.
pub(super) fn of(kind: &str) -> Option<Box<dyn Validation>> {
    Some(Box::new(match kind {
        "SubjectAccessReview" => AccessReview::Subject,
        "SelfSubjectAccessReview" => AccessReview::SelfSubject,
        "LocalSubjectAccessReview" => AccessReview::LocalSubject,
        _ => return None,
    }))
}

/// Kind of an access review.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum AccessReview {
    /// SubjectAccessReview.
    Subject,
    /// SelfSubjectAccessReview.
    SelfSubject,
    /// LocalSubjectAccessReview.
    LocalSubject,
}

impl Validation for AccessReview {
    /// Upstream: authorization.ValidateSubjectAccessReview, authorization.ValidateSelfSubjectAccessReview
    ///
    /// Upstream: authorization.ValidateLocalSubjectAccessReview
    fn validate(&self, object: &FieldValue<'_>, ctx: &ValidationContext<'_>, errors: &mut ErrorList) {
        let is_local = *self == AccessReview::LocalSubject;
        validate_one_kind_of_attributes(&object.get("spec"), ctx, errors);
        self.validate_spec(&object.get("spec"), errors);

        let metadata = object.get("metadata");
        let is_allowed = |field: &str| field == "managedFields" || (is_local && field == "namespace");
        let has_others =
            |map: &pintle_meta::Map| map.iter().any(|(field, value)| !is_allowed(field) && !value.is_empty());
        if metadata.value().as_map().is_some_and(has_others) {
            let detail = if is_local { "must be empty except for namespace" } else { "must be empty" };
            errors.push(metadata.invalid(detail));
        }

        if !is_local {
            return;
        }
        let resource = object.get("spec.resourceAttributes");
        let non_resource = object.get("spec.nonResourceAttributes");
        let namespace = resource.get("namespace");
        if resource.is_set() && namespace.text() != metadata.get("namespace").text() {
            let text = Value::from(namespace.text());
            errors.push(namespace.with_value(&text).invalid("must match metadata.namespace"));
        }
        if non_resource.is_set() {
            errors.push(non_resource.invalid("disallowed on this kind of request"));
        }
    }
}

impl AccessReview {
    /// Upstream: authorization.ValidateSubjectAccessReviewSpec, authorization.ValidateSelfSubjectAccessReviewSpec
    fn validate_spec(self, spec: &FieldValue<'_>, errors: &mut ErrorList) {
        if self != AccessReview::SelfSubject {
            let user = spec.get("user");
            let groups = spec.get("groups");
            if user.text().is_empty() && groups.is_empty() {
                let detail = "at least one of user or group must be specified";
                errors.push(user.with_value(&Value::from("")).invalid(detail));
            }
        }

        let resource = spec.get("resourceAttributes");
        if resource.is_set() {
            validate_selector_attributes(&resource.get("fieldSelector"), validate_field_requirement, errors);
            validate_selector_attributes(&resource.get("labelSelector"), validate_label_requirement, errors);
        }
    }
}

fn validate_one_kind_of_attributes(
    spec: &FieldValue<'_>,
    ctx: &ValidationContext<'_>,
    errors: &mut ErrorList,
) {
    const EXACTLY_ONE: &str = "exactly one of nonResourceAttributes or resourceAttributes must be specified";

    let resource = spec.get("resourceAttributes");
    let non_resource = spec.get("nonResourceAttributes");
    if resource.is_set() != non_resource.is_set() {
        return;
    }

    errors.push(if UngatedChange::AccessReviewReportsAttributesAtSpec.applies(ctx.gates) {
        FieldError { path: spec.path(), ..non_resource.invalid(EXACTLY_ONE) }
    } else if resource.is_set() {
        non_resource.invalid("cannot be specified in combination with resourceAttributes")
    } else {
        resource.with_value(&Value::Null).invalid(EXACTLY_ONE)
    });
}

/// Raw selector or requirements. Unknown operators are accepted, so that clients of later versions are authorized.
///
/// Upstream: authorization.validateFieldSelectorAttributes, authorization.validateLabelSelectorAttributes
fn validate_selector_attributes(
    selector: &FieldValue<'_>,
    validate_requirement: fn(&FieldValue<'_>, &mut ErrorList),
    errors: &mut ErrorList,
) {
    if !selector.is_set() {
        return;
    }

    let raw = selector.get("rawSelector");
    let requirements = selector.get("requirements");
    match (raw.text().is_empty(), requirements.is_empty()) {
        (false, false) => errors.push(raw.invalid("may not specified at the same time as requirements")),
        (true, true) => {
            let path = selector.path();
            let detail = format!("when {path} is specified, requirements or rawSelector is required");
            errors.push(requirements.required(detail));
        }
        _ => {}
    }

    requirements.items().for_each(|requirement| validate_requirement(&requirement, errors));
}

/// As metav1.ValidateFieldSelectorRequirement in kube-apiserver.
fn validate_field_requirement(requirement: &FieldValue<'_>, errors: &mut ErrorList) {
    let key = requirement.get("key");
    if key.text().is_empty() {
        errors.push(key.required("must be specified"));
    }
    validate_values(requirement, errors);
}

/// As metav1.ValidateLabelSelectorRequirement in kube-apiserver.
fn validate_label_requirement(requirement: &FieldValue<'_>, errors: &mut ErrorList) {
    validate_values(requirement, errors);

    let key = requirement.get("key");
    let text = Value::from(key.text());
    errors.extend(key.with_value(&text).each_invalid(names::qualified_name(key.text())));
    for value in requirement.get("values").items() {
        errors.extend(value.each_invalid(names::label_value(value.text())));
    }
}

fn validate_values(requirement: &FieldValue<'_>, errors: &mut ErrorList) {
    let values = requirement.get("values");
    match requirement.get("operator").text() {
        "In" | "NotIn" if values.is_empty() => {
            errors.push(values.required("must be specified when `operator` is 'In' or 'NotIn'"));
        }
        "Exists" | "DoesNotExist" if !values.is_empty() => {
            let detail = "may not be specified when `operator` is 'Exists' or 'DoesNotExist'";
            errors.push(values.forbidden(detail));
        }
        _ => {}
    }
}

//! Approval of CRDs in the groups of the Kubernetes project.

use pintle_meta::field::go_quote;
use pintle_meta::url::Url;
use pintle_meta::{FieldError, Object, Value};
use pintle_schema::validation::{ErrorList, FieldValue};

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
pub(super) fn validate_api_approval(
    object: &FieldValue<'_>,
    old: Option<&FieldValue<'_>>,
    errors: &mut ErrorList,
) {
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

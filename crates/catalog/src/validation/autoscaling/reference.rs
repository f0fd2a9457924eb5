//! CrossVersionObjectReference: the scaled object, and the object that a metric describes.

use pintle_meta::{GroupVersion, names};
use pintle_schema::validation::{ErrorList, FieldValue};

/// Rules for the `apiVersion` of a reference.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum VersionRule {
    /// A group and a version.
    Grouped,
    /// A version.
    Any,
    /// Anything: the old object has an invalid one.
    Unchecked,
}

/// A reference by kind, name and version.
///
/// Upstream: autoscaling.ValidateCrossVersionObjectReference
pub(super) fn validate_object_reference(
    reference: &FieldValue<'_>,
    rule: VersionRule,
    errors: &mut ErrorList,
) {
    for member in [reference.get("kind"), reference.get("name")] {
        validate_path_segment(&member, "", errors);
    }
    let api_version = reference.get("apiVersion");
    if let Some(error) = api_version_error(api_version.text(), rule) {
        errors.push(api_version.invalid(error));
    }
}

/// Error of an `apiVersion`.
pub(super) fn api_version_error(text: &str, rule: VersionRule) -> Option<String> {
    if rule == VersionRule::Unchecked {
        return None;
    }

    match GroupVersion::parse(text) {
        Err(error) => Some(error),
        Ok(parsed) if rule == VersionRule::Grouped && parsed.group.is_empty() => {
            Some("apiVersion must specify API group".to_owned())
        }
        Ok(_) => None,
    }
}

/// Required name that is valid in a URL path.
pub(super) fn validate_path_segment(name: &FieldValue<'_>, required_detail: &str, errors: &mut ErrorList) {
    if name.text().is_empty() {
        errors.push(name.required(required_detail));
    } else {
        errors.extend(name.each_invalid(names::path_segment_name(name.text())));
    }
}

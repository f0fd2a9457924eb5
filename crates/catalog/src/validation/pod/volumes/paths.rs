//! Paths of files and mounts, which cannot leave their volume.

use pintle_schema::validation::{ErrorList, FieldValue};

/// Path without `..`.
///
/// Upstream: core.validatePathNoBacksteps
pub(in crate::validation) fn validate_path_no_backsteps(path: &FieldValue<'_>, errors: &mut ErrorList) {
    if has_backsteps(path.text()) {
        errors.push(path.invalid("must not contain '..'"));
    }
}

/// Whether the path has a `..` segment.
pub(in crate::validation::pod) fn has_backsteps(path: &str) -> bool {
    path.split('/').any(|segment| segment == "..")
}

/// Relative path without `..`.
///
/// Upstream: core.validateLocalDescendingPath
pub(in crate::validation::pod) fn validate_local_descending_path(
    path: &FieldValue<'_>,
    errors: &mut ErrorList,
) {
    if path.text().starts_with('/') {
        errors.push(path.invalid("must be a relative path"));
    }
    validate_path_no_backsteps(path, errors);
}

/// Path of a file that the kubelet writes. Names that start with `..` are reserved.
///
/// Upstream: core.ValidateLocalNonReservedPath
pub(super) fn validate_local_non_reserved_path(path: &FieldValue<'_>, errors: &mut ErrorList) {
    validate_local_descending_path(path, errors);
    if path.text().starts_with("..") && !path.text().starts_with("../") {
        errors.push(path.invalid("must not start with '..'"));
    }
}

/// Whether [`validate_local_non_reserved_path`] rejects the path.
pub(super) fn is_invalid_file_path(path: &str) -> bool {
    path.starts_with('/') || path.starts_with("..") || has_backsteps(path)
}

//! Bindings of rbac.authorization.k8s.io/v1alpha1, whose subjects have an `apiVersion` instead of an
//! `apiGroup`.

use crate::fields::{items_mut, put};
use pintle_meta::{GroupVersion, Value};

/// Upstream: v1alpha1.Convert_v1alpha1_Subject_To_rbac_Subject
pub(super) fn convert_binding(object: &mut Value) {
    for subject in items_mut(object, &["subjects"]) {
        let api_version = subject.take_at(&["apiVersion"]).unwrap_or_default();

        // The group of the known kinds does not depend on their apiVersion; it is set as a default.
        if !matches!(subject.text_at(&["kind"]), "ServiceAccount" | "User" | "Group")
            && let Some(Ok(group_version)) = api_version.as_str().map(GroupVersion::parse)
        {
            put(subject, &["apiGroup"], group_version.group);
        }

        if subject.text_at(&["kind"]) == "User" && subject.text_at(&["name"]) == "*" {
            put(subject, &["kind"], "Group");
            put(subject, &["name"], "system:authenticated");
        }
    }
}

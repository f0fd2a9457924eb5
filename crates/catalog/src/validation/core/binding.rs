//! Binding of a pod to a node.

use pintle_schema::validation::{ErrorList, FieldValue, Validation, ValidationContext};

/// core Binding. Its metadata is that of the pod.
#[derive(Debug)]
pub(super) struct Binding;

impl Validation for Binding {
    /// Upstream: core.ValidatePodBinding
    fn validate(&self, object: &FieldValue<'_>, _ctx: &ValidationContext<'_>, errors: &mut ErrorList) {
        let target = object.get("target");
        let kind = target.get("kind");
        let name = target.get("name");

        if !matches!(kind.text(), "" | "Node") {
            errors.push(kind.not_supported(&["Node", "<empty>"]));
        }
        if name.text().is_empty() {
            errors.push(name.required(""));
        }
    }
}

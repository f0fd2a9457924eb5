//! Binding of a pod to a node.

use pintle_meta::{UngatedChange, names};
use pintle_schema::validation::{ErrorList, FieldValue, Validation, ValidationContext};

/// core Binding. Its metadata is that of the pod.
#[derive(Debug)]
pub(super) struct Binding;

impl Validation for Binding {
    /// Upstream: core.ValidatePodBinding
    fn validate(&self, object: &FieldValue<'_>, ctx: &ValidationContext<'_>, errors: &mut ErrorList) {
        let target = object.get("target");
        let kind = target.get("kind");
        let name = target.get("name");

        let is_node = matches!(kind.text(), "" | "Node");
        if !is_node {
            errors.push(kind.not_supported(&["Node", "<empty>"]));
        }
        if name.text().is_empty() {
            errors.push(name.required(""));
        } else if is_node && UngatedChange::BindingTargetIsNodeName.applies(ctx.gates) {
            errors.extend(name.each_invalid(names::dns1123_subdomain(name.text())));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fields::definition;
    use crate::validation::testing::context_as;
    use pintle_meta::value::parse;

    #[test]
    fn target_is_a_node_name_as_1_37() {
        let binding = parse(br#"{"target":{"name":"A"}}"#).unwrap();
        let root = FieldValue::root(&binding, definition("io.k8s.api.core.v1.Binding"));

        for (minor, error_count) in [(36, 0), (37, 1)] {
            let mut errors = ErrorList::new();
            Binding.validate(&root, &context_as(minor), &mut errors);
            assert_eq!(errors.len(), error_count, "as 1.{minor}");
        }
    }
}

//! Namespace.

use pintle_meta::names;
use pintle_schema::validation::{
    ErrorList, FieldValue, Validation, ValidationContext, validate_object_meta, validate_object_meta_update,
};

/// core Namespace.
#[derive(Debug)]
pub(super) struct Namespace;

impl Validation for Namespace {
    /// Upstream: core.ValidateNamespace
    fn validate(&self, object: &FieldValue<'_>, ctx: &ValidationContext<'_>, errors: &mut ErrorList) {
        validate_object_meta(object, ctx, errors);

        // Errors name the list, not the item.
        let finalizers = object.get("spec.finalizers");
        for name in finalizers.list() {
            validate_finalizer_name(&finalizers.with_value(name), errors);
        }
    }

    /// An update of the whole object is validated as a new one too.
    ///
    /// Upstream: core.ValidateNamespaceUpdate, core.ValidateNamespaceStatusUpdate
    /// Upstream: core.ValidateNamespaceFinalizeUpdate
    fn validate_update(
        &self,
        object: &FieldValue<'_>,
        old: &FieldValue<'_>,
        ctx: &ValidationContext<'_>,
        errors: &mut ErrorList,
    ) {
        if ctx.subresource.is_empty() {
            self.validate(object, ctx, errors);
        }

        validate_object_meta_update(object, old, errors);
        match ctx.subresource {
            "status" => validate_phase(object, errors),
            "finalize" => {
                object.get("spec.finalizers").items().for_each(|name| validate_finalizer_name(&name, errors));
            }
            _ => {}
        }
    }
}

/// Upstream: core.validateFinalizerName, core.validateKubeFinalizerName
fn validate_finalizer_name(name: &FieldValue<'_>, errors: &mut ErrorList) {
    let text = name.text();
    errors.extend(name.each_invalid(names::qualified_name(text)));
    if !text.contains('/') && !matches!(text, "kubernetes" | "orphan" | "foregroundDeletion") {
        errors.push(name.invalid("name is neither a standard finalizer name nor is it fully qualified"));
    }
}

fn validate_phase(object: &FieldValue<'_>, errors: &mut ErrorList) {
    let status = object.get("status");
    let phase = status.get("phase");
    let error_path = status.error_path("Phase");

    let is_deleted = object.get("metadata.deletionTimestamp").is_set();
    let (expected, deletion) = if is_deleted { ("Terminating", "not empty") } else { ("Active", "empty") };
    if phase.text() != expected {
        let detail = format!("may only be '{expected}' if `deletionTimestamp` is {deletion}");
        errors.push(phase.reported_at(&error_path).invalid(detail));
    }
}

#[cfg(test)]
mod tests {
    use crate::validation::testing::{check_create, check_update};

    const KIND: &str = "v1/Namespace";

    #[test]
    fn finalizer_is_standard_or_qualified() {
        check_create(KIND, r#"{"spec":{"finalizers":["a/b","kubernetes"]}}"#, &[]);

        let unknown = "name is neither a standard finalizer name nor is it fully qualified";
        check_create(
            KIND,
            r#"{"spec":{"finalizers":["a/b","a"]}}"#,
            &[&format!("spec.finalizers: Invalid value: \"a\": {unknown}")],
        );

        check_update(
            KIND,
            "finalize",
            "{}",
            r#"{"spec":{"finalizers":["a/b","a"]}}"#,
            &[&format!("spec.finalizers[1]: Invalid value: \"a\": {unknown}")],
        );
    }

    #[test]
    fn phase_matches_deletion_timestamp() {
        check_update(KIND, "status", "{}", r#"{"status":{"phase":"Active"}}"#, &[]);

        check_update(
            KIND,
            "status",
            "{}",
            r#"{"status":{"phase":"Terminating"}}"#,
            &[
                "status.Phase: Invalid value: \"Terminating\": may only be 'Active' if `deletionTimestamp` is empty",
            ],
        );

        let deleted =
            r#"{"metadata":{"deletionTimestamp":"2020-01-01T00:00:00Z"},"status":{"phase":"Active"}}"#;
        check_update(
            KIND,
            "status",
            deleted,
            deleted,
            &[
                "status.Phase: Invalid value: \"Active\": may only be 'Terminating' if `deletionTimestamp` is not empty",
            ],
        );
    }
}

//! ServiceAccount: only metadata is validated.

use pintle_schema::validation::{
    ErrorList, FieldValue, Validation, ValidationContext, validate_object_meta, validate_object_meta_update,
};

/// Annotation that limits pods to the secrets that the account lists.
const ENFORCE_MOUNTABLE_SECRETS: &str = "kubernetes.io/enforce-mountable-secrets";

/// core ServiceAccount.
#[derive(Debug)]
pub(super) struct ServiceAccount;

impl Validation for ServiceAccount {
    /// Upstream: core.ValidateServiceAccountUpdate, core.ValidateServiceAccount
    fn validate_update(
        &self,
        object: &FieldValue<'_>,
        old: &FieldValue<'_>,
        ctx: &ValidationContext<'_>,
        errors: &mut ErrorList,
    ) {
        validate_object_meta_update(object, old, errors);
        validate_object_meta(object, ctx, errors);
    }

    fn warnings(&self, object: &FieldValue<'_>, old: Option<&FieldValue<'_>>) -> Vec<String> {
        let is_annotated = |object: &FieldValue<'_>| {
            object.get("metadata.annotations").key(ENFORCE_MOUNTABLE_SECRETS).is_set()
        };
        if !is_annotated(object) || old.is_some_and(is_annotated) {
            return Vec::new();
        }

        vec![format!(
            "metadata.annotations[{ENFORCE_MOUNTABLE_SECRETS}]: deprecated in v1.32+; prefer separate namespaces to isolate access to mounted secrets"
        )]
    }
}

#[cfg(test)]
mod tests {
    use crate::validation::testing::create_warnings;

    #[test]
    fn warns_about_enforce_mountable_secrets() {
        let account = r#"{"metadata":{"annotations":{"kubernetes.io/enforce-mountable-secrets":"true"}}}"#;
        assert_eq!(create_warnings("v1/ServiceAccount", account).len(), 1);
        assert!(create_warnings("v1/ServiceAccount", "{}").is_empty());
    }
}

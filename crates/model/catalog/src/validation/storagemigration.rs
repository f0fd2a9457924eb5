//! Validation of StorageVersionMigration, in storagemigration.k8s.io.

use pintle_meta::names;
use pintle_schema::validation::{
    ErrorList, FieldValue, Validation, ValidationContext, validate_conditions, validate_immutable_field,
    validate_object_meta, validate_object_meta_update,
};

/// Validation of a kind in this group; `None` if only its metadata is validated.
pub(super) fn of(kind: &str) -> Option<Box<dyn Validation>> {
    Some(match kind {
        "StorageVersionMigration" => Box::new(StorageVersionMigration),
        _ => return None,
    })
}

/// storagemigration.k8s.io StorageVersionMigration.
#[derive(Debug)]
struct StorageVersionMigration;

impl Validation for StorageVersionMigration {
    /// Upstream: storagemigration.ValidateStorageVersionMigration
    fn validate(&self, object: &FieldValue<'_>, ctx: &ValidationContext<'_>, errors: &mut ErrorList) {
        validate_object_meta(object, ctx, errors);

        let resource = object.get("spec.resource.resource");
        let group = object.get("spec.resource.group");
        if resource.text().is_empty() {
            errors.push(resource.required("resource is required to be set"));
        } else {
            report_joined(&resource, &names::dns1035_label(resource.text()), errors);
        }
        if !group.text().is_empty() {
            report_joined(&group, &names::dns1123_subdomain(group.text()), errors);
        }
    }

    /// Upstream: storagemigration.ValidateStorageVersionMigrationUpdate
    /// Upstream: storagemigration.ValidateStorageVersionMigrationStatusUpdate
    fn validate_update(
        &self,
        object: &FieldValue<'_>,
        old: &FieldValue<'_>,
        ctx: &ValidationContext<'_>,
        errors: &mut ErrorList,
    ) {
        if ctx.subresource == "status" {
            validate_object_meta_update(object, old, errors);
            validate_status_update(&object.get("status"), &old.get("status"), errors);
            return;
        }

        self.validate(object, ctx, errors);
        validate_object_meta_update(object, old, errors);
        validate_immutable_field(&object.get("spec"), &old.get("spec"), errors);
    }
}

/// One error with all messages.
fn report_joined(field: &FieldValue<'_>, messages: &[String], errors: &mut ErrorList) {
    if !messages.is_empty() {
        errors.push(field.invalid(messages.join(",")));
    }
}

fn validate_status_update(status: &FieldValue<'_>, old: &FieldValue<'_>, errors: &mut ErrorList) {
    let version = status.get("resourceVersion");
    let old_version = old.get("resourceVersion");
    let condition_list = status.get("conditions");

    let text = version.text();
    if !text.is_empty() && (text.starts_with('0') || !text.bytes().all(|byte| byte.is_ascii_digit())) {
        errors.push(version.invalid(format!("resource version is not well formed: {text}")));
    }

    validate_conditions(&condition_list, errors);
    if !old_version.text().is_empty() {
        validate_immutable_field(&version, &old_version, errors);
    }

    if is_condition_true(status, "Succeeded") && is_condition_true(status, "Failed") {
        errors.push(
            condition_list.invalid("Both success and failed conditions cannot be true at the same time"),
        );
    }
    for (ty, label) in [("Succeeded", "Success"), ("Failed", "Failed")] {
        if is_condition_true(old, ty) && !is_condition_true(status, ty) {
            errors.push(
                condition_list.invalid(format!("{label} condition cannot be set to false once it is true")),
            );
        }
    }
}

/// Whether the first condition of this type is true.
fn is_condition_true(status: &FieldValue<'_>, ty: &str) -> bool {
    let conditions = status.value().items_at(&["conditions"]);
    let found = conditions.iter().find(|condition| condition.text_at(&["type"]) == ty);
    found.is_some_and(|condition| condition.text_at(&["status"]) == "True")
}

#[cfg(test)]
mod tests {
    use crate::validation::testing::{check_create, check_update};
    use pintle_testkit::{json_text, quoted};

    const KIND: &str = "storagemigration.k8s.io/v1beta1/StorageVersionMigration";

    #[test]
    fn resource_is_required_and_immutable() {
        let of_resource =
            |resource: &str| json_text!({"spec": {"resource": {"resource": quoted!("{resource}")}}});

        check_create(KIND, &of_resource("pods"), &[]);
        check_create(
            KIND,
            &of_resource(""),
            &["spec.resource.resource: Required value: resource is required to be set"],
        );
        check_update(
            KIND,
            "",
            &of_resource("pods"),
            &of_resource("nodes"),
            &[
                "spec: Invalid value: {\"Resource\":{\"group\":\"\",\"resource\":\"nodes\"}}: field is immutable",
            ],
        );
    }

    #[test]
    fn terminal_conditions_are_final() {
        let ended = |ty: &str, version: &str| {
            json_text!({"status": {
                "resourceVersion": quoted!("{version}"),
                "conditions": [{
                    "type": quoted!("{ty}"), "status": "True", "reason": "R", "message": "",
                    "lastTransitionTime": "2024-01-01T00:00:00Z"
                }]
            }})
        };
        check_update(KIND, "status", "{}", &ended("Failed", "5"), &[]);

        check_update(
            KIND,
            "status",
            &ended("Succeeded", "5"),
            r#"{"status":{"resourceVersion":"x"}}"#,
            &[
                "status.resourceVersion: Invalid value: \"x\": resource version is not well formed: x",
                "status.resourceVersion: Invalid value: \"x\": field is immutable",
                "status.conditions: Invalid value: null: Success condition cannot be set to false once it is true",
            ],
        );
    }
}

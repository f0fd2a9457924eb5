//! ResourceClaim and ResourceClaimTemplate. Their specs are immutable.

use super::claim_status::validate_claim_status_update;
use super::requests::validate_device_claim;
use crate::validation::pod::validate_template_object_meta;
use pintle_schema::validation::{
    ErrorList, FieldValue, Validation, ValidationContext, validate_immutable_field, validate_object_meta,
    validate_object_meta_update,
};

/// ResourceClaim.
#[derive(Debug)]
pub(super) struct ResourceClaim;

impl Validation for ResourceClaim {
    /// Upstream: resource.ValidateResourceClaim, resource.validateResourceClaimSpec
    fn validate(&self, object: &FieldValue<'_>, ctx: &ValidationContext<'_>, errors: &mut ErrorList) {
        validate_object_meta(object, ctx, errors);
        validate_device_claim(&object.get("spec.devices"), ctx.gates, errors);
    }

    /// Upstream: resource.ValidateResourceClaimUpdate, resource.ValidateResourceClaimStatusUpdate
    fn validate_update(
        &self,
        object: &FieldValue<'_>,
        old: &FieldValue<'_>,
        ctx: &ValidationContext<'_>,
        errors: &mut ErrorList,
    ) {
        if ctx.subresource == "status" {
            validate_object_meta_update(object, old, errors);
            validate_claim_status_update(object, old, ctx.gates, errors);
            return;
        }

        validate_object_meta(object, ctx, errors);
        validate_object_meta_update(object, old, errors);
        validate_immutable_field(&object.get("spec"), &old.get("spec"), errors);
    }
}

/// ResourceClaimTemplate.
#[derive(Debug)]
pub(super) struct ResourceClaimTemplate;

impl Validation for ResourceClaimTemplate {
    /// Upstream: resource.ValidateResourceClaimTemplate, resource.validateResourceClaimTemplateSpec
    fn validate(&self, object: &FieldValue<'_>, ctx: &ValidationContext<'_>, errors: &mut ErrorList) {
        validate_object_meta(object, ctx, errors);
        validate_template_object_meta(&object.get("spec.metadata"), errors);
        validate_device_claim(&object.get("spec.spec.devices"), ctx.gates, errors);
    }

    /// Upstream: resource.ValidateResourceClaimTemplateUpdate
    fn validate_update(
        &self,
        object: &FieldValue<'_>,
        old: &FieldValue<'_>,
        ctx: &ValidationContext<'_>,
        errors: &mut ErrorList,
    ) {
        self.validate(object, ctx, errors);
        validate_object_meta_update(object, old, errors);
        validate_immutable_field(&object.get("spec"), &old.get("spec"), errors);
    }
}

#[cfg(test)]
mod tests {
    use crate::validation::testing::{check_create, check_update};
    use pintle_testkit::{json_text, quoted};

    const KIND: &str = "resource.k8s.io/v1/ResourceClaim";
    const VALID: &str =
        r#"{"spec":{"devices":{"requests":[{"name":"r","exactly":{"deviceClassName":"c"}}]}}}"#;

    #[test]
    fn validates_requests_and_references() {
        check_create(KIND, VALID, &[]);
        check_create(
            KIND,
            r#"{"spec":{"devices":{"requests":[{"name":"r"},{"name":"s","firstAvailable":[{"name":"a","deviceClassName":"c","allocationMode":"All"}]},
                    {"name":"s","exactly":{"deviceClassName":"c","count":-1,"tolerations":[{"operator":"Exists","value":"x"}]}}],
                "constraints":[{"requests":["s/a","s/b"],"matchAttribute":"a/b"}],
                "config":[{"requests":["r"],"opaque":{"driver":"d","parameters":[]}}]}}}"#,
            &[
                "spec.devices.requests[0]: Required value: exactly one of `exactly` or `firstAvailable` is required",
                "spec.devices.requests[2].exactly.count: Invalid value: -1: must be greater than zero",
                r#"spec.devices.requests[2].exactly.tolerations[0].value: Invalid value: "x": must be empty for operator `Exists`"#,
                r#"spec.devices.requests[2]: Duplicate value: "s""#,
                r#"spec.devices.constraints[0].requests[1]: Invalid value: "s/b": must be the name of a request in the claim or the name of a request and a subrequest separated by '/'"#,
                r#"spec.devices.config[0].opaque.parameters: Invalid value: "<value omitted>": must be a valid JSON object"#,
            ],
        );
    }

    #[test]
    fn allocation_is_immutable_and_can_be_reserved() {
        let with_status =
            |status: &str| VALID.replace(r#"{"spec""#, &format!(r#"{{"status":{status},"spec""#));
        let allocated = r#"{"allocation":{"devices":{"results":[{"request":"r","driver":"d","pool":"p","device":"x"}]}}}"#;

        check_update(KIND, "status", VALID, &with_status(allocated), &[]);
        check_update(
            KIND,
            "status",
            VALID,
            &with_status(r#"{"reservedFor":[{"resource":"pods","name":"","uid":"1"}]}"#),
            &[
                "status.reservedFor[0].name: Required value",
                "status.reservedFor: Forbidden: may not be specified when `allocated` is not set",
            ],
        );
        check_update(
            KIND,
            "status",
            VALID,
            &with_status(&allocated.replace("\"x\"", "\"X\"").replace("\"r\"", "\"q\"")),
            &[
                r#"status.allocation.devices.results[0].request: Invalid value: "q": must be the name of a request in the claim or the name of a request and a subrequest separated by '/'"#,
                r#"status.allocation.devices.results[0].device: Invalid value: "X": a lowercase RFC 1123 label must consist of lower case alphanumeric characters or '-', and must start and end with an alphanumeric character (e.g. 'my-name',  or '123-abc', regex used for validation is '[a-z0-9]([-a-z0-9]*[a-z0-9])?')"#,
            ],
        );
    }

    #[test]
    fn template_update_validates_whole_spec() {
        let template = |name: &str| {
            json_text!({"spec": {"spec": {
                "devices": {"requests": [{"name": quoted!("{name}"), "exactly": {"deviceClassName": "c"}}]}
            }}})
        };

        let errors = crate::validation::testing::update_errors(
            "resource.k8s.io/v1/ResourceClaimTemplate",
            &template("r"),
            &template("R"),
        );
        let paths: Vec<&str> = errors.iter().filter_map(|error| error.split(": ").next()).collect();
        assert_eq!(paths, ["spec.spec.devices.requests[0].name", "spec"]);
    }
}

//! CSIDriver.

use crate::feature_gates::{FeatureGates, Gate};
use crate::validation::field_rules::optional_enum;
use pintle_schema::Lookup;
use pintle_schema::validation::{
    ErrorList, FieldValue, Validation, ValidationContext, validate_immutable_field, validate_object_meta,
    validate_object_meta_update,
};

/// Lowest `nodeAllocatableUpdatePeriodSeconds`.
const UPDATE_PERIOD_MIN: i64 = 10;
/// Lifetime of a service account token in seconds.
const EXPIRATION_MIN: i64 = 10 * 60;
const EXPIRATION_MAX: i64 = 1 << 32;

/// storage.k8s.io CSIDriver.
#[derive(Debug, Default)]
pub(in crate::validation) struct CsiDriver {
    pub(in crate::validation) gates: FeatureGates,
}

impl Validation for CsiDriver {
    /// Upstream: storage.ValidateCSIDriver
    fn validate(&self, object: &FieldValue<'_>, ctx: &ValidationContext<'_>, errors: &mut ErrorList) {
        validate_object_meta(object, ctx, errors);
        validate_csi_driver_spec(&object.get("spec"), ctx.gates, errors);
    }

    /// Upstream: storage.ValidateCSIDriverUpdate
    fn validate_update(
        &self,
        object: &FieldValue<'_>,
        old: &FieldValue<'_>,
        ctx: &ValidationContext<'_>,
        errors: &mut ErrorList,
    ) {
        validate_object_meta_update(object, old, errors);
        let spec = object.get("spec");
        let old_spec = old.get("spec");
        validate_csi_driver_spec(&spec, ctx.gates, errors);

        // kube-apiserver misspells the name in its errors.
        let attach = spec.error_path("attachedRequired");
        validate_immutable_field(
            &attach.with_value(spec.get("attachRequired").value()),
            &old_spec.get("attachRequired"),
            errors,
        );
        validate_immutable_field(
            &spec.get("volumeLifecycleModes"),
            &old_spec.get("volumeLifecycleModes"),
            errors,
        );
    }

    /// Without `serviceAccountTokenInSecrets`, tokens are in volume attributes, which drivers may log.
    fn warnings(&self, object: &FieldValue<'_>, old: Option<&FieldValue<'_>>) -> Vec<String> {
        if !self.gates.is_enabled(Gate::CSIServiceAccountTokenSecrets) {
            return Vec::new();
        }

        let spec = object.get("spec");
        let requests = spec.get("tokenRequests");
        let is_unchanged = old.is_some_and(|old| old.get("spec.tokenRequests").value() == requests.value());
        if requests.is_empty() || is_unchanged || spec.get("serviceAccountTokenInSecrets").is_set() {
            return Vec::new();
        }

        let text = "spec.serviceAccountTokenInSecrets is unset; if supported by this CSI driver, set to true to \
                    prevent possible logging of tokens in volume attributes";
        vec![text.to_owned()]
    }
}

/// Upstream: storage.validateCSIDriverSpec, storage.validateAttachRequired, storage.validatePodInfoOnMount
/// Upstream: storage.validateStorageCapacity, storage.validateFSGroupPolicy, storage.validateVolumeLifecycleModes
/// Upstream: storage.validateSELinuxMount, storage.validateNodeAllocatableUpdatePeriodSeconds
/// Upstream: storage.validateServiceAccountTokenInSecrets
fn validate_csi_driver_spec(spec: &FieldValue<'_>, gates: FeatureGates, errors: &mut ErrorList) {
    for (member, reported_name) in [
        ("attachRequired", "attachedRequired"),
        ("podInfoOnMount", "podInfoOnMount"),
        ("storageCapacity", "storageCapacity"),
    ] {
        if !spec.get(member).is_set() {
            errors.push(spec.error_path(reported_name).required(""));
        }
    }

    optional_enum(&spec.get("fsGroupPolicy"), &["File", "None", "ReadWriteOnceWithFSType"], errors);

    let requests = spec.get("tokenRequests");
    validate_token_requests(&requests, errors);

    let modes = spec.get("volumeLifecycleModes");
    for mode in modes.items().filter(|mode| !matches!(mode.text(), "Persistent" | "Ephemeral")) {
        errors.push(modes.with_value(mode.value()).not_supported(&["Persistent", "Ephemeral"]));
    }

    if gates.is_enabled(Gate::SELinuxMountReadWriteOncePod) && !spec.get("seLinuxMount").is_set() {
        errors.push(spec.get("seLinuxMount").required(""));
    }

    let period = spec.get("nodeAllocatableUpdatePeriodSeconds");
    if period.is_set() && period.int() < UPDATE_PERIOD_MIN {
        errors.push(period.invalid("must be greater than or equal to 10 seconds"));
    }

    let in_secrets = spec.get("serviceAccountTokenInSecrets");
    if in_secrets.is_set() && requests.is_empty() {
        let detail = "serviceAccountTokenInSecrets is set but no tokenRequests are specified";
        errors.push(in_secrets.invalid(detail));
    }
}

/// Token requests with unique audiences.
///
/// Upstream: storage.validateTokenRequests
fn validate_token_requests(requests: &FieldValue<'_>, errors: &mut ErrorList) {
    let mut seen = Lookup::new();
    for (request, value) in requests.items().zip(requests.list()) {
        let audience = request.get("audience");
        let expiration_seconds = request.get("expirationSeconds");
        if !seen.add(value.text_at(&["audience"])) {
            errors.push(audience.duplicate());
            continue;
        }

        if expiration_seconds.is_set() && expiration_seconds.int() < EXPIRATION_MIN {
            errors.push(expiration_seconds.invalid("may not specify a duration less than 10 minutes"));
        }
        if expiration_seconds.int() > EXPIRATION_MAX {
            errors.push(expiration_seconds.invalid("may not specify a duration larger than 2^32 seconds"));
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::validation::testing::{check_create, check_update, create_warnings};

    const KIND: &str = "storage.k8s.io/v1/CSIDriver";

    #[test]
    fn validates_known_fields() {
        check_create(KIND, r#"{"spec":{}}"#, &[]);
        check_create(
            KIND,
            r#"{"spec":{"fsGroupPolicy":"Odd","volumeLifecycleModes":["Persistent","Odd"],
                "nodeAllocatableUpdatePeriodSeconds":9,"serviceAccountTokenInSecrets":false}}"#,
            &[
                "spec.fsGroupPolicy: Unsupported value: \"Odd\": supported values: \"File\", \"None\", \"ReadWriteOnceWithFSType\"",
                "spec.volumeLifecycleModes: Unsupported value: \"Odd\": supported values: \"Persistent\", \"Ephemeral\"",
                "spec.nodeAllocatableUpdatePeriodSeconds: Invalid value: 9: must be greater than or equal to 10 seconds",
                "spec.serviceAccountTokenInSecrets: Invalid value: false: serviceAccountTokenInSecrets is set but no tokenRequests are specified",
            ],
        );
        check_create(
            KIND,
            r#"{"spec":{"tokenRequests":[{"audience":""},{"audience":"a","expirationSeconds":5},{"audience":""},
                {"audience":"b","expirationSeconds":4294967297}]}}"#,
            &[
                "spec.tokenRequests[1].expirationSeconds: Invalid value: 5: may not specify a duration less than 10 minutes",
                "spec.tokenRequests[2].audience: Duplicate value: \"\"",
                "spec.tokenRequests[3].expirationSeconds: Invalid value: 4294967297: may not specify a duration larger than 2^32 seconds",
            ],
        );
    }

    #[test]
    fn attach_required_and_lifecycle_modes_are_immutable() {
        check_update(
            KIND,
            "",
            r#"{"spec":{}}"#,
            r#"{"spec":{"attachRequired":false,"volumeLifecycleModes":["Ephemeral"],"seLinuxMount":true}}"#,
            &[
                "spec.attachedRequired: Invalid value: false: field is immutable",
                "spec.volumeLifecycleModes: Invalid value: [\"Ephemeral\"]: field is immutable",
            ],
        );
    }

    #[test]
    fn warns_about_tokens_outside_secrets() {
        assert_eq!(create_warnings(KIND, r#"{"spec":{"tokenRequests":[{"audience":"a"}]}}"#).len(), 1);
        let explicit =
            r#"{"spec":{"serviceAccountTokenInSecrets":false,"tokenRequests":[{"audience":"a"}]}}"#;
        assert!(create_warnings(KIND, explicit).is_empty());
    }
}

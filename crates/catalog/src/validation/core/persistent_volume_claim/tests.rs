//! Tests of the validation of updates of persistent volume claims.

use crate::validation::testing::{check_update, check_update_with_status, create_warnings};
use pintle_testkit::{json_text, quoted};

const KIND: &str = "v1/PersistentVolumeClaim";

/// Claim that requests `size`, with `more` in its spec and this status.
fn claim(size: &str, more: &str, status: &str) -> String {
    json_text!({
        "spec": {
            "accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": quoted!("{size}")}}, ..more
        },
        "status": {..status}
    })
}

/// Error of a spec update with this diff.
fn immutable(difference: &str) -> String {
    format!(
        "spec: Forbidden: spec is immutable after creation except resources.requests and volumeAttributesClassName for bound claims\n{difference}"
    )
}

#[test]
fn volume_and_storage_class_are_set_once() {
    let bound = claim("1Gi", r#","volumeName":"v","storageClassName":"c""#, "");
    check_update(KIND, "", &claim("1Gi", "", ""), &bound, &[]);

    check_update(
        KIND,
        "",
        &bound,
        &claim("1Gi", r#","volumeName":"w","storageClassName":"c""#, ""),
        &[&immutable(
            "@@ -9,7 +9,7 @@\n    \"storage\": \"1Gi\"\n   }\n  },\n- \"VolumeName\": \"v\",\n+ \"VolumeName\": \"w\",\n  \"StorageClassName\": \"c\",\n  \"VolumeMode\": \"Filesystem\",\n  \"DataSource\": null,\n",
        )],
    );
}

#[test]
fn bound_claims_can_grow() {
    let status = r#""phase":"Bound","capacity":{"storage":"1Gi"}"#;
    let sized = |size: &str| claim(size, "", status);

    check_update_with_status(KIND, &sized("1Gi"), &sized("2Gi"), &[]);
    check_update_with_status(KIND, &sized("3Gi"), &sized("2Gi"), &[]);
    check_update_with_status(
        KIND,
        &sized("3Gi"),
        &sized("1Gi"),
        &["spec.resources.requests.storage: Forbidden: field can not be less than status.capacity"],
    );
}

#[test]
fn volume_attributes_class_cannot_be_removed() {
    let status = r#""phase":"Bound","currentVolumeAttributesClassName":"a""#;
    let with_class = |class: &str| claim("1Gi", class, status);
    check_update_with_status(
        KIND,
        &with_class(r#","volumeAttributesClassName":"a""#),
        &with_class(""),
        &[
            "spec.volumeAttributesClassName: Forbidden: update to nil is forbidden when status.currentVolumeAttributesClassName is not nil",
        ],
    );
}

#[test]
fn status_resources_must_be_storage() {
    check_update(
        KIND,
        "status",
        &claim("1Gi", "", ""),
        &claim(
            "1Gi",
            "",
            r#""capacity":{"storage":"-1"},"allocatedResources":{"cpu":"1"},"allocatedResourceStatuses":{"storage":"x"}"#,
        ),
        &[
            "status.capacity[storage]: Invalid value: -1: must be a valid resource quantity",
            "status.allocatedResourceStatuses: Unsupported value: \"storage\": supported values: \"ControllerResizeInProgress\", \"ControllerResizeInfeasible\", \"NodeResizeInProgress\", \"NodeResizeInfeasible\", \"NodeResizePending\"",
            "status.allocatedResources: Unsupported value: \"cpu\": supported values: \"storage\"",
        ],
    );
}

#[test]
fn fractional_bytes_cause_warnings() {
    assert_eq!(
        create_warnings(KIND, &claim("1500m", "", "")),
        ["spec.resources.requests[storage]: fractional byte value \"1500m\" is invalid, must be an integer"]
    );
}

//! Tests of the validation of nodes.

use crate::validation::testing::{
    check_create, check_update, check_update_with, context_as, create_warnings,
};
use pintle_testkit::{json_text, quoted};

const KIND: &str = "v1/Node";

#[test]
fn taints_are_unique_by_key_and_effect() {
    check_create(
        KIND,
        r#"{"spec":{"taints":[{"key":"k","effect":"NoSchedule"},{"key":"k","effect":"NoExecute"}]}}"#,
        &[],
    );

    let taints = r#"[{"key":"k","effect":"Odd"},{"Key":"k","value":"a","effect":"Odd"}]"#;
    let wanted = |path: &str| {
        let detail = "Unsupported value: \"Odd\": supported values: \"NoSchedule\", \"PreferNoSchedule\", \"NoExecute\"";
        [
            format!("{path}[0].effect: {detail}"),
            format!("{path}[1].effect: {detail}"),
            format!(
                "{path}[1]: Duplicate value: {{\"Key\":\"k\",\"Value\":\"a\",\"Effect\":\"Odd\",\"TimeAdded\":null}}: taints must be unique by key and effect pair"
            ),
        ]
    };

    let spec = json_text!({"spec": {"taints": taints.replace("Key", "key")}});
    check_create(KIND, &spec, &wanted("metadata.taints").each_ref().map(String::as_str));

    let annotation = json_text!({
        "metadata": {"annotations": {"scheduler.alpha.kubernetes.io/taints": format!("{:?}", taints)}}
    });
    let path = "metadata.annotations.scheduler.alpha.kubernetes.io/taints";
    check_create(KIND, &annotation, &wanted(path).each_ref().map(String::as_str));
}

#[test]
fn invalid_annotations_are_rejected() {
    let annotated = |name: &str, text: &str| {
        json_text!({
            "metadata": {"annotations": {(quoted!("scheduler.alpha.kubernetes.io/{name}")): format!("{text:?}")}}
        })
    };

    check_create(
        KIND,
        &annotated("taints", "{}"),
        &[
            "metadata.annotations: Invalid value: \"scheduler.alpha.kubernetes.io/taints\": json: cannot unmarshal object into Go value of type []core.Taint",
        ],
    );

    let path = "metadata.annotations.scheduler.alpha.kubernetes.io/preferAvoidPods";
    check_create(
        KIND,
        &annotated("preferAvoidPods", r#"{"preferAvoidPods":[{},{"podSignature":{"podController":{}}}]}"#),
        &[
            &format!("{path}[0].PodSignature: Required value"),
            &format!(
                "{path}[1].PodSignature.PodController.Controller: Invalid value: false: must point to a controller"
            ),
        ],
    );
}

#[test]
fn pod_cidrs_have_different_families() {
    check_create(KIND, r#"{"spec":{"podCIDRs":["10.0.0.0/24","fd00::/64"]}}"#, &[]);

    check_create(
        KIND,
        r#"{"spec":{"podCIDRs":["10.0.0.0/24","x"]}}"#,
        &[
            "spec.podCIDRs[1]: Invalid value: \"x\": must be a valid CIDR value, (e.g. 10.9.8.0/24 or 2001:db8::/64)",
            "spec.podCIDRs: Internal error: invalid PodCIDRs. failed to check with dual stack with error:invalid CIDR[1]: <nil> (invalid CIDR address: x)",
            "spec.podCIDRs: Invalid value: [\"10.0.0.0/24\",\"x\"]: may specify no more than one CIDR for each IP family",
        ],
    );
}

#[test]
fn status_resources_and_features_need_valid_names() {
    check_create(
        KIND,
        r#"{"status":{"allocatable":{"a.b/c":"1500m"},"declaredFeatures":["B/x","A","A","a"]}}"#,
        &[
            "status.allocatable.a.b/c: Invalid value: \"1500m\": must be an integer",
            "status.declaredFeatures[1]: Invalid value: \"A\": list must be sorted alphabetically",
            "status.declaredFeatures[2]: Duplicate value: \"A\"",
            "status.declaredFeatures[3]: Invalid value: \"a\": invalid feature name \"a\": must start with an UpperCamelCase segment, with subsequent segments separated by '/' (e.g., MyFeature or MyFeature/mySubFeature), and contain only alphanumeric characters and slashes",
        ],
    );
}

#[test]
fn set_fields_are_immutable() {
    let old = r#"{"spec":{"podCIDRs":["10.0.0.0/24"],"providerID":"p"}}"#;
    check_update(KIND, "", "{}", old, &[]);

    check_update(
        KIND,
        "",
        old,
        r#"{"spec":{"podCIDRs":["10.0.1.0/24"],"externalID":"e"}}"#,
        &[
            "spec.podCIDRs: Forbidden: node updates may not change podCIDR except from \"\" to valid",
            "spec.providerID: Forbidden: node updates may not change providerID except from \"\" to valid",
            "spec.externalID: Forbidden: may not be updated",
        ],
    );
}

#[test]
fn changed_provider_id_is_invalid_as_1_37() {
    let old = r#"{"spec":{"providerID":"p"}}"#;
    for (new, change) in [(r#"{"spec":{"providerID":"q"}}"#, "modified"), ("{}", "cleared")] {
        let error = format!("spec.providerID: Invalid value: null: field cannot be {change} once set");
        check_update_with(context_as(37), KIND, old, new, &[&error]);
    }
}

#[test]
fn status_updates_are_validated() {
    check_update(
        KIND,
        "status",
        "{}",
        r#"{"status":{"addresses":[{"type":"a","address":"b"},{"type":"a","address":"b"}],"config":{"active":{}}}}"#,
        &[
            "status.addresses[1]: Duplicate value: {\"Type\":\"a\",\"Address\":\"b\"}",
            "status.config.active: Invalid value: {\"ConfigMap\":null}: exactly one reference subfield must be non-nil",
        ],
    );
}

#[test]
fn deprecated_fields_cause_warnings() {
    assert_eq!(
        create_warnings(KIND, r#"{"spec":{"externalID":"e"}}"#),
        ["spec.externalID: this field is deprecated, and is unused by Kubernetes"]
    );
}

//! Tests of the validation of resource requests, limits and claims.

use super::{CONTAINER, check, check_container, check_ratcheted};
use pintle_testkit::json_text;

#[test]
fn invalid_resource_names_and_quantities_are_rejected() {
    check_container(
        r#""resources":{"limits":{"cpu":"1","example.com/g":"500m","requests.example.com/h":"1","storage":"1"},
            "requests":{"cpu":"2","example.com/g":"1","example.com/i":"1","memory":"-1"}}"#,
        &[
            r#"resources.limits[example.com/g]: Invalid value: "500m": must be an integer"#,
            r#"resources.limits[requests.example.com/h]: Invalid value: "requests.example.com/h": doesn't follow extended resource name standard"#,
            r#"resources.limits[storage]: Invalid value: "storage": must be a standard resource for containers"#,
            r#"resources.requests: Invalid value: "2": must be less than or equal to cpu limit of 1"#,
            r#"resources.requests: Invalid value: "1": must be equal to example.com/g limit of 500m"#,
            "resources.limits: Required value: Limit must be set for non overcommitable resources",
            r#"resources.requests[memory]: Invalid value: "-1": must be greater than or equal to 0"#,
        ],
    );
}

#[test]
fn integer_resources_can_exceed_64_bits() {
    check_container(
        r#""resources":{"limits":{"example.com/g":"10P"},"requests":{"example.com/g":"10P"}}"#,
        &[],
    );
}

#[test]
fn huge_pages_need_whole_pages_and_cpu_or_memory() {
    check_container(
        r#""resources":{"limits":{"hugepages-2Mi":"3Mi"},"requests":{"hugepages-2Mi":"3Mi"}}"#,
        &[
            r#"resources.limits[hugepages-2Mi]: Invalid value: "3Mi": 3Mi is not positive integer multiple of hugepages-2Mi"#,
            r#"resources.requests[hugepages-2Mi]: Invalid value: "3Mi": 3Mi is not positive integer multiple of hugepages-2Mi"#,
            "resources: Forbidden: HugePages require cpu or memory",
        ],
    );

    check(
        r#"{"overhead":{"hugepages-2Mi":"3Mi"}}"#,
        &[
            r#"overhead.limits[hugepages-2Mi]: Invalid value: "3Mi": 3Mi is not positive integer multiple of hugepages-2Mi"#,
            "overhead: Forbidden: HugePages require cpu or memory",
        ],
    );

    check_ratcheted(&json_text!({
        "containers": [{..CONTAINER, "resources": {"limits": {"cpu": "1", "hugepages-2Mi": "3Mi"}}}]
    }));
}

#[test]
fn claims_must_exist_and_be_unique() {
    let resources = r#""resources":{"claims":[{"name":""},{"name":"x"},{"name":"a","request":"r"},{"name":"a","request":"r"},{"name":"a"},{"name":"a"}]}"#;
    let unknown = |suffix: &str| {
        format!(
            r#"containers[0].resources.claims[1]: Not found: "x": must be one of the names in pod.spec.resourceClaims{suffix}"#
        )
    };

    check(
        &json_text!({
            "resourceClaims": [{"name": "b", "resourceClaimName": "b"}, {"name": "a", "resourceClaimName": "b"}],
            "containers": [{..CONTAINER, ..resources}]
        }),
        &[
            "containers[0].resources.claims[0]: Required value",
            &unknown(": a, b"),
            r#"containers[0].resources.claims[3]: Duplicate value: "a/r""#,
            r#"containers[0].resources.claims[4]: Duplicate value: "a""#,
            r#"containers[0].resources.claims[5]: Duplicate value: "a""#,
        ],
    );

    check_container(
        r#""resources":{"claims":[{"name":"c"},{"name":"x"}]}"#,
        &[
            r#"resources.claims[0]: Not found: "c": must be one of the names in pod.spec.resourceClaims which is empty"#,
            r#"resources.claims[1]: Not found: "x": must be one of the names in pod.spec.resourceClaims which is empty"#,
        ],
    );
}

#[test]
fn pod_resources_cover_container_resources() {
    check(
        &json_text!({
            "resources": {"requests": {"cpu": "1", "storage": "1"}, "limits": {"cpu": "1"}},
            "containers": [{..CONTAINER, "resources": {"requests": {"cpu": "2"}, "limits": {"cpu": "2"}}}]
        }),
        &[
            r#"resources.requests[storage]: Unsupported value: "storage": supported values: "cpu", "hugepages-", "memory""#,
            r#"resources.requests[cpu]: Invalid value: "1": must be greater than or equal to aggregate container requests of 2"#,
            r#"resources.containers[0][cpu].limits: Invalid value: "2": must be less than or equal to pod limits of 1"#,
        ],
    );

    check(
        r#"{"os":{"name":"windows"},"resources":{"requests":{"cpu":"1"}}}"#,
        &["resources: Forbidden: may not be set for a windows pod"],
    );

    check(
        r#"{"resources":{"claims":[]}}"#,
        &["resources.claims: Forbidden: claims may not be set for Resources at pod-level"],
    );
}

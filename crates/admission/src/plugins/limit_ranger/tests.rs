//! Defaults and bounds of LimitRanges, with kube-apiserver's messages.

use super::*;
use crate::testing::{FakeLister, TestRequest};

fn ranges(limits: &str) -> FakeLister {
    let range = format!(r#"{{"metadata":{{"name":"l"}},"spec":{{"limits":[{limits}]}}}}"#);
    FakeLister::default().with(WatchedResource::LimitRanges, &range)
}

fn pod(containers: &str) -> TestRequest {
    TestRequest::create("v1/Pod", &format!(r#"{{"metadata":{{"name":"p"}},"spec":{{{containers}}}}}"#))
}

fn rejected(request: &TestRequest, limits: &str) -> String {
    match request.validated(&LimitRanger, &ranges(limits)) {
        Ok(()) => String::new(),
        Err(text) => text.split_once(" is forbidden: ").unwrap().1.to_owned(),
    }
}

#[test]
fn containers_get_default_requests_and_limits() {
    let lister = ranges(
        r#"{"type":"Container","default":{"memory":"64Mi","cpu":"1"},"defaultRequest":{"cpu":"100m"}}"#,
    );
    let request =
        pod(r#""containers":[{"name":"a","resources":{"requests":{"cpu":"1"},"limits":{"cpu":"2"}}}],
           "initContainers":[{"name":"i"}]"#);

    let mutated = request.mutated(&LimitRanger, &lister).unwrap();
    assert_eq!(
        mutated.text_at(&["metadata", "annotations", "kubernetes.io/limit-ranger"]),
        "LimitRanger plugin set: memory limit for container a; cpu request for init container i; \
         cpu, memory limit for init container i"
    );

    let resources = &mutated.items_at(&["spec", "containers"])[0]["resources"];
    let wanted = br#"{"limits":{"cpu":"2","memory":"64Mi"},"requests":{"cpu":"1"}}"#;
    assert_eq!(*resources, pintle_meta::value::parse(wanted).unwrap());

    let full = pod(
        r#""containers":[{"name":"a","resources":{"requests":{"cpu":"1"},"limits":{"cpu":"1","memory":"1"}}}]"#,
    );
    assert!(full.mutated(&LimitRanger, &lister).unwrap().annotations().is_none());
}

#[test]
fn containers_outside_limits_are_rejected() {
    let container = |requests: &str, limits: &str| {
        pod(&format!(
            r#""containers":[{{"name":"c","resources":{{"requests":{{{requests}}},"limits":{{{limits}}}}}}}]"#
        ))
    };

    for (requests, limits, bounds, wanted) in [
        (r#""cpu":"100m""#, "", r#""min":{"cpu":"0.1"}"#, ""),
        (
            r#""cpu":"99m""#,
            "",
            r#""min":{"cpu":"100m"}"#,
            "minimum cpu usage per Container is 100m, but request is 99m",
        ),
        (
            r#""cpu":"1""#,
            r#""cpu":"50m""#,
            r#""min":{"cpu":"100m"}"#,
            "minimum cpu usage per Container is 100m, but limit is 50m",
        ),
        ("", "", r#""min":{"cpu":"1"}"#, "minimum cpu usage per Container is 1.  No request is specified"),
        ("", r#""cpu":"2""#, r#""max":{"cpu":"1"}"#, "maximum cpu usage per Container is 1, but limit is 2"),
        (
            r#""cpu":"2""#,
            r#""cpu":"1""#,
            r#""max":{"cpu":"1"}"#,
            "maximum cpu usage per Container is 1, but request is 2",
        ),
        (
            r#""cpu":"1""#,
            "",
            r#""max":{"cpu":"1"}"#,
            "maximum cpu usage per Container is 1.  No limit is specified",
        ),
        (r#""cpu":"1""#, r#""cpu":"2""#, r#""maxLimitRequestRatio":{"cpu":"2"}"#, ""),
        (
            r#""cpu":"1""#,
            r#""cpu":"3""#,
            r#""maxLimitRequestRatio":{"cpu":"2500m"}"#,
            "cpu max limit to request ratio per Container is 2500m, but provided ratio is 3.000000",
        ),
        (
            r#""cpu":"0""#,
            r#""cpu":"3""#,
            r#""maxLimitRequestRatio":{"cpu":"2"}"#,
            "cpu max limit to request ratio per Container is 2, but no request is specified or request is 0",
        ),
        (
            r#""cpu":"1""#,
            "",
            r#""maxLimitRequestRatio":{"cpu":"2"}"#,
            "cpu max limit to request ratio per Container is 2, but no limit is specified or limit is 0",
        ),
        (
            r#""memory":"1""#,
            r#""memory":"3""#,
            r#""min":{"memory":"2"},"max":{"memory":"2"}"#,
            "[minimum memory usage per Container is 2, but request is 1, maximum memory usage per Container is 2, but \
             limit is 3]",
        ),
    ] {
        let range = format!(r#"{{"type":"Container",{bounds}}}"#);
        assert_eq!(rejected(&container(requests, limits), &range), wanted);
    }
}

#[test]
fn pod_limits_apply_to_total_of_containers() {
    let range = r#"{"type":"Pod","max":{"cpu":"3"}}"#;
    let limits = |cpu: &str| format!(r#"{{"name":"c","resources":{{"limits":{{"cpu":"{cpu}"}}}}}}"#);
    let two = format!(r#""containers":[{},{}]"#, limits("2"), limits("1500m"));

    assert_eq!(rejected(&pod(&two), range), "maximum cpu usage per Pod is 3, but limit is 3500m");
    let pod_level = format!(r#""resources":{{"limits":{{"cpu":"3"}}}},{two}"#);
    assert_eq!(rejected(&pod(&pod_level), range), "maximum cpu usage per Pod is 3, but request is 3500m");
}

#[test]
fn claim_limits_apply_to_requested_storage() {
    let claim = |size: &str| {
        let spec = format!(r#"{{"resources":{{"requests":{{"storage":"{size}"}}}}}}"#);
        format!(r#"{{"metadata":{{"name":"c"}},"spec":{spec}}}"#)
    };
    let range = r#"{"type":"PersistentVolumeClaim","min":{"storage":"1Gi"},"max":{"storage":"2Gi"}}"#;

    for (size, wanted) in [
        ("1Gi", ""),
        ("1Mi", "minimum storage usage per PersistentVolumeClaim is 1Gi, but request is 1Mi"),
        ("3Gi", "maximum storage usage per PersistentVolumeClaim is 2Gi, but request is 3Gi"),
    ] {
        let kind = "v1/PersistentVolumeClaim";
        assert_eq!(rejected(&TestRequest::create(kind, &claim(size)), range), wanted);
        assert_eq!(rejected(&TestRequest::update(kind, &claim("1Gi"), &claim(size)), range), wanted);
    }
}

#[test]
fn pod_updates_are_checked_only_on_resize() {
    let pod = r#"{"metadata":{"name":"p"},"spec":{"containers":[{"name":"c"}]}}"#;
    let range = r#"{"type":"Container","min":{"cpu":"1"}}"#;
    let update = || TestRequest::update("v1/Pod", pod, pod);

    assert_eq!(rejected(&update(), range), "");
    assert_eq!(rejected(&update().through("status"), range), "");
    let wanted = "minimum cpu usage per Container is 1.  No request is specified";
    assert_eq!(rejected(&update().through("resize"), range), wanted);
}

//! Defaults and bounds of LimitRanges, with kube-apiserver's messages.

use super::*;
use crate::testing::{FakeLister, Json, TestRequest, json, named};

fn ranges(limits: &Json) -> FakeLister {
    FakeLister::default()
        .with(WatchedResource::LimitRanges, &named("l", json!({"spec": {"limits": [limits]}})))
}

fn container(requests: Json, limits: Json) -> TestRequest {
    let resources = json!({"requests": requests, "limits": limits});
    TestRequest::pod(&json!({"containers": [{"name": "a", "resources": resources}]}))
}

fn rejected(request: &TestRequest, limits: &Json) -> String {
    match request.validated(&LimitRanger, &ranges(limits)) {
        Ok(()) => String::new(),
        Err(text) => text.split_once(" is forbidden: ").unwrap().1.to_owned(),
    }
}

#[test]
fn containers_get_default_requests_and_limits() {
    let default = json!({"memory": "64Mi", "cpu": "1"});
    let lister = ranges(&json!({"type": "Container", "default": default, "defaultRequest": {"cpu": "100m"}}));
    let request = TestRequest::pod(&json!({
        "containers": [{"name": "a", "resources": {"requests": {"cpu": "1"}, "limits": {"cpu": "2"}}}],
        "initContainers": [{"name": "i"}],
    }));

    let mutated = request.mutated(&LimitRanger, &lister).unwrap();
    assert_eq!(
        mutated.text_at(&["metadata", "annotations", "kubernetes.io/limit-ranger"]),
        "LimitRanger plugin set: memory limit for container a; cpu request for init container i; \
         cpu, memory limit for init container i"
    );

    let resources = &mutated.items_at(&["spec", "containers"])[0]["resources"];
    let wanted = br#"{"limits":{"cpu":"2","memory":"64Mi"},"requests":{"cpu":"1"}}"#;
    assert_eq!(*resources, pintle_meta::value::parse(wanted).unwrap());

    let full = container(json!({"cpu": "1"}), json!({"cpu": "1", "memory": "1"}));
    assert!(full.mutated(&LimitRanger, &lister).unwrap().annotations().is_none());
}

#[test]
fn containers_outside_limits_are_rejected() {
    let cpu = |amount: &str| if amount.is_empty() { json!({}) } else { json!({"cpu": amount}) };
    let check = |request: &str, limit: &str, bound: &str, amount: &str| {
        rejected(&container(cpu(request), cpu(limit)), &json!({"type": "Container", bound: cpu(amount)}))
    };

    for (request, limit, min, wanted) in [
        ("100m", "", "0.1", ""),
        ("99m", "", "100m", "minimum cpu usage per Container is 100m, but request is 99m"),
        ("1", "50m", "100m", "minimum cpu usage per Container is 100m, but limit is 50m"),
        ("", "", "1", "minimum cpu usage per Container is 1.  No request is specified"),
    ] {
        assert_eq!(check(request, limit, "min", min), wanted);
    }

    for (request, limit, wanted) in [
        ("", "2", "maximum cpu usage per Container is 1, but limit is 2"),
        ("2", "1", "maximum cpu usage per Container is 1, but request is 2"),
        ("1", "", "maximum cpu usage per Container is 1.  No limit is specified"),
    ] {
        assert_eq!(check(request, limit, "max", "1"), wanted);
    }

    assert_eq!(check("1", "2", "maxLimitRequestRatio", "2"), "");
    for (request, limit, ratio, why) in [
        ("1", "3", "2500m", "provided ratio is 3.000000"),
        ("0", "3", "2", "no request is specified or request is 0"),
        ("1", "", "2", "no limit is specified or limit is 0"),
    ] {
        let wanted = format!("cpu max limit to request ratio per Container is {ratio}, but {why}");
        assert_eq!(check(request, limit, "maxLimitRequestRatio", ratio), wanted);
    }

    let range = json!({"type": "Container", "min": {"memory": "2"}, "max": {"memory": "2"}});
    let wanted = "[minimum memory usage per Container is 2, but request is 1, \
                  maximum memory usage per Container is 2, but limit is 3]";
    assert_eq!(rejected(&container(json!({"memory": "1"}), json!({"memory": "3"})), &range), wanted);
}

#[test]
fn pod_limits_apply_to_total_of_containers() {
    let range = json!({"type": "Pod", "max": {"cpu": "3"}});
    let limited = |cpu: &str| json!({"name": "c", "resources": {"limits": {"cpu": cpu}}});
    let mut spec = json!({"containers": [limited("2"), limited("1500m")]});
    let check = |spec: &Json| rejected(&TestRequest::pod(spec), &range);
    assert_eq!(check(&spec), "maximum cpu usage per Pod is 3, but limit is 3500m");

    spec["resources"] = json!({"limits": {"cpu": "3"}});
    assert_eq!(check(&spec), "maximum cpu usage per Pod is 3, but request is 3500m");
}

#[test]
fn claim_limits_apply_to_requested_storage() {
    let claim = |size: &str| named("c", json!({"spec": {"resources": {"requests": {"storage": size}}}}));
    let range =
        json!({"type": "PersistentVolumeClaim", "min": {"storage": "1Gi"}, "max": {"storage": "2Gi"}});

    for (size, wanted) in [
        ("1Gi", ""),
        ("1Mi", "minimum storage usage per PersistentVolumeClaim is 1Gi, but request is 1Mi"),
        ("3Gi", "maximum storage usage per PersistentVolumeClaim is 2Gi, but request is 3Gi"),
    ] {
        let kind = "v1/PersistentVolumeClaim";
        assert_eq!(rejected(&TestRequest::create(kind, &claim(size)), &range), wanted);
        assert_eq!(rejected(&TestRequest::update(kind, &claim("1Gi"), &claim(size)), &range), wanted);
    }
}

#[test]
fn pod_updates_are_checked_only_on_resize() {
    let pod = r#"{"metadata":{"name":"p"},"spec":{"containers":[{"name":"c"}]}}"#;
    let range = json!({"type": "Container", "min": {"cpu": "1"}});
    let update = || TestRequest::update("v1/Pod", pod, pod);

    assert_eq!(rejected(&update(), &range), "");
    assert_eq!(rejected(&update().through("status"), &range), "");
    let wanted = "minimum cpu usage per Container is 1.  No request is specified";
    assert_eq!(rejected(&update().through("resize"), &range), wanted);
}

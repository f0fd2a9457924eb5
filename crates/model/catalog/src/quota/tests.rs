use super::*;
use crate::feature_gates::default_gates;
use pintle_meta::value::{parse, to_json};
use pintle_meta::{EffectiveVersion, KubernetesVersion};
use pintle_testkit::{json_text, quoted};

fn json(text: &str) -> Value {
    parse(text.as_bytes()).unwrap()
}

fn change(group: &str, resource: &str, object: &str, old: Option<&str>) -> Change {
    let evaluator = Evaluator::of(&GroupResource::new(group, resource), FeatureGates::default()).unwrap();
    Change { evaluator, object: json(object), old: old.map(json), is_status: false, now_unix_seconds: 0 }
}

/// New usage of a quota with this `spec` and one limit, or the error.
fn charged(change: &Change, spec: &str, name: &str, hard: &str, used: &str) -> String {
    let status = json_text!({
        "hard": {(quoted!("{name}")): quoted!("{hard}")}, "used": {(quoted!("{name}")): quoted!("{used}")}
    });
    let quota = json(&json_text!({"metadata": {"name": "q"}, "spec": spec, "status": status}));

    match change.charge(&[&quota], &[]) {
        Ok(charged) => charged.first().map_or("free".to_owned(), |(_, used)| used[name].to_string()),
        Err(ChargeError::Forbidden(message) | ChargeError::UncoveredScopes(message)) => message,
    }
}

#[test]
fn pods_use_the_maximum_of_their_phases_and_their_overhead() {
    let pod = r#"{"spec":{"overhead":{"cpu":"1","memory":"1Mi"},
        "initContainers":[{"resources":{"requests":{"cpu":"5"}}}],
        "containers":[{"resources":{"requests":{"cpu":"2","a.io/gpu":"1"},"limits":{"cpu":"3"}}}]}}"#;
    let pod = change("", "pods", pod, None);

    assert_eq!(
        String::from_utf8(to_json(&to_document(&pod.evaluator.usage(&pod.object, 0)))).unwrap(),
        r#"{"count/pods":"1","cpu":"6","limits.cpu":"4","memory":"1Mi","pods":"1","requests.a.io/gpu":"1","requests.cpu":"6","requests.memory":"1Mi"}"#
    );
    assert_eq!(pod.evaluator.usage(&json(r#"{"status":{"phase":"Failed"}}"#), 0).len(), 1);
}

#[test]
fn terminating_pod_counts_until_its_grace_period_has_ended() {
    let pod = r#"{"metadata":{"deletionTimestamp":"1970-01-01T00:01:00Z","deletionGracePeriodSeconds":30}}"#;
    let pod = change("", "pods", pod, None);

    for (now, is_counted) in [(31, true), (90, true), (91, false)] {
        assert_eq!(pod.evaluator.usage(&pod.object, now).contains_key("pods"), is_counted, "at {now}");
    }
}

#[test]
fn updates_pay_the_increase_and_status_is_never_rejected() {
    let claim =
        |size: &str| json_text!({"spec": {"resources": {"requests": {"storage": quoted!("{size}")}}}});
    let grown = change("", "persistentvolumeclaims", &claim("3Gi"), Some(&claim("1Gi")));

    assert_eq!(charged(&grown, "{}", "requests.storage", "4Gi", "2Gi"), "4Gi");
    assert_eq!(
        charged(&grown, "{}", "requests.storage", "4Gi", "3Gi"),
        "exceeded quota: q, requested: requests.storage=2Gi, used: requests.storage=3Gi, limited: requests.storage=4Gi"
    );
    assert_eq!(charged(&grown, "{}", "persistentvolumeclaims", "1", "9"), "free");
    assert_eq!(charged(&Change { is_status: true, ..grown }, "{}", "requests.storage", "4Gi", "3Gi"), "5Gi");
}

#[test]
fn pod_that_enters_a_scope_pays_in_full() {
    let pod = change("", "pods", r#"{"spec":{"activeDeadlineSeconds":5}}"#, Some("{}"));
    assert!(pod.evaluator.handles("", &pod.object, pod.old.as_ref()));
    assert_eq!(charged(&pod, r#"{"scopes":["Terminating"]}"#, "pods", "1", "0"), "1");
    assert_eq!(charged(&pod, r#"{"scopes":["NotTerminating"]}"#, "pods", "1", "1"), "free");
    assert_eq!(charged(&pod, "{}", "pods", "1", "1"), "free");
}

#[test]
fn counts_have_the_name_of_their_resource() {
    let things = change("example.com", "secrets", "{}", None);
    assert_eq!(charged(&things, "{}", "count/secrets.example.com", "2", "1"), "2");
    for other in ["secrets", "count/secrets", "count/secrets.example.community"] {
        assert_eq!(charged(&things, "{}", other, "2", "1"), "free", "{other}");
    }
    assert_eq!(charged(&change("", "secrets", "{}", None), "{}", "secrets", "2", "1"), "2");
}

#[test]
fn limited_resources_need_a_quota() {
    let pod = change("", "pods", r#"{"spec":{"priorityClassName":"high"}}"#, None);
    let scope = json(r#"{"scopeName":"PriorityClass","operator":"In","values":["high"]}"#);
    let limited = [LimitedResource {
        resource: GroupResource::new("", "pods"),
        match_contains: Vec::new(),
        match_scopes: vec![scope],
    }];

    let message = "insufficient quota to match these scopes: [{PriorityClass In [high]}]";
    assert_eq!(pod.charge(&[], &limited), Err(ChargeError::UncoveredScopes(message.to_owned())));
    assert_eq!(pod.charge(&[&json(r#"{"spec":{"scopes":["PriorityClass"]}}"#)], &limited), Ok(Vec::new()));
}

fn usage_of(evaluator: &Evaluator, object: &Value, name: &str) -> String {
    evaluator.usage(object, 0).get(name).map_or("none".to_owned(), Quantity::to_string)
}

#[test]
fn status_counts_only_for_containers_that_can_be_resized() {
    let cpu = |amount: u8| json_text!("resources": {"requests": {"cpu": quoted!("{amount}")}});
    let infeasible = r#""conditions":[{"type":"PodResizePending","reason":"Infeasible"}]"#;
    let wanted = cpu(9);
    let actual = cpu(1);
    let init_status = json_text!("initContainerStatuses": [{"name": "c", ..actual}]);

    for (spec, status, usage) in [
        (wanted.clone(), actual.clone(), "9"),
        (json_text!("initContainers": [{"name": "c", ..wanted}]), init_status.clone(), "9"),
        (
            json_text!("initContainers": [{"name": "c", "restartPolicy": "Always", ..wanted}]),
            init_status,
            "1",
        ),
    ] {
        let pod =
            change("", "pods", &json_text!({"spec": {..spec}, "status": {..infeasible, ..status}}), None);
        assert_eq!(usage_of(&pod.evaluator, &pod.object, "cpu"), usage, "{spec}");
    }
}

#[test]
fn resize_counts_by_the_totals_of_the_pod_since_1_37() {
    let containers = |first: u8, second: u8| {
        let resources = |amount: u8| {
            let cpu = json_text!({"cpu": quoted!("{amount}")});
            json_text!({"requests": cpu, "limits": cpu})
        };
        let first = resources(first);
        let second = resources(second);
        json_text!([{"name": "a", "resources": first}, {"name": "b", "resources": second}])
    };
    let running = containers(1, 3);

    for (minor, desired, reason, usage) in [
        (36, containers(3, 1), "Deferred", "6"),
        (37, containers(3, 1), "Deferred", "4"),
        (37, containers(9, 1), "Deferred", "10"),
        (37, containers(9, 1), "Infeasible", "4"),
    ] {
        let conditions = json_text!([{"type": "PodResizePending", "reason": quoted!("{reason}")}]);
        let pod = json(&json_text!({
            "spec": {"containers": desired},
            "status": {"conditions": conditions, "containerStatuses": running}
        }));
        let gates = default_gates(EffectiveVersion::of(KubernetesVersion::new(minor)));
        let evaluator = Evaluator::of(&GroupResource::new("", "pods"), gates).unwrap();

        for name in ["requests.cpu", "limits.cpu"] {
            assert_eq!(usage_of(&evaluator, &pod, name), usage, "1.{minor} {name} {reason}");
        }
    }
}

#[test]
fn pods_pay_for_the_implicit_resource_of_a_device_class() {
    let pod = r#"{"spec":{"containers":[{"resources":{"requests":{"deviceclass.resource.kubernetes.io/a":"2"}}}]}}"#;
    let name = "requests.deviceclass.resource.kubernetes.io/a";
    assert_eq!(charged(&change("", "pods", pod, None), "{}", name, "3", "1"), "3");

    let gates = default_gates(EffectiveVersion::of(KubernetesVersion::new(34)));
    let evaluator = Evaluator::of(&GroupResource::new("", "pods"), gates).unwrap();
    assert_eq!(charged(&Change { evaluator, ..change("", "pods", pod, None) }, "{}", name, "1", "1"), "free");
}

/// Claim of the pod `p` for three devices of the class `a`, whose extended resource is `a.io/gpu`.
fn device_claim(name: &str) -> Change {
    let claim = json_text!({
        "metadata": {
            "name": quoted!("{name}"), "annotations": {"resource.kubernetes.io/extended-resource-claim": "true"},
            "ownerReferences": [{"apiVersion": "v1", "kind": "Pod", "name": "p", "uid": "u", "controller": true}]
        },
        "spec": {"devices": {"requests": [{"exactly": {"deviceClassName": "a", "count": 3}}]}}
    });
    let mut claim = change("resource.k8s.io", "resourceclaims", &claim, None);

    let class = json(r#"{"metadata":{"name":"a"},"spec":{"extendedResourceName":"a.io/gpu"}}"#);
    claim.evaluator.extended_resources().unwrap().add_class(&class);
    claim
}

#[test]
fn devices_count_under_all_names_of_their_class() {
    let claim = device_claim("c");
    for name in [
        "a.deviceclass.resource.k8s.io/devices",
        "requests.deviceclass.resource.kubernetes.io/a",
        "requests.a.io/gpu",
    ] {
        assert_eq!(charged(&claim, "{}", name, "4", "1"), "4", "{name}");
    }

    for name in
        ["requests.deviceclass.resource.kubernetes.io/b", "requests.b.io/gpu", "a.io/gpu", "requests."]
    {
        assert!(!claim.evaluator.measures(name), "{name}");
    }
}

#[test]
fn only_one_claim_of_a_pod_is_exempt_from_its_usage() {
    let claims = [device_claim("a").object, device_claim("b").object];
    let names_b = r#"{"extendedResourceClaimStatus":{"resourceClaimName":"b"}}"#;

    for (name, uid, status, usage) in [
        ("a", "u", "{}", "1"),
        ("b", "u", "{}", "3"),
        ("a", "x", "{}", "3"),
        ("a", "u", names_b, "3"),
        ("b", "u", names_b, "1"),
    ] {
        let spec = r#"{"containers":[{"resources":{"requests":{"a.io/gpu":"2"}}}]}"#;
        let pod = json(&json_text!({"metadata": {"uid": quoted!("{uid}")}, "spec": spec, "status": status}));
        let Change { mut evaluator, object: claim, .. } = device_claim(name);
        evaluator.extended_resources().unwrap().add_pod(&claim, &pod, &claims, 0);

        assert_eq!(usage_of(&evaluator, &claim, "requests.a.io/gpu"), usage, "{name} {uid} {status}");
        assert_eq!(usage_of(&evaluator, &claim, "a.deviceclass.resource.k8s.io/devices"), "3");
    }
}

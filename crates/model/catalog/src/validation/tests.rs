//! Updates of the alpha fields of 1.37 whose gates stay off here. Only kube-apiserver can have stored them.

use super::testing::{check_stored_update, context_as};

const CONTAINER: &str = r#""name":"c","image":"i""#;

/// `stored` can be written again, and gets these errors if `from` becomes `to` in it.
#[track_caller]
fn check(kind: &str, stored: &str, (from, to): (&str, &str), wanted: &[&str]) {
    check_stored_update(context_as(37), kind, stored, stored, &[]);
    check_stored_update(context_as(37), kind, stored, &stored.replace(from, to), wanted);
}

#[test]
fn http2_probes_have_neither_tls_nor_a_host() {
    let stored = r#"{"template":{"spec":{"containers":[{$C,
        "livenessProbe":{"httpGet":{"port":1,"protocol":"HTTP2"}}}]}}}"#;
    let stored = stored.replace("$C", CONTAINER);

    for (to, error) in [
        (r#""HTTP3""#, r#"protocol: Unsupported value: "HTTP3": supported values: "HTTP1", "HTTP2""#),
        (
            r#""HTTP2","scheme":"HTTPS""#,
            r#"protocol: Invalid value: "HTTP2": is only supported with HTTP (H2C)"#,
        ),
        (r#""HTTP2","host":"h""#, r#"host: Invalid value: "h": must be empty when `protocol` is "HTTP2""#),
    ] {
        let error = format!("template.spec.containers[0].livenessProbe.httpGet.{error}");
        check("v1/PodTemplate", &stored, (r#""HTTP2""#, to), &[&error]);
    }
}

#[test]
fn eviction_responders_use_nothing_reserved() {
    let stored = r#"{"template":{"spec":{"containers":[{$C}],
        "evictionResponders":[{"name":"a.io/b","priority":1000}]}}}"#;
    let stored = stored.replace("$C", CONTAINER);

    for (change, error) in [
        (("a.io/b", "b"), r#"name: Invalid value: "b": must include a prefix (e.g. 'example.com/key')"#),
        (
            ("a.io", "k8s.io"),
            r#"name: Invalid value: "k8s.io/b": domain names *.k8s.io, *.kubernetes.io are reserved"#,
        ),
        (
            ("1000", "999"),
            "priority: Invalid value: 999: priorities 0-999 are reserved for responders with *.k8s.io suffix",
        ),
    ] {
        let error = format!("template.spec.evictionResponders[0].{error}");
        check("v1/PodTemplate", &stored, change, &[&error]);
    }
}

#[test]
fn preemption_policy_of_a_node_can_be_removed_but_not_changed() {
    let policy = r#""podPreemptionPolicy":{"disableResizePreemption":["a.io/b"]}"#;
    let stored = r#"{"spec":{$P}}"#.replace("$P", policy);

    check("v1/Node", &stored, (policy, ""), &[]);
    check("v1/Node", &stored, ("a.io/b", "a.io/c"), &["spec.podPreemptionPolicy: Forbidden"]);
}

#[test]
fn scheduling_of_a_job_can_neither_be_changed_nor_removed() {
    let scheduling = r#""scheduling":{"schedulingPolicy":{"gang":{"minCount":2}}},"#;
    let template = r#""template":{"metadata":{"labels":{"a":"b"}},
        "spec":{"restartPolicy":"Never","containers":[{$C}]}}"#;
    let fields = format!("{scheduling}{}", template.replace("$C", CONTAINER));

    for (kind, object, path) in [
        (
            "batch/v1/Job",
            r#"{"spec":{"manualSelector":true,"selector":{"matchLabels":{"a":"b"}},$F}}"#,
            "spec",
        ),
        (
            "batch/v1/CronJob",
            r#"{"spec":{"schedule":"@daily","jobTemplate":{"spec":{$F}}}}"#,
            "spec.jobTemplate.spec",
        ),
    ] {
        let stored = object.replace("$F", &fields);
        check(kind, &stored, ("2", "3"), &[&format!("{path}.scheduling: Forbidden")]);

        let cleared = format!("{path}.scheduling: Invalid value: null: field cannot be cleared once set");
        check(kind, &stored, (scheduling, ""), &[&cleared]);
    }
}

#[test]
fn partitions_keep_the_attribute_of_their_type() {
    const SLICE: &str = "resource.k8s.io/v1/ResourceSlice";
    let stored = r#"{"spec":{"driver":"d","pool":{"name":"p","resourceSliceCount":1},"allNodes":true,
        "partitionTypeAttribute":"d/t","devices":[{"name":"a",
        "attributes":{"t":{"string":"x"},"u":{"string":"x"}},
        "consumesCounters":[{"counterSet":"s","counters":{"c":{"value":"1"}}}]}]}}"#;
    let missing = "spec.devices[0].attributes[d/t]: Required value: device consumes counters and \
                   `partitionTypeAttribute` names this attribute, so it must be set";

    check(SLICE, stored, (r#""t":"#, r#""v":"#), &[missing]);
    check(SLICE, stored, ("d/t", "d/u"), &["spec.partitionTypeAttribute: Forbidden"]);
}

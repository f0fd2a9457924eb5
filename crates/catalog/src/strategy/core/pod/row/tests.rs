//! Tests of the table cells of pods.

use super::*;
use pintle_meta::value::parse;
use pintle_testkit::json_text;

fn check(pod: &str, expected: [&str; 3]) {
    let object = parse(pod.as_bytes()).unwrap();
    let actual = cells(&object, 1000);
    let actual: Vec<&str> = actual[..3].iter().filter_map(Value::as_str).collect();
    assert_eq!(actual, expected, "{pod}");
}

#[test]
fn status_reflects_container_states() {
    let spec = r#""spec":{"containers":[{"name":"a"},{"name":"b"}]}"#;
    for (status, expected) in [
        (r#""phase":"Pending""#, ["0/2", "Pending", "0"]),
        (r#""phase":"Failed","reason":"Evicted""#, ["0/2", "Evicted", "0"]),
        (
            r#""phase":"Pending","conditions":[{"type":"PodScheduled","status":"False","reason":"SchedulingGated"}]"#,
            ["0/2", "SchedulingGated", "0"],
        ),
        (
            r#""phase":"Running","containerStatuses":[{"ready":true,"restartCount":2,"state":{"running":{}},
               "lastState":{"terminated":{"exitCode":1,"finishedAt":"1970-01-01T00:16:30Z"}}},{"state":{"waiting":{"reason":"CrashLoopBackOff"}}}]"#,
            ["1/2", "CrashLoopBackOff", "2 (10s ago)"],
        ),
        (
            r#""phase":"Failed","containerStatuses":[{"state":{"terminated":{"exitCode":3}}},{"state":{"terminated":{"exitCode":1,"signal":9}}}]"#,
            ["0/2", "ExitCode:3", "0"],
        ),
        (
            r#""phase":"Running","conditions":[{"type":"Ready","status":"True"}],
               "containerStatuses":[{"state":{"terminated":{"reason":"Completed","exitCode":0}}},{"ready":true,"state":{"running":{}}}]"#,
            ["1/2", "Running", "0"],
        ),
        (
            r#""phase":"Running",
               "containerStatuses":[{"state":{"terminated":{"reason":"Completed","exitCode":0}}},{"ready":true,"state":{"running":{}}}]"#,
            ["1/2", "NotReady", "0"],
        ),
        (
            r#""phase":"Failed","containerStatuses":[{"state":{"terminated":{"reason":"Completed","exitCode":0}}},
               {"state":{"terminated":{"reason":"Error","exitCode":1}}}]"#,
            ["0/2", "Error", "0"],
        ),
        (
            r#""phase":"Running","containerStatuses":[{"state":{"terminated":{"reason":"Completed","exitCode":0}}},
               {"ready":true,"state":{"running":{}}},{"state":{"terminated":{"exitCode":137,"signal":9}}}]"#,
            ["1/2", "Signal:9", "0"],
        ),
        (
            r#""phase":"Running","conditions":[{"type":"Ready","status":"True"}],
               "containerStatuses":[{"state":{"terminated":{"reason":"Completed","exitCode":0}}},
               {"ready":true,"state":{"running":{}}},{"state":{"terminated":{"reason":"Error","exitCode":1}}}]"#,
            ["1/2", "Running", "0"],
        ),
    ] {
        check(&json_text!({..spec, "status": {..status}}), expected);
    }
}

#[test]
fn status_shows_progress_of_init_containers() {
    let spec = r#""spec":{"initContainers":[{"name":"x"},{"name":"s","restartPolicy":"Always"}],"containers":[{"name":"a"}]}"#;
    for (statuses, expected) in [
        (r#"[{"name":"x","state":{"running":{}}}]"#, ["0/2", "Init:0/2", "0"]),
        (
            r#"[{"name":"x","restartCount":4,"state":{"terminated":{"exitCode":1}}}]"#,
            ["0/2", "Init:ExitCode:1", "4"],
        ),
        (
            r#"[{"name":"x","state":{"terminated":{"exitCode":1,"reason":"Error"}}}]"#,
            ["0/2", "Init:Error", "0"],
        ),
        (
            r#"[{"name":"x","state":{"waiting":{"reason":"ErrImagePull"}}}]"#,
            ["0/2", "Init:ErrImagePull", "0"],
        ),
        (
            r#"[{"name":"x","restartCount":3,"state":{"terminated":{"exitCode":0}}},
                {"name":"s","restartCount":1,"started":true,"ready":true,"state":{"running":{}}}]"#,
            ["1/2", "Pending", "1"],
        ),
    ] {
        check(
            &json_text!({..spec, "status": {"phase": "Pending", "initContainerStatuses": statuses}}),
            expected,
        );
    }
}

#[test]
fn deleted_pods_are_terminating_unless_finished() {
    for (status, reason) in [
        (r#"{"phase":"Running"}"#, "Terminating"),
        (r#"{"phase":"Running","reason":"NodeLost"}"#, "Unknown"),
        (r#"{"phase":"Succeeded"}"#, "Succeeded"),
    ] {
        let pod = json_text!({"metadata": {"deletionTimestamp": "1970-01-01T00:00:00Z"}, "status": status});
        check(&pod, ["0/0", reason, "0"]);
    }
}

#[test]
fn wide_cells_show_ip_and_node() {
    let pod = parse(
        br#"{"spec":{"nodeName":"n","readinessGates":[{"conditionType":"g"},{"conditionType":"h"}]},
            "status":{"podIPs":[{"ip":"1.1.1.1"}],"conditions":[{"type":"g","status":"True"}]}}"#,
    )
    .unwrap();
    let actual: Value = cells(&pod, 0).split_off(3).into_iter().collect();
    assert_eq!(actual, parse(br#"["1.1.1.1","n","<none>","1/2"]"#).unwrap());
}

#[test]
fn rows_of_finished_pods_have_condition() {
    let pod = parse(br#"{"status":{"phase":"Failed"}}"#).unwrap();
    assert_eq!(
        conditions(&pod),
        [parse(br#"{"type":"Completed","status":"True","reason":"Failed","message":"The pod failed."}"#)
            .unwrap()]
    );
    assert_eq!(conditions(&Value::map()), []);
}

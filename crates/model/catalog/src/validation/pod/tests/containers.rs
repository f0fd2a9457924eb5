//! Tests of the validation of containers: ports, environment, mounts, probes, restart rules.

use super::{CONTAINER, check, check_container, check_ratcheted};
use pintle_testkit::{json_text, quoted};

#[test]
fn containers_need_unique_name_and_image() {
    check(
        r#"{"containers":[{"name":"","image":""},{"name":"A","image":"i","terminationMessagePolicy":"Odd","imagePullPolicy":"Odd"},
            {"name":"b","image":"i"},{"name":"b","image":"i"}],"initContainers":[{"name":"b","image":"i"}]}"#,
        &[
            "containers[0].name: Required value",
            "containers[0].image: Required value",
            r#"containers[1].name: Invalid value: "A": a lowercase RFC 1123 label must consist of lower case alphanumeric characters or '-', and must start and end with an alphanumeric character"#,
            r#"containers[1].terminationMessagePolicy: Unsupported value: "Odd": supported values: "File", "FallbackToLogsOnError""#,
            r#"containers[1].imagePullPolicy: Unsupported value: "Odd": supported values: "Always", "IfNotPresent", "Never""#,
            r#"containers[3].name: Duplicate value: "b""#,
            r#"initContainers[0].name: Duplicate value: "b""#,
        ],
    );
}

#[test]
fn duplicate_ports_are_rejected() {
    check_container(
        r#""ports":[{"containerPort":0},{"containerPort":1,"hostPort":70000,"protocol":"Odd"},{"name":"a","containerPort":1},
            {"name":"a","containerPort":1},{"name":"A","containerPort":1}]"#,
        &[
            "ports[0].containerPort: Required value",
            "ports[1].hostPort: Invalid value: 70000: must be between 1 and 65535, inclusive",
            r#"ports[1].protocol: Unsupported value: "Odd": supported values: "SCTP", "TCP", "UDP""#,
            r#"ports[3].name: Duplicate value: "a""#,
            r#"ports[4].name: Invalid value: "A": must contain only alpha-numeric characters (a-z, 0-9), and hyphens (-)"#,
            r#"ports[4].name: Invalid value: "A": must contain at least one letter (a-z)"#,
        ],
    );

    let ports =
        r#""ports":[{"containerPort":1,"hostPort":2},{"containerPort":3,"hostPort":2,"hostIP":"::1"}]"#;
    check(
        &json_text!({
            "hostNetwork": true, "containers": [{..CONTAINER, ..ports}, {"name": "d", "image": "i", ..ports}],
            "initContainers": [
                {"name": "x", "image": "i"},
                {
                    "name": "e", "image": "i",
                    "ports": [{"containerPort": 1, "hostPort": 1}, {"containerPort": 1, "hostPort": 1}]
                }
            ]
        }),
        &[
            r#"containers[1].ports[0].hostPort: Duplicate value: "TCP//2""#,
            r#"containers[1].ports[1].hostPort: Duplicate value: "TCP/::1/2""#,
            r#"initContainers[0].ports[1].hostPort: Duplicate value: "TCP//1""#,
            "containers[0].ports[0].hostPort: Invalid value: 2: must match `containerPort` when `hostNetwork` is true",
            "containers[0].ports[1].hostPort: Invalid value: 2: must match `containerPort` when `hostNetwork` is true",
            "containers[1].ports[0].hostPort: Invalid value: 2: must match `containerPort` when `hostNetwork` is true",
            "containers[1].ports[1].hostPort: Invalid value: 2: must match `containerPort` when `hostNetwork` is true",
        ],
    );
}

#[test]
fn environment_variables_have_one_source() {
    check_container(
        r#""env":[{"name":""},{"name":"A=","value":"x"},{"name":"A","valueFrom":{}},
            {"name":"A","value":"x","valueFrom":{"fieldRef":{"fieldPath":"metadata.name"}}},
            {"name":"A","valueFrom":{"fieldRef":{"fieldPath":"spec.host"},"secretKeyRef":{"name":"a","key":"a/"}}}]"#,
        &[
            "env[0].name: Required value",
            r#"env[1].name: Invalid value: "A=": a valid environment variable name must consist only of printable ASCII characters other than '='"#,
            r#"env[2].valueFrom: Invalid value: "": must specify one of: `fieldRef`, `resourceFieldRef`, `configMapKeyRef`, `secretKeyRef` or `fileKeyRef`"#,
            r#"env[3].valueFrom: Invalid value: "": may not be specified when `value` is not empty"#,
            r#"env[4].valueFrom.secretKeyRef.key: Invalid value: "a/": a valid config key must consist of alphanumeric characters, '-', '_' or '.'"#,
            r#"env[4].valueFrom: Invalid value: "": may not have more than one field specified at a time"#,
        ],
    );

    check_container(
        r#""envFrom":[{"prefix":"="},{"configMapRef":{},"secretRef":{"name":"a-"}}]"#,
        &[
            r#"envFrom[0].prefix: Invalid value: "=": a valid environment variable name must consist only of printable ASCII characters other than '='"#,
            r#"envFrom: Invalid value: "": must specify one of: `configMapRef` or `secretRef`"#,
            "envFrom[1].configMapRef.name: Required value",
            r#"envFrom: Invalid value: "": may not have more than one field specified at a time"#,
        ],
    );
}

#[test]
fn field_refs_support_some_pod_fields() {
    let field = |path: &str| {
        json_text!(
            "env": [{"name": "A", "valueFrom": {"fieldRef": {"fieldPath": quoted!("{path}")}}}]
        )
    };
    let at = |error: &str| format!("env[0].valueFrom.fieldRef{error}");

    check_container(&field("metadata.annotations['A/b']"), &[]);

    for (path, error) in [
        ("", ".fieldPath: Required value"),
        ("x", r#".fieldPath: Invalid value: "x": error converting fieldPath: field label not supported: x"#),
        (
            "x['a']",
            r#".fieldPath: Invalid value: "x['a']": error converting fieldPath: field label does not support subscript: x['a']"#,
        ),
        (
            "status.phase",
            r#".fieldPath: Unsupported value: "status.phase": supported values: "metadata.name", "metadata.namespace", "metadata.uid", "spec.nodeName", "spec.serviceAccountName", "status.hostIP", "status.hostIPs", "status.podIP", "status.podIPs""#,
        ),
        (
            "metadata.labels['a b']",
            r#": Invalid value: "a b": name part must consist of alphanumeric characters, '-', '_' or '.', and must start and end with an alphanumeric character"#,
        ),
    ] {
        check_container(&field(path), &[&at(error)]);
    }

    check_container(
        r#""env":[{"name":"A","valueFrom":{"resourceFieldRef":{"resource":"limits.odd"}}},
            {"name":"A","valueFrom":{"resourceFieldRef":{"resource":"limits.cpu","divisor":"2"}}},
            {"name":"A","valueFrom":{"resourceFieldRef":{"resource":"limits.hugepages-2Mi","divisor":"1Ki"}}}]"#,
        &[
            r#"env[0].valueFrom.resourceFieldRef.resource: Unsupported value: "limits.odd": supported values: "limits.cpu", "limits.ephemeral-storage", "limits.memory", "requests.cpu", "requests.ephemeral-storage", "requests.memory""#,
            r#"env[1].valueFrom.resourceFieldRef.divisor: Invalid value: "limits.cpu": only divisor's values 1m and 1 are supported with the cpu resource"#,
        ],
    );
}

#[test]
fn file_key_refs_need_empty_dir_volumes() {
    let variable = |volume: &str| {
        json_text!({
            "name": "A",
            "valueFrom": {"fileKeyRef": {"key": "A", "path": "a", "volumeName": quoted!("{volume}")}}
        })
    };

    check(
        &json_text!({
            "volumes": [{"name": "e"}, {"name": "s", "secret": {"secretName": "s"}}],
            "containers": [{..CONTAINER, "env": [variable("e"), variable("s"), variable("x")]}]
        }),
        &[
            r#"containers[0].env[1].valueFrom.fileKeyRef.volumeName: Invalid value: "s": referenced volume must be of type emptyDir"#,
            r#"containers[0].env[2].valueFrom.fileKeyRef.volumeName: Not found: "x""#,
        ],
    );
}

#[test]
fn invalid_mounts_and_devices_are_rejected() {
    check(
        &json_text!({
            "volumes": [{"name": "e"}, {"name": "p", "persistentVolumeClaim": {"claimName": "a"}}],
            "containers": [{
                ..CONTAINER,
                "volumeMounts": [
                    {"name": "x", "mountPath": ""},
                    {"name": "e", "mountPath": "/a", "subPath": "/b", "subPathExpr": "../c"},
                    {
                        "name": "e", "mountPath": "/a", "mountPropagation": "Bidirectional",
                        "recursiveReadOnly": "Enabled"
                    },
                    {"name": "p", "mountPath": "/dev/a"}
                ],
                "volumeDevices": [
                    {"name": "p", "devicePath": "/dev/a"}, {"name": "e", "devicePath": "../b"},
                    {"name": "p", "devicePath": ""}
                ]
            }]
        }),
        &[
            r#"containers[0].volumeMounts[0].name: Not found: "x""#,
            "containers[0].volumeMounts[0].mountPath: Required value",
            r#"containers[0].volumeMounts[0].mountPath: Invalid value: "": must not already exist as a path in volumeDevices"#,
            r#"containers[0].volumeMounts[1].name: Invalid value: "e": must not already exist in volumeDevices"#,
            r#"containers[0].volumeMounts.subPath: Invalid value: "/b": must be a relative path"#,
            r#"containers[0].volumeMounts[1].subPathExpr: Invalid value: "../c": subPathExpr and subPath are mutually exclusive"#,
            r#"containers[0].volumeMounts.subPathExpr: Invalid value: "../c": must not contain '..'"#,
            r#"containers[0].volumeMounts[2].mountPath: Invalid value: "/a": must be unique"#,
            r#"containers[0].volumeMounts[2].name: Invalid value: "e": must not already exist in volumeDevices"#,
            "containers[0].volumeMounts.mountPropagation: Forbidden: Bidirectional mount propagation is available only to privileged containers",
            "containers[0].volumeMounts.recursiveReadOnly: Forbidden: may only be specified when readOnly is true",
            "containers[0].volumeMounts.recursiveReadOnly: Forbidden: may only be specified when mountPropagation is None or not specified",
            r#"containers[0].volumeMounts[3].name: Invalid value: "p": must not already exist in volumeDevices"#,
            r#"containers[0].volumeDevices[0].name: Invalid value: "p": must not already exist in volumeMounts"#,
            r#"containers[0].volumeDevices[0].devicePath: Invalid value: "/dev/a": must not already exist as a path in volumeMounts"#,
            r#"containers[0].volumeDevices[1].name: Invalid value: "e": can only use volume source type of PersistentVolumeClaim or Ephemeral for block mode"#,
            r#"containers[0].volumeDevices[1].devicePath: Invalid value: "../b": can not contain backsteps ('..')"#,
            r#"containers[0].volumeDevices[1].name: Invalid value: "e": must not already exist in volumeMounts"#,
            r#"containers[0].volumeDevices[2].name: Invalid value: "p": must be unique"#,
            "containers[0].volumeDevices[2].devicePath: Required value",
            r#"containers[0].volumeDevices[2].name: Invalid value: "p": must not already exist in volumeMounts"#,
            r#"containers[0].volumeDevices[2].devicePath: Invalid value: "": must not already exist as a path in volumeMounts"#,
        ],
    );
}

#[test]
fn probes_have_one_handler() {
    check_container(
        r#""livenessProbe":{"exec":{},"tcpSocket":{"port":1},"successThreshold":2},
            "readinessProbe":{"httpGet":{"port":"A b","scheme":"Odd","httpHeaders":[{"name":"a b","value":""}]},"periodSeconds":-1,"terminationGracePeriodSeconds":1},
            "startupProbe":{"terminationGracePeriodSeconds":0},
            "lifecycle":{"postStart":{},"preStop":{"sleep":{"seconds":31}}}"#,
        &[
            "lifecycle.postStart: Required value: must specify a handler type",
            "lifecycle.preStop.sleep: Invalid value: 31: must be non-negative and less than terminationGracePeriodSeconds (30)",
            "livenessProbe.exec.command: Required value",
            "livenessProbe.tcpSocket: Forbidden: may not specify more than 1 handler type",
            "livenessProbe.successThreshold: Invalid value: 2: must be 1",
            r#"readinessProbe.httpGet.port: Invalid value: "A b": must contain only alpha-numeric characters (a-z, 0-9), and hyphens (-)"#,
            r#"readinessProbe.httpGet.scheme: Unsupported value: "Odd": supported values: "HTTP", "HTTPS""#,
            r#"readinessProbe.httpGet.httpHeaders: Invalid value: "a b": a valid HTTP header must consist of alphanumeric characters or '-'"#,
            "readinessProbe.periodSeconds: Invalid value: -1: must be greater than or equal to 0",
            "readinessProbe.terminationGracePeriodSeconds: Invalid value: 1: must not be set for readinessProbes",
            "startupProbe: Required value: must specify a handler type",
            "startupProbe.terminationGracePeriodSeconds: Invalid value: 0: must be greater than 0",
        ],
    );
}

#[test]
fn only_sidecars_have_probes_and_lifecycle() {
    let probe = r#""livenessProbe":{"exec":{"command":["a"]}}"#;
    check(
        &json_text!({"initContainers": [
            {"name": "a", "image": "i", ..probe, "lifecycle": {}},
            {"name": "b", "image": "i", ..probe, "restartPolicy": "Always"}
        ]}),
        &[
            "initContainers[0].lifecycle: Forbidden: may not be set for init containers without restartPolicy=Always",
            "initContainers[0].livenessProbe: Forbidden: may not be set for init containers without restartPolicy=Always",
        ],
    );
}

#[test]
fn invalid_restart_rules_are_rejected() {
    check_container(
        r#""restartPolicyRules":[{"action":"Odd"},{"action":"Restart","exitCodes":{"operator":"Odd"}}]"#,
        &[
            "restartPolicy: Required value: must specify restartPolicy when restart rules are used",
            r#"restartPolicyRules[0].action: Unsupported value: "Odd": supported values: "Restart", "RestartAllContainers""#,
            "restartPolicyRules[0].exitCodes: Required value: must be specified",
            r#"restartPolicyRules[1].exitCodes.operator: Unsupported value: "Odd": supported values: "In", "NotIn""#,
        ],
    );

    let rule = r#"{"action":"Restart","exitCodes":{"operator":"In","values":[1]}}"#;
    check_container(
        &format!(r#""restartPolicy":"Odd","restartPolicyRules":[{}]"#, [rule; 21].join(",")),
        &[
            r#"restartPolicy: Unsupported value: "Odd": supported values: "Always", "Never", "OnFailure""#,
            "restartPolicyRules: Too many: 21: must have at most 20 items",
        ],
    );
}

#[test]
fn resize_policy_must_match_restart_policy() {
    let policies = r#""resizePolicy":[{"resourceName":"cpu","restartPolicy":"RestartContainer"},{"resourceName":"cpu","restartPolicy":""},
        {"resourceName":"odd","restartPolicy":"NotRequired"}]"#;
    check(
        &json_text!({"restartPolicy": "Never", "containers": [{..CONTAINER, ..policies}]}),
        &[
            r#"containers[0].resizePolicy: Invalid value: "RestartContainer": must be 'NotRequired' when pod `restartPolicy` is 'Never'"#,
            r#"containers[0].resizePolicy[1]: Duplicate value: "cpu""#,
            "containers[0].resizePolicy: Required value",
            r#"containers[0].resizePolicy: Invalid value: "": must be 'NotRequired' when pod `restartPolicy` is 'Never'"#,
            r#"containers[0].resizePolicy: Unsupported value: "odd": supported values: "cpu", "memory""#,
        ],
    );

    check_ratcheted(
        r#"{"initContainers":[{"name":"a","image":"i","resizePolicy":[{"resourceName":"cpu","restartPolicy":"RestartContainer"}]}]}"#,
    );
}

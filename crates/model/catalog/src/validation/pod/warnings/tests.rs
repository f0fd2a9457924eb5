//! Tests of the warnings about pods and pod templates.

use crate::validation::testing::create_warnings;
use pintle_testkit::json_text;

#[track_caller]
fn check(metadata: &str, containers: &str, spec: &str, wanted: &[&str]) {
    let pod = json_text!({"metadata": {..metadata}, "spec": {"containers": [containers], ..spec}});
    assert_eq!(create_warnings("v1/Pod", &pod), wanted);
}

const PLAIN: &str = r#"{"name":"c","image":"i","ports":[{"containerPort":1},{"containerPort":2}]}"#;

#[test]
fn valid_pods_cause_no_warnings() {
    check("", PLAIN, "", &[]);
}

#[test]
fn names_and_annotations_cause_warnings() {
    check(
        r#""name":"a.b","annotations":{"scheduler.alpha.kubernetes.io/critical-pod":"","container.seccomp.security.alpha.kubernetes.io/c":"unconfined"}"#,
        PLAIN,
        "",
        &[
            "metadata.name: this is used in the Pod's hostname, which can result in surprising behavior; a DNS label is recommended: [must not contain dots]",
            "metadata.annotations[scheduler.alpha.kubernetes.io/critical-pod]: non-functional in v1.16+; use the \"priorityClassName\" field instead",
            "metadata.annotations[container.seccomp.security.alpha.kubernetes.io/c]: non-functional in v1.27+; use the \"seccompProfile\" field instead",
        ],
    );
}

#[test]
fn scheduling_fields_cause_warnings() {
    check(
        "",
        PLAIN,
        r#","nodeSelector":{"beta.kubernetes.io/os":"linux"},
            "affinity":{"nodeAffinity":{"preferredDuringSchedulingIgnoredDuringExecution":[{"weight":1,"preference":{"matchExpressions":[
                {"key":"beta.kubernetes.io/arch","operator":"In","values":["-"]}]}}]},
                "podAffinity":{"requiredDuringSchedulingIgnoredDuringExecution":[{"topologyKey":"z"}]}},
            "topologySpreadConstraints":[{"maxSkew":1,"topologyKey":"failure-domain.beta.kubernetes.io/zone","whenUnsatisfiable":"DoNotSchedule"}]"#,
        &[
            "spec.nodeSelector[beta.kubernetes.io/os]: deprecated since v1.14; use \"kubernetes.io/os\" instead",
            "spec.affinity.nodeAffinity.preferredDuringSchedulingIgnoredDuringExecution[0].preference.matchExpressions[0].key: beta.kubernetes.io/arch is deprecated since v1.14; use \"kubernetes.io/arch\" instead",
            "spec.affinity.nodeAffinity.preferredDuringSchedulingIgnoredDuringExecution[0].preference.matchExpressions[0].values[0]: - is invalid, a valid label must be an empty string or consist of alphanumeric characters, '-', '_' or '.', and must start and end with an alphanumeric character (e.g. 'MyValue',  or 'my_value',  or '12345', regex used for validation is '(([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])?')",
            "spec.topologySpreadConstraints[0].topologyKey: failure-domain.beta.kubernetes.io/zone is deprecated since v1.17; use \"topology.kubernetes.io/zone\" instead",
            "spec.topologySpreadConstraints[0].labelSelector: a null labelSelector results in matching no pod",
            "spec.affinity.podAffinity.requiredDuringSchedulingIgnoredDuringExecution[0].labelSelector: a null labelSelector results in matching no pod",
        ],
    );
}

#[test]
fn volumes_cause_warnings() {
    check(
        "",
        PLAIN,
        r#","volumes":[{"name":"g","gitRepo":{"repository":"r"}},
            {"name":"m","configMap":{"name":"a","items":[{"key":"k","path":"x"},{"key":"l","path":"x/y"}]}},
            {"name":"p","projected":{"sources":[{"secret":{"name":"s","items":[{"key":"k","path":"x"}]}},{"configMap":{"name":"a"}},{"downwardAPI":{"items":[{"path":"x"}]}},{}]}}]"#,
        &[
            "spec.volumes[0].gitRepo: deprecated in v1.11, and disabled by default in v1.33+",
            r#"volume "m" (ConfigMap "a"): overlapping paths: "x/y" with "x""#,
            r#"volume "p" (Projected): overlapping paths: "x" (DownwardAPI) with "x" (Secret "s")"#,
            r#"volume "p" (Projected) has no sources provided"#,
        ],
    );
}

#[test]
fn duplicates_cause_warnings() {
    check(
        "",
        r#"{"name":"c","image":"i","resources":{"limits":{"memory":"1500m"}},"env":[{"name":"A","value":"1"},{"name":"A","value":"2"},{"name":"A","value":"$(A)3"}],
            "ports":[{"containerPort":1,"name":"a"},{"containerPort":1},{"containerPort":1,"hostPort":5,"hostIP":"1.1.1.1"}]},
            {"name":"d","image":"i","ports":[{"containerPort":1,"hostPort":5,"protocol":"UDP","name":"a"},{"containerPort":2,"hostIP":"1.1.1.1"}]}"#,
        r#","imagePullSecrets":[{"name":"s"},{"name":"s"},{}],
            "hostAliases":[{"ip":"::0"},{"ip":"::0"}]"#,
        &[
            "spec.hostAliases[1].ip: duplicate ip \"::0\"",
            "spec.imagePullSecrets[1].name: duplicate name \"s\"",
            "spec.imagePullSecrets[2].name: invalid empty name \"\"",
            "spec.containers[0].resources.limits[memory]: fractional byte value \"1500m\" is invalid, must be an integer",
            "spec.containers[0].resources.requests[memory]: fractional byte value \"1500m\" is invalid, must be an integer",
            "spec.containers[0].env[1]: hides previous definition of \"A\", which may be dropped when using apply",
            "spec.containers[0].ports[1]: duplicate port definition with spec.containers[0].ports[0]",
            "spec.containers[0].ports[2]: overlapping port definition with spec.containers[0].ports[0]",
            "spec.containers[0].ports[2]: overlapping port definition with spec.containers[0].ports[1]",
            "spec.containers[1].ports[1]: hostIP set without hostPort: {Name: HostPort:0 ContainerPort:2 Protocol:TCP HostIP:1.1.1.1}",
            "spec.containers[1].ports[0]: duplicate port name \"a\" with spec.containers[0].ports[0], services and probes that select ports by name will use spec.containers[0].ports[0]",
            "spec.hostAliases[0].ip: IPv6 address \"::0\" should be in RFC 5952 canonical format (\"::\")",
            "spec.hostAliases[1].ip: IPv6 address \"::0\" should be in RFC 5952 canonical format (\"::\")",
        ],
    );
}

/// The strategy of pods replaces a negative value by 1 before warnings are computed.
#[test]
fn negative_grace_period_of_template_causes_warning() {
    let deployment = json_text!({"spec": {
        "selector": {"matchLabels": {"a": "b"}},
        "template": {
            "metadata": {"labels": {"a": "b"}},
            "spec": {"terminationGracePeriodSeconds": -1, "containers": [PLAIN]}
        }
    }});

    let wanted = "spec.template.spec.terminationGracePeriodSeconds: must be >= 0; negative values are invalid and will be treated as 1";
    assert_eq!(create_warnings("apps/v1/Deployment", &deployment), [wanted]);
}

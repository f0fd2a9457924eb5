//! Tests of the validation of other fields of the pod spec: network, names, claims, annotations.

use super::{CONTAINER, check, check_ratcheted};
use crate::validation::testing::check_create;
use pintle_testkit::{json_text, quoted};

const SUBDOMAIN: &str = "a lowercase RFC 1123 subdomain must consist of lower case alphanumeric characters, '-' or '.', and must start and end with an alphanumeric character";
const LABEL: &str = "a lowercase RFC 1123 label must consist of lower case alphanumeric characters or '-', and must start and end with an alphanumeric character";

#[test]
fn invalid_names_and_enums_are_rejected() {
    check("{}", &[]);
    check(r#"{"containers":[]}"#, &["containers: Required value"]);

    check(
        r#"{"serviceAccountName":"A_","nodeName":"A_","hostname":"a.b","subdomain":"A_","priorityClassName":"A_","runtimeClassName":"",
            "activeDeadlineSeconds":0,"preemptionPolicy":"Odd","restartPolicy":"Odd","dnsPolicy":"Odd"}"#,
        &[
            r#"restartPolicy: Unsupported value: "Odd": supported values: "Always", "OnFailure", "Never""#,
            r#"dnsPolicy: Unsupported value: "Odd": supported values: "ClusterFirstWithHostNet", "ClusterFirst", "Default", "None""#,
            &format!(r#"serviceAccountName: Invalid value: "A_": {SUBDOMAIN}"#),
            &format!(r#"nodeName: Invalid value: "A_": {SUBDOMAIN}"#),
            "activeDeadlineSeconds: Invalid value: 0: must be between 1 and 2147483647, inclusive",
            r#"hostname: Invalid value: "a.b": must not contain dots"#,
            &format!(r#"subdomain: Invalid value: "A_": {LABEL}"#),
            &format!(r#"priorityClassName: Invalid value: "A_": {SUBDOMAIN}"#),
            &format!(r#"runtimeClassName: Invalid value: "": {SUBDOMAIN}"#),
            r#"preemptionPolicy: Unsupported value: "Odd": supported values: "PreemptLowerPriority", "Never""#,
        ],
    );
}

#[test]
fn dns_config_is_validated() {
    check(
        r#"{"dnsPolicy":"None"}"#,
        &["dnsConfig: Required value: must provide `dnsConfig` when `dnsPolicy` is None"],
    );
    check(
        r#"{"dnsPolicy":"None","dnsConfig":{}}"#,
        &[
            "dnsConfig.nameservers: Required value: must provide at least one DNS nameserver when `dnsPolicy` is None",
        ],
    );

    check(
        r#"{"dnsConfig":{"nameservers":["1.1.1.1","a","::1","1.1.1.1"],"searches":["a.b.","_x.c",".","A"],"options":[{"value":"x"}]},
            "hostAliases":[{"ip":"a","hostnames":["b","B"]}]}"#,
        &[
            r#"dnsConfig.nameservers: Invalid value: ["1.1.1.1","a","::1","1.1.1.1"]: must not have more than 3 nameservers"#,
            r#"dnsConfig.nameservers[1]: Invalid value: "a": must be a valid IP address,"#,
            r#"dnsConfig.searches[3]: Invalid value: "A": a lowercase RFC 1123 subdomain must consist of lower case alphanumeric characters, '_', '-' or '.', and must start and end with an alphanumeric character"#,
            "dnsConfig.options[0]: Required value: must not be empty",
            r#"hostAliases[0].ip: Invalid value: "a": must be a valid IP address,"#,
            &format!(r#"hostAliases[0].hostnames[1]: Invalid value: "B": {SUBDOMAIN}"#),
        ],
    );

    let long = vec![r#""a""#; 33].join(",");
    check(
        &json_text!({"dnsConfig": {"searches": [long]}}),
        &[&format!("dnsConfig.searches: Invalid value: [{long}]: must not have more than 32 search paths")],
    );
}

#[test]
fn host_aliases_and_hostnames_are_validated() {
    check(
        r#"{"hostnameOverride":"A","setHostnameAsFQDN":true,"hostNetwork":true}"#,
        &[
            "hostnameOverride: Forbidden: may not be specified when setHostnameAsFQDN is true",
            "hostnameOverride: Forbidden: may not be specified when hostNetwork is true",
            &format!(r#"hostnameOverride: Invalid value: "A": {SUBDOMAIN}"#),
        ],
    );

    let long = "a".repeat(65);
    check(
        &json_text!({"hostnameOverride": quoted!("{long}")}),
        &["hostnameOverride: Too long: may not be more than 64 bytes"],
    );
}

#[test]
fn host_users_false_excludes_host_namespaces() {
    let spec = json_text!({
        "hostUsers": false, "hostNetwork": true, "hostPID": true, "hostIPC": true,
        "volumes": [{"name": "v", "persistentVolumeClaim": {"claimName": "a"}}],
        "containers": [{..CONTAINER, "volumeDevices": [{"name": "v", "devicePath": "/dev/x"}]}]
    });

    check(
        &spec,
        &[
            "hostNetwork: Forbidden: when `hostUsers` is false",
            "HostPID: Forbidden: when `hostUsers` is false",
            "HostIPC: Forbidden: when `hostUsers` is false",
            "containers[0].volumeDevices: Forbidden: when `hostUsers` is false",
        ],
    );

    check_ratcheted(&spec.replace(r#""hostPID":true,"hostIPC":true,"#, ""));
}

#[test]
fn scheduling_gates_need_unique_names() {
    let name = "name part must consist of alphanumeric characters, '-', '_' or '.', and must start and end with an alphanumeric character";
    check(
        r#"{"readinessGates":[{"conditionType":"a b"}],"schedulingGates":[{"name":"a"},{"name":"a b"},{"name":"a"}]}"#,
        &[
            &format!(r#"readinessGates[0].conditionType: Invalid value: "a b": {name}"#),
            &format!(r#"schedulingGates[1]: Invalid value: "a b": {name}"#),
            r#"schedulingGates[2]: Duplicate value: "a""#,
        ],
    );
}

#[test]
fn resource_claims_have_one_source() {
    check(
        r#"{"resourceClaims":[{"name":"a","resourceClaimName":"A_"},{"name":"a","resourceClaimName":"b"},{"name":"b"},
            {"name":"c","resourceClaimName":"b","resourceClaimTemplateName":"c"},{"name":"","resourceClaimName":"b"}]}"#,
        &[
            &format!(r#"resourceClaims[0].resourceClaimName: Invalid value: "A_": {SUBDOMAIN}"#),
            r#"resourceClaims[1].name: Duplicate value: "a""#,
            r#"resourceClaims[2]: Invalid value: {"Name":"b","ResourceClaimName":null,"ResourceClaimTemplateName":null}: must specify one of: `resourceClaimName`, `resourceClaimTemplateName`"#,
            r#"resourceClaims[3]: Invalid value: {"Name":"c","ResourceClaimName":"b","ResourceClaimTemplateName":"c"}: at most one of `resourceClaimName` or `resourceClaimTemplateName` may be specified"#,
            "resourceClaims[4].name: Required value",
        ],
    );
}

#[test]
fn annotations_of_templates_are_validated() {
    let template = |annotations: &str, members: &str| {
        json_text!({"template": {
            "metadata": {"annotations": {..annotations}},
            "spec": {
                ..members,
                "containers": [{
                    ..CONTAINER,
                    "securityContext": {"seccompProfile": {"type": "Localhost", "localhostProfile": "a"}}
                }]
            }
        }})
    };

    check_create(
        "v1/PodTemplate",
        &template(
            r#""kubernetes.io/config.mirror":"x","controller.kubernetes.io/pod-deletion-cost":"+1",
               "scheduler.alpha.kubernetes.io/tolerations":"[{\"Key\":\"a\",\"operator\":\"Odd\"}]",
               "seccomp.security.alpha.kubernetes.io/pod":"odd",
               "container.seccomp.security.alpha.kubernetes.io/c":"localhost/../b",
               "container.apparmor.security.beta.kubernetes.io/d":"odd""#,
            r#""securityContext":{"seccompProfile":{"type":"Unconfined"}},"#,
        ),
        &[
            r#"template.annotations[kubernetes.io/config.mirror]: Invalid value: "x": must set spec.nodeName if mirror pod annotation is set"#,
            r#"template.annotations.scheduler.alpha.kubernetes.io/tolerations[0].operator: Unsupported value: "Odd": supported values: "Equal", "Exists""#,
            r#"template.annotations[controller.kubernetes.io/pod-deletion-cost]: Invalid value: "+1": must be a 32bit integer"#,
            r#"template.annotations.seccomp.security.alpha.kubernetes.io/pod: Invalid value: "odd": must be a valid seccomp profile"#,
            r#"template.annotations.container.seccomp.security.alpha.kubernetes.io/c: Invalid value: "../b": must not contain '..'"#,
            r#"template.annotations[container.apparmor.security.beta.kubernetes.io/d]: Invalid value: "d": container not found"#,
            r#"template.annotations[container.apparmor.security.beta.kubernetes.io/d]: Invalid value: "odd": invalid AppArmor profile name: "odd""#,
            "template.spec.securityContext.seccompProfile.type: Forbidden: seccomp type in annotation and field must match",
            "template.spec.containers[0].securityContext.seccompProfile.localhostProfile: Forbidden: seccomp profile in annotation and field must match",
        ],
    );

    let tolerations =
        |text: &str| template(&format!(r#""scheduler.alpha.kubernetes.io/tolerations":"{text}""#), "");
    for (text, error) in [
        ("x", "invalid character 'x' looking for beginning of value"),
        ("{}", "json: cannot unmarshal object into Go value of type []core.Toleration"),
        (
            r#"[{\"key\":1}]"#,
            "json: cannot unmarshal number into Go struct field Toleration.Key of type string",
        ),
    ] {
        let prefix = r#"template.annotations: Invalid value: "scheduler.alpha.kubernetes.io/tolerations""#;
        check_create("v1/PodTemplate", &tolerations(text), &[&format!("{prefix}: {error}")]);
    }
}

#[test]
fn templates_need_valid_labels_and_no_ephemeral_containers() {
    check_create(
        "v1/PodTemplate",
        &json_text!({"template": {
            "metadata": {"labels": {"a": "b c"}},
            "spec": {
                "containers": [{..CONTAINER}],
                "ephemeralContainers": [{
                    "name": "e", "image": " i", "targetContainerName": "x", "ports": [{"containerPort": 1}],
                    "resources": {"limits": {"cpu": "1"}}, "lifecycle": {}
                }]
            }
        }}),
        &[
            "template.labels: Invalid value: \"b c\": a valid label must be an empty string or consist of alphanumeric characters, '-', '_' or '.', and must start and end with an alphanumeric character (e.g. 'MyValue',  or 'my_value',  or '12345', regex used for validation is '(([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])?')",
            r#"template.spec.ephemeralContainers[0].image: Invalid value: " i": must not have leading or trailing whitespace"#,
            r#"template.spec.ephemeralContainers[0].targetContainerName: Not found: "x""#,
            "template.spec.ephemeralContainers[0].ports: Forbidden: cannot be set for an Ephemeral Container",
            "template.spec.ephemeralContainers[0].resources: Forbidden: cannot be set for an Ephemeral Container",
            "template.spec.ephemeralContainers[0].lifecycle: Forbidden: cannot be set for an Ephemeral Container",
            "template.spec.ephemeralContainers: Forbidden: ephemeral containers not allowed in pod template",
        ],
    );
}

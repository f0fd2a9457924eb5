//! Tests of the validation of security contexts and operating systems.

use super::{CONTAINER, check, check_container, check_ratcheted, check_with, template};
use crate::validation::testing::{check_update_with, context_as, create_errors};
use pintle_schema::validation::ValidationContext;
use pintle_testkit::json_text;

#[test]
fn invalid_users_and_groups_are_rejected() {
    check(
        r#"{"hostPID":true,"shareProcessNamespace":true,"securityContext":{"fsGroup":-1,"runAsUser":-1,"supplementalGroups":[1,-1],
            "fsGroupChangePolicy":"Odd","supplementalGroupsPolicy":"Odd","seLinuxChangePolicy":"MountOption",
            "seccompProfile":{"type":"Unconfined","localhostProfile":"a"},"appArmorProfile":{"type":"Localhost","localhostProfile":" a"}}}"#,
        &[
            "securityContext.fsGroup: Invalid value: -1: must be between 0 and 2147483647, inclusive",
            "securityContext.runAsUser: Invalid value: -1: must be between 0 and 2147483647, inclusive",
            "securityContext.supplementalGroups[1]: Invalid value: -1: must be between 0 and 2147483647, inclusive",
            "securityContext.shareProcessNamespace: Invalid value: true: ShareProcessNamespace and HostPID cannot both be enabled",
            r#"securityContext.fsGroupChangePolicy: Unsupported value: "Odd": supported values: "Always", "OnRootMismatch""#,
            r#"securityContext.seccompProfile.localhostProfile: Invalid value: {"Type":"Unconfined","LocalhostProfile":"a"}: can only be set when seccomp type is Localhost"#,
            r#"securityContext.appArmorProfile.localhostProfile: Invalid value: " a": must not be padded with whitespace"#,
            r#"securityContext.supplementalGroupsPolicy: Unsupported value: "Odd": supported values: "Merge", "Strict""#,
            r#"securityContext.seLinuxChangePolicy: Unsupported value: "MountOption": supported values: "Recursive""#,
        ],
    );

    check_ratcheted(r#"{"securityContext":{"seLinuxChangePolicy":"MountOption"}}"#);
}

#[test]
fn invalid_sysctls_are_rejected() {
    let spec = r#"{"hostNetwork":true,"hostIPC":true,"securityContext":{"sysctls":[{"name":"net.a","value":"1"},
        {"name":"kernel/sem","value":"1"},{"name":"a b","value":"1"},{"name":"net.a","value":"1"},{"name":"vm.a/b","value":"1"}]}}"#;
    check(
        spec,
        &[
            r#"securityContext.sysctls[0].name: Invalid value: "net.a": may not be specified when 'hostNetwork' is true"#,
            r#"securityContext.sysctls[1].name: Invalid value: "kernel/sem": may not be specified when 'hostIPC' is true"#,
            r#"securityContext.sysctls[2].name: Invalid value: "a b": must have at most 253 characters and match regex ^([a-z0-9]([-_a-z0-9]*[a-z0-9])?[\./])*[a-z0-9]([-_a-z0-9]*[a-z0-9])?$"#,
            r#"securityContext.sysctls[3].name: Duplicate value: "net.a""#,
            r#"securityContext.sysctls[3].name: Invalid value: "net.a": may not be specified when 'hostNetwork' is true"#,
        ],
    );

    check_ratcheted(r#"{"hostNetwork":true,"securityContext":{"sysctls":[{"name":"net.a","value":"1"}]}}"#);
}

#[test]
fn privilege_escalation_must_match_capabilities() {
    let context = r#"{"Capabilities":{"Add":["CAP_SYS_ADMIN"],"Drop":null},"Privileged":true,"SELinuxOptions":null,"WindowsOptions":null,"RunAsUser":null,"RunAsGroup":null,"RunAsNonRoot":null,"ReadOnlyRootFilesystem":null,"AllowPrivilegeEscalation":false,"ProcMount":"Unmasked","SeccompProfile":null,"AppArmorProfile":null}"#;
    let members = r#""securityContext":{"privileged":true,"allowPrivilegeEscalation":false,"procMount":"Unmasked","capabilities":{"add":["CAP_SYS_ADMIN"]}}"#;

    check_container(
        members,
        &[
            r#"securityContext.procMount: Invalid value: "Unmasked": `hostUsers` must be false to use `Unmasked`"#,
            &format!(
                "securityContext: Invalid value: {context}: cannot set `allowPrivilegeEscalation` to false and `privileged` to true"
            ),
            &format!(
                "securityContext: Invalid value: {context}: cannot set `allowPrivilegeEscalation` to false and `capabilities.Add` CAP_SYS_ADMIN"
            ),
        ],
    );

    check_with(
        ValidationContext::default(),
        &json_text!({"containers": [{..CONTAINER, "securityContext": {"privileged": true}}]}),
        &["containers[0].securityContext.privileged: Forbidden: disallowed by cluster policy"],
    );
}

#[test]
fn fields_of_other_operating_system_are_rejected() {
    check(r#"{"os":{"name":""}}"#, &["os.name: Required value"]);
    check(
        r#"{"os":{"name":"plan9"}}"#,
        &[r#"os: Unsupported value: "plan9": supported values: "linux", "windows""#],
    );

    check(
        r#"{"os":{"name":"linux"},"securityContext":{"windowsOptions":{"runAsUserName":""}}}"#,
        &[
            r#"securityContext.windowsOptions.runAsUserName: Invalid value: "": runAsUserName cannot be an empty string"#,
            "securityContext.windowsOptions: Forbidden: windows options cannot be set for a linux pod",
        ],
    );

    check(
        &json_text!({
            "os": {"name": "windows"}, "hostIPC": true, "securityContext": {"runAsUser": 0},
            "containers": [{..CONTAINER, "securityContext": {"capabilities": {}}}]
        }),
        &[
            "hostIPC: Forbidden: cannot be set for a windows pod",
            "securityContext.runAsUser: Forbidden: cannot be set for a windows pod",
            "containers[0].securityContext.capabilities: Forbidden: cannot be set for a windows pod",
        ],
    );

    // An empty list counts as set for supplementalGroups, but not for sysctls.
    check(
        r#"{"os":{"name":"windows"},"securityContext":{"supplementalGroups":[],"sysctls":[]}}"#,
        &["securityContext.supplementalGroups: Forbidden: cannot be set for a windows pod"],
    );
}

#[test]
fn host_process_must_match_in_all_containers() {
    let context =
        |host_process: bool| json_text!("securityContext": {"windowsOptions": {"hostProcess": host_process}});
    check_with(
        ValidationContext::default(),
        &json_text!({
            ..context(true), "containers": [{..CONTAINER}, {"name": "d", "image": "i", ..context(false)}]
        }),
        &[
            "containers[1].securityContext.windowsOptions.hostProcess: Invalid value: false: pod hostProcess value must be identical if both are specified, was true",
            r#"template.spec: Invalid value: "": If pod contains any hostProcess containers then all containers must be HostProcess containers"#,
            "hostNetwork: Invalid value: false: hostNetwork must be true if pod contains any hostProcess containers",
            "template.spec: Forbidden: hostProcess containers are disallowed by cluster policy",
        ],
    );
}

#[test]
fn host_namespaces_are_reported_after_the_security_context_as_1_37() {
    check_with(
        context_as(37),
        r#"{"os":{"name":"windows"},"hostPID":true,"shareProcessNamespace":true,
            "securityContext":{"fsGroupChangePolicy":"Odd"}}"#,
        &[
            r#"securityContext.fsGroupChangePolicy: Unsupported value: "Odd": supported values: "Always", "OnRootMismatch""#,
            "shareProcessNamespace: Invalid value: true: ShareProcessNamespace and HostPID cannot both be enabled",
            "securityContext.fsGroupChangePolicy: Forbidden: cannot be set for a windows pod",
            "hostPID: Forbidden: cannot be set for a windows pod",
            "shareProcessNamespace: Forbidden: cannot be set for a windows pod",
        ],
    );
}

#[test]
fn update_may_keep_sys_admin_without_escalation_as_1_37() {
    let spec = json_text!({"containers": [{
        ..CONTAINER,
        "securityContext": {"allowPrivilegeEscalation": false, "capabilities": {"add": ["CAP_SYS_ADMIN"]}}
    }]});
    let template = template(&spec);

    for (minor, update_error_count) in [(36, 1), (37, 0)] {
        let errors = create_errors(context_as(minor), "v1/PodTemplate", &template);
        assert_eq!(errors.len(), 1, "{errors:?}");
        assert!(errors[0].ends_with("to false and `capabilities.Add` CAP_SYS_ADMIN"), "{errors:?}");

        let wanted = vec![errors[0].as_str(); update_error_count];
        check_update_with(context_as(minor), "v1/PodTemplate", &template, &template, &wanted);
    }
}

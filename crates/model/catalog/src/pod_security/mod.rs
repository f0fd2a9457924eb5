//! Pod Security Standards: which pods the levels `baseline` and `restricted` allow, in each version of Kubernetes.
//!
//! Upstream: k8s.io/pod-security-admission/policy

mod baseline;
mod pod;
mod policy;
mod restricted;

pub use policy::{Level, Mode, Policy, Standard, Version};

use pintle_meta::Value;
use pod::Pod;

/// Check that a pod fails.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Violation {
    /// Short name of what is wrong.
    pub reason: &'static str,
    /// Which fields are wrong.
    pub detail: String,
}

type Check = fn(&Pod<'_>) -> Option<Violation>;

/// Checks in the order of their messages, each with its level. Those of `baseline` have the minor version from which
/// `restricted` replaces them with a stricter one.
const CHECKS: [(Level, Check, Option<u64>); 19] = [
    (Level::Baseline, baseline::app_armor_profile, None),
    (Level::Baseline, baseline::capabilities, Some(22)),
    (Level::Baseline, baseline::host_namespaces, None),
    (Level::Baseline, baseline::host_path_volumes, Some(0)),
    (Level::Baseline, baseline::host_ports, None),
    (Level::Baseline, baseline::probe_hosts, None),
    (Level::Baseline, baseline::privileged, None),
    (Level::Baseline, baseline::proc_mount, Some(35)),
    (Level::Baseline, baseline::se_linux_options, None),
    (Level::Baseline, baseline::seccomp_profile, Some(19)),
    (Level::Baseline, baseline::sysctls, None),
    (Level::Baseline, baseline::host_process, None),
    (Level::Restricted, restricted::privilege_escalation, None),
    (Level::Restricted, restricted::capabilities, None),
    (Level::Restricted, restricted::proc_mount, None),
    (Level::Restricted, restricted::volumes, None),
    (Level::Restricted, restricted::run_as_non_root, None),
    (Level::Restricted, restricted::run_as_user, None),
    (Level::Restricted, restricted::seccomp_profile, None),
];

/// Violations of a standard by a pod or a pod template.
///
/// Upstream: policy.checkRegistry.EvaluatePod
pub fn violations(standard: Standard, pod: &Value) -> Vec<Violation> {
    let pod = Pod::new(pod, standard.version);
    let is_replaced = |since: Option<u64>| {
        standard.level == Level::Restricted && since.is_some_and(|since| pod.is_since(since))
    };

    let checks = CHECKS.iter().filter(|(level, _, since)| *level <= standard.level && !is_replaced(*since));
    checks.filter_map(|(_, check, _)| check(&pod)).collect()
}

/// Violations with their details, as errors and warnings show them.
pub fn describe(violations: &[Violation]) -> String {
    let texts = violations.iter().map(|Violation { reason, detail }| format!("{reason} ({detail})"));
    texts.collect::<Vec<_>>().join(", ")
}

fn violation(reason: &'static str, detail: String) -> Option<Violation> {
    Some(Violation { reason, detail })
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_meta::value::parse;
    use pintle_testkit::json_text;

    fn reasons(level: Level, minor: u64, spec: &str) -> Vec<&'static str> {
        let pod = parse(json_text!({"spec": spec}).as_bytes()).unwrap();
        violations(Standard { level, version: Version::Minor(minor) }, &pod)
            .iter()
            .map(|violation| violation.reason)
            .collect()
    }

    #[test]
    fn restricted_grows_with_the_version() {
        let plain = r#"{"containers":[{"name":"a"}]}"#;
        let counts = [0, 8, 19, 22, 99].map(|minor| reasons(Level::Restricted, minor, plain).len());
        assert_eq!(counts, [1, 2, 3, 4, 4]);
        assert!(reasons(Level::Baseline, 99, plain).is_empty());

        let windows = r#"{"os":{"name":"windows"},"containers":[{"name":"a"}]}"#;
        assert_eq!(reasons(Level::Restricted, 24, windows).len(), 4);
        assert_eq!(reasons(Level::Restricted, 25, windows), ["runAsNonRoot != true"]);
    }

    #[test]
    fn user_namespaces_allow_an_unmasked_proc_only_in_baseline() {
        let pod = r#"{"hostUsers":false,"ephemeralContainers":[{"name":"a","securityContext":{"procMount":"Unmasked"}}]}"#;
        assert_eq!(reasons(Level::Baseline, 34, pod), ["procMount"]);
        assert!(reasons(Level::Baseline, 35, pod).is_empty());
        assert!(reasons(Level::Restricted, 35, pod).contains(&"procMount"));
        assert!(reasons(Level::Privileged, 34, pod).is_empty());
    }

    #[test]
    fn safe_sysctls_grow_with_the_version() {
        let pod = r#"{"securityContext":{"sysctls":[{"name":"net.ipv4.tcp_notsent_lowat"}]}}"#;
        assert_eq!(reasons(Level::Baseline, 36, pod), ["forbidden sysctls"]);
        assert!(reasons(Level::Baseline, 37, pod).is_empty());
    }

    #[test]
    fn details_name_the_pod_and_its_containers() {
        let options = r#"{"seLinuxOptions":{"type":"x","user":"u","role":"r"}}"#;
        let pod = json_text!({
            "spec": {"securityContext": options, "containers": [{"name": "a", "securityContext": options}]}
        });
        let standard = Standard { level: Level::Baseline, version: Version::Latest };

        assert_eq!(
            describe(&violations(standard, &parse(pod.as_bytes()).unwrap())),
            "seLinuxOptions (pod and container \"a\" set forbidden securityContext.seLinuxOptions: type \"x\"; \
             user may not be set; role may not be set)"
        );
    }

    #[test]
    fn invalid_labels_are_enforced_as_restricted() {
        let policy = |labels: &str| {
            let labels = labels.replace('@', "pod-security.kubernetes.io/");
            Policy::default()
                .of_namespace(&parse(json_text!({"metadata": {"labels": labels}}).as_bytes()).unwrap())
        };
        let standards = |policy: Policy| Mode::ALL.map(|mode| policy.get(mode).to_string());

        let (invalid, errors) = policy(r#"{"@enforce":"x","@audit":"y","@warn-version":"v1.05"}"#);
        assert_eq!(standards(invalid), ["restricted:latest", "privileged:latest", "privileged:latest"]);
        assert_eq!(errors.len(), 3);

        let (valid, errors) = policy(r#"{"@enforce":"baseline","@enforce-version":"v1.30"}"#);
        assert_eq!(standards(valid), ["baseline:v1.30", "privileged:latest", "baseline:v1.30"]);
        assert!(errors.is_empty());
    }
}

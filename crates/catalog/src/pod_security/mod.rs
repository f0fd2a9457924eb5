//! Pod Security Standards: which pods the levels `baseline` and `restricted` allow, in each version of Kubernetes.
//!
//! Upstream: k8s.io/pod-security-admission/policy

mod baseline;
mod pod;
mod policy;
mod restricted;
#[cfg(test)]
mod tests;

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

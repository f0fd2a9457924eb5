//! Security contexts of pods and containers.

mod container;
mod host_process;
mod profiles;
mod sysctls;
mod system;
mod windows;

pub(super) use container::container_security;
pub(super) use host_process::host_process;
pub(in crate::validation) use profiles::profiles_match;
pub(super) use profiles::{annotated_app_armor, annotated_seccomp};
pub(super) use system::operating_system;

use super::PodOptions;
use super::steps::{id, optional_enum};
use crate::feature_gates::Gate;
use pintle_schema::validation::{ErrorList, FieldValue};

/// `securityContext` of a pod spec.
///
/// Upstream: core.validatePodSpecSecurityContext, core.validateFSGroupChangePolicy
/// Upstream: core.validateSupplementalGroupsPolicy
pub(super) fn pod_security(spec: &FieldValue<'_>, options: &PodOptions<'_>, errors: &mut ErrorList) {
    let context = spec.get("securityContext");
    ["fsGroup", "runAsUser", "runAsGroup"].iter().for_each(|member| id(&context.get(member), errors));
    context.get("supplementalGroups").items().for_each(|group| id(&group, errors));
    let shares = spec.get("shareProcessNamespace");
    let error_path = context.error_path("shareProcessNamespace");
    if shares.flag() && spec.get("hostPID").flag() {
        let detail = "ShareProcessNamespace and HostPID cannot both be enabled";
        errors.push(shares.reported_at(&error_path).invalid(detail));
    }
    if context.is_empty() {
        return;
    }
    sysctls::sysctls(&context.get("sysctls"), spec, options, errors);
    optional_enum(&context.get("fsGroupChangePolicy"), &["Always", "OnRootMismatch"], errors);
    profiles::seccomp(&context.get("seccompProfile"), errors);
    windows::options(&context.get("windowsOptions"), errors);
    profiles::app_armor(&context.get("appArmorProfile"), errors);
    optional_enum(&context.get("supplementalGroupsPolicy"), &["Merge", "Strict"], errors);
    selinux_change_policy(&context.get("seLinuxChangePolicy"), options, errors);
}

/// MountOption needs a feature gate, but an update may keep it.
///
/// Upstream: core.validateSELinuxChangePolicy
fn selinux_change_policy(policy: &FieldValue<'_>, options: &PodOptions<'_>, errors: &mut ErrorList) {
    if !policy.is_set() || policy.text() == "Recursive" {
        return;
    }
    let is_in_use = |spec: &FieldValue<'_>| spec.get("securityContext.seLinuxChangePolicy").is_set();
    let allowed: &[&str] = if options.allows(Gate::SELinuxMount, is_in_use) {
        &["MountOption", "Recursive"]
    } else {
        &["Recursive"]
    };
    optional_enum(policy, allowed, errors);
}

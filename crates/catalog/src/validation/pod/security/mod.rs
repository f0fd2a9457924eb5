//! Security contexts of pods and containers.

mod container;
mod host_process;
mod profiles;
mod sysctls;
mod system;
mod windows;

pub(super) use container::validate_security_context;
pub(super) use host_process::validate_windows_host_process_pod;
pub(in crate::validation) use profiles::validate_profiles_match;
pub(super) use profiles::{validate_app_armor_pod_annotations, validate_seccomp_pod_annotations};
pub(super) use system::validate_os;

use super::PodOptions;
use super::steps::{optional_enum, validate_id};
use crate::feature_gates::Gate;
use pintle_meta::KubernetesVersion;
use pintle_schema::validation::{ErrorList, FieldValue};

/// `securityContext` of a pod spec.
///
/// Upstream: core.validatePodSpecSecurityContext
pub(super) fn validate_pod_spec_security_context(
    spec: &FieldValue<'_>,
    options: &PodOptions<'_>,
    errors: &mut ErrorList,
) {
    let context = spec.get("securityContext");
    for member in ["fsGroup", "runAsUser", "runAsGroup"] {
        validate_id(&context.get(member), errors);
    }
    context.get("supplementalGroups").items().for_each(|group| validate_id(&group, errors));

    let is_shared = spec.get("shareProcessNamespace");
    if options.gates.version() >= KubernetesVersion::new(37) {
        validate_profiles_and_policies(spec, options, errors);
        validate_share_process_namespace(&is_shared, spec, errors);
    } else {
        // Earlier versions report the field as a part of the security context.
        let error_path = context.error_path("shareProcessNamespace");
        validate_share_process_namespace(&is_shared.reported_at(&error_path), spec, errors);
        validate_profiles_and_policies(spec, options, errors);
    }
}

/// Upstream: core.validateShareProcessNamespace
fn validate_share_process_namespace(
    is_shared: &FieldValue<'_>,
    spec: &FieldValue<'_>,
    errors: &mut ErrorList,
) {
    if is_shared.flag() && spec.get("hostPID").flag() {
        errors.push(is_shared.invalid("ShareProcessNamespace and HostPID cannot both be enabled"));
    }
}

/// Upstream: core.validateFSGroupChangePolicy, core.validateSupplementalGroupsPolicy
fn validate_profiles_and_policies(spec: &FieldValue<'_>, options: &PodOptions<'_>, errors: &mut ErrorList) {
    let context = spec.get("securityContext");
    if context.is_empty() {
        return;
    }

    sysctls::validate_sysctls(&context.get("sysctls"), spec, options, errors);
    optional_enum(&context.get("fsGroupChangePolicy"), &["Always", "OnRootMismatch"], errors);
    profiles::validate_seccomp_profile_field(&context.get("seccompProfile"), errors);
    windows::validate_windows_security_context_options(&context.get("windowsOptions"), errors);
    profiles::validate_app_armor_profile_field(&context.get("appArmorProfile"), errors);
    optional_enum(&context.get("supplementalGroupsPolicy"), &["Merge", "Strict"], errors);
    validate_selinux_change_policy(&context.get("seLinuxChangePolicy"), options, errors);
}

/// MountOption needs a feature gate, but an update may keep it.
///
/// Upstream: core.validateSELinuxChangePolicy
fn validate_selinux_change_policy(policy: &FieldValue<'_>, options: &PodOptions<'_>, errors: &mut ErrorList) {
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

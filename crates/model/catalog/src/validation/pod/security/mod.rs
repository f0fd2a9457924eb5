//! Security contexts of pods and containers, sysctls, and the operating system of a pod with the fields that it does
//! not support.

mod profiles;
mod windows;

pub(in crate::validation) use profiles::validate_profiles_match;
pub(super) use profiles::{validate_app_armor_pod_annotations, validate_seccomp_pod_annotations};
pub(super) use windows::validate_windows_host_process_pod;

use super::PodOptions;
use super::steps::validate_id;
use crate::feature_gates::{FeatureGates, Gate};
use crate::validation::field_rules::optional_enum;
use crate::validation::pod::steps::{CONTAINERS, REPEATED_MAX, visit_containers};
use pintle_meta::{UngatedChange, Value};
use pintle_schema::Lookup;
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
    if UngatedChange::HostNamespacesAreFieldsOfPodSpec.applies(options.gates) {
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

    validate_sysctls(&context.get("sysctls"), spec, options, errors);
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

/// Validates a security context; `host_users`: the pod uses the user namespace of the host.
///
/// Upstream: core.ValidateSecurityContext, core.ValidateProcMountType
pub(super) fn validate_security_context(
    context: &FieldValue<'_>,
    host_users: bool,
    options: &PodOptions<'_>,
    errors: &mut ErrorList,
) {
    if context.is_empty() {
        return;
    }

    let privileged = context.get("privileged");
    if privileged.flag() && !options.allows_privileged {
        errors.push(privileged.forbidden("disallowed by cluster policy"));
    }

    validate_id(&context.get("runAsUser"), errors);
    validate_id(&context.get("runAsGroup"), errors);

    let proc_mount = context.get("procMount");
    optional_enum(&proc_mount, &["Default", "Unmasked"], errors);
    if host_users && proc_mount.text() == "Unmasked" {
        errors.push(proc_mount.invalid("`hostUsers` must be false to use `Unmasked`"));
    }

    profiles::validate_seccomp_profile_field(&context.get("seccompProfile"), errors);

    if *context.get("allowPrivilegeEscalation").value() == Value::Bool(false) {
        forbid_privilege_escalation(context, privileged.flag(), options, errors);
    }

    windows::validate_windows_security_context_options(&context.get("windowsOptions"), errors);
    profiles::validate_app_armor_profile_field(&context.get("appArmorProfile"), errors);
}

/// `allowPrivilegeEscalation: false` excludes privileged containers and CAP_SYS_ADMIN. Since 1.37 an update may keep
/// the capability.
fn forbid_privilege_escalation(
    context: &FieldValue<'_>,
    privileged: bool,
    options: &PodOptions<'_>,
    errors: &mut ErrorList,
) {
    let conflict = |other_setting: &str| {
        context.invalid(format!("cannot set `allowPrivilegeEscalation` to false and {other_setting}"))
    };

    if privileged {
        errors.push(conflict("`privileged` to true"));
    }

    let error_count = count_sys_admin(context.value()).min(REPEATED_MAX);
    let is_ratcheted = error_count > 0
        && UngatedChange::SysAdminWithoutEscalationIsRatcheted.applies(options.gates)
        && options.old_matches(has_sys_admin_without_escalation);
    if !is_ratcheted {
        errors.extend((0..error_count).map(|_| conflict("`capabilities.Add` CAP_SYS_ADMIN")));
    }
}

/// How often a security context adds CAP_SYS_ADMIN.
fn count_sys_admin(context: &Value) -> usize {
    let added = context.items_at(&["capabilities", "add"]);
    added.iter().filter(|capability| capability.as_str() == Some("CAP_SYS_ADMIN")).count()
}

/// An unset `allowPrivilegeEscalation` counts as false here.
///
/// See upstream: pod.useAllowSysAdminWhenPrivilegeEscalationFalse, pod.hasSysAdminAndPrivilegeEscalationFalse
fn has_sys_admin_without_escalation(spec: &FieldValue<'_>) -> bool {
    let containers = CONTAINERS.into_iter().flat_map(|list| spec.value().items_at(&[list]));
    let mut contexts = containers.map(|container| &container["securityContext"]);
    contexts.any(|context| {
        context["allowPrivilegeEscalation"] != Value::Bool(true) && count_sys_admin(context) > 0
    })
}

/// Bytes of a name.
const NAME_MAX: usize = 253;
const REGEX: &str = r"^([a-z0-9]([-_a-z0-9]*[a-z0-9])?[\./])*[a-z0-9]([-_a-z0-9]*[a-z0-9])?$";

/// Sysctls of the IPC namespace.
const IPC_SYSCTLS: [&str; 10] = [
    "kernel.sem",
    "kernel.shmall",
    "kernel.shmmax",
    "kernel.shmmni",
    "kernel.shm_rmid_forced",
    "kernel.shm",
    "kernel.msgmax",
    "kernel.msgmnb",
    "kernel.msgmni",
    "kernel.msg",
];

/// `sysctls` of the pod spec `spec`, with unique names.
///
/// Upstream: core.validateSysctls
fn validate_sysctls(
    sysctls: &FieldValue<'_>,
    spec: &FieldValue<'_>,
    options: &PodOptions<'_>,
    errors: &mut ErrorList,
) {
    let mut seen = Lookup::new();
    for (sysctl, value) in sysctls.items().zip(sysctls.list()) {
        let name = sysctl.get("name");
        let is_new = seen.add(value.text_at(&["name"]));
        if name.text().is_empty() {
            errors.push(name.required(""));
        } else if !is_valid_sysctl_name(name.text()) {
            errors.push(
                name.invalid(format!("must have at most {NAME_MAX} characters and match regex {REGEX}")),
            );
        } else if !is_new {
            errors.push(name.duplicate());
        }

        if let Some(host_field) = shared_host_namespace(name.text(), spec)
            && !options.old_matches(has_host_sysctl)
        {
            errors.push(name.invalid(format!("may not be specified when '{host_field}' is true")));
        }
    }
}

fn is_valid_sysctl_name(name: &str) -> bool {
    let is_alphanumeric =
        |byte: Option<&u8>| byte.is_some_and(|byte| byte.is_ascii_lowercase() || byte.is_ascii_digit());
    let is_segment = |segment: &str| {
        let bytes = segment.as_bytes();
        let is_allowed = |byte: &u8| is_alphanumeric(Some(byte)) || matches!(byte, b'-' | b'_');
        is_alphanumeric(bytes.first()) && is_alphanumeric(bytes.last()) && bytes.iter().all(is_allowed)
    };

    name.len() <= NAME_MAX && name.split(['.', '/']).all(is_segment)
}

/// Host namespace of the pod that the sysctl belongs to.
///
/// Upstream: core.ValidateHostSysctl
fn shared_host_namespace(name: &str, spec: &FieldValue<'_>) -> Option<&'static str> {
    let host_network = spec.get("hostNetwork").flag();
    let host_ipc = spec.get("hostIPC").flag();
    if !host_network && !host_ipc {
        return None;
    }

    let name = normalize_name(name);
    if host_network && name.starts_with("net.") {
        Some("hostNetwork")
    } else if host_ipc && (name.starts_with("fs.mqueue.") || IPC_SYSCTLS.contains(&name.as_str())) {
        Some("hostIPC")
    } else {
        None
    }
}

/// Name with dots as separators: a name whose first separator is a slash has them swapped. Text from the first star on
/// is dropped.
fn normalize_name(name: &str) -> String {
    let swap_separator = |c| match c {
        '.' => '/',
        '/' => '.',
        other => other,
    };

    let uses_slashes = name.find(['.', '/']).is_some_and(|at| name[at..].starts_with('/'));
    let normalized: String =
        if uses_slashes { name.chars().map(swap_separator).collect() } else { name.to_owned() };
    normalized.split('*').next().unwrap_or_default().to_owned()
}

/// Whether the old pod has a sysctl of a host namespace, which was accepted at first.
fn has_host_sysctl(spec: &FieldValue<'_>) -> bool {
    let sysctls = spec.get("securityContext.sysctls");
    sysctls.list().iter().any(|sysctl| shared_host_namespace(sysctl.text_at(&["name"]), spec).is_some())
}

/// Fields of pod specs that Windows does not support.
const LINUX_POD_FIELDS: [&str; 15] = [
    "securityContext.appArmorProfile",
    "securityContext.seLinuxOptions",
    "hostUsers",
    "hostPID",
    "hostIPC",
    "securityContext.seccompProfile",
    "securityContext.fsGroup",
    "securityContext.fsGroupChangePolicy",
    "securityContext.sysctls",
    "shareProcessNamespace",
    "securityContext.runAsUser",
    "securityContext.runAsGroup",
    "securityContext.supplementalGroups",
    "securityContext.supplementalGroupsPolicy",
    "securityContext.seLinuxChangePolicy",
];

/// Fields of containers that Windows does not support.
const LINUX_CONTAINER_FIELDS: [&str; 10] = [
    "securityContext.appArmorProfile",
    "securityContext.seLinuxOptions",
    "securityContext.seccompProfile",
    "securityContext.capabilities",
    "securityContext.readOnlyRootFilesystem",
    "securityContext.privileged",
    "securityContext.allowPrivilegeEscalation",
    "securityContext.procMount",
    "securityContext.runAsUser",
    "securityContext.runAsGroup",
];

/// Fields that only Windows supports.
const WINDOWS_FIELDS: [&str; 1] = ["securityContext.windowsOptions"];

/// `os` of a pod spec.
///
/// Upstream: core.validateOS, core.validateLinux, core.validateWindows
pub(super) fn validate_os(spec: &FieldValue<'_>, gates: FeatureGates, errors: &mut ErrorList) {
    let os = spec.get("os");
    if !os.is_set() {
        return;
    }

    let name = os.get("name");
    match name.text() {
        "" => errors.push(name.required("")),
        "linux" => {
            let detail = "windows options cannot be set for a linux pod";
            forbid_fields(spec, &WINDOWS_FIELDS, &WINDOWS_FIELDS, detail, errors);
        }
        "windows" => {
            let mut pod_fields = LINUX_POD_FIELDS;
            if UngatedChange::HostNamespacesAreFieldsOfPodSpec.applies(gates) {
                // The errors of the security context come first.
                pod_fields.sort_by_key(|path| !path.starts_with("securityContext."));
            }

            let detail = "cannot be set for a windows pod";
            forbid_fields(spec, &pod_fields, &LINUX_CONTAINER_FIELDS, detail, errors);
        }
        _ => errors.push(name.reported_at(&os).not_supported(&["linux", "windows"])),
    }
}

fn forbid_fields(
    spec: &FieldValue<'_>,
    pod_fields: &[&str],
    container_fields: &[&str],
    detail: &str,
    errors: &mut ErrorList,
) {
    let mut forbid = |field: &FieldValue<'_>, members: &[&str]| {
        let fields = members.iter().map(|member| field.get(member));
        errors.extend(fields.filter(FieldValue::is_set).map(|field| field.forbidden(detail)));
    };

    forbid(spec, pod_fields);
    visit_containers(spec, |container| forbid(container, container_fields));
}

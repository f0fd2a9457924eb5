//! `securityContext` of a container.

use super::{profiles, windows};
use crate::validation::pod::PodOptions;
use crate::validation::pod::steps::{CONTAINERS, REPEATED_MAX, optional_enum, validate_id};
use pintle_meta::{KubernetesVersion, Value};
use pintle_schema::validation::{ErrorList, FieldValue};

/// Validates a security context; `host_users`: the pod uses the user namespace of the host.
///
/// Upstream: core.ValidateSecurityContext, core.ValidateProcMountType
pub(in crate::validation::pod) fn validate_security_context(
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
        && options.gates.version() >= KubernetesVersion::new(37)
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

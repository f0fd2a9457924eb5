//! `securityContext` of a container.

use super::{profiles, windows};
use crate::validation::pod::PodOptions;
use crate::validation::pod::steps::{REPEATED_MAX, optional_enum, validate_id};
use pintle_meta::Value;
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
        forbid_privilege_escalation(context, privileged.flag(), errors);
    }

    windows::validate_windows_security_context_options(&context.get("windowsOptions"), errors);
    profiles::validate_app_armor_profile_field(&context.get("appArmorProfile"), errors);
}

/// `allowPrivilegeEscalation: false` excludes privileged containers and CAP_SYS_ADMIN.
fn forbid_privilege_escalation(context: &FieldValue<'_>, privileged: bool, errors: &mut ErrorList) {
    let conflict = |other_setting: &str| {
        context.invalid(format!("cannot set `allowPrivilegeEscalation` to false and {other_setting}"))
    };

    if privileged {
        errors.push(conflict("`privileged` to true"));
    }

    let added = context.get("capabilities.add");
    let sys_admin = added.list().iter().filter(|capability| capability.as_str() == Some("CAP_SYS_ADMIN"));
    errors.extend(sys_admin.take(REPEATED_MAX).map(|_| conflict("`capabilities.Add` CAP_SYS_ADMIN")));
}

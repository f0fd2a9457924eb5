//! `securityContext` of a container.

use super::{profiles, windows};
use crate::validation::pod::PodOptions;
use crate::validation::pod::steps::{REPEATED_MAX, id, optional_enum};
use pintle_meta::Value;
use pintle_schema::validation::{ErrorList, FieldValue};

/// Validates a security context; `host_users`: the pod uses the user namespace of the host.
///
/// Upstream: core.ValidateSecurityContext, core.ValidateProcMountType
pub(in crate::validation::pod) fn container_security(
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
    id(&context.get("runAsUser"), errors);
    id(&context.get("runAsGroup"), errors);
    let proc_mount = context.get("procMount");
    optional_enum(&proc_mount, &["Default", "Unmasked"], errors);
    if host_users && proc_mount.text() == "Unmasked" {
        errors.push(proc_mount.invalid("`hostUsers` must be false to use `Unmasked`"));
    }
    profiles::seccomp(&context.get("seccompProfile"), errors);
    if *context.get("allowPrivilegeEscalation").value() == Value::Bool(false) {
        no_escalation(context, privileged.flag(), errors);
    }
    windows::options(&context.get("windowsOptions"), errors);
    profiles::app_armor(&context.get("appArmorProfile"), errors);
}

/// `allowPrivilegeEscalation: false` excludes privileged containers and CAP_SYS_ADMIN.
fn no_escalation(context: &FieldValue<'_>, privileged: bool, errors: &mut ErrorList) {
    let conflict =
        |what: &str| context.invalid(format!("cannot set `allowPrivilegeEscalation` to false and {what}"));
    if privileged {
        errors.push(conflict("`privileged` to true"));
    }
    let added = context.get("capabilities.add");
    let admin = added.list().iter().filter(|capability| capability.as_str() == Some("CAP_SYS_ADMIN"));
    errors.extend(admin.take(REPEATED_MAX).map(|_| conflict("`capabilities.Add` CAP_SYS_ADMIN")));
}

//! Operating system of a pod, and the fields that it does not support.

use crate::validation::pod::steps::each_container;
use pintle_schema::validation::{ErrorList, FieldValue};

/// Fields of pod specs that Windows does not support.
const NOT_OF_WINDOWS_PODS: [&str; 15] = [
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
const NOT_OF_WINDOWS_CONTAINERS: [&str; 10] = [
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
const OF_WINDOWS: [&str; 1] = ["securityContext.windowsOptions"];

/// `os` of a pod spec.
///
/// Upstream: core.validateOS, core.validateLinux, core.validateWindows
pub(in crate::validation::pod) fn operating_system(spec: &FieldValue<'_>, errors: &mut ErrorList) {
    let system = spec.get("os");
    if !system.is_set() {
        return;
    }
    let name = system.get("name");
    match name.text() {
        "" => errors.push(name.required("")),
        "linux" => {
            reject(spec, &OF_WINDOWS, &OF_WINDOWS, "windows options cannot be set for a linux pod", errors);
        }
        "windows" => {
            let detail = "cannot be set for a windows pod";
            reject(spec, &NOT_OF_WINDOWS_PODS, &NOT_OF_WINDOWS_CONTAINERS, detail, errors);
        }
        _ => errors.push(name.reported_at(&system).not_supported(&["linux", "windows"])),
    }
}

fn reject(
    spec: &FieldValue<'_>,
    of_pod: &[&str],
    of_containers: &[&str],
    detail: &str,
    errors: &mut ErrorList,
) {
    let mut all = |field: &FieldValue<'_>, members: &[&str]| {
        let places = members.iter().map(|member| field.get(member));
        errors.extend(places.filter(FieldValue::is_set).map(|field| field.forbidden(detail)));
    };
    all(spec, of_pod);
    each_container(spec, |container| all(container, of_containers));
}

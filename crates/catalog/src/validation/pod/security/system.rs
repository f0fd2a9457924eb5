//! Operating system of a pod, and the fields that it does not support.

use crate::feature_gates::FeatureGates;
use crate::validation::pod::steps::visit_containers;
use pintle_meta::KubernetesVersion;
use pintle_schema::validation::{ErrorList, FieldValue};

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
pub(in crate::validation::pod) fn validate_os(
    spec: &FieldValue<'_>,
    gates: FeatureGates,
    errors: &mut ErrorList,
) {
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
            if gates.version() >= KubernetesVersion::new(37) {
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

//! Sysctls of a pod.

use crate::validation::pod::PodOptions;
use pintle_schema::Lookup;
use pintle_schema::validation::{ErrorList, FieldValue};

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
pub(super) fn validate_sysctls(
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

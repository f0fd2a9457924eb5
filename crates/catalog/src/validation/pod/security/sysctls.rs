//! Sysctls of a pod.

use crate::validation::pod::PodOptions;
use pintle_schema::Lookup;
use pintle_schema::validation::{ErrorList, FieldValue};

/// Bytes of a name.
const NAME_MAX: usize = 253;
const REGEX: &str = r"^([a-z0-9]([-_a-z0-9]*[a-z0-9])?[\./])*[a-z0-9]([-_a-z0-9]*[a-z0-9])?$";

/// Sysctls of the IPC namespace.
const OF_IPC: [&str; 10] = [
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
pub(super) fn sysctls(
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
        } else if !is_name(name.text()) {
            errors.push(
                name.invalid(format!("must have at most {NAME_MAX} characters and match regex {REGEX}")),
            );
        } else if !is_new {
            errors.push(name.duplicate());
        }
        if let Some(shared) = shared_with_host(name.text(), spec)
            && !options.had(has_one_of_host)
        {
            errors.push(name.invalid(format!("may not be specified when '{shared}' is true")));
        }
    }
}

fn is_name(name: &str) -> bool {
    let outer =
        |byte: Option<&u8>| byte.is_some_and(|byte| byte.is_ascii_lowercase() || byte.is_ascii_digit());
    let is_step = |step: &str| {
        let bytes = step.as_bytes();
        let inner = |byte: &u8| outer(Some(byte)) || matches!(byte, b'-' | b'_');
        outer(bytes.first()) && outer(bytes.last()) && bytes.iter().all(inner)
    };
    name.len() <= NAME_MAX && name.split(['.', '/']).all(is_step)
}

/// Host namespace of the pod that the sysctl belongs to.
///
/// Upstream: core.ValidateHostSysctl
fn shared_with_host(name: &str, spec: &FieldValue<'_>) -> Option<&'static str> {
    let shares = |member: &'static str| spec.get(member).flag().then_some(member);
    let network = shares("hostNetwork");
    let communication = shares("hostIPC");
    if network.is_none() && communication.is_none() {
        return None;
    }
    let name = with_dots(name);
    if name.starts_with("net.") {
        network
    } else {
        communication.filter(|_| name.starts_with("fs.mqueue.") || OF_IPC.contains(&name.as_str()))
    }
}

/// Name with dots as separators: a name whose first separator is a slash has them swapped. Text from the first star on
/// is dropped.
fn with_dots(name: &str) -> String {
    let swapped = |c| match c {
        '.' => '/',
        '/' => '.',
        other => other,
    };
    let with_slashes = name.find(['.', '/']).is_some_and(|at| name[at..].starts_with('/'));
    let all: String = if with_slashes { name.chars().map(swapped).collect() } else { name.to_owned() };
    all.split('*').next().unwrap_or_default().to_owned()
}

/// Whether the old pod has a sysctl of a host namespace, which was accepted at first.
fn has_one_of_host(spec: &FieldValue<'_>) -> bool {
    let sysctls = spec.get("securityContext.sysctls");
    sysctls.list().iter().any(|sysctl| shared_with_host(sysctl.text_at(&["name"]), spec).is_some())
}

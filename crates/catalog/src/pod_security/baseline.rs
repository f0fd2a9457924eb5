//! Checks of the level `baseline`.

use super::pod::{Pod, collect, named, plural, quoted, users};
use super::{Violation, violation};
use pintle_meta::Value;
use pintle_meta::field::go_quote;
use std::collections::BTreeSet;

/// Capabilities that container runtimes grant by default, except NET_RAW.
const CAPABILITIES: [&str; 13] = [
    "AUDIT_WRITE",
    "CHOWN",
    "DAC_OVERRIDE",
    "FOWNER",
    "FSETID",
    "KILL",
    "MKNOD",
    "NET_BIND_SERVICE",
    "SETFCAP",
    "SETGID",
    "SETPCAP",
    "SETUID",
    "SYS_CHROOT",
];
/// Allowed sysctls, each with the minor version that first allowed it.
const SYSCTLS: [(&str, u64); 12] = [
    ("kernel.shm_rmid_forced", 0),
    ("net.ipv4.ip_local_port_range", 0),
    ("net.ipv4.tcp_syncookies", 0),
    ("net.ipv4.ping_group_range", 0),
    ("net.ipv4.ip_unprivileged_port_start", 0),
    ("net.ipv4.ip_local_reserved_ports", 27),
    ("net.ipv4.tcp_keepalive_time", 29),
    ("net.ipv4.tcp_fin_timeout", 29),
    ("net.ipv4.tcp_keepalive_intvl", 29),
    ("net.ipv4.tcp_keepalive_probes", 29),
    ("net.ipv4.tcp_rmem", 32),
    ("net.ipv4.tcp_wmem", 32),
];
/// Allowed SELinux types, as [`SYSCTLS`].
const SE_LINUX_TYPES: [(&str, u64); 5] = [
    ("", 0),
    ("container_t", 0),
    ("container_init_t", 0),
    ("container_kvm_t", 0),
    ("container_engine_t", 31),
];

fn is_allowed(pod: &Pod<'_>, allowed: &[(&str, u64)], value: &str) -> bool {
    allowed.iter().any(|(known, since)| *known == value && pod.is_since(*since))
}

/// Type of an AppArmor or seccomp profile, if it is set and does not confine the container.
fn unconfined(profile: &Value) -> Option<&str> {
    Some(profile.text_at(&["type"]))
        .filter(|ty| !profile.is_null() && !matches!(*ty, "RuntimeDefault" | "Localhost"))
}

pub(super) fn app_armor_profile(pod: &Pod<'_>) -> Option<Violation> {
    let mut types = BTreeSet::new();
    let setters = pod.setters("appArmorProfile", |profile| collect(&mut types, unconfined(profile)));
    let is_bad = |(key, value): &(&str, &str)| {
        key.starts_with("container.apparmor.security.beta.kubernetes.io/")
            && !(matches!(*value, "" | "runtime/default") || value.starts_with("localhost/"))
    };
    let annotations = shown(pod.annotations().filter(is_bad));
    let by_annotations = (!annotations.is_empty()).then(|| plural("annotation", annotations.len()));
    let setters =
        setters.into_iter().chain(by_annotations).reduce(|first, second| format!("{first} and {second}"))?;
    let values: Vec<&str> = types.into_iter().chain(annotations.iter().map(String::as_str)).collect();
    let reason = if values.len() == 1 { "forbidden AppArmor profile" } else { "forbidden AppArmor profiles" };
    violation(reason, format!("{setters} must not set AppArmor profile type to {}", quoted(values)))
}

/// `key="value"` for each annotation, sorted.
fn shown<'a>(annotations: impl Iterator<Item = (&'a str, &'a str)>) -> Vec<String> {
    let mut shown: Vec<String> =
        annotations.map(|(key, value)| format!("{key}={}", go_quote(value))).collect();
    shown.sort();
    shown
}

pub(super) fn capabilities(pod: &Pod<'_>) -> Option<Violation> {
    violation("non-default capabilities", added_capabilities(pod, &CAPABILITIES)?)
}

/// Detail for containers that add other capabilities than these.
pub(super) fn added_capabilities(pod: &Pod<'_>, allowed: &[&str]) -> Option<String> {
    let mut added = BTreeSet::new();
    let containers = pod.containers_with("capabilities", |capabilities| {
        collect(&mut added, capabilities.texts_at(&["add"]).filter(|name| !allowed.contains(name)))
    })?;
    Some(format!("{containers} must not include {} in securityContext.capabilities.add", quoted(added)))
}

pub(super) fn host_namespaces(pod: &Pod<'_>) -> Option<Violation> {
    let shared = ["hostNetwork", "hostPID", "hostIPC"]
        .into_iter()
        .filter(|field| pod.spec[*field].as_bool() == Some(true));
    violation(
        "host namespaces",
        shared.map(|field| format!("{field}=true")).reduce(|a, b| format!("{a}, {b}"))?,
    )
}

pub(super) fn host_path_volumes(pod: &Pod<'_>) -> Option<Violation> {
    let volumes = pod.spec.items_at(&["volumes"]).iter().filter(|volume| !volume["hostPath"].is_null());
    let names: Vec<&str> = volumes.map(|volume| volume.text_at(&["name"])).collect();
    violation("hostPath volumes", named("volume", &names)?)
}

pub(super) fn host_ports(pod: &Pod<'_>) -> Option<Violation> {
    let mut ports = BTreeSet::new();
    let containers = pod.containers_where(|container| {
        let numbers = container.items_at(&["ports"]).iter().filter_map(|port| port["hostPort"].as_int());
        collect(&mut ports, numbers.filter(|port| *port != 0).map(|port| port.to_string()))
    });
    let users = users("container", &containers)?;
    let noun = plural("hostPort", ports.len());
    violation("hostPort", format!("{users} {noun} {}", Vec::from_iter(ports).join(", ")))
}

pub(super) fn probe_hosts(pod: &Pod<'_>) -> Option<Violation> {
    if !pod.is_since(34) {
        return None;
    }
    let mut hosts = BTreeSet::new();
    let mut containers = pod.containers_where(|container| {
        let probes = ["livenessProbe", "readinessProbe", "startupProbe"].map(|name| &container[name]);
        let handlers =
            probes.into_iter().chain(["postStart", "preStop"].map(|name| &container["lifecycle"][name]));
        let used = handlers
            .flat_map(|handler| ["httpGet", "tcpSocket"].map(|action| handler.text_at(&[action, "host"])));
        collect(&mut hosts, used.filter(|host| !host.is_empty()))
    });
    containers.sort_unstable();
    let users = users("container", &containers)?;
    let noun = plural("probe or lifecycle host", hosts.len());
    violation("probe or lifecycle host", format!("{users} {noun} {}", quoted(hosts)))
}

pub(super) fn privileged(pod: &Pod<'_>) -> Option<Violation> {
    let containers = pod.containers_with("privileged", |flag| flag.as_bool() == Some(true))?;
    violation("privileged", format!("{containers} must not set securityContext.privileged=true"))
}

pub(super) fn proc_mount(pod: &Pod<'_>) -> Option<Violation> {
    if pod.has_user_namespace() { None } else { unmasked_proc_mount(pod) }
}

pub(super) fn unmasked_proc_mount(pod: &Pod<'_>) -> Option<Violation> {
    let mut types = BTreeSet::new();
    let containers = pod
        .containers_with("procMount", |ty| collect(&mut types, ty.as_str().filter(|ty| *ty != "Default")))?;
    violation(
        "procMount",
        format!("{containers} must not set securityContext.procMount to {}", quoted(types)),
    )
}

pub(super) fn se_linux_options(pod: &Pod<'_>) -> Option<Violation> {
    let mut types = BTreeSet::new();
    let mut fields = BTreeSet::new();
    let setters = pod.setters("seLinuxOptions", |options| {
        let ty = Some(options.text_at(&["type"])).filter(|ty| !is_allowed(pod, &SE_LINUX_TYPES, ty));
        let set = ["user", "role"].into_iter().filter(|field| !options.text_at(&[field]).is_empty());
        collect(&mut types, ty) | collect(&mut fields, set)
    })?;
    let fields = fields.into_iter().rev().map(|field| format!("{field} may not be set"));
    let problems: Vec<String> = named("type", &Vec::from_iter(types)).into_iter().chain(fields).collect();
    let detail = format!("{setters} set forbidden securityContext.seLinuxOptions: {}", problems.join("; "));
    violation("seLinuxOptions", detail)
}

pub(super) fn seccomp_profile(pod: &Pod<'_>) -> Option<Violation> {
    if !pod.is_since(19) {
        return seccomp_annotations(pod);
    }
    let mut types = BTreeSet::new();
    let setters = pod.setters("seccompProfile", |profile| collect(&mut types, unconfined(profile)))?;
    let detail = format!("{setters} must not set securityContext.seccompProfile.type to {}", quoted(types));
    violation("seccompProfile", detail)
}

fn seccomp_annotations(pod: &Pod<'_>) -> Option<Violation> {
    let names: BTreeSet<&str> = pod.containers_where(|_| true).into_iter().collect();
    let is_bad = |(key, value): &(&str, &str)| {
        let container = key.strip_prefix("container.seccomp.security.alpha.kubernetes.io/");
        let is_profile = *key == "seccomp.security.alpha.kubernetes.io/pod"
            || container.is_some_and(|name| names.contains(name));
        is_profile
            && !(matches!(*value, "runtime/default" | "docker/default") || value.starts_with("localhost/"))
    };
    let annotations = Some(shown(pod.annotations().filter(is_bad))).filter(|shown| !shown.is_empty())?;
    let noun = plural("annotation", annotations.len());
    violation("seccompProfile", format!("forbidden {noun} {}", annotations.join(", ")))
}

pub(super) fn sysctls(pod: &Pod<'_>) -> Option<Violation> {
    let names =
        pod.spec.items_at(&["securityContext", "sysctls"]).iter().map(|sysctl| sysctl.text_at(&["name"]));
    let forbidden: Vec<&str> = names.filter(|name| !is_allowed(pod, &SYSCTLS, name)).collect();
    if forbidden.is_empty() { None } else { violation("forbidden sysctls", forbidden.join(", ")) }
}

pub(super) fn host_process(pod: &Pod<'_>) -> Option<Violation> {
    let setters = pod.setters("windowsOptions", |options| options["hostProcess"].as_bool() == Some(true))?;
    violation(
        "hostProcess",
        format!("{setters} must not set securityContext.windowsOptions.hostProcess=true"),
    )
}

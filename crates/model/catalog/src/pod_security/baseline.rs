//! Checks of the level `baseline`.

use super::pod::{Pod, insert_all, join_quote, noun_with_names, pluralize, subject_and_verb};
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
const SYSCTLS: [(&str, u64); 14] = [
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
    ("net.ipv4.tcp_slow_start_after_idle", 37),
    ("net.ipv4.tcp_notsent_lowat", 37),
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
    let ty = profile.text_at(&["type"]);
    let is_allowed = profile.is_null() || matches!(ty, "RuntimeDefault" | "Localhost");
    if is_allowed { None } else { Some(ty) }
}

pub(super) fn app_armor_profile(pod: &Pod<'_>) -> Option<Violation> {
    let mut types = BTreeSet::new();
    let setters = pod.setters("appArmorProfile", |profile| insert_all(&mut types, unconfined(profile)));

    let is_forbidden = |(key, value): &(&str, &str)| {
        let is_allowed = matches!(*value, "" | "runtime/default") || value.starts_with("localhost/");
        key.starts_with("container.apparmor.security.beta.kubernetes.io/") && !is_allowed
    };
    let annotations = format_annotations(pod.annotations().filter(is_forbidden));

    let mut bad_setters = Vec::from_iter(setters);
    if !annotations.is_empty() {
        bad_setters.push(pluralize("annotation", annotations.len()));
    }
    if bad_setters.is_empty() {
        return None;
    }

    let setters = bad_setters.join(" and ");
    let values: Vec<&str> = types.into_iter().chain(annotations.iter().map(String::as_str)).collect();
    let reason = if values.len() == 1 { "forbidden AppArmor profile" } else { "forbidden AppArmor profiles" };
    violation(reason, format!("{setters} must not set AppArmor profile type to {}", join_quote(values)))
}

/// `key="value"` for each annotation, sorted.
fn format_annotations<'a>(annotations: impl Iterator<Item = (&'a str, &'a str)>) -> Vec<String> {
    let mut texts: Vec<String> =
        annotations.map(|(key, value)| format!("{key}={}", go_quote(value))).collect();
    texts.sort();
    texts
}

pub(super) fn capabilities(pod: &Pod<'_>) -> Option<Violation> {
    violation("non-default capabilities", added_capabilities(pod, &CAPABILITIES)?)
}

/// Detail for containers that add other capabilities than these.
pub(super) fn added_capabilities(pod: &Pod<'_>, allowed: &[&str]) -> Option<String> {
    let mut added = BTreeSet::new();
    let containers = pod.containers_with("capabilities", |capabilities| {
        insert_all(&mut added, capabilities.texts_at(&["add"]).filter(|name| !allowed.contains(name)))
    })?;
    Some(format!("{containers} must not include {} in securityContext.capabilities.add", join_quote(added)))
}

pub(super) fn host_namespaces(pod: &Pod<'_>) -> Option<Violation> {
    let shared = ["hostNetwork", "hostPID", "hostIPC"]
        .into_iter()
        .filter(|field| pod.spec[*field].as_bool() == Some(true));
    let detail = shared.map(|field| format!("{field}=true")).reduce(|a, b| format!("{a}, {b}"))?;
    violation("host namespaces", detail)
}

pub(super) fn host_path_volumes(pod: &Pod<'_>) -> Option<Violation> {
    let volumes = pod.spec.items_at(&["volumes"]).iter().filter(|volume| !volume["hostPath"].is_null());
    let names: Vec<&str> = volumes.map(|volume| volume.text_at(&["name"])).collect();
    violation("hostPath volumes", noun_with_names("volume", &names)?)
}

pub(super) fn host_ports(pod: &Pod<'_>) -> Option<Violation> {
    let mut ports = BTreeSet::new();
    let containers = pod.containers_where(|container| {
        let numbers = container.items_at(&["ports"]).iter().filter_map(|port| port["hostPort"].as_int());
        insert_all(&mut ports, numbers.filter(|port| *port != 0).map(|port| port.to_string()))
    });

    let containers_use = subject_and_verb("container", &containers)?;
    let noun = pluralize("hostPort", ports.len());
    violation("hostPort", format!("{containers_use} {noun} {}", Vec::from_iter(ports).join(", ")))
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
        insert_all(&mut hosts, used.filter(|host| !host.is_empty()))
    });
    containers.sort_unstable();

    let containers_use = subject_and_verb("container", &containers)?;
    let noun = pluralize("probe or lifecycle host", hosts.len());
    violation("probe or lifecycle host", format!("{containers_use} {noun} {}", join_quote(hosts)))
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
    let containers = pod.containers_with("procMount", |ty| {
        insert_all(&mut types, ty.as_str().filter(|ty| *ty != "Default"))
    })?;
    violation(
        "procMount",
        format!("{containers} must not set securityContext.procMount to {}", join_quote(types)),
    )
}

pub(super) fn se_linux_options(pod: &Pod<'_>) -> Option<Violation> {
    let mut types = BTreeSet::new();
    let mut fields = BTreeSet::new();
    let setters = pod.setters("seLinuxOptions", |options| {
        let forbidden_type =
            Some(options.text_at(&["type"])).filter(|ty| !is_allowed(pod, &SE_LINUX_TYPES, ty));
        let set_fields = ["user", "role"].into_iter().filter(|field| !options.text_at(&[field]).is_empty());
        let has_forbidden_type = insert_all(&mut types, forbidden_type);
        let has_forbidden_field = insert_all(&mut fields, set_fields);
        has_forbidden_type || has_forbidden_field
    })?;

    // Reversed, because kube-apiserver reports `user` before `role`.
    let fields = fields.into_iter().rev().map(|field| format!("{field} may not be set"));
    let problems: Vec<String> =
        noun_with_names("type", &Vec::from_iter(types)).into_iter().chain(fields).collect();
    let detail = format!("{setters} set forbidden securityContext.seLinuxOptions: {}", problems.join("; "));
    violation("seLinuxOptions", detail)
}

pub(super) fn seccomp_profile(pod: &Pod<'_>) -> Option<Violation> {
    if !pod.is_since(19) {
        return seccomp_annotations(pod);
    }

    let mut types = BTreeSet::new();
    let setters = pod.setters("seccompProfile", |profile| insert_all(&mut types, unconfined(profile)))?;
    let detail =
        format!("{setters} must not set securityContext.seccompProfile.type to {}", join_quote(types));
    violation("seccompProfile", detail)
}

fn seccomp_annotations(pod: &Pod<'_>) -> Option<Violation> {
    let names: BTreeSet<&str> = pod.containers_where(|_| true).into_iter().collect();
    let is_forbidden = |(key, value): &(&str, &str)| {
        let container = key.strip_prefix("container.seccomp.security.alpha.kubernetes.io/");
        let is_profile = *key == "seccomp.security.alpha.kubernetes.io/pod"
            || container.is_some_and(|name| names.contains(name));
        let is_allowed =
            matches!(*value, "runtime/default" | "docker/default") || value.starts_with("localhost/");
        is_profile && !is_allowed
    };

    let annotations = format_annotations(pod.annotations().filter(is_forbidden));
    if annotations.is_empty() {
        return None;
    }

    let noun = pluralize("annotation", annotations.len());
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

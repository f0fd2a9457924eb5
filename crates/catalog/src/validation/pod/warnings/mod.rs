//! Warnings of pod specs: deprecated or ineffective fields.
//!
//! Clients get the texts of kube-apiserver. Pairs of ports and paths are compared for the first [`COMPARED_MAX`] of
//! them only.

mod containers;
mod paths;
mod ports;
mod scheduling;
#[cfg(test)]
mod tests;
mod volumes;

use super::scheduling::{POD_AFFINITIES, PREFERRED, REQUIRED};
use crate::validation::addresses::ip_warning;
use pintle_meta::field::go_quote;
use pintle_meta::{Object, names};
use pintle_schema::Lookup;
use pintle_schema::validation::{FieldValue, quantity};

/// Ports or paths that are compared with each other.
const COMPARED_MAX: usize = 250;

/// Annotations without effect, and their replacements.
const DEPRECATED_ANNOTATIONS: [(&str, &str); 3] = [
    (
        "scheduler.alpha.kubernetes.io/critical-pod",
        "non-functional in v1.16+; use the \"priorityClassName\" field instead",
    ),
    ("security.alpha.kubernetes.io/sysctls", "non-functional in v1.11+; use the \"sysctls\" field instead"),
    (
        "security.alpha.kubernetes.io/unsafe-sysctls",
        "non-functional in v1.11+; use the \"sysctls\" field instead",
    ),
];

/// Warnings of a new pod.
pub(in crate::validation) fn pod_warnings(pod: &FieldValue<'_>) -> Vec<String> {
    let mut warnings = Vec::new();
    let messages = names::dns1123_label(pod.value().name());
    if !messages.is_empty() {
        warnings.push(format!(
            "metadata.name: this is used in the Pod's hostname, which can result in surprising behavior; a DNS label is recommended: [{}]",
            messages.join(" ")
        ));
    }

    warnings_for_pod_spec_and_meta(pod, false, &mut warnings);
    warnings
}

/// Warnings of a pod template.
pub(in crate::validation) fn warnings_for_pod_template(template: &FieldValue<'_>) -> Vec<String> {
    let mut warnings = Vec::new();
    warnings_for_pod_spec_and_meta(template, true, &mut warnings);
    warnings
}

/// Warnings of the metadata and spec of a pod or template.
fn warnings_for_pod_spec_and_meta(pod: &FieldValue<'_>, is_template: bool, warnings: &mut Vec<String>) {
    let metadata = pod.get("metadata");
    let spec = pod.get("spec");
    let annotations = metadata.get("annotations");

    scheduling::node_label_warnings(&spec, warnings);
    for (key, message) in DEPRECATED_ANNOTATIONS {
        let annotation = annotations.key(key);
        if annotation.is_set() {
            warnings.push(format!("{}: {message}", annotation.path()));
        }
    }

    volumes::volume_warnings(&spec.get("volumes"), warnings);
    paths::warnings_for_overlapping_virtual_paths(&spec.get("volumes"), warnings);

    warn_duplicates(&spec.get("hostAliases"), "ip", warnings);
    let secrets = spec.get("imagePullSecrets");
    warn_duplicates(&secrets, "name", warnings);
    for secret in secrets.items().filter(|secret| secret.value().text_at(&["name"]).is_empty()) {
        warnings.push(format!("{}: invalid empty name \"\"", secret.get("name").path()));
    }

    for name in ["memory", "ephemeral-storage"] {
        warn_fractional_bytes(&spec.get("overhead").key(name), warnings);
    }
    containers::container_warnings(&spec, &annotations, is_template, warnings);
    ports::port_warnings(&spec, warnings);

    let grace_period = spec.get("terminationGracePeriodSeconds");
    if grace_period.int() < 0 {
        warnings.push(format!(
            "{}: must be >= 0; negative values are invalid and will be treated as 1",
            grace_period.path()
        ));
    }

    scheduling::pod_affinity_warnings(&spec, warnings);

    let nameservers = spec.get("dnsConfig.nameservers");
    warnings.extend(nameservers.items().filter_map(|nameserver| ip_warning(&nameserver)));
    let aliases = spec.get("hostAliases");
    warnings.extend(aliases.items().filter_map(|alias| ip_warning(&alias.get("ip"))));
}

/// Items with the same value of `member`.
fn warn_duplicates(list: &FieldValue<'_>, member: &str, warnings: &mut Vec<String>) {
    if list.len() < 2 {
        return;
    }

    let mut seen = Lookup::new();
    for (item, value) in list.items().zip(list.list()) {
        let text = value.text_at(&[member]);
        if !seen.add(text) {
            warnings.push(format!("{}: duplicate {member} {}", item.get(member).path(), go_quote(text)));
        }
    }
}

/// Amount with a fraction of a byte.
fn warn_fractional_bytes(amount: &FieldValue<'_>, warnings: &mut Vec<String>) {
    if amount.is_set() && quantity(amount).has_fraction() {
        warnings.push(format!(
            "{}: fractional byte value {} is invalid, must be an integer",
            amount.path(),
            go_quote(amount.text())
        ));
    }
}

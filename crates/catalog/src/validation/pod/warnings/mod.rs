//! Warnings of pod specs: deprecated or ineffective fields.
//!
//! Clients get the texts of kube-apiserver. Pairs of ports and paths are compared for the first [`COMPARED`] of them
//! only.

mod containers;
mod paths;
mod ports;
mod scheduling;
#[cfg(test)]
mod tests;
mod volumes;

use super::scheduling::{PODS, PREFERRED, REQUIRED};
use crate::validation::addresses::ip_warning;
use pintle_meta::field::go_quote;
use pintle_meta::{Object, names};
use pintle_schema::Lookup;
use pintle_schema::validation::{FieldValue, quantity};

/// Ports or paths that are compared with each other.
const COMPARED: usize = 250;

/// Annotations without effect, and their replacements.
const OUTDATED: [(&str, &str); 3] = [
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
    all(pod, false, &mut warnings);
    warnings
}

/// Warnings of a pod template.
pub(in crate::validation) fn warnings(template: &FieldValue<'_>) -> Vec<String> {
    let mut warnings = Vec::new();
    all(template, true, &mut warnings);
    warnings
}

/// Warnings of the metadata and spec of a pod or template.
fn all(holder: &FieldValue<'_>, is_template: bool, warnings: &mut Vec<String>) {
    let metadata = holder.get("metadata");
    let spec = holder.get("spec");
    let annotations = metadata.get("annotations");
    scheduling::labels(&spec, warnings);
    for (key, instead) in OUTDATED {
        let outdated = annotations.key(key);
        if outdated.is_set() {
            warnings.push(format!("{}: {instead}", outdated.path()));
        }
    }
    volumes::volumes(&spec.get("volumes"), warnings);
    paths::overlaps(&spec.get("volumes"), warnings);
    duplicates(&spec.get("hostAliases"), "ip", warnings);
    let secrets = spec.get("imagePullSecrets");
    duplicates(&secrets, "name", warnings);
    for name in secrets.items().filter(|secret| secret.value().text_at(&["name"]).is_empty()) {
        warnings.push(format!("{}: invalid empty name \"\"", name.get("name").path()));
    }
    fractions(&spec.get("overhead"), warnings);
    containers::containers(&spec, &annotations, is_template, warnings);
    ports::ports(&spec, warnings);
    let period = spec.get("terminationGracePeriodSeconds");
    if period.int() < 0 {
        warnings.push(format!(
            "{}: must be >= 0; negative values are invalid and will be treated as 1",
            period.path()
        ));
    }
    scheduling::selectors(&spec, warnings);
    let servers = spec.get("dnsConfig.nameservers");
    warnings.extend(servers.items().filter_map(|server| ip_warning(&server)));
    let aliases = spec.get("hostAliases");
    warnings.extend(aliases.items().filter_map(|alias| ip_warning(&alias.get("ip"))));
}

/// Items with the same value of `member`.
fn duplicates(list: &FieldValue<'_>, member: &str, warnings: &mut Vec<String>) {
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

/// Amounts with a fraction of a byte.
fn fractions(amounts: &FieldValue<'_>, warnings: &mut Vec<String>) {
    ["memory", "ephemeral-storage"].iter().for_each(|name| fraction(&amounts.key(name), warnings));
}

fn fraction(amount: &FieldValue<'_>, warnings: &mut Vec<String>) {
    if amount.is_set() && quantity(amount).has_fraction() {
        warnings.push(format!(
            "{}: fractional byte value {} is invalid, must be an integer",
            amount.path(),
            go_quote(amount.text())
        ));
    }
}

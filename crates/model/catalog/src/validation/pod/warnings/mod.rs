//! Warnings of pod specs: deprecated or ineffective fields.
//!
//! Clients get the texts of kube-apiserver. Pairs of ports and paths are compared for the first [`COMPARED_MAX`] of
//! them only.

mod paths;
mod ports;
#[cfg(test)]
mod tests;

use super::scheduling::{POD_AFFINITIES, PREFERRED, REQUIRED};
use crate::validation::addresses::ip_warning;
use crate::validation::core::claim_warnings;
use crate::validation::node_labels::{deprecation, expression_warnings};
use crate::validation::pod::steps::visit_containers;
use pintle_meta::field::go_quote;
use pintle_meta::{Object, Value, names};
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

    node_label_warnings(&spec, warnings);
    for (key, message) in DEPRECATED_ANNOTATIONS {
        let annotation = annotations.key(key);
        if annotation.is_set() {
            warnings.push(format!("{}: {message}", annotation.path()));
        }
    }

    volume_warnings(&spec.get("volumes"), warnings);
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
    container_warnings(&spec, &annotations, is_template, warnings);
    ports::port_warnings(&spec, warnings);

    let grace_period = spec.get("terminationGracePeriodSeconds");
    if grace_period.int() < 0 {
        warnings.push(format!(
            "{}: must be >= 0; negative values are invalid and will be treated as 1",
            grace_period.path()
        ));
    }

    pod_affinity_warnings(&spec, warnings);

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

const SECCOMP_OF_POD: &str = "seccomp.security.alpha.kubernetes.io/pod";
const SECCOMP: &str = "container.seccomp.security.alpha.kubernetes.io/";
const APP_ARMOR: &str = "container.apparmor.security.beta.kubernetes.io/";

/// Warnings of all containers of a spec; `annotations` are those of the pod. They are about deprecated annotations,
/// fractions of a byte, and duplicate environment variables.
fn container_warnings(
    spec: &FieldValue<'_>,
    annotations: &FieldValue<'_>,
    is_template: bool,
    warnings: &mut Vec<String>,
) {
    let pod_context = spec.get("securityContext");
    if !pod_context.get("seccompProfile").is_set() {
        warn_seccomp_annotation(annotations, SECCOMP_OF_POD, warnings);
    }

    let is_container_profile = |key: &str| key.starts_with(SECCOMP) || key.starts_with(APP_ARMOR);
    let is_annotated = annotations.entries().any(|(key, _)| is_container_profile(key));
    visit_containers(spec, |container| {
        let container_context = container.get("securityContext");
        let name = container.get("name");

        if is_annotated && !container_context.get("seccompProfile").is_set() {
            warn_seccomp_annotation(annotations, &format!("{SECCOMP}{}", name.text()), warnings);
        }

        // For pods the strategy warns when it copies annotations to fields.
        let has_profile = || {
            [&container_context, &pod_context].iter().any(|context| context.get("appArmorProfile").is_set())
        };
        if is_annotated && is_template && !has_profile() {
            let key = format!("{APP_ARMOR}{}", name.text());
            let annotation = annotations.key(&key);
            if annotation.is_set() {
                let message = "deprecated since v1.30; use the \"appArmorProfile\" field instead";
                warnings.push(format!("{}: {message}", annotation.path()));
            }
        }

        warn_fractional_resources(&container.get("resources"), warnings);
        warn_duplicate_env(&container.get("env"), warnings);
    });
}

fn warn_seccomp_annotation(annotations: &FieldValue<'_>, key: &str, warnings: &mut Vec<String>) {
    let annotation = annotations.key(key);
    if annotation.is_set() {
        let message = "non-functional in v1.27+; use the \"seccompProfile\" field instead";
        warnings.push(format!("{}: {message}", annotation.path()));
    }
}

fn warn_fractional_resources(resources: &FieldValue<'_>, warnings: &mut Vec<String>) {
    let lists = [resources.get("limits"), resources.get("requests")];
    for name in ["memory", "ephemeral-storage"] {
        for list in &lists {
            warn_fractional_bytes(&list.key(name), warnings);
        }
    }
}

/// Duplicate variables, unless the later one refers to the earlier one.
fn warn_duplicate_env(variables: &FieldValue<'_>, warnings: &mut Vec<String>) {
    if variables.len() < 2 {
        return;
    }

    let mut seen = Lookup::new();
    for (variable, value) in variables.items().zip(variables.list()) {
        let name = value.text_at(&["name"]);
        if seen.add(name) {
            continue;
        }

        let reference = format!("$({name})");
        let literal = value.text_at(&["value"]);
        let has_value_from = value.get("valueFrom").is_some_and(|from| *from != Value::Null);
        if has_value_from || literal == reference || !literal.contains(&reference) {
            warnings.push(format!(
                "{}: hides previous definition of {}, which may be dropped when using apply",
                variable.path(),
                go_quote(name)
            ));
        }
    }
}

/// Warnings of deprecated node labels in a pod spec, and of selectors that match nothing.
fn node_label_warnings(spec: &FieldValue<'_>, warnings: &mut Vec<String>) {
    for (key, value) in spec.get("nodeSelector").entries() {
        if let Some(message) = deprecation(key) {
            warnings.push(format!("{}: {message}", value.path()));
        }
    }

    let node_affinity = spec.get("affinity.nodeAffinity");
    let terms = node_affinity.get(REQUIRED);
    terms.get("nodeSelectorTerms").items().for_each(|term| node_term_warnings(&term, false, warnings));
    for item in node_affinity.get(PREFERRED).items() {
        node_term_warnings(&item.get("preference"), true, warnings);
    }

    for constraint in spec.get("topologySpreadConstraints").items() {
        warn_deprecated_key(&constraint.get("topologyKey"), warnings);
        warn_null_selector(&constraint, warnings);
    }
}

/// Warnings of pod affinity terms without a selector.
fn pod_affinity_warnings(spec: &FieldValue<'_>, warnings: &mut Vec<String>) {
    let affinity = spec.get("affinity");
    for pod_affinity in POD_AFFINITIES.map(|member| affinity.get(member)) {
        pod_affinity.get(REQUIRED).items().for_each(|term| warn_null_selector(&term, warnings));
        for item in pod_affinity.get(PREFERRED).items() {
            warn_null_selector(&item.get("podAffinityTerm"), warnings);
        }
    }
}

fn warn_null_selector(term: &FieldValue<'_>, warnings: &mut Vec<String>) {
    let selector = term.get("labelSelector");
    if !selector.is_set() {
        warnings.push(format!("{}: a null labelSelector results in matching no pod", selector.path()));
    }
}

fn node_term_warnings(term: &FieldValue<'_>, with_values: bool, warnings: &mut Vec<String>) {
    let expressions = term.get("matchExpressions");
    if !with_values {
        warnings.extend(expression_warnings(&expressions));
        return;
    }

    for expression in expressions.items() {
        warn_deprecated_key(&expression.get("key"), warnings);
        for value in expression.get("values").items() {
            let messages = names::label_value(value.text()).into_iter();
            let warning = |message| format!("{}: {} is invalid, {message}", value.path(), value.text());
            warnings.extend(messages.map(warning));
        }
    }
}

fn warn_deprecated_key(key: &FieldValue<'_>, warnings: &mut Vec<String>) {
    if let Some(message) = deprecation(key.text()) {
        warnings.push(format!("{}: {} is {message}", key.path(), key.text()));
    }
}

const DEPRECATED: [(&str, &str); 9] = [
    ("photonPersistentDisk", "deprecated in v1.11, non-functional in v1.16+"),
    ("gitRepo", "deprecated in v1.11, and disabled by default in v1.33+"),
    ("scaleIO", "deprecated in v1.16, non-functional in v1.22+"),
    ("flocker", "deprecated in v1.22, non-functional in v1.25+"),
    ("storageos", "deprecated in v1.22, non-functional in v1.25+"),
    ("quobyte", "deprecated in v1.22, non-functional in v1.25+"),
    ("glusterfs", "deprecated in v1.25, non-functional in v1.26+"),
    ("cephfs", "deprecated in v1.28, non-functional in v1.31+"),
    ("rbd", "deprecated in v1.28, non-functional in v1.31+"),
];

/// Warnings of deprecated types in `volumes`.
fn volume_warnings(volumes: &FieldValue<'_>, warnings: &mut Vec<String>) {
    for volume in volumes.items() {
        for (source, message) in DEPRECATED {
            if volume.get(source).is_set() {
                // kube-apiserver spells this one differently.
                let name = if source == "storageos" { "storageOS" } else { source };
                warnings.push(format!("{}: {message}", volume.error_path(name).path()));
            }
        }

        let claim_spec = volume.get("ephemeral.volumeClaimTemplate.spec");
        if claim_spec.is_set() {
            warnings.extend(claim_warnings(&claim_spec));
        }
    }
}

//! Warnings of containers: deprecated annotations, fractions of a byte, and duplicate environment variables.

use super::warn_fractional_bytes;
use crate::validation::pod::steps::visit_containers;
use pintle_meta::Value;
use pintle_meta::field::go_quote;
use pintle_schema::Lookup;
use pintle_schema::validation::FieldValue;

const SECCOMP_OF_POD: &str = "seccomp.security.alpha.kubernetes.io/pod";
const SECCOMP: &str = "container.seccomp.security.alpha.kubernetes.io/";
const APP_ARMOR: &str = "container.apparmor.security.beta.kubernetes.io/";

/// Warnings of all containers of a spec; `annotations` are those of the pod.
pub(super) fn container_warnings(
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

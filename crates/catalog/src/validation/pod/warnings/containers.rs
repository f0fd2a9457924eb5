//! Warnings of containers: deprecated annotations, fractions of a byte, and duplicate environment variables.

use super::fraction;
use crate::validation::pod::steps::each_container;
use pintle_meta::Value;
use pintle_meta::field::go_quote;
use pintle_schema::Lookup;
use pintle_schema::validation::FieldValue;

const SECCOMP_OF_POD: &str = "seccomp.security.alpha.kubernetes.io/pod";
const SECCOMP: &str = "container.seccomp.security.alpha.kubernetes.io/";
const APP_ARMOR: &str = "container.apparmor.security.beta.kubernetes.io/";

/// Warnings of all containers of a spec; `annotations` are those of the pod.
pub(super) fn containers(
    spec: &FieldValue<'_>,
    annotations: &FieldValue<'_>,
    is_template: bool,
    warnings: &mut Vec<String>,
) {
    let of_pod = spec.get("securityContext");
    if !of_pod.get("seccompProfile").is_set() {
        seccomp(annotations, SECCOMP_OF_POD, warnings);
    }
    let is_of_container = |key: &str| key.starts_with(SECCOMP) || key.starts_with(APP_ARMOR);
    let is_annotated = annotations.entries().any(|(key, _)| is_of_container(key));
    each_container(spec, |container| {
        let own = container.get("securityContext");
        let name = container.get("name");
        if is_annotated && !own.get("seccompProfile").is_set() {
            seccomp(annotations, &format!("{SECCOMP}{}", name.text()), warnings);
        }
        // For pods the strategy warns when it copies annotations to fields.
        let has_profile = || [&own, &of_pod].iter().any(|context| context.get("appArmorProfile").is_set());
        if is_annotated && is_template && !has_profile() {
            let key = format!("{APP_ARMOR}{}", name.text());
            let outdated = annotations.key(&key);
            if outdated.is_set() {
                let instead = "deprecated since v1.30; use the \"appArmorProfile\" field instead";
                warnings.push(format!("{}: {instead}", outdated.path()));
            }
        }
        bytes(&container.get("resources"), warnings);
        environment(&container.get("env"), warnings);
    });
}

fn seccomp(annotations: &FieldValue<'_>, key: &str, warnings: &mut Vec<String>) {
    let outdated = annotations.key(key);
    if outdated.is_set() {
        let instead = "non-functional in v1.27+; use the \"seccompProfile\" field instead";
        warnings.push(format!("{}: {instead}", outdated.path()));
    }
}

fn bytes(resources: &FieldValue<'_>, warnings: &mut Vec<String>) {
    let lists = [resources.get("limits"), resources.get("requests")];
    for name in ["memory", "ephemeral-storage"] {
        for list in &lists {
            fraction(&list.key(name), warnings);
        }
    }
}

/// Duplicate variables, unless the later one refers to the earlier one.
fn environment(variables: &FieldValue<'_>, warnings: &mut Vec<String>) {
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
        let text = value.text_at(&["value"]);
        let is_from_elsewhere = value.get("valueFrom").is_some_and(|from| *from != Value::Null);
        if is_from_elsewhere || text == reference || !text.contains(&reference) {
            warnings.push(format!(
                "{}: hides previous definition of {}, which may be dropped when using apply",
                variable.path(),
                go_quote(name)
            ));
        }
    }
}

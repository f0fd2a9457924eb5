//! Deprecated node labels and their replacements.

use pintle_schema::validation::FieldValue;

/// Replacement of a deprecated node label.
pub(super) fn replacement(label: &str) -> Option<&'static str> {
    Some(match label {
        "beta.kubernetes.io/arch" => "kubernetes.io/arch",
        "beta.kubernetes.io/os" => "kubernetes.io/os",
        "beta.kubernetes.io/instance-type" => "node.kubernetes.io/instance-type",
        "failure-domain.beta.kubernetes.io/region" => "topology.kubernetes.io/region",
        "failure-domain.beta.kubernetes.io/zone" => "topology.kubernetes.io/zone",
        _ => return None,
    })
}

/// Deprecation message of a node label; `None` if the label is not deprecated.
pub(super) fn deprecation(label: &str) -> Option<&'static str> {
    Some(match label {
        "beta.kubernetes.io/arch" => r#"deprecated since v1.14; use "kubernetes.io/arch" instead"#,
        "beta.kubernetes.io/os" => r#"deprecated since v1.14; use "kubernetes.io/os" instead"#,
        "failure-domain.beta.kubernetes.io/region" => {
            r#"deprecated since v1.17; use "topology.kubernetes.io/region" instead"#
        }
        "failure-domain.beta.kubernetes.io/zone" => {
            r#"deprecated since v1.17; use "topology.kubernetes.io/zone" instead"#
        }
        "beta.kubernetes.io/instance-type" => {
            r#"deprecated since v1.17; use "node.kubernetes.io/instance-type" instead"#
        }
        "app.kubernetes.io/created-by" => "deprecated since v1.19",
        "scheduler.alpha.kubernetes.io/preferAvoidPods" => {
            "deprecated since v1.22; use Taints and Tolerations instead"
        }
        "node-role.kubernetes.io/master" => r#"use "node-role.kubernetes.io/control-plane" instead"#,
        _ => return None,
    })
}

/// Warnings about deprecated node labels in `matchExpressions`.
pub(super) fn expression_warnings(expressions: &FieldValue<'_>) -> impl Iterator<Item = String> {
    let keys = expressions.list().iter().map(|expression| expression.text_at(&["key"])).enumerate();
    keys.filter_map(|(index, key)| {
        let path = || format!("{}[{index}].key", expressions.path());
        deprecation(key).map(|text| format!("{}: {key} is {text}", path()))
    })
}

/// Warnings about deprecated node labels in a metav1.LabelSelector.
pub(super) fn selector_warnings(selector: &FieldValue<'_>) -> Vec<String> {
    let expressions = selector.get("matchExpressions");
    let labels = selector.get("matchLabels");

    let mut warnings: Vec<String> = expression_warnings(&expressions).collect();
    let warning = |label: &str| Some(format!("{}.{label}: {}", labels.path(), deprecation(label)?));
    warnings.extend(labels.entries().filter_map(|(label, _)| warning(label)));
    warnings
}

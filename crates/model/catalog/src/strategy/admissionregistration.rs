//! Strategies of admissionregistration.k8s.io: webhook configurations, admission policies and their bindings.

use crate::cells::non_null_at;
use crate::fields::{bump_when_unequal, definition};
use pintle_meta::Value;
use pintle_schema::{Strategy, ValidationContext};
use std::collections::BTreeMap;

/// Strategy of a kind in this group; `None` for the default one.
pub(super) fn of(kind: &str) -> Option<Box<dyn Strategy>> {
    match kind {
        "MutatingWebhookConfiguration" => Some(Box::new(MUTATING_WEBHOOKS)),
        "ValidatingWebhookConfiguration" => Some(Box::new(VALIDATING_WEBHOOKS)),
        "MutatingAdmissionPolicy" => Some(Box::new(Policy)),
        "MutatingAdmissionPolicyBinding" => Some(Box::new(PolicyBinding)),
        "ValidatingAdmissionPolicy" => Some(Box::new(Policy)),
        "ValidatingAdmissionPolicyBinding" => Some(Box::new(PolicyBinding)),
        _ => None,
    }
}

/// MutatingWebhookConfiguration.
const MUTATING_WEBHOOKS: WebhookConfiguration =
    WebhookConfiguration("io.k8s.api.admissionregistration.v1.MutatingWebhookConfiguration");
/// ValidatingWebhookConfiguration.
const VALIDATING_WEBHOOKS: WebhookConfiguration =
    WebhookConfiguration("io.k8s.api.admissionregistration.v1.ValidatingWebhookConfiguration");

/// ValidatingWebhookConfiguration or MutatingWebhookConfiguration, by its OpenAPI name. Any difference in their
/// webhooks increments the generation.
#[derive(Debug)]
struct WebhookConfiguration(&'static str);

impl Strategy for WebhookConfiguration {
    fn prepare_for_update(&self, object: &mut Value, old: &Value, _ctx: &ValidationContext<'_>) {
        bump_when_unequal(definition(self.0), object, old, "webhooks");
    }
}

/// admissionregistration.k8s.io ValidatingAdmissionPolicy and MutatingAdmissionPolicy.
#[derive(Debug)]
struct Policy;

impl Strategy for Policy {
    fn table_cells(&self, object: &Value, _now_unix_seconds: i64) -> Vec<Value> {
        let param_kind = match non_null_at(object, &["spec", "paramKind"]) {
            Some(kind) => format!("{}/{}", kind.text_at(&["apiVersion"]), kind.text_at(&["kind"])),
            None => "<unset>".to_owned(),
        };
        vec![param_kind.into()]
    }
}

/// admissionregistration.k8s.io ValidatingAdmissionPolicyBinding and MutatingAdmissionPolicyBinding.
#[derive(Debug)]
struct PolicyBinding;

impl Strategy for PolicyBinding {
    fn table_cells(&self, object: &Value, _now_unix_seconds: i64) -> Vec<Value> {
        let param_ref = object.at(&["spec", "paramRef"]);
        vec![param_ref.and_then(format_param_ref).unwrap_or_else(|| "<unset>".to_owned()).into()]
    }
}

/// `namespace/name`, `*/name` if the namespace is that of the request, or the selector as Go prints it.
fn format_param_ref(param_ref: &Value) -> Option<String> {
    match (param_ref.text_at(&["namespace"]), param_ref.text_at(&["name"])) {
        (_, "") => param_ref.get("selector").filter(|selector| !selector.is_null()).map(format_selector),
        ("", name) => Some(format!("*/{name}")),
        (namespace, name) => Some(format!("{namespace}/{name}")),
    }
}

fn format_selector(selector: &Value) -> String {
    let labels: BTreeMap<&str, &str> = selector
        .get("matchLabels")
        .and_then(Value::as_map)
        .into_iter()
        .flat_map(|labels| labels.iter())
        .map(|(key, value)| (key.as_str(), value.as_str().unwrap_or_default()))
        .collect();
    let labels: String = labels.iter().map(|(key, value)| format!("{key}: {value},")).collect();
    let expressions: String =
        selector.items_at(&["matchExpressions"]).iter().map(format_requirement).collect();

    format!(
        "&LabelSelector{{MatchLabels:map[string]string{{{labels}}},\
         MatchExpressions:[]LabelSelectorRequirement{{{expressions}}},}}"
    )
}

fn format_requirement(requirement: &Value) -> String {
    let values: Vec<&str> =
        requirement.items_at(&["values"]).iter().map(|value| value.as_str().unwrap_or_default()).collect();
    format!(
        "LabelSelectorRequirement{{Key:{},Operator:{},Values:[{}],}},",
        requirement.text_at(&["key"]),
        requirement.text_at(&["operator"]),
        values.join(" ")
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cells::tests::check;

    #[test]
    fn policy_cells_match_kube_apiserver() {
        check(
            &Policy,
            &[
                (r#"{"spec":{}}"#, r#"["<unset>"]"#),
                (r#"{"spec":{"paramKind":{"apiVersion":"x/v1","kind":"K"}}}"#, r#"["x/v1/K"]"#),
            ],
        );
    }

    #[test]
    fn binding_cells_match_kube_apiserver() {
        check(
            &PolicyBinding,
            &[
                (r#"{"spec":{}}"#, r#"["<unset>"]"#),
                (r#"{"spec":{"paramRef":{"name":"n"}}}"#, r#"["*/n"]"#),
                (r#"{"spec":{"paramRef":{"namespace":"ns","name":"n"}}}"#, r#"["ns/n"]"#),
                (
                    r#"{"spec":{"paramRef":{"selector":{"matchLabels":{"b":"2","a":"1"},
                        "matchExpressions":[{"key":"k","operator":"In","values":["x","y"]}]}}}}"#,
                    concat!(
                        r#"["&LabelSelector{MatchLabels:map[string]string{a: 1,b: 2,},"#,
                        r#"MatchExpressions:[]LabelSelectorRequirement{"#,
                        r#"LabelSelectorRequirement{Key:k,Operator:In,Values:[x y],},},}"]"#,
                    ),
                ),
            ],
        );
    }
}

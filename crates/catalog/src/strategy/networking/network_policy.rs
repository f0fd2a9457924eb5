//! NetworkPolicy.

use crate::fields::{bump_when_unequal, definition};
use pintle_meta::Value;
use pintle_schema::{FieldMask, Strategy, ValidationContext};

/// networking.k8s.io NetworkPolicy.
#[derive(Debug)]
pub(super) struct NetworkPolicy;

impl Strategy for NetworkPolicy {
    /// `policyTypes` defaults to Ingress, and Egress if there are egress rules.
    fn set_defaults(&self, _version: &str, object: &mut Value) {
        if !object.items_at(&["spec", "policyTypes"]).is_empty() {
            return;
        }

        let mut types = vec![Value::from("Ingress")];
        if !object.items_at(&["spec", "egress"]).is_empty() {
            types.push("Egress".into());
        }
        if let Some(entry) = object.entry_at(&["spec", "policyTypes"]) {
            *entry = types.into_iter().collect();
        }
    }

    fn prepare_for_update(&self, object: &mut Value, old: &Value, _ctx: &ValidationContext<'_>) {
        bump_when_unequal(definition("io.k8s.api.networking.v1.NetworkPolicy"), object, old, "spec");
    }

    fn defaulting_inputs(&self) -> FieldMask {
        FieldMask::At(&[("spec", FieldMask::At(&[("policyTypes", FieldMask::Whole)]))])
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cells::tests::check_default;
    use pintle_meta::Object;
    use pintle_meta::value::parse;
    use pintle_testkit::json_text;

    #[test]
    fn policy_types_default_by_rules() {
        check_default(
            &NetworkPolicy,
            "v1",
            &[
                (r#"{"spec":{}}"#, r#"{"spec":{"policyTypes":["Ingress"]}}"#),
                (
                    r#"{"spec":{"egress":[{}]}}"#,
                    r#"{"spec":{"egress":[{}],"policyTypes":["Ingress","Egress"]}}"#,
                ),
                (
                    r#"{"spec":{"egress":[{}],"policyTypes":["Ingress"]}}"#,
                    r#"{"spec":{"egress":[{}],"policyTypes":["Ingress"]}}"#,
                ),
            ],
        );
    }

    #[test]
    fn empty_list_increments_generation() {
        let generation = |spec: &str| {
            let old = parse(br#"{"metadata":{"generation":3},"spec":{"podSelector":{}}}"#).unwrap();
            let text = json_text!({"metadata": {"generation": 3}, "spec": spec});
            let mut object = parse(text.as_bytes()).unwrap();
            NetworkPolicy.prepare_for_update(&mut object, &old, &ValidationContext::default());
            object.generation()
        };

        assert_eq!(generation(r#"{"podSelector":{}}"#), 3);
        assert_eq!(generation(r#"{"podSelector":{},"ingress":[]}"#), 4);
    }
}

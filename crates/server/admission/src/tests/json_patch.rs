//! JSON patches of mutating policies.

use super::shortages::{cluster_with, pod_rules};
use crate::testing::json;
use pintle_catalog::catalog;
use pintle_context::Evaluator;

#[tokio::test(start_paused = true)]
async fn test_for_a_missing_field_passes_only_without_a_value() {
    for (test, label) in [
        ("path: '/metadata/labels'", Some("b")),
        ("path: '/metadata/labels', value: null", Some("")),
        ("path: '/spec/affinity/nodeAffinity', value: null", None),
    ] {
        let add = "JSONPatch{op: 'add', path: '/metadata/labels', value: {'a': 'b'}}";
        let patch = format!("[JSONPatch{{op: 'test', {test}}}, {add}]");
        let spec = json!({
            "failurePolicy": "Fail",
            "matchConstraints": {"resourceRules": pod_rules()},
            "mutations": [{"patchType": "JSONPatch", "jsonPatch": {"expression": patch}}],
        });
        let binding = json!({"kind": "MutatingAdmissionPolicyBinding", "spec": {"policyName": "p"}});
        let cluster = cluster_with(&[
            ("mutatingadmissionpolicies", json!({"kind": "MutatingAdmissionPolicy", "spec": spec})),
            ("mutatingadmissionpolicybindings", binding),
        ])
        .await;

        let outcome = cluster.admit(catalog().resource("", "pods").unwrap(), &Evaluator::Unlimited).await;
        let found = outcome.as_ref().ok().map(|pod| pod.text_at(&["metadata", "labels", "a"]));
        assert_eq!(found, label, "{test}: {outcome:?}");
    }
}

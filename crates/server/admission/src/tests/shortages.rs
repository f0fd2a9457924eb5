//! Policies and webhooks that ignore their failures, on a server whose capacity ends at each of their steps in turn.

use super::{ACCOUNT, ACTIVE, Cluster};
use crate::testing::{Json, json};
use pintle_catalog::catalog;
use pintle_context::{EvaluationLimits, Evaluator};
use pintle_flowcontrol::cpu::EvaluationPlaces;
use pintle_meta::evaluation::Allowance;
use pintle_meta::{Status, Value};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// A true condition with an operator that absorbs errors.
const IS_NEW_POD: &str = "!(!object.metadata.name.matches('^p+$') && oldObject == null)";
const IS_NOT_ALLOWED: &str = "!authorizer.requestResource.check('delete').allowed()";
const WAIT: Duration = Duration::from_secs(15);

pub(super) fn pod_rules() -> Json {
    json!([{"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": ["pods"]}])
}

pub(super) async fn cluster_with(configurations: &[(&str, Json)]) -> Cluster {
    let cluster = Cluster::start().await;
    cluster.put("namespaces/n", ACTIVE).await;
    cluster.put("serviceaccounts/n/default", ACCOUNT).await;
    for (plural, object) in configurations {
        let mut object = object.clone();
        object["apiVersion"] = json!("admissionregistration.k8s.io/v1");
        object["metadata"] = json!({"name": "p"});
        cluster.put(&format!("{plural}/p"), &object.to_string()).await;
    }
    sleep(Duration::from_secs(1)).await;
    cluster
}

async fn admit_pod(cluster: &Cluster, places: &EvaluationPlaces, steps: u64) -> Result<Value, Status> {
    let pods = catalog().resources().iter().find(|resource| resource.names.plural == "pods").unwrap();
    let limits = EvaluationLimits {
        allowance: Allowance { steps, ..Allowance::default() },
        places: places.clone(),
        usage: Arc::default(),
        memory: None,
        wait_deadline: Instant::now() + WAIT,
    };
    cluster.admit(pods, &Evaluator::Limited(limits)).await
}

/// The outcome with enough capacity. With less, there must be 429 or, if a place becomes free in time, that outcome.
async fn outcome_or_429(cluster: &Cluster) -> Result<Value, Status> {
    let places = EvaluationPlaces::new(1);
    let complete = admit_pod(cluster, &places, u64::MAX).await;

    for steps in 0.. {
        let taken = places.try_take().expect("each evaluation returns its place");
        let outcome = admit_pod(cluster, &places, steps).await;
        if outcome == complete {
            assert!(steps > 10, "the expressions have spent only {steps} steps");
            break;
        }
        let status = outcome.expect_err("a shortage has changed the object");
        assert_eq!(status.code, 429, "after {steps} steps: {status}");
        assert_eq!(status.details.unwrap().retry_after_seconds, 1);

        let other_evaluation = async {
            sleep(WAIT / 2).await;
            drop(taken);
        };
        let (after_wait, ()) = tokio::join!(admit_pod(cluster, &places, steps), other_evaluation);
        assert_eq!(after_wait, complete, "after {steps} steps");
    }
    complete
}

#[tokio::test(start_paused = true)]
async fn validating_policy_is_not_skipped() {
    let spec = json!({
        "failurePolicy": "Ignore",
        "matchConstraints": {"resourceRules": pod_rules()},
        "matchConditions": [{"name": "a", "expression": IS_NOT_ALLOWED}],
        "variables": [{"name": "isNew", "expression": IS_NEW_POD}],
        "validations": [{
            "expression": format!("!variables.isNew || !({IS_NOT_ALLOWED})"),
            "messageExpression": "[1, 2].map(i, object.metadata.name).join(' and ')",
        }],
    });
    let binding = json!({"policyName": "p", "validationActions": ["Deny"]});
    let cluster = cluster_with(&[
        ("validatingadmissionpolicies", json!({"kind": "ValidatingAdmissionPolicy", "spec": spec})),
        (
            "validatingadmissionpolicybindings",
            json!({"kind": "ValidatingAdmissionPolicyBinding", "spec": binding}),
        ),
    ])
    .await;

    let denial = outcome_or_429(&cluster).await.unwrap_err();
    assert!(denial.message.ends_with("denied request: p and p"), "{denial}");
}

#[tokio::test(start_paused = true)]
async fn mutating_policy_is_not_skipped() {
    let patch = "[JSONPatch{op: 'add', path: '/metadata/labels', value: {'a': object.metadata.name}}]";
    let spec = json!({
        "failurePolicy": "Ignore",
        "matchConstraints": {"resourceRules": pod_rules()},
        "matchConditions": [{"name": "a", "expression": IS_NEW_POD}],
        "mutations": [{"patchType": "JSONPatch", "jsonPatch": {"expression": patch}}],
    });
    let binding = json!({"policyName": "p"});
    let cluster = cluster_with(&[
        ("mutatingadmissionpolicies", json!({"kind": "MutatingAdmissionPolicy", "spec": spec})),
        (
            "mutatingadmissionpolicybindings",
            json!({"kind": "MutatingAdmissionPolicyBinding", "spec": binding}),
        ),
    ])
    .await;

    let pod = outcome_or_429(&cluster).await.unwrap();
    assert_eq!(pod.text_at(&["metadata", "labels", "a"]), "p");
}

/// The condition is false, so only the status tells a webhook that is skipped by mistake.
#[tokio::test(start_paused = true)]
async fn match_conditions_of_a_webhook_are_not_skipped() {
    let webhook = json!({
        "name": "a.example.com",
        "failurePolicy": "Ignore",
        "clientConfig": {"url": "https://127.0.0.1:1/"},
        "rules": pod_rules(),
        "matchConditions": [{"name": "a", "expression": format!("!({IS_NEW_POD})")}],
    });
    let configuration = json!({"kind": "ValidatingWebhookConfiguration", "webhooks": [webhook]});
    let cluster = cluster_with(&[("validatingwebhookconfigurations", configuration)]).await;

    outcome_or_429(&cluster).await.unwrap();
}

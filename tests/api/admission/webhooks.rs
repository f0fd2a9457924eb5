//! Mutating and validating webhooks that respond.

use super::{Backend, allow, configure, dead_webhook, deployment, patch, respond, start};
use crate::fixtures::{ADMISSION, CONFIG_MAPS, DEPLOYMENTS, PODS, named, plain_pod, webhook_configuration};
use pintle_meta::Value;
use pintle_tests::{Cluster, Directory, Planned, member};
use serde_json::{Value as Json, json};

const REVIEWS: &str = "/apis/authentication.k8s.io/v1/selfsubjectreviews";

fn containers(pod: &Value) -> Vec<&str> {
    pod.items_at(&["spec", "containers"]).iter().map(|container| container.text_at(&["name"])).collect()
}

fn inject_sidecar(review: &str) -> String {
    respond(review, |pod| {
        let containers = pod["spec"]["containers"].as_array().unwrap();
        if containers.iter().any(|container| container["name"] == "proxy") {
            return json!({});
        }
        let sidecar = json!({"name": "proxy", "image": "proxy:1"});
        patch(&json!([{"op": "add", "path": "/spec/containers/-", "value": sidecar}]))
    })
}

/// Labels a pod with the number of its containers.
fn count_containers(review: &str) -> String {
    respond(review, |pod| {
        let count = pod["spec"]["containers"].as_array().unwrap().len().to_string();
        patch(&json!([{"op": "add", "path": "/metadata/labels", "value": {"containers": count}}]))
    })
}

#[tokio::test]
async fn sidecar_is_injected_in_labelled_namespaces_and_gets_defaults() {
    let mut cluster = start(&[]).await;
    let backend = Backend::start(Planned::Computed(inject_sidecar)).await;
    let selector = json!({"namespaceSelector": {"matchLabels": {"injection": "enabled"}}});
    configure(&mut cluster, "mutating", "injector", backend.webhook("pods", &selector)).await;
    assert_eq!(containers(&cluster.ok("POST", PODS, &plain_pod("before")).await), ["app"]);

    let label = json!({"metadata": {"labels": {"injection": "enabled"}}});
    cluster.ok("PATCH", "/api/v1/namespaces/default", &label).await;
    let created = cluster.ok("POST", PODS, &plain_pod("after")).await;
    assert_eq!(containers(&created), ["app", "proxy"]);
    assert_eq!(created.items_at(&["spec", "containers"])[1].text_at(&["imagePullPolicy"]), "IfNotPresent");
    assert_eq!(backend.requests().len(), 1);
}

#[tokio::test]
async fn only_a_webhook_that_asks_for_reinvocation_sees_a_later_sidecar() {
    let injector = Backend::start(Planned::Computed(inject_sidecar)).await;
    let counter = Backend::start(Planned::Computed(count_containers)).await;
    for (name, policy, count, calls) in
        [("a", "Never", "1", 1), ("a", "IfNeeded", "2", 2), ("z", "Never", "2", 1), ("z", "IfNeeded", "2", 1)]
    {
        let mut cluster = start(&[]).await;
        configure(&mut cluster, "mutating", "injector", injector.webhook("pods", &json!({}))).await;
        let counting = counter.webhook("pods", &json!({"reinvocationPolicy": policy}));
        configure(&mut cluster, "mutating", name, counting).await;

        let created = cluster.ok("POST", PODS, &plain_pod("p")).await;
        assert_eq!(created.text_at(&["metadata", "labels", "containers"]), count, "{name} {policy}");
        assert_eq!(counter.requests().len(), calls, "{name} {policy}");
    }
}

#[tokio::test]
async fn validating_webhook_requires_a_label_and_sees_the_stored_object_as_the_old_one() {
    let require_team = |review: &str| {
        respond(review, |object| match &object["metadata"]["labels"]["team"] {
            Json::Null => json!({"allowed": false, "status": {"message": "label team is required"}}),
            _ => json!({}),
        })
    };
    let mut cluster = start(&[]).await;
    let backend = Backend::start(Planned::Computed(require_team)).await;
    let selector = json!({"objectSelector": {"matchLabels": {"test": "a"}}});
    configure(&mut cluster, "validating", "labels", backend.webhook("*", &selector)).await;

    let message = cluster.error(400, "POST", DEPLOYMENTS, &deployment("d", &json!({"test": "a"}))).await;
    assert_eq!(message, r#"admission webhook "test.example.com" denied the request: label team is required"#);
    assert_eq!(cluster.names(DEPLOYMENTS).await, [""; 0]);

    let node = json!({"metadata": {"name": "n", "labels": {"test": "a", "team": "a"}}});
    let stored = cluster.ok("POST", "/api/v1/nodes", &node).await;
    let change = json!({"metadata": {"labels": {"team": "b"}}, "spec": {"unschedulable": true}});
    cluster.ok("PATCH", "/api/v1/nodes/n", &change).await;
    assert_eq!(backend.requests().last().unwrap()["oldObject"], stored);
}

#[tokio::test]
async fn object_is_decoded_and_validated_after_a_patch() {
    let replicas = |review: &str| {
        respond(review, |object| {
            let value = if object["metadata"]["name"] == "text" { json!("three") } else { json!(-3) };
            patch(&json!([{"op": "replace", "path": "/spec/replicas", "value": value}]))
        })
    };
    let mut cluster = start(&[]).await;
    let backend = Backend::start(Planned::Computed(replicas)).await;
    let webhook = backend.webhook("deployments", &json!({"failurePolicy": "Ignore"}));
    configure(&mut cluster, "mutating", "replicas", webhook).await;

    let message = cluster.error(500, "POST", DEPLOYMENTS, &deployment("text", &json!({}))).await;
    let error = "cannot unmarshal string into Go struct field DeploymentSpec.spec.replicas";
    assert!(message.contains(error), "{message}");

    let message = cluster.error(422, "POST", DEPLOYMENTS, &deployment("negative", &json!({}))).await;
    assert!(message.contains("spec.replicas: Invalid value: -3"), "{message}");
    assert_eq!(cluster.names(DEPLOYMENTS).await, [""; 0]);
}

#[tokio::test]
async fn each_webhook_gets_the_version_of_its_rule() {
    let mut cluster = start(&[]).await;
    let backend = Backend::start(Planned::Computed(allow)).await;
    for version in ["v1", "v2"] {
        let rule = json!({
            "apiGroups": ["autoscaling"], "apiVersions": [version], "operations": ["*"], "resources": ["*"],
        });
        configure(&mut cluster, "mutating", version, backend.webhook("", &json!({"rules": [rule]}))).await;
    }

    let spec = json!({
        "maxReplicas": 2, "scaleTargetRef": {"apiVersion": "apps/v1", "kind": "Deployment", "name": "d"},
    });
    let scaler = json!({"metadata": {"name": "h"}, "spec": spec}).to_string();
    cluster.ok("POST", "/apis/autoscaling/v2/namespaces/default/horizontalpodautoscalers", &scaler).await;

    let requests = backend.requests();
    let versions: Vec<_> = requests
        .iter()
        .map(|request| {
            (request.text_at(&["object", "apiVersion"]), request.text_at(&["requestKind", "version"]))
        })
        .collect();
    assert_eq!(versions, [("autoscaling/v1", "v2"), ("autoscaling/v2", "v2")]);
}

#[tokio::test]
async fn match_condition_sees_the_resource_of_the_request_and_the_kind_of_the_rule() {
    let mut cluster = start(&[]).await;
    let rule =
        json!({"apiGroups": ["autoscaling"], "apiVersions": ["v2"], "operations": ["*"], "resources": ["*"]});
    let expression = "request.resource.version == 'v1' && request.kind.version == 'v2'";
    let settings = json!({"rules": [rule], "matchConditions": [{"name": "a", "expression": expression}]});
    configure(&mut cluster, "validating", "a", dead_webhook("", &settings)).await;

    let spec = json!({
        "maxReplicas": 2, "scaleTargetRef": {"apiVersion": "apps/v1", "kind": "Deployment", "name": "d"},
    });
    let scaler = json!({"metadata": {"name": "h"}, "spec": spec}).to_string();
    let path = |version| format!("/apis/autoscaling/{version}/namespaces/default/horizontalpodautoscalers");
    cluster.error(500, "POST", &path("v1"), &scaler).await;
    cluster.ok("POST", &path("v2"), &scaler).await;
}

#[tokio::test]
async fn dead_webhook_rejects_what_it_matches_and_nothing_else() {
    let mut cluster = start(&[]).await;
    let selector =
        json!({"objectSelector": {"matchExpressions": [{"key": "exempt", "operator": "DoesNotExist"}]}});
    configure(&mut cluster, "validating", "dead", dead_webhook("deployments", &selector)).await;

    let message = cluster.error(500, "POST", DEPLOYMENTS, &deployment("d", &json!({}))).await;
    assert!(message.contains(r#"failed calling webhook "test.example.com""#), "{message}");
    cluster.ok("POST", DEPLOYMENTS, &deployment("d", &json!({"exempt": "yes"}))).await;
    cluster.ok("POST", PODS, &plain_pod("p")).await;
    cluster.ok("DELETE", &format!("{DEPLOYMENTS}/d"), "").await;
}

#[tokio::test]
async fn server_starts_with_a_dead_webhook_on_everything_and_sees_changes_of_other_servers() {
    let directory = Directory::new();
    let (storage, _member) = member::start_single(&directory).await;
    let flag = storage.etcd_servers();
    let mut first = Cluster::start_with(&[&flag]).await;
    first.ok("DELETE", "/apis/rbac.authorization.k8s.io/v1/clusterroles/view", "").await;
    configure(&mut first, "mutating", "dead", dead_webhook("*/*", &json!({}))).await;

    let mut second = Cluster::start_with(&[&flag]).await;
    second.ok("GET", "/apis/rbac.authorization.k8s.io/v1/clusterroles/view", "").await;
    second.error(500, "POST", CONFIG_MAPS, &named("a")).await;
    first.ok("DELETE", &format!("{ADMISSION}/mutatingwebhookconfigurations/dead"), "").await;
    second.until("/debug/admission/webhooks", |page| page.items_at(&["webhooks"]).is_empty()).await;
    second.ok("POST", CONFIG_MAPS, &named("a")).await;
}

#[tokio::test]
async fn list_that_a_patch_empties_gets_no_default() {
    fn empty_policies(review: &str) -> String {
        let operations = json!([{"op": "replace", "path": "/spec/behavior/scaleDown/policies", "value": []}]);
        respond(review, |_| patch(&operations))
    }

    let mut cluster = start(&[]).await;
    let emptying = Backend::start(Planned::Computed(empty_policies)).await;
    let next = Backend::start(Planned::Computed(allow)).await;
    for (name, backend) in [("a", &emptying), ("b", &next)] {
        configure(&mut cluster, "mutating", name, backend.webhook("horizontalpodautoscalers", &json!({})))
            .await;
    }

    let target = json!({"apiVersion": "apps/v1", "kind": "Deployment", "name": "a"});
    let spec = json!({"scaleTargetRef": target, "maxReplicas": 3, "behavior": {}});
    let autoscaler = json!({"metadata": {"name": "a"}, "spec": spec}).to_string();
    let path = "/apis/autoscaling/v2/namespaces/default/horizontalpodautoscalers";
    let message = cluster.error(422, "POST", path, &autoscaler).await;
    assert!(message.contains("spec.behavior.scaleDown.policies: Required value"), "{message}");

    assert_eq!(next.requests()[0]["object"]["spec"]["behavior"]["scaleDown"].get("policies"), None);
}

const WARNING: &str = "webhooks[0].rules[1]: selfsubjectreviews.authentication.k8s.io is excluded from \
                       admission webhooks; this rule will have no effect";

fn deny(review: &str) -> String {
    respond(review, |_| json!({"allowed": false, "status": {"code": 403}}))
}

fn rule(group: &str, resource: &str) -> Json {
    json!({"apiGroups": [group], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": [resource]})
}

/// `ExcludeAdmissionWebhookVirtualResources`: reviews pass no webhook.
#[tokio::test]
async fn with_the_gate_reviews_skip_webhooks_and_rules_for_them_get_a_warning() {
    let backend = Backend::start(Planned::Computed(deny)).await;
    let rules =
        json!({"rules": [rule("", "configmaps"), rule("authentication.k8s.io", "selfsubjectreviews")]});
    let configuration = webhook_configuration("reviews", backend.webhook("", &rules));
    let review = json!({"apiVersion": "authentication.k8s.io/v1", "kind": "SelfSubjectReview"});

    for (is_excluded, status) in [(true, 201), (false, 403)] {
        let gate = format!("--feature-gates=ExcludeAdmissionWebhookVirtualResources={is_excluded}");
        let mut cluster = start(&["--emulated-version=1.37", gate.as_str()]).await;

        for phase in ["mutating", "validating"] {
            let path = format!("{ADMISSION}/{phase}webhookconfigurations");
            let created = cluster.send("POST", &path, &configuration).await;
            assert_eq!(created.status, 201, "{}", created.text());
            assert_eq!(created.header("warning").contains(WARNING), is_excluded, "{phase}");

            assert_eq!(cluster.status("POST", REVIEWS, &review).await, status, "{phase}");
            assert_eq!(cluster.status("POST", CONFIG_MAPS, &named("denied")).await, 403, "{phase}");
            cluster.ok("DELETE", &format!("{path}/reviews"), "").await;
        }

        if is_excluded {
            cluster.server.until_logged("names resources that are excluded from admission webhooks", 2).await;
        }
    }
}

//! kube-controller-manager converges under the preset of API faults. So a real cluster could produce those faults.

use super::{Api, DEPLOYMENT, is_not_found};
use pintle_meta::Value;
use pintle_tests::Implementation::Pintle;
use pintle_tests::{ControlPlane, is_long_run};
use serde_json::json;
use std::collections::BTreeSet;

#[tokio::test]
async fn controller_manager_converges_under_the_preset() {
    if !ControlPlane::is_installed() {
        return;
    }

    let mut plane = ControlPlane::new().await;
    plane.apiserver_variables = &[("PINTLE_FAULTS", "mixed")];
    let _storage = plane.start_storage(Pintle).await;
    let mut api = plane.start_apiserver(Pintle, &[]).await;
    let _controller_manager = plane.start_controller_manager(api.server.address).await;

    let seeds = if is_long_run() { 50 } else { 2 };
    for seed in 1..=seeds {
        assert_eq!(api.status("PUT", "/debug/faults", &json!({"preset": "mixed", "seed": seed})).await, 200);
        roll_out_and_remove(&mut api, &format!("seed-{seed}")).await;
    }

    let report = api.ok("GET", "/debug/faults?format=json", "").await;
    let injected: BTreeSet<&str> =
        report.items_at(&["injections"]).iter().map(|one| one.text_at(&["fault"])).collect();
    assert!(
        injected.is_superset(&["conflict", "lostResponse", "serverError", "watchEnd"].into()),
        "{injected:?}"
    );
}

async fn roll_out_and_remove(api: &mut Api, namespace: &str) {
    let deployments = format!("/apis/apps/v1/namespaces/{namespace}/deployments");
    let deployment = format!("{deployments}/web");
    let pods = format!("/api/v1/namespaces/{namespace}/pods");
    api.ok("POST", "/api/v1/namespaces", &json!({"metadata": {"name": namespace}})).await;
    api.ok("POST", &deployments, DEPLOYMENT).await;

    for (replicas, image) in [(5, "web:1"), (3, "web:2")] {
        // No kubelet makes a Pod ready, so the rollout must not wait for that.
        let spec = json!({
            "replicas": replicas,
            "strategy": {"rollingUpdate": {"maxUnavailable": "100%"}},
            "template": {"spec": {"containers": [{"name": "web", "image": image}]}},
        });
        api.ok("PATCH", &deployment, &json!({"spec": spec})).await;
        api.until(&pods, |pods| images(pods) == vec![image; replicas]).await;
        api.until(&deployment, |found| found["status"]["updatedReplicas"] == found["spec"]["replicas"]).await;
    }

    api.ok("DELETE", &deployment, "").await;
    api.until(&pods, |pods| images(pods).is_empty()).await;
    api.ok("DELETE", &format!("/api/v1/namespaces/{namespace}"), "").await;
    api.until(&format!("/api/v1/namespaces/{namespace}"), is_not_found).await;
}

fn images(pods: &Value) -> Vec<&str> {
    pods.items_at(&["items"])
        .iter()
        .map(|pod| pod.items_at(&["spec", "containers"])[0].text_at(&["image"]))
        .collect()
}

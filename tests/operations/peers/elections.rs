//! Coordinated leader election, with the real kube-scheduler and kube-controller-manager as candidates.

use super::{Api, is_not_found};
use pintle_meta::Value;
use pintle_testkit::eventually;
use pintle_testkit::process::Process;
use pintle_tests::ControlPlane;
use pintle_tests::Implementation::Pintle;
use serde_json::json;

const GATE: &str = "--feature-gates=CoordinatedLeaderElection=true";
const CANDIDATES: &str = "/apis/coordination.k8s.io/v1beta1/namespaces/kube-system/leasecandidates";
const SCHEDULER_LEASE: &str = "/apis/coordination.k8s.io/v1/namespaces/kube-system/leases/kube-scheduler";

#[tokio::test]
async fn components_are_elected_and_an_older_version_is_preferred() {
    if !ControlPlane::is_installed() {
        return;
    }

    let mut plane = ControlPlane::new().await;
    plane.component_flags = &[GATE];
    let _storage = plane.start_storage(Pintle).await;
    let mut api =
        plane.start_apiserver(Pintle, &[GATE, "--runtime-config=coordination.k8s.io/v1beta1=true"]).await;

    let controller_manager = plane.start_controller_manager(api.server.address).await;
    let scheduler = plane.start_scheduler(api.server.address).await;
    until_it_leads(&controller_manager).await;
    until_it_leads(&scheduler).await;
    drop(controller_manager);

    create_candidate(&mut api, "expired", "2000-01-01T00:00:00.000000Z").await;
    api.until(&format!("{CANDIDATES}/expired"), is_not_found).await;

    // With this time, the candidate never needs to respond to a ping.
    create_candidate(&mut api, "older", "9000-01-01T00:00:00.000000Z").await;
    let lease = api.until(SCHEDULER_LEASE, |lease| in_spec(lease, "preferredHolder") == "older").await;
    assert_ne!(in_spec(&lease, "holderIdentity"), "older");

    // The scheduler has stopped to renew its Lease, which would last for ten minutes.
    api.ok("PATCH", SCHEDULER_LEASE, &json!({"spec": {"leaseDurationSeconds": 1}})).await;
    let granted = api.until(SCHEDULER_LEASE, |lease| in_spec(lease, "holderIdentity") == "older").await;
    assert_eq!(in_spec(&granted, "preferredHolder"), "");
}

async fn until_it_leads(component: &Process) {
    eventually!(component.log().to_lowercase().contains("successfully acquired lease")).await;
}

async fn create_candidate(api: &mut Api, name: &str, renewed: &str) {
    let candidate = json!({"metadata": {"name": name}, "spec": {
        "leaseName": "kube-scheduler",
        "strategy": "OldestEmulationVersion",
        "binaryVersion": "1.1.0",
        "emulationVersion": "1.1.0",
        "renewTime": renewed,
    }});
    api.ok("POST", CANDIDATES, &candidate).await;
}

fn in_spec<'a>(lease: &'a Value, field: &str) -> &'a str {
    lease.text_at(&["spec", field])
}

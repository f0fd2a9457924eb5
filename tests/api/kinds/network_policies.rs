//! The generation of a NetworkPolicy, for which empty and missing lists and maps differ.

use pintle_meta::Object;
use pintle_tests::Cluster;
use serde_json::json;

const POLICIES: &str = "/apis/networking.k8s.io/v1/namespaces/default/networkpolicies";

#[tokio::test]
async fn empty_list_or_map_in_a_selector_increments_the_generation() {
    let mut cluster = Cluster::in_memory(&[]).await;
    let peer = |peer| json!({"ingress": [{"from": [peer]}]});
    let exists = json!({"key": "a", "operator": "Exists", "values": []});

    let specs = [
        json!({"podSelector": {"matchLabels": {}}}),
        peer(json!({"namespaceSelector": {"matchExpressions": []}})),
        peer(json!({"podSelector": {"matchExpressions": [exists]}})),
        peer(json!({"ipBlock": {"cidr": "192.0.2.0/24", "except": []}})),
    ];
    for (number, spec) in specs.into_iter().enumerate() {
        let policy = json!({"metadata": {"name": format!("p{number}")}, "spec": spec});
        let created = cluster.ok("POST", POLICIES, &policy).await;

        // Storage has lost the empty value, so the same spec is a change.
        let updated = cluster.ok("PUT", &format!("{POLICIES}/p{number}"), &policy).await;
        assert_eq!(updated.generation(), 2, "{spec}");
        assert_eq!(updated["spec"], created["spec"]);
    }
}

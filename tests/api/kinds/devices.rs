//! Kinds of resource.k8s.io as Kubernetes 1.37.

use pintle_tests::Cluster;
use serde_json::json;

#[tokio::test]
async fn taint_rules_of_v1_need_a_resource_version_and_are_deleted_with_a_status() {
    let flags = ["--emulated-version=1.37", "--runtime-config=resource.k8s.io/v1beta2=true"];
    let mut cluster = Cluster::in_memory(&flags).await;
    let rule = json!({"metadata": {"name": "a"}, "spec": {"taint": {"key": "k", "effect": "None"}}});

    for (version, of_update, deleted_kind) in [("v1", 422, "Status"), ("v1beta2", 200, "DeviceTaintRule")] {
        let rules = format!("/apis/resource.k8s.io/{version}/devicetaintrules");
        let path = format!("{rules}/a");

        let created = cluster.ok("POST", &rules, &rule).await;
        assert_ne!(created.text_at(&["spec", "taint", "timeAdded"]), "");
        let manager = &created.items_at(&["metadata", "managedFields"])[0];
        assert!(manager.at(&["fieldsV1", "f:spec", "f:taint", "f:timeAdded"]).is_some(), "{version}");
        assert_eq!(cluster.ok("GET", &path, "").await["spec"], created["spec"]);

        assert_eq!(cluster.status("PUT", &path, &rule).await, of_update, "{version}");
        assert_eq!(cluster.ok("DELETE", &path, "").await.text_at(&["kind"]), deleted_kind);
    }
}

#[tokio::test]
async fn slices_are_selected_by_pool_and_warn_of_upper_case_drivers() {
    const SLICES: &str = "/apis/resource.k8s.io/v1/resourceslices";
    let mut cluster = Cluster::in_memory(&["--emulated-version=1.37"]).await;

    for (name, driver, has_warning) in [("a", "gpu", false), ("b", "GPU", true)] {
        let pool = json!({"name": format!("pool-{name}"), "resourceSliceCount": 1});
        let slice =
            json!({"metadata": {"name": name}, "spec": {"driver": driver, "pool": pool, "allNodes": true}});

        let reply = cluster.send("POST", SLICES, &slice).await;
        assert_eq!(reply.status, 201, "{}", reply.text());
        assert_eq!(reply.header("warning").contains("should be lowercase"), has_warning);
    }

    assert_eq!(cluster.names(&format!("{SLICES}?fieldSelector=spec.pool.name%3Dpool-b")).await, ["b"]);
}

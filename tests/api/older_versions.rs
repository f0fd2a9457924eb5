//! Requests that tell 1.34, 1.35 and 1.36 apart although no gate decides them. The responses were read from the
//! sources of each version.

use crate::fixtures::{CRDS, PODS, crd_version, crd_with_versions};
use pintle_tests::Cluster;
use serde_json::json;

const SLICES: &str = "/apis/resource.k8s.io/v1/resourceslices";

#[tokio::test]
async fn responses_are_those_of_the_version() {
    for minor in [34, 35, 36] {
        let mut cluster = Cluster::in_memory(&[
            &format!("--emulated-version=1.{minor}"),
            "--disable-admission-plugins=ServiceAccount",
            "--feature-gates=ContainerRestartRules=true,DRAPartitionableDevices=true",
        ])
        .await;

        upper_case_driver(&mut cluster, minor).await;
        init_containers(&mut cluster, minor).await;
        counters(&mut cluster, minor).await;
        claims(&mut cluster, minor).await;
        numbers(&mut cluster, minor).await;
        binding_with_invalid_metadata(&mut cluster, minor).await;
    }
}

async fn upper_case_driver(cluster: &mut Cluster, minor: u8) {
    let pool = json!({"name": "p", "resourceSliceCount": 1});
    let slice =
        json!({"metadata": {"name": "upper"}, "spec": {"driver": "GPU", "nodeName": "n", "pool": pool}});

    let reply = cluster.send_once("POST", SLICES, &slice).await;
    assert_eq!(reply.status, 201, "{}", reply.text());
    assert_eq!(reply.headers.contains_key("warning"), minor >= 35, "as 1.{minor}");
}

async fn init_containers(cluster: &mut Cluster, minor: u8) {
    let pod = |name: &str, field: &str, value| {
        let init = json!({"name": "init", "image": "i", field: value});
        let spec = json!({"initContainers": [init], "containers": [{"name": "c", "image": "i"}]});
        json!({"metadata": {"name": name}, "spec": spec})
    };

    let resized =
        pod("a", "resizePolicy", json!([{"resourceName": "memory", "restartPolicy": "RestartContainer"}]));
    assert_eq!(
        cluster.status("POST", PODS, &resized).await,
        if minor < 36 { 201 } else { 422 },
        "as 1.{minor}"
    );

    let rule = json!({"action": "Restart", "exitCodes": {"operator": "In", "values": [1]}});
    let without_policy = pod("b", "restartPolicyRules", json!([rule]));
    assert_eq!(cluster.status("POST", PODS, &without_policy).await, if minor < 35 { 201 } else { 422 });

    let path = format!("{PODS}/c/status");
    let status = |state| json!({"status": {"initContainerStatuses": [{"name": "init", "state": state}]}});
    cluster.ok("POST", PODS, &pod("c", "restartPolicy", json!("Never"))).await;
    cluster.ok("PATCH", &path, &status(json!({"terminated": {"exitCode": 1}}))).await;
    let running = status(json!({"terminated": null, "running": {}}));
    assert_eq!(cluster.status("PATCH", &path, &running).await, if minor < 35 { 200 } else { 422 });
}

async fn counters(cluster: &mut Cluster, minor: u8) {
    let counters = json!({"memory": {"value": "1"}});
    let slice = |name: &str, device_count: usize, sets: &[&str]| {
        let consumed = ["a", "b", "c"].map(|set| json!({"counterSet": set, "counters": counters}));
        let device = |number| json!({"name": format!("d{number}"), "consumesCounters": consumed});
        json!({"metadata": {"name": name}, "spec": {
            "driver": "gpu", "nodeName": "n", "pool": {"name": "p", "resourceSliceCount": 1},
            "sharedCounters": Vec::from_iter(sets.iter().map(|set| json!({"name": set, "counters": counters}))),
            "devices": Vec::from_iter((0..device_count).map(device)),
        }})
    };

    let together = slice("together", 100, &["a", "b", "c"]);
    assert_eq!(cluster.status("POST", SLICES, &together).await, if minor < 35 { 201 } else { 422 });

    let message = cluster.error(422, "POST", SLICES, &slice("dangling", 1, &["a", "b"])).await;
    assert_eq!(message.contains("must reference a counterSet"), minor < 35, "{message}");
}

async fn claims(cluster: &mut Cluster, minor: u8) {
    let request =
        json!({"name": "r", "exactly": {"deviceClassName": "c", "tolerations": [{"operator": "Exists"}]}});
    let devices = json!({"requests": [request], "constraints": [{"distinctAttribute": "a.io/b"}]});
    let claim = json!({"metadata": {"name": "a"}, "spec": {"devices": devices}});

    // Both gates are off before 1.36. A constraint that has lost its only field is invalid.
    let reply =
        cluster.send_once("POST", "/apis/resource.k8s.io/v1/namespaces/default/resourceclaims", &claim).await;
    assert_eq!(reply.status, if minor == 35 { 422 } else { 201 }, "{}", reply.text());
    assert_eq!(reply.text().contains(r#""tolerations":"#), minor != 35, "{}", reply.text());
}

async fn numbers(cluster: &mut Cluster, minor: u8) {
    const TABS: &str = "/apis/example.com/v1/tabs";
    let schema = json!({"type": "object", "properties": {"size": {"type": "integer", "format": "int32"}}});
    cluster
        .ok("POST", CRDS, &crd_with_versions("tabs", "Cluster", "Tab", &[crd_version("v1", &schema)]))
        .await;
    cluster.server.until(TABS, 200).await;

    let tab = json!({"apiVersion": "example.com/v1", "kind": "Tab", "metadata": {"name": "a"}, "size": 1_u64 << 32});
    assert_eq!(cluster.status("POST", TABS, &tab).await, if minor < 36 { 201 } else { 422 }, "as 1.{minor}");
}

/// The fix of 1.37.3 applies to all versions. 1.34 ignores the labels of a Binding.
async fn binding_with_invalid_metadata(cluster: &mut Cluster, minor: u8) {
    let spec = json!({"containers": [{"name": "c", "image": "i"}]});
    let half = "x".repeat(200 * 1024);
    cluster
        .ok("POST", PODS, &json!({"metadata": {"name": "bound", "annotations": {"a": half}}, "spec": spec}))
        .await;

    let path = format!("{PODS}/bound/binding?dryRun=All");
    for (field, entries, expected) in [
        ("labels", json!({"rack": "row 7"}), if minor < 35 { 201 } else { 422 }),
        ("annotations", json!({"a b": ""}), 422),
        ("annotations", json!({"b": half}), 422),
        ("annotations", json!({"controller.kubernetes.io/pod-deletion-cost": "high"}), 422),
        ("annotations", json!({"a": half, "b": "row 7"}), 201),
    ] {
        let binding = json!({"metadata": {"name": "bound", field: entries}, "target": {"name": "n"}});
        assert_eq!(cluster.status("POST", &path, &binding).await, expected, "{field} as 1.{minor}");
    }
}

#[tokio::test]
async fn taint_rule_of_1_34_selects_by_class_and_expression() {
    const RULES: &str = "/apis/resource.k8s.io/v1alpha3/devicetaintrules";
    let mut cluster = Cluster::in_memory(&[
        "--emulated-version=1.34",
        "--feature-gates=DRADeviceTaints=true",
        "--runtime-config=resource.k8s.io/v1alpha3=true",
    ])
    .await;
    let rule = |class: &str, expression: &str| {
        let selector = json!({"deviceClassName": class, "selectors": [{"cel": {"expression": expression}}]});
        let taint = json!({"key": "broken", "effect": "NoExecute"});
        json!({"metadata": {"name": "a"}, "spec": {"deviceSelector": selector, "taint": taint}})
    };

    let message = cluster.error(422, "POST", RULES, &rule("GPU", "device.")).await;
    assert!(
        message.contains("deviceClassName: Invalid") && message.contains("expression: Invalid"),
        "{message}"
    );

    cluster.ok("POST", RULES, &rule("gpu", "true")).await;
    let stored = cluster.server.get(&format!("{RULES}/a")).await;
    let selector =
        r#""deviceSelector":{"deviceClassName":"gpu","selectors":[{"cel":{"expression":"true"}}]}"#;
    assert!(stored.text().contains(selector), "{}", stored.text());
    assert!(
        cluster
            .server
            .get("/openapi/v3/apis/resource.k8s.io/v1alpha3")
            .await
            .text()
            .contains("deviceClassName")
    );
}

#[tokio::test]
async fn pod_of_1_35_has_a_workload_reference_with_its_gate() {
    let pod = |group: &str| {
        let reference = json!({"name": "w", "podGroup": group});
        json!({"metadata": {"name": "a"}, "spec": {"containers": [{"name": "c", "image": "i"}], "workloadRef": reference}})
    };

    for is_enabled in [false, true] {
        let gate = format!("--feature-gates=GenericWorkload={is_enabled}");
        let flags = ["--emulated-version=1.35", "--disable-admission-plugins=ServiceAccount", &gate];
        let mut cluster = Cluster::in_memory(&flags).await;

        let invalid = cluster.status("POST", &format!("{PODS}?dryRun=All"), &pod("A")).await;
        assert_eq!(invalid, if is_enabled { 422 } else { 201 });

        cluster.ok("POST", PODS, &pod("g")).await;
        let stored = cluster.ok("GET", &format!("{PODS}/a"), "").await;
        assert_eq!(stored.text_at(&["spec", "workloadRef", "podGroup"]), if is_enabled { "g" } else { "" });
    }
}

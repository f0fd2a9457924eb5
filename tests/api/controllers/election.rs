//! Which server runs the controllers, and when none does.

use super::{create, create_garbage, start};
use pintle_tests::{Cluster, Directory, member};
use serde_json::json;
use std::time::Duration;

const LEASES: &str = "/apis/coordination.k8s.io/v1/namespaces/kube-system/leases";

#[tokio::test]
async fn another_server_does_the_work_of_one_that_is_killed_or_stopped() {
    let directory = Directory::new();
    let (storage, _member) = member::start_single(&directory).await;
    let flags = [&storage.etcd_servers(), "--controllers"];
    let mut leader = Cluster::start_with(&flags).await;
    leader.server.until_logged("the built-in controllers are running", 1).await;

    for is_killed in [true, false] {
        let mut next = Cluster::start_with(&flags).await;
        assert!(!next.server.log().contains("this server is the leader"));

        if is_killed {
            leader.server.kill();
        } else {
            leader.server.stop().await;
        }

        // Only a leader that is stopped releases its Lease.
        let lease = next.ok("GET", &format!("{LEASES}/pintle-controllers"), "").await;
        let holder = lease.text_at(&["spec", "holderIdentity"]);
        let is_released = holder.is_empty() || holder.ends_with(&next.server.address().to_string());
        assert_eq!(is_released, !is_killed, "{holder}");

        let garbage = create_garbage(&mut next, "garbage").await;
        next.server.until(&garbage, 404).await;
        leader = next;
    }
}

#[tokio::test]
async fn controllers_stop_while_a_controller_manager_holds_its_lease() {
    let mut cluster = start().await;
    let spec = json!({"holderIdentity": "manager", "leaseDurationSeconds": 3600});
    create(&mut cluster, LEASES, json!({"name": "kube-controller-manager"}), spec).await;
    let stopped = "kube-controller-manager holds its Lease; the built-in controllers are stopped";
    cluster.server.until_logged(stopped, 1).await;

    let garbage = create_garbage(&mut cluster, "garbage").await;
    tokio::time::sleep(Duration::from_millis(500)).await;
    cluster.ok("GET", &garbage, "").await;

    // After this change the Lease expires, and no event says so.
    let shorter = json!({"spec": {"leaseDurationSeconds": 1}});
    cluster.ok("PATCH", &format!("{LEASES}/kube-controller-manager"), &shorter).await;
    cluster.server.until(&garbage, 404).await;
}

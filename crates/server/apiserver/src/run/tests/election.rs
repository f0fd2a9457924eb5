//! Which server runs the controllers, and when none does.

use super::cluster::Cluster;
use super::server::TestServer;
use super::{CONFIG_MAPS, LEASES};
use pintle_config::LeaseTimes;
use pintle_testkit::eventually;
use serde_json::json;
use std::time::Duration;
use tokio::time::{Instant, sleep};

const RUNNING: &str = "the built-in controllers are running";
/// Time in which running controllers collect garbage.
const COLLECTED_WITHIN: Duration = Duration::from_secs(2);

/// Creates a ConfigMap whose owner does not exist, and returns its path.
async fn create_garbage(server: &TestServer) -> String {
    let owners = json!([{"apiVersion": "v1", "kind": "Secret", "name": "absent", "uid": "absent"}]);
    server.ok("POST", CONFIG_MAPS, json!({"metadata": {"name": "garbage", "ownerReferences": owners}})).await;
    format!("{CONFIG_MAPS}/garbage")
}

#[tokio::test(flavor = "local", start_paused = true)]
async fn another_server_does_the_work_of_one_that_is_killed_or_stopped() {
    let times = LeaseTimes::default();
    let cluster = Cluster::new();
    let mut leader = cluster.start(cluster.config_with_controllers(1)).await;
    eventually!(cluster.log.count(RUNNING) == 1).await;

    for (host, is_killed) in [(2, true), (3, false)] {
        let terms = cluster.log.count("this server is the leader");
        let next = cluster.start(cluster.config_with_controllers(host)).await;
        sleep(times.duration + times.retry_period).await;
        assert_eq!(cluster.log.count("this server is the leader"), terms);

        if is_killed {
            drop(leader);
        } else {
            leader.stop().await;
        }
        let ended = Instant::now();

        // Only a leader that is stopped releases its Lease.
        let lease = next.ok("GET", &format!("{LEASES}/pintle-controllers"), "").await;
        let holder = lease.text_at(&["spec", "holderIdentity"]);
        let is_released = holder.is_empty() || holder.ends_with(&format!("192.0.2.{host}:6443"));
        assert_eq!(is_released, !is_killed, "{holder}");

        let garbage = create_garbage(&next).await;
        next.until(&garbage, 404).await;
        let expiry = if is_killed { times.duration } else { Duration::ZERO };
        let expected = expiry.saturating_sub(times.retry_period)..expiry + COLLECTED_WITHIN;
        assert!(expected.contains(&ended.elapsed()), "{:?}", ended.elapsed());
        leader = next;
    }
}

#[tokio::test(flavor = "local", start_paused = true)]
async fn controllers_stop_while_a_controller_manager_holds_its_lease() {
    let cluster = Cluster::new();
    let server = cluster.start(cluster.config_with_controllers(1)).await;
    server.until("/api/v1/namespaces/default/serviceaccounts/default", 200).await;

    let spec = json!({"holderIdentity": "manager", "leaseDurationSeconds": 3600});
    server.ok("POST", LEASES, json!({"metadata": {"name": "kube-controller-manager"}, "spec": spec})).await;
    let stopped = "kube-controller-manager holds its Lease; the built-in controllers are stopped";
    eventually!(cluster.log.count(stopped) == 1).await;

    let garbage = create_garbage(&server).await;
    sleep(5 * COLLECTED_WITHIN).await;
    server.ok("GET", &garbage, "").await;

    // After this change the Lease expires, and no event says so.
    let shorter = json!({"spec": {"leaseDurationSeconds": 1}});
    server.ok("PATCH", &format!("{LEASES}/kube-controller-manager"), shorter).await;
    server.until(&garbage, 404).await;
}

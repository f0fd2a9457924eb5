//! The second storage cluster, for Events and Leases.

use super::cli;
use super::release::{Cluster, MEMBERS};
use pintle_testkit::eventually;
use std::time::Duration;

const EVENTS: &str = "pintle-events-0";
const LEASES: &str = "/apis/coordination.k8s.io/v1/namespaces/default/leases";
const ONE_MEMBER_EACH: &str = "--set=storage.replicas=1,events.replicas=1";

/// The steps of docs/install/helm.md#second-storage-cluster.
#[tokio::test]
async fn upgrade_adds_the_cluster_and_its_outage_leaves_servers_ready() {
    if !cli::is_installed().await {
        return;
    }

    let mut cluster = Cluster::new().await;
    let no_delay = "--set=apiserver.shutdownDelaySeconds=0,apiserver.shutdownWatchSeconds=0";
    cluster.render(&[ONE_MEMBER_EACH, no_delay]).await;
    cluster.start_ready(&[MEMBERS[0], "apiserver"]).await;
    assert_eq!(cluster.send("POST", LEASES, r#"{"metadata": {"name": "moved"}}"#).await.status, 201);

    cluster.stop(&["apiserver"]).await;
    let events = "--set=events.enabled=true,events.newClusterUntil=2999-01-01T00:00:00Z";
    cluster.render(&[ONE_MEMBER_EACH, "--is-upgrade", events]).await;
    cluster.start_ready(&[EVENTS]).await;

    let to = "--to=https://pintle-events-0.pintle-events.default.svc.cluster.local:2379";
    let words = ["move-resources", "/events", "coordination.k8s.io/leases", "--keep-revision", to];
    let moved = eventually!(every = Duration::from_secs(1), {
        let moved = cluster.ctl(&words).await;
        // A key of the stopped server may have to expire.
        if moved.stderr.contains("an API server is running") { Err(moved.stderr) } else { Ok(moved) }
    })
    .await;
    moved.assert_success();

    cluster.start_ready(&["apiserver"]).await;
    assert_eq!(cluster.send("GET", &format!("{LEASES}/moved"), "").await.status, 200);
    assert_eq!(
        cluster.ctl(&["get", "/registry/leases/", "--prefix", "--keys-only"]).await.assert_success(),
        ""
    );

    drop(cluster.running.remove(EVENTS));
    eventually!(cluster.send("GET", "/readyz", "").await.status != 200, "the outage is not noticed").await;
    cluster.ready(&["apiserver"]).await;
}

//! Repair after an interrupted write: exactly the ClusterIPs and node ports of Services stay allocated,
//! whether the server stopped or only the request was cancelled.

use super::*;
use crate::background::bootstrap::tests::{BlockingStorage, bootstraps};
use pintle_catalog::strategy::service_allocation::{allocated_cluster_ips, allocated_node_ports};
use pintle_handlers::{all_objects, allocator, loopback, test_server};
use pintle_meta::value::parse;
use pintle_meta::{Object, Value};
use pintle_storage::memory::Memory;
use pintle_watchcache::Freshness;
use std::collections::BTreeSet;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

const SERVICE: &str = r#"{"metadata":{"namespace":"default","name":"a"},
    "spec":{"type":"LoadBalancer","externalTrafficPolicy":"Local","ports":[{"port":80}]}}"#;

#[tokio::test]
async fn server_stopped_at_any_write_leaks_nothing() {
    let mut writes = 0;
    while !interrupted(writes, false).await {
        writes += 1;
    }
    // Create: ClusterIP, node ports, Service. Update: Service, node ports. Delete: Service, ClusterIP.
    assert_eq!(writes, 7);
}

#[tokio::test]
async fn request_cancelled_at_any_write_leaks_nothing() {
    let mut writes = 0;
    while !interrupted(writes, true).await {
        writes += 1;
    }
}

/// Creates, updates and deletes a Service, interrupted after `writes` writes. Returns whether all were done.
async fn interrupted(writes: u64, server_continues: bool) -> bool {
    let memory = Arc::new(Memory::new());
    assert!(bootstraps(&memory, u64::MAX).await);

    let tasks = TaskTracker::new();
    let halt = CancellationToken::new();
    let storage = BlockingStorage::new(&memory, writes);
    let first = test_server(Arc::<BlockingStorage>::clone(&storage), &tasks, halt.clone());
    let finished = tokio::select! {
        () = service_lifecycle(&first) => true,
        () = storage.blocked.notified() => false,
    };
    if server_continues {
        storage.unblock();
        first.allocations.releases.close();
        first.allocations.releases.wait().await;
    }

    let next = test_server(BlockingStorage::new(&memory, u64::MAX), &tasks, halt.clone());
    repair(&next, &mut LeakedPorts::default(), i64::MAX).await.unwrap();

    let endpoint = next.served().preferred("", "services").unwrap();
    let services = all_objects(&next, &endpoint, Freshness::Latest).await.unwrap();
    let endpoint = next.served().preferred("networking.k8s.io", "ipaddresses").unwrap();
    let addresses = all_objects(&next, &endpoint, Freshness::Latest).await.unwrap();
    let held: BTreeSet<String> =
        services.iter().flat_map(allocated_cluster_ips).map(|address| address.to_string()).collect();
    assert!(addresses.iter().map(|address| address.name()).eq(held.iter()), "{addresses:?} {held:?}");

    let taken: BTreeSet<i64> =
        allocator::repair_node_ports(&next, |ports, _| ports.iter().collect()).await.unwrap();
    assert_eq!(taken, services.iter().flat_map(allocated_node_ports).collect(), "after {writes} writes");

    halt.cancel();
    tasks.close();
    tasks.wait().await;
    finished
}

/// Creates a Service with node ports, updates it to one without, and deletes it.
async fn service_lifecycle(server: &Arc<Server>) {
    let endpoint = server.served().preferred("", "services").unwrap();
    let mut service = loopback::create(server, &endpoint, parse(SERVICE.as_bytes()).unwrap()).await.unwrap();
    assert_eq!((allocated_cluster_ips(&service).len(), allocated_node_ports(&service).len()), (1, 2));

    *service.entry_at(&["spec", "type"]).unwrap() = "ClusterIP".into();
    service.take_at(&["metadata", "managedFields"]);
    let service: Value = loopback::update(server, &endpoint, service).await.unwrap();
    assert_eq!((allocated_cluster_ips(&service).len(), allocated_node_ports(&service).len()), (1, 0));

    loopback::delete(server, &endpoint, &service).await.unwrap();
}

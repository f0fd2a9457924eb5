//! Endpoints of the Service `kubernetes` while API servers start and stop.

use super::cluster::{Cluster, ENDPOINTS, addresses, items};
use crate::fixtures::json_text;
use pintle_meta::{Object, Value};
use pintle_storage::{KeyRange, Op, RangeRequest, Storage, Txn};
use pintle_testkit::eventually;
use pintle_tests::Apiserver;

/// Path of the Endpoints object.
const PATH: &str = "/api/v1/namespaces/default/endpoints/kubernetes";
const SLICES: &str = "/apis/discovery.k8s.io/v1/namespaces/default/endpointslices\
                      ?labelSelector=kubernetes.io/service-name=kubernetes";

/// Waits until both objects have these addresses, as seen by one server.
async fn until_addresses(server: &Apiserver, expected: &[&str]) {
    server.until("/readyz", 200).await;
    eventually!({
        let endpoints = server.get(PATH).await.json();
        let slices = items(&server.get(SLICES).await.body);
        let of_endpoints = addresses(&json_text(&endpoints["subsets"]));
        let of_slice =
            slices.first().map(|slice| addresses(&json_text(&slice["endpoints"]))).unwrap_or_default();

        let is_current = of_endpoints == expected && of_slice == expected;
        if is_current {
            Ok(())
        } else {
            Err(format!("expected {expected:?}, but found {of_endpoints:?} and {of_slice:?}"))
        }
    })
    .await;
}

/// What the conformance test "should have Endpoints and EndpointSlices pointing to API Server" of Kubernetes
/// checks.
#[tokio::test]
async fn endpoints_and_slices_point_to_the_api_server() {
    let server = Apiserver::in_memory(&["--advertise-address=192.0.2.1"]).await;
    server.until("/api/v1/namespaces/default/services/kubernetes", 200).await;
    until_addresses(&server, &["192.0.2.1"]).await;

    let endpoints = server.get(PATH).await.json();
    let slices = items(&server.get(SLICES).await.body);
    assert_eq!((endpoints["subsets"].as_list().unwrap().len(), slices.len()), (1, 1));
    let port = |port: &Value| (port["name"].clone(), port["port"].clone(), port["protocol"].clone());
    let expected =
        (Value::from("https"), Value::from(i64::from(server.address().port())), Value::from("TCP"));
    assert_eq!(port(&endpoints["subsets"].as_list().unwrap()[0]["ports"].as_list().unwrap()[0]), expected);
    assert_eq!(port(&slices[0]["ports"].as_list().unwrap()[0]), expected);
    assert_eq!(slices[0].name(), "kubernetes");
    server.stop().await;
}

#[tokio::test]
async fn stopping_server_loses_its_endpoint_before_it_closes() {
    let cluster = Cluster::start("stopped").await;
    let one = cluster.apiserver(1, &["--shutdown-delay-duration=10m"]);
    let two = cluster.apiserver(2, &[]);
    until_addresses(&two, &["192.0.2.1", "192.0.2.2"]).await;

    one.terminate();
    until_addresses(&two, &["192.0.2.2"]).await;
    // It still serves clients that have not noticed.
    assert_eq!(one.get(PATH).await.status, 200);
    one.kill();

    // The last one leaves an empty list, even if its key has expired.
    let storage = cluster.storage();
    storage.txn(Txn::new().then(Op::delete("/registry/masterleases/192.0.2.2"))).await.unwrap();
    two.stop().await;
    let found = storage.range(RangeRequest::new(KeyRange::key(ENDPOINTS))).await.unwrap();
    let endpoints = String::from_utf8(found.kvs[0].bytes().unwrap().to_vec()).unwrap();
    assert!(addresses(&endpoints).is_empty(), "{endpoints}");
}

//! Endpoints of the Service `kubernetes` while API servers are killed, stopped and restarted.

use super::cluster::{Cluster, ENDPOINTS, addresses, items};
use crate::fixtures::json_text;
use futures_util::StreamExt;
use parking_lot::Mutex;
use pintle_meta::{Object, Value};
use pintle_storage::{Event, KeyRange, Op, RangeRequest, Revision, Storage, Txn, WatchRequest, WatchUpdate};
use pintle_testkit::eventually;
use pintle_tests::{Apiserver, Connection, Protocol, Reply, TOKEN, request};
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;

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
async fn pods_reach_the_api_while_api_servers_are_killed() {
    let cluster = Cluster::start("killed").await;
    let network = Network::new(cluster.directory.path());
    let mut servers = Vec::new();
    for host in 1..=3 {
        let server = cluster.apiserver(host, &[]);
        server.until("/readyz", 200).await;
        network.connect(&format!("192.0.2.{host}"), &server);
        servers.push(server);
    }
    until_addresses(&servers[0], &["192.0.2.1", "192.0.2.2", "192.0.2.3"]).await;

    let mut client = PodClient {
        network: network.clone(),
        endpoints: (1..=3).map(|host| format!("192.0.2.{host}")).collect(),
        responses: Default::default(),
    };

    // Each kill waits for a lease of 15 seconds, which no flag shortens.
    let kills = if pintle_skip::is_long_run() { 2 } else { 1 };
    let restarts = async {
        for host in 1..=kills {
            servers.remove(0).kill();
            let left = if host == 1 { ["192.0.2.2", "192.0.2.3"] } else { ["192.0.2.1", "192.0.2.3"] };
            until_addresses(&servers[0], &left).await;
            let server = cluster.apiserver(host, &[]);
            network.connect(&format!("192.0.2.{host}"), &server);
            servers.push(server);
            until_addresses(&servers[0], &["192.0.2.1", "192.0.2.2", "192.0.2.3"]).await;
        }
    };
    tokio::select! {
        () = restarts => {}
        () = client.run(usize::MAX) => unreachable!("it never ends"),
    }

    // The client finds the server that came back last, too.
    client.run(30).await;
    assert_eq!(client.responses.len(), 3, "{:?}", client.responses);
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

#[tokio::test]
async fn rolling_restart_keeps_a_shared_address() {
    let cluster = Cluster::start("shared").await;
    let mut servers = [cluster.apiserver(100, &[]), cluster.apiserver(100, &[])];
    for server in &servers {
        until_addresses(server, &["192.0.2.100"]).await;
    }

    let storage = cluster.storage();
    // A key without a storage lease, as in a restored backup, is that of a server that is gone.
    let stale = r#"{"kind":"Endpoints","apiVersion":"v1","metadata":{},"subsets":[{"addresses":[{"ip":"192.0.2.9"}]}]}"#;
    storage.txn(Txn::new().then(Op::put("/registry/masterleases/192.0.2.9", stale))).await.unwrap();
    let begun = storage.revision().await.unwrap();

    for server in &mut servers {
        let next = cluster.apiserver(100, &[]);
        next.until("/readyz", 200).await;
        std::mem::replace(server, next).stop().await;
        until_addresses(server, &["192.0.2.100"]).await;
    }

    // Every version of the object since then.
    let watched = WatchRequest::new(KeyRange::key(ENDPOINTS)).from(Revision::new(begun.get() + 1));
    let mut watch = storage.watch(watched).await.unwrap();
    let last = Txn::new().then(Op::delete(ENDPOINTS));
    let last = storage.txn(last).await.unwrap().revision;
    loop {
        let WatchUpdate::Events(events) = watch.next().await.unwrap().unwrap() else { continue };
        for event in &events {
            if let Event::Put { kv, .. } = event {
                let text = String::from_utf8(kv.bytes().unwrap().to_vec()).unwrap();
                assert_eq!(addresses(&text), ["192.0.2.100"], "{text}");
            }
        }
        if events.iter().any(|event| event.revision() >= last) {
            break;
        }
    }

    // The servers create the object again.
    until_addresses(&servers[0], &["192.0.2.100"]).await;
    let found = storage.range(RangeRequest::new(KeyRange::key("/registry/masterleases/192.0.2.9"))).await;
    assert!(found.unwrap().kvs.is_empty());
}

/// A client like those in pods: it finds API servers only by the endpoints of the Service `kubernetes`.
///
/// Network of the cluster: the server behind each advertised address.
#[derive(Clone)]
pub(crate) struct Network {
    sockets: Arc<Mutex<BTreeMap<String, SocketAddr>>>,
    /// Directory for the certificates of the servers, which outlive them.
    directory: PathBuf,
}

impl Network {
    pub(crate) fn new(directory: &Path) -> Network {
        Network { sockets: Arc::default(), directory: directory.to_owned() }
    }

    pub(crate) fn connect(&self, address: &str, server: &Apiserver) {
        // Renamed, because the client may be reading the old one.
        let copy = self.directory.join("new.crt");
        std::fs::copy(server.certificate(), &copy).unwrap();
        std::fs::rename(copy, self.certificate(address)).unwrap();
        self.sockets.lock().insert(address.to_owned(), server.address());
    }

    fn certificate(&self, address: &str) -> PathBuf {
        self.directory.join(format!("{address}.crt"))
    }
}

pub(crate) struct PodClient {
    pub(crate) network: Network,
    /// Endpoints as of the last response.
    pub(crate) endpoints: Vec<String>,
    /// Responses by address.
    pub(crate) responses: BTreeMap<String, u32>,
}

impl PodClient {
    /// Sends `count` requests, each to another endpoint. Like kube-proxy and client-go, it tries the next
    /// endpoint if a connection fails.
    ///
    /// # Panics
    /// If no endpoint responds.
    pub(crate) async fn run(&mut self, count: usize) {
        for turn in 0..count {
            let mut order = self.endpoints.clone();
            order.rotate_left(turn % self.endpoints.len());
            let mut response = None;
            for address in order {
                response = self.get(&address).await.map(|reply| (address, reply));
                if response.is_some() {
                    break;
                }
            }

            let (address, reply) =
                response.unwrap_or_else(|| panic!("no endpoint of {:?} responds", self.endpoints));
            assert_eq!(reply.status, 200, "{address}: {}", reply.text());
            *self.responses.entry(address).or_default() += 1;
            self.endpoints = addresses(reply.text());
            assert!(!self.endpoints.is_empty(), "{}", reply.text());
            // Each request costs a TLS handshake.
            tokio::time::sleep(std::time::Duration::from_millis(20)).await;
        }
    }

    /// `None` if the server is gone or ends the connection.
    async fn get(&self, address: &str) -> Option<Reply> {
        let socket = self.network.sockets.lock()[address];
        let certificate = self.network.certificate(address);
        let mut connection = Connection::to(socket, &certificate, Protocol::H2).await.ok()?;
        connection.send(request("GET", PATH, &[("authorization", TOKEN)], "")).await.ok()
    }
}

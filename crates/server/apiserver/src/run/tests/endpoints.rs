//! Endpoints of the Service `kubernetes`, as clients see them while API servers are killed and restarted.

use super::cluster::Cluster;
use super::server::TestServer;
use super::{ENDPOINTS_KEY, addresses};
use futures_util::StreamExt;
use pintle_storage::{Event, KeyRange, Op, Revision, Storage, Txn, WatchRequest, WatchUpdate};
use pintle_testkit::eventually;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use tokio::time::{Instant, sleep};

const ENDPOINTS: &str = "/api/v1/namespaces/default/endpoints/kubernetes";
const SLICES: &str = "/apis/discovery.k8s.io/v1/namespaces/default/endpointslices\
                      ?labelSelector=kubernetes.io/service-name=kubernetes";
const ALL: [&str; 3] = ["192.0.2.1", "192.0.2.2", "192.0.2.3"];
/// The time to live of the key of a server, and a little more.
const FOLLOWED_WITHIN: Duration = Duration::from_secs(17);

/// Whether both objects have these addresses, as seen by one server.
async fn has_addresses(server: &TestServer, expected: &[&str]) -> bool {
    addresses(&server.send("GET", ENDPOINTS, "").await.text) == expected
        && addresses(&server.send("GET", SLICES, "").await.text) == expected
}

/// A client like those in pods: it finds API servers only by the endpoints of the Service `kubernetes`.
struct PodClient {
    /// The running server behind each address.
    network: BTreeMap<String, TestServer>,
    /// Endpoints as of the last response.
    endpoints: Vec<String>,
    requests: usize,
}

impl PodClient {
    /// Sends a request, each time to another endpoint, and returns the one that has responded. Like kube-proxy and
    /// client-go, it tries the next endpoint if nobody listens.
    async fn request(&mut self) -> String {
        self.requests += 1;
        let mut order = self.endpoints.clone();
        order.rotate_left(self.requests % self.endpoints.len());
        let address = order.into_iter().find(|address| self.network.contains_key(address));
        let address = address.unwrap_or_else(|| panic!("no endpoint of {:?} responds", self.endpoints));

        let reply = self.network[&address].send("GET", ENDPOINTS, "").await;
        assert_eq!(reply.status, 200, "{address}: {}", reply.text);
        self.endpoints = addresses(&reply.text);
        assert!(!self.endpoints.is_empty(), "{}", reply.text);
        address
    }

    /// Sends requests until the last server, which is never killed, has these addresses.
    async fn run_until(&mut self, expected: &[&str]) {
        let begun = Instant::now();
        while !has_addresses(&self.network[ALL[2]], expected).await {
            assert!(
                begun.elapsed() < FOLLOWED_WITHIN,
                "expected {expected:?}, but found {:?}",
                self.endpoints
            );
            self.request().await;
            sleep(Duration::from_millis(500)).await;
        }
    }
}

#[tokio::test(flavor = "local", start_paused = true)]
async fn pods_reach_the_api_while_api_servers_are_killed() {
    let cluster = Cluster::new();
    let mut network = BTreeMap::new();
    for (host, address) in (1..).zip(ALL) {
        network.insert(address.to_owned(), cluster.start(cluster.config(host)).await);
    }
    eventually!(has_addresses(&network[ALL[0]], &ALL).await).await;
    let mut client = PodClient { network, endpoints: ALL.map(str::to_owned).into(), requests: 0 };

    for (host, killed, left) in [(1, ALL[0], [ALL[1], ALL[2]]), (2, ALL[1], [ALL[0], ALL[2]])] {
        client.network.remove(killed);
        client.run_until(&left).await;

        client.network.insert(killed.to_owned(), cluster.spawn(cluster.config(host)));
        client.run_until(&ALL).await;
    }

    // The client finds the server that came back last, too.
    let mut responding = BTreeSet::new();
    for _ in 0..2 * ALL.len() {
        responding.insert(client.request().await);
    }
    assert_eq!(Vec::from_iter(responding), ALL);
}

#[tokio::test(flavor = "local", start_paused = true)]
async fn rolling_restart_keeps_a_shared_address() {
    const SHARED: [&str; 1] = ["192.0.2.100"];
    const STALE_KEY: &str = "/registry/masterleases/192.0.2.9";

    let cluster = Cluster::new();
    let start = || cluster.start(cluster.config(100));
    let mut servers = [start().await, start().await];
    for server in &servers {
        eventually!(has_addresses(server, &SHARED).await).await;
    }

    let storage = &cluster.storage;
    // A key without a storage lease, as in a restored backup, is that of a server that is gone.
    let stale = r#"{"kind":"Endpoints","apiVersion":"v1","metadata":{},"subsets":[{"addresses":[{"ip":"192.0.2.9"}]}]}"#;
    let begun = storage.txn(Txn::new().then(Op::put(STALE_KEY, stale))).await.unwrap().revision;

    for server in &mut servers {
        std::mem::replace(server, start().await).stop().await;
        eventually!(has_addresses(server, &SHARED).await).await;
    }

    // Every version of the object since then.
    let watched = WatchRequest::new(KeyRange::key(ENDPOINTS_KEY)).from(Revision::new(begun.get() + 1));
    let mut watch = storage.watch(watched).await.unwrap();
    let last = storage.txn(Txn::new().then(Op::delete(ENDPOINTS_KEY))).await.unwrap().revision;
    loop {
        let WatchUpdate::Events(events) = watch.next().await.unwrap().unwrap() else { continue };
        for event in &events {
            if let Event::Put { kv, .. } = event {
                let text = String::from_utf8_lossy(kv.bytes().unwrap());
                assert_eq!(addresses(&text), SHARED, "{text}");
            }
        }
        if events.iter().any(|event| event.revision() >= last) {
            break;
        }
    }

    // The servers create the object again.
    eventually!(within = FOLLOWED_WITHIN, has_addresses(&servers[0], &SHARED).await).await;
    assert_eq!(cluster.stored(STALE_KEY).await, "");
}

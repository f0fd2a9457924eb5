//! API servers on one storage: their keys, the endpoints of the Service `kubernetes`, and identity leases.

use super::server_key::ServerKey;
use super::*;
use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use pintle_config::{Config, EndpointReconciler, StoredAs};
use pintle_handlers::{StorageHealth, loopback, test_server};
use pintle_meta::value::{parse, to_json};
use pintle_meta::{Object, Value};
use pintle_resources::ServedBy;
use pintle_storage::memory::Memory;
use pintle_storage::{KeyRange, KeyValue, Op, RangeRequest, Storage, Txn};
use pintle_transport::Handover;
use serde_json::json;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

/// Server whose loops run in this process.
struct TestServer {
    server: Arc<Server>,
    loops: JoinSet<()>,
    halt: CancellationToken,
}

const MASTER_KEY: &str = "/registry/masterleases/192.0.2.1";

/// Longer than the time to live of keys, with all retries.
const SETTLE: Duration = Duration::from_secs(60);

impl TestServer {
    /// Starts a server on storage that has the bootstrap objects.
    async fn start(storage: &Arc<Memory>, host: u8, change: impl FnOnce(&mut Config)) -> TestServer {
        let tasks = TaskTracker::new();
        let halt = CancellationToken::new();
        let mut server = test_server(Arc::<Memory>::clone(storage), &tasks, halt.clone());

        let config = &mut Arc::get_mut(&mut server).expect("nobody else has it yet").config;
        config.advertise_address = [192, 0, 2, host].into();
        config.membership.hostname = format!("host-{host}");
        change(config);

        server.storage.cache.wait_ready().await;
        server.lifecycle.start_hooks.pass(StartHook::BootstrapObjects);
        server.storage.set_health(ClusterIndex::MAIN, StorageHealth { health: Ok(()), readiness: Ok(()) });

        tasks.spawn(halt.clone().run_until_cancelled_owned(peers::run(Arc::clone(&server))));
        tasks.spawn(halt.clone().run_until_cancelled_owned(balancing::run(Arc::clone(&server))));

        let mut loops = JoinSet::new();
        loops.spawn(endpoints::run(Arc::clone(&server)));
        loops.spawn(peer_endpoint::run(Arc::clone(&server)));
        loops.spawn(identity_lease::run(Arc::clone(&server)));
        TestServer { server, loops, halt }
    }

    async fn stop(mut self) {
        self.server.lifecycle.stopping.announced.cancel();
        while self.loops.join_next().await.is_some() {}
        self.halt.cancel();
    }

    /// Ends the loops like a SIGKILL.
    async fn kill(mut self) {
        self.loops.shutdown().await;
        self.halt.cancel();
    }

    /// Addresses in the Endpoints and in the EndpointSlice, which are the same.
    async fn addresses(&self) -> Vec<String> {
        let endpoints = self.object("", "endpoints", "default", "kubernetes").await.unwrap_or(Value::Null);
        let slice = self.object("discovery.k8s.io", "endpointslices", "default", "kubernetes").await;

        let addresses_in = |value: &Value, path: &[&str]| -> Vec<String> {
            let text = String::from_utf8(to_json(value.at(path).unwrap_or(&Value::Null))).unwrap();
            text.split('"').filter(|word| word.starts_with("192.0.2.")).map(str::to_owned).collect()
        };
        let addresses = addresses_in(&endpoints, &["subsets"]);
        assert_eq!(addresses_in(&slice.unwrap_or(Value::Null), &["endpoints"]), addresses);
        addresses
    }

    async fn object(&self, group: &str, resource: &str, namespace: &str, name: &str) -> Option<Value> {
        let endpoint = self.server.served().preferred(group, resource).unwrap();
        loopback::get_stored(&self.server, &endpoint, &loopback::named(namespace, name)).await.unwrap()
    }

    /// Polls at a fixed interval, unlike `eventually!`, because tests measure the time until the change.
    async fn wait_for_addresses(&self, expected: &[&str]) {
        let reached = async {
            while self.addresses().await != expected {
                sleep(Duration::from_millis(100)).await;
            }
        };
        if timeout(SETTLE, reached).await.is_err() {
            panic!("expected {expected:?}, but found {:?}", self.addresses().await);
        }
    }
}

/// Storage with the namespaces that objects need.
async fn storage() -> Arc<Memory> {
    let storage = Arc::new(Memory::new());
    for name in ["default", "kube-system"] {
        let namespace = json!({
            "apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}, "status": {"phase": "Active"},
        });
        put(&storage, &format!("/registry/namespaces/{name}"), &namespace.to_string()).await;
    }
    storage
}

async fn put(storage: &Memory, key: &str, value: &str) {
    storage.txn(Txn::new().then(Op::put(key.to_owned(), value.to_owned()))).await.unwrap();
}

async fn read(storage: &Memory, key: &str) -> Option<KeyValue> {
    let found = storage.range(RangeRequest::new(KeyRange::key(key.to_owned()))).await.unwrap();
    found.kvs.into_iter().next()
}

fn json(kv: &KeyValue) -> Value {
    parse(kv.bytes().unwrap()).unwrap()
}

#[tokio::test(start_paused = true)]
async fn endpoints_are_updated_when_servers_come_and_go() {
    let storage = storage().await;
    let first = TestServer::start(&storage, 1, |_| {}).await;
    first.wait_for_addresses(&["192.0.2.1"]).await;
    let second = TestServer::start(&storage, 2, |_| {}).await;
    first.wait_for_addresses(&["192.0.2.1", "192.0.2.2"]).await;

    let killed = Instant::now();
    second.kill().await;
    first.wait_for_addresses(&["192.0.2.1"]).await;
    assert!(killed.elapsed() <= Duration::from_secs(16), "{:?}", killed.elapsed());

    let second = TestServer::start(&storage, 2, |_| {}).await;
    second.wait_for_addresses(&["192.0.2.1", "192.0.2.2"]).await;
    first.stop().await;
    assert_eq!(second.addresses().await, ["192.0.2.2"]);

    let server = Arc::clone(&second.server);
    second.stop().await;
    let last = TestServer { server, loops: JoinSet::new(), halt: CancellationToken::new() };
    assert!(last.addresses().await.is_empty());
}

#[tokio::test(start_paused = true)]
async fn keys_have_the_format_of_kube_apiserver() {
    let storage = storage().await;
    let running = TestServer::start(&storage, 1, |_| {}).await;
    running.wait_for_addresses(&["192.0.2.1"]).await;

    let first = read(&storage, MASTER_KEY).await.unwrap();
    let object = json(&first);
    assert_eq!((object.api_version(), object.kind(), object.generation()), ("v1", "Endpoints", 1));
    let subsets = String::from_utf8(to_json(&object["subsets"])).unwrap();
    assert_eq!(subsets, r#"[{"addresses":[{"ip":"192.0.2.1"}]}]"#);

    sleep(RENEW_INTERVAL + RETRY_DELAY).await;
    let second = read(&storage, MASTER_KEY).await.unwrap();
    assert_eq!(json(&second).generation(), 2);
    assert!(second.lease.is_some() && second.lease != first.lease);

    let id = running.server.config.membership.server_id();
    let peer_key = format!("/registry/peerserverleases/{id}_192.0.2.1:6443");
    let peer = json(&read(&storage, &peer_key).await.unwrap());
    assert_eq!(peer.labels().unwrap().get("apiserverIdentity").unwrap().as_str(), Some(id.as_str()));
    let subsets = String::from_utf8(to_json(&peer["subsets"])).unwrap();
    let expected =
        r#"[{"addresses":[{"ip":"192.0.2.1"}],"ports":[{"name":"https","port":6443,"protocol":"TCP"}]}]"#;
    assert_eq!(subsets, expected);

    running.stop().await;
    assert_eq!(read(&storage, MASTER_KEY).await, None);
    assert_eq!(read(&storage, &peer_key).await, None);
}

/// Compared with the value that kube-apiserver 1.36 writes for the same address.
#[tokio::test(start_paused = true)]
async fn value_is_that_of_kube_apiserver() {
    const VALUE: &str =
        "azhzAAoPCgJ2MRIJRW5kcG9pbnRzEiMKEAoAEgAaACIAKgAyADgBQgASDwoNCgkxOTIuMC4yLjEaABoAIgA=";

    let storage = storage().await;
    let running = TestServer::start(&storage, 1, |config| config.stored_as = StoredAs::Protobuf).await;
    running.wait_for_addresses(&["192.0.2.1"]).await;

    let value = read(&storage, MASTER_KEY).await.unwrap();
    assert_eq!(BASE64_STANDARD.encode(value.bytes().unwrap()), VALUE);
    running.stop().await;
}

#[tokio::test(start_paused = true)]
async fn resources_of_a_killed_peer_are_forgotten() {
    let storage = storage().await;
    let running = TestServer::start(&storage, 1, |_| {}).await;
    let is_served = |name: &str| match running.server.apis.peers.served_by(|| name.to_owned()) {
        ServedBy::Peers(_) => true,
        ServedBy::Nobody => false,
        ServedBy::Unknown => panic!("the keys are not read"),
    };
    let value = |annotations: serde_json::Value| {
        json!({"kind": "Endpoints", "apiVersion": "v1", "metadata": {"annotations": annotations}}).to_string()
    };

    let lease = storage.lease_grant(Duration::from_secs(15), None).await.unwrap().id;
    for (name, value) in [
        ("newer", value(json!({"pintle.dev/resources": "apps/v2:deployments"}))),
        ("kube-apiserver", value(json!({}))),
        ("invalid", "?".to_owned()),
    ] {
        let key = format!("/registry/peerserverleases/{name}");
        storage.txn(Txn::new().then(Op::put_leased(key, value, lease))).await.unwrap();
    }
    let restored = value(json!({"pintle.dev/resources": "apps/v3:deployments"}));
    put(&storage, "/registry/peerserverleases/restored", &restored).await;

    sleep(RETRY_DELAY).await;
    assert!(is_served("apps/v2/deployments"));
    assert!(!is_served("apps/v3/deployments"));

    // The key has expired, but the peer may be about to start again.
    sleep(SETTLE).await;
    assert!(is_served("apps/v2/deployments"));

    sleep(SETTLE).await;
    assert!(!is_served("apps/v2/deployments"));
    running.stop().await;
}

#[tokio::test(start_paused = true)]
async fn resources_are_published_before_the_server_is_ready_and_the_address_after() {
    let storage = storage().await;
    let running = TestServer::start(&storage, 1, |_| {}).await;
    let hooks = &running.server.lifecycle.start_hooks;
    hooks.add(StartHook::Informers);

    let key = format!("/registry/peerserverleases/{}", peer_endpoint::key_name(&running.server));
    sleep(RETRY_DELAY).await;
    let starting = peer_endpoint::parse(&json(&read(&storage, &key).await.unwrap()));
    assert!(hooks.has_passed(StartHook::PeerEndpoint));
    assert_eq!(starting.resources.as_deref(), Some(running.server.apis.peers.own_resources()));
    assert_eq!(starting.address, None);

    hooks.pass(StartHook::Informers);
    sleep(RETRY_DELAY).await;
    let started = peer_endpoint::parse(&json(&read(&storage, &key).await.unwrap()));
    assert_eq!(started.address, Some(running.server.advertised_address()));
    running.stop().await;
}

#[tokio::test(start_paused = true)]
async fn connections_are_handed_over_only_while_a_peer_publishes_its_load() {
    let storage = storage().await;
    let loaded = TestServer::start(&storage, 1, |config| config.connections.balance = true).await;
    let peer = TestServer::start(&storage, 2, |_| {}).await;
    let set_readiness = |readiness| {
        peer.server.storage.set_health(ClusterIndex::MAIN, StorageHealth { health: Ok(()), readiness });
    };

    sleep(RETRY_DELAY).await;
    set_readiness(Err("no response".to_owned()));
    sleep(2 * RENEW_INTERVAL).await;

    let connections = loaded.server.network.movable_connections.clone();
    let clients: Vec<Handover> = (0..100).map(|_| Handover::default()).collect();
    for client in &clients {
        connections.add(client, &CancellationToken::new());
    }
    sleep(SETTLE).await;
    assert_eq!(connections.count(), 100);

    // One in a hundred moves each second.
    set_readiness(Ok(()));
    timeout(SETTLE, clients[0].begun().cancelled()).await.unwrap();
    sleep(Duration::from_millis(4500)).await;
    assert_eq!(connections.count(), 95);

    // Its key expires, and the round that has begun before that ends.
    peer.kill().await;
    sleep(3 * RENEW_INTERVAL).await;
    let left = connections.count();
    sleep(SETTLE).await;
    assert_eq!(connections.count(), left);
    loaded.stop().await;
}

#[tokio::test(start_paused = true)]
async fn key_without_a_storage_lease_is_deleted() {
    let storage = storage().await;
    let stale = r#"{"kind":"Endpoints","apiVersion":"v1","metadata":{},"subsets":[{"addresses":[{"ip":"192.0.2.9"}]}]}"#;
    put(&storage, "/registry/masterleases/192.0.2.9", stale).await;

    let running = TestServer::start(&storage, 1, |_| {}).await;
    running.wait_for_addresses(&["192.0.2.1"]).await;
    assert_eq!(read(&storage, "/registry/masterleases/192.0.2.9").await, None);
    running.stop().await;
}

#[tokio::test(start_paused = true)]
async fn endpoint_is_removed_although_the_key_has_expired() {
    let storage = storage().await;
    let running = TestServer::start(&storage, 1, |_| {}).await;
    running.wait_for_addresses(&["192.0.2.1"]).await;

    storage.txn(Txn::new().then(Op::delete(MASTER_KEY))).await.unwrap();
    sleep(RETRY_DELAY).await;
    // An empty list is only written by a server that stops.
    assert_eq!(running.addresses().await, ["192.0.2.1"]);

    let server = Arc::clone(&running.server);
    running.stop().await;
    let last = TestServer { server, loops: JoinSet::new(), halt: CancellationToken::new() };
    assert!(last.addresses().await.is_empty());
}

#[tokio::test(start_paused = true)]
async fn shared_address_stays_while_one_server_runs() {
    let storage = storage().await;
    let shares = |config: &mut Config| config.advertise_address = [192, 0, 2, 100].into();
    let mut old = TestServer::start(&storage, 1, shares).await;
    old.wait_for_addresses(&["192.0.2.100"]).await;

    for host in 2..5 {
        let next = TestServer::start(&storage, host, shares).await;
        // The new server has renewed the key, whatever the old one does.
        sleep(RENEW_INTERVAL / 2).await;
        old.stop().await;
        assert_eq!(next.addresses().await, ["192.0.2.100"]);
        old = next;
    }
    old.stop().await;
}

#[tokio::test(start_paused = true)]
async fn only_an_exclusive_key_is_removed() {
    let storage = storage().await;
    let running = TestServer::start(&storage, 1, |config| {
        config.membership.endpoint_reconciler = EndpointReconciler::None;
    })
    .await;
    let server = &running.server;
    let key = || ServerKey::new(server, MASTER_LEASES, "192.0.2.1", Value::map());
    let mut one = key();
    let mut other = key();

    one.renew(server).await.unwrap();
    other.renew(server).await.unwrap();

    // The last value is that of the other server, which found one of this server.
    one.remove(server).await.unwrap();
    other.remove(server).await.unwrap();
    assert_eq!(json(&read(&storage, MASTER_KEY).await.unwrap()).generation(), 2);

    other.renew(server).await.unwrap();
    other.remove(server).await.unwrap();
    assert_eq!(read(&storage, MASTER_KEY).await, None);

    // After the key has expired, another server may be about to renew it.
    other.renew(server).await.unwrap();
    other.remove(server).await.unwrap();
    assert!(read(&storage, MASTER_KEY).await.is_some());
    running.stop().await;
}

#[tokio::test(start_paused = true)]
async fn reconciler_types_of_kube_apiserver() {
    let storage = storage().await;
    let with_reconciler =
        |reconciler| move |config: &mut Config| config.membership.endpoint_reconciler = reconciler;
    let none = TestServer::start(&storage, 9, with_reconciler(EndpointReconciler::None)).await;
    sleep(SETTLE).await;
    assert!(none.object("", "endpoints", "default", "kubernetes").await.is_none());

    let one = TestServer::start(&storage, 1, with_reconciler(EndpointReconciler::MasterCount(2))).await;
    let two = TestServer::start(&storage, 2, with_reconciler(EndpointReconciler::MasterCount(2))).await;
    none.wait_for_addresses(&["192.0.2.1", "192.0.2.2"]).await;

    two.kill().await;
    let three = TestServer::start(&storage, 3, with_reconciler(EndpointReconciler::MasterCount(2))).await;
    sleep(SETTLE).await;
    none.wait_for_addresses(&["192.0.2.1", "192.0.2.3"]).await;

    one.stop().await;
    assert_eq!(none.addresses().await, ["192.0.2.3"]);
    three.stop().await;
    assert!(none.addresses().await.is_empty());
    assert_eq!(read(&storage, MASTER_KEY).await, None);
    none.stop().await;
}

#[tokio::test(start_paused = true)]
async fn loopback_address_is_not_published() {
    let storage = storage().await;
    let on_loopback = |config: &mut Config| config.advertise_address = [127, 0, 0, 1].into();
    let local = TestServer::start(&storage, 1, on_loopback).await;
    let other = TestServer::start(&storage, 2, |_| {}).await;

    sleep(SETTLE).await;
    assert_eq!(local.addresses().await, ["192.0.2.2"]);
    local.stop().await;
    other.stop().await;
}

#[tokio::test(start_paused = true)]
async fn identity_lease_is_renewed_and_deleted() {
    let storage = storage().await;
    let running = TestServer::start(&storage, 1, |_| {}).await;
    running.wait_for_addresses(&["192.0.2.1"]).await;
    sleep(RENEW_INTERVAL).await;

    let id = running.server.config.membership.server_id();
    let lease = running.object("coordination.k8s.io", "leases", "kube-system", &id).await.unwrap();
    let labels = String::from_utf8(to_json(&lease["metadata"]["labels"])).unwrap();
    assert_eq!(
        labels,
        r#"{"apiserver.kubernetes.io/identity":"kube-apiserver","kubernetes.io/hostname":"host-1"}"#
    );
    assert_eq!(lease.at(&["spec", "leaseDurationSeconds"]).and_then(Value::as_int), Some(3600));
    let holder = lease.text_at(&["spec", "holderIdentity"]).to_owned();
    assert!(holder.starts_with(&format!("{id}_")), "{holder}");

    // A server that was killed leaves its Lease, and the next one on this host replaces it.
    running.kill().await;
    let again = TestServer::start(&storage, 1, |_| {}).await;
    sleep(RENEW_INTERVAL).await;
    let taken = again.object("coordination.k8s.io", "leases", "kube-system", &id).await.unwrap();
    assert_ne!(taken.uid(), lease.uid());
    assert_ne!(taken.text_at(&["spec", "holderIdentity"]), holder);

    let server = Arc::clone(&again.server);
    again.stop().await;
    let last = TestServer { server, loops: JoinSet::new(), halt: CancellationToken::new() };
    assert!(last.object("coordination.k8s.io", "leases", "kube-system", &id).await.is_none());
}

#[tokio::test]
async fn expired_identity_leases_are_deleted() {
    let storage = storage().await;
    let identity = &json!({"apiserver.kubernetes.io/identity": "kube-apiserver"});
    let old = &json!({"leaseDurationSeconds": 3600, "renewTime": "2020-01-01T00:00:00.000000Z"});
    let valid = &json!({"leaseDurationSeconds": 3600, "renewTime": "2999-01-01T00:00:00.000000Z"});

    for (name, labels, spec) in [
        ("expired", identity, old),
        ("without-time", identity, &json!({"leaseDurationSeconds": 3600})),
        ("valid", identity, valid),
        ("other", &json!({}), old),
    ] {
        let metadata = json!({"name": name, "namespace": "kube-system", "uid": name, "labels": labels});
        let lease = json!({
            "apiVersion": "coordination.k8s.io/v1", "kind": "Lease", "metadata": metadata, "spec": spec,
        });
        put(&storage, &format!("/registry/leases/kube-system/{name}"), &lease.to_string()).await;
    }

    let tasks = TaskTracker::new();
    let halt = CancellationToken::new();
    let server = test_server(Arc::<Memory>::clone(&storage), &tasks, halt.clone());
    server.storage.cache.wait_ready().await;

    expired_leases::delete_expired(&server).await.unwrap();
    let found = storage.range(RangeRequest::new(KeyRange::prefix("/registry/leases/"))).await.unwrap();
    let names: Vec<String> = found.kvs.iter().map(|kv| json(kv).name().to_owned()).collect();
    assert_eq!(names, ["other", "valid"]);
    halt.cancel();
}

//! Allocation of ClusterIPs and node ports, which are unique among all Services, whichever API server
//! allocates them.

use crate::fixtures::{SERVICES, json_text};
use pintle_meta::{Object, Value};
use pintle_tests::{Apiserver, Connection, Directory, Protocol};
use serde_json::{Value as Json, json};
use std::collections::BTreeSet;
use std::fmt::Display;

const ADDRESSES: &str = "/apis/networking.k8s.io/v1/ipaddresses";
/// Number of node ports in the range.
const PORTS: usize = 40;
const PORT_RANGE: &str = "--service-node-port-range=30000-30039";

/// Two API servers on the embedded storage of a third one.
struct Cluster {
    storage: Apiserver,
    apiservers: [Apiserver; 2],
    _directory: Directory,
}

impl Cluster {
    async fn start() -> Cluster {
        let directory = Directory::new();
        let flags = [&format!("--embedded-storage={}", directory.path().display()), PORT_RANGE];
        let storage = Apiserver::start(&flags);
        let servers = format!("--etcd-servers=unix://{}", directory.path().join("etcd.sock").display());
        let apiservers = [0, 1].map(|_| Apiserver::start(&[&servers, PORT_RANGE]));
        for apiserver in &apiservers {
            apiserver.until("/readyz", 200).await;
        }
        Cluster { storage, apiservers, _directory: directory }
    }

    /// Six connections, half of them to each of the two API servers.
    async fn clients(&self) -> Vec<Connection> {
        let mut clients = Vec::new();
        for index in 0..6 {
            clients.push(self.apiservers[index % 2].connect(Protocol::H2).await);
        }
        clients
    }

    async fn list(&self, path: &str) -> Vec<Value> {
        self.apiservers[0].get(path).await.json().items_at(&["items"]).to_vec()
    }
}

async fn send(
    client: &mut Connection,
    method: &str,
    path: &str,
    body: &(impl Display + ?Sized),
) -> (u16, Value) {
    let reply = client.send_as_admin(method, path, body).await;
    (reply.status, reply.json())
}

/// Creates a service, and repeats the request until the service exists, no matter which request created it:
/// requests that lose the race for a name hold the last ports for a moment.
async fn create(client: &mut Connection, name: &str) -> u16 {
    for _ in 0..1000 {
        let (status, _) = send(client, "POST", SERVICES, &node_port(name)).await;
        let exists = status == 500 && send(client, "GET", &format!("{SERVICES}/{name}"), "").await.0 == 200;
        if status != 500 || exists {
            return status;
        }
    }
    panic!("no port for {name}: released ports stay allocated")
}

fn node_port(name: &str) -> Json {
    json!({"metadata": {"name": name}, "spec": {"type": "NodePort", "ports": [{"port": 80}]}})
}

#[tokio::test]
async fn rejected_service_releases_its_address_and_port() {
    let cluster = Cluster::start().await;
    let mut clients = cluster.clients().await;
    let wanted = |name: &str, port: i64, ip: &str| {
        let spec = json!({"type": "NodePort", "clusterIP": ip, "ports": [{"port": 80, "nodePort": port}]});
        json!({"metadata": {"name": name}, "spec": spec})
    };
    let message = |reply: &Value| reply.text_at(&["message"]).to_owned();

    // The address is allocated before the port turns out to be out of range.
    let (status, rejected) = send(&mut clients[0], "POST", SERVICES, &wanted("a", 80, "10.0.0.9")).await;
    let error = "Service \"a\" is invalid: spec.ports[0].nodePort: Invalid value: 80: provided port is not in the \
                 valid range. The range of valid ports is 30000-30039";
    assert_eq!((status, message(&rejected).as_str()), (422, error));
    let (status, created) = send(&mut clients[1], "POST", SERVICES, &wanted("a", 30_000, "10.0.0.9")).await;
    assert_eq!(status, 201, "{created:?}");

    let invalid_ip = |ip: &str, reason: &str| {
        format!(r#"spec.clusterIPs: Invalid value: ["{ip}"]: failed to allocate IP {ip}: {reason}"#)
    };
    let ip_in_use = invalid_ip("10.0.0.9", "provided IP is already allocated");
    let other_network = invalid_ip("10.0.1.9", "the provided network does not match the current range");
    let port_in_use = "spec.ports[0].nodePort: Invalid value: 30000: provided port is already allocated";
    for (port, ip, error) in [
        (30_001, "10.0.0.9", ip_in_use.as_str()),
        (30_001, "10.0.1.9", other_network.as_str()),
        (30_000, "10.0.0.10", port_in_use),
    ] {
        let (status, rejected) = send(&mut clients[0], "POST", SERVICES, &wanted("b", port, ip)).await;
        assert_eq!((status, message(&rejected)), (422, format!("Service \"b\" is invalid: {error}")));
    }

    // A new ServiceCIDR can be used at once.
    let more = r#"{"metadata":{"name":"more"},"spec":{"cidrs":["10.0.1.0/24"]}}"#;
    let (status, _) = send(&mut clients[0], "POST", "/apis/networking.k8s.io/v1/servicecidrs", more).await;
    assert_eq!(status, 201);
    let (status, created) = send(&mut clients[1], "POST", SERVICES, &wanted("b", 30_001, "10.0.1.9")).await;
    assert_eq!(status, 201, "{created:?}");

    // A change to ExternalName releases the address and the port, and a dry run allocates nothing.
    let external_name = json!({"spec": {"type": "ExternalName", "externalName": "a.b"}});
    let (status, patched) = send(&mut clients[0], "PATCH", &format!("{SERVICES}/a"), &external_name).await;
    assert_eq!(status, 200, "{patched:?}");
    for query in ["?dryRun=All", ""] {
        let path = format!("{SERVICES}{query}");
        let (status, created) = send(&mut clients[1], "POST", &path, &wanted("c", 30_000, "10.0.0.9")).await;
        assert_eq!(status, 201, "{created:?}");
    }
}

#[tokio::test]
async fn existing_cluster_can_become_dual_stack() {
    let directory = Directory::new();
    let storage = format!("--embedded-storage={}", directory.path().display());
    let prefers = |name: &str| {
        let spec = json!({"ipFamilyPolicy": "PreferDualStack", "ports": [{"port": 80}]});
        json!({"metadata": {"name": name}, "spec": spec})
    };
    let families = |service: &Value| service.texts_at(&["spec", "ipFamilies"]).collect::<Vec<_>>().join(",");

    let single = Apiserver::ready(&[&storage, "--service-cluster-ip-range=10.0.0.0/24"]).await;
    let mut client = single.connect(Protocol::H2).await;
    let (status, created) = send(&mut client, "POST", SERVICES, &prefers("old")).await;
    assert_eq!((status, families(&created).as_str()), (201, "IPv4"), "{created:?}");
    drop(client);
    single.stop().await;

    let dual = Apiserver::ready(&[&storage, "--service-cluster-ip-range=10.0.0.0/24,fd00::/112"]).await;
    let mut client = dual.connect(Protocol::H2).await;
    let (status, created) = send(&mut client, "POST", SERVICES, &prefers("new")).await;
    assert_eq!((status, families(&created).as_str()), (201, "IPv4,IPv6"), "{created:?}");

    // An existing service gets a second address on request, and releases it when it returns to one family.
    let path = format!("{SERVICES}/old");
    for (spec, wanted, addresses) in [
        (json!({"selector": {"a": "b"}}), "IPv4", 4),
        (json!({"ipFamilyPolicy": "RequireDualStack"}), "IPv4,IPv6", 5),
        (json!({"ipFamilyPolicy": "SingleStack"}), "IPv4", 4),
    ] {
        let (status, patched) = send(&mut client, "PATCH", &path, &json!({"spec": spec})).await;
        assert_eq!((status, families(&patched).as_str()), (200, wanted), "{spec}: {patched:?}");
        let list = dual.get(ADDRESSES).await.json();
        assert_eq!(list["items"].as_list().unwrap().len(), addresses, "{list:?}");
    }
    dual.stop().await;
}

mod long {
    use super::*;

    #[tokio::test]
    async fn api_servers_allocate_unique_addresses_and_ports_and_release_them() {
        let cluster = Cluster::start().await;
        // The second round needs all addresses and ports that the first one has released.
        for _ in 0..2 {
            let mut tasks = tokio::task::JoinSet::new();
            for (index, mut client) in cluster.clients().await.into_iter().enumerate() {
                tasks.spawn(async move {
                    let mut created = Vec::new();
                    // Three clients compete for each name.
                    for number in (0..PORTS).filter(|number| number % 2 == index / 3) {
                        created.push(create(&mut client, &format!("s{number}")).await);
                    }
                    created
                });
            }
            let created: Vec<u16> = tasks.join_all().await.into_iter().flatten().collect();
            assert_eq!(created.iter().filter(|status| **status == 201).count(), PORTS, "{created:?}");

            let services = cluster.list(SERVICES).await;
            let distinct = |member: fn(&Value) -> &Value| {
                services.iter().map(|service| json_text(member(service))).collect::<BTreeSet<_>>().len()
            };
            assert_eq!(services.len(), PORTS + 1, "including the service `kubernetes`");
            assert_eq!(distinct(|service| &service["spec"]["clusterIP"]), PORTS + 1);
            assert_eq!(distinct(|service| &service.items_at(&["spec", "ports"])[0]["nodePort"]), PORTS + 1);

            let in_use: BTreeSet<&str> =
                services.iter().map(|service| service.text_at(&["spec", "clusterIP"])).collect();
            let addresses = cluster.list(ADDRESSES).await;
            assert_eq!(addresses.iter().map(|address| address.name()).collect::<BTreeSet<_>>(), in_use);

            let mut client = cluster.apiservers[1].connect(Protocol::H2).await;
            let (status, full) = send(&mut client, "POST", SERVICES, &node_port("more")).await;
            assert_eq!(status, 500, "{full:?}");
            let message = full.text_at(&["message"]);
            assert!(message.contains("failed to allocate a nodePort: range is full"), "{full:?}");

            for number in 0..PORTS {
                let (status, gone) = send(&mut client, "DELETE", &format!("{SERVICES}/s{number}"), "").await;
                assert_eq!((status, gone.kind()), (200, "Service"), "{gone:?}");
            }
            assert_eq!(cluster.list(ADDRESSES).await.len(), 1);
        }
        cluster.storage.stop().await;
    }
}

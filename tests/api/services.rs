//! Allocation of ClusterIPs and node ports, which are unique among all Services, whichever API server
//! allocates them.

use pintle_meta::value::parse;
use pintle_meta::{Object, Value};
use pintle_tests::{Apiserver, Connection, Directory, Protocol, TOKEN, request, wait_for_turn};
use std::collections::BTreeSet;

const SERVICES: &str = "/api/v1/namespaces/default/services";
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
        wait_for_turn();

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
        for at in 0..6 {
            clients.push(self.apiservers[at % 2].connect(Protocol::H2).await);
        }
        clients
    }

    async fn list(&self, path: &str) -> Vec<Value> {
        let list = self.apiservers[0].get(path).await;
        parse(&list.body).unwrap()["items"].as_list().unwrap().to_vec()
    }
}

async fn send(client: &mut Connection, method: &str, path: &str, body: String) -> (u16, Value) {
    let headers = [("authorization", TOKEN), ("content-type", "application/json")];
    let reply = client.send(request(method, path, &headers, body)).await.unwrap();
    (reply.status, parse(&reply.body).unwrap())
}

/// Creates a service, and repeats the request until the service exists, no matter which request created it:
/// requests that lose the race for a name hold the last ports for a moment.
async fn create(client: &mut Connection, name: &str) -> u16 {
    for _ in 0..1000 {
        let (status, _) = send(client, "POST", SERVICES, node_port(name)).await;
        let exists =
            status == 500 && send(client, "GET", &format!("{SERVICES}/{name}"), String::new()).await.0 == 200;
        if status != 500 || exists {
            return status;
        }
    }
    panic!("no port for {name}: released ports stay allocated")
}

fn node_port(name: &str) -> String {
    format!(r#"{{"metadata":{{"name":"{name}"}},"spec":{{"type":"NodePort","ports":[{{"port":80}}]}}}}"#)
}

#[tokio::test]
async fn api_servers_allocate_unique_addresses_and_ports_and_release_them() {
    let cluster = Cluster::start().await;
    // The second round needs all addresses and ports that the first one has released.
    for _ in 0..2 {
        let mut tasks = tokio::task::JoinSet::new();
        for (at, mut client) in cluster.clients().await.into_iter().enumerate() {
            tasks.spawn(async move {
                let mut created = Vec::new();
                // Three clients compete for each name.
                for number in (0..PORTS).filter(|number| number % 2 == at / 3) {
                    created.push(create(&mut client, &format!("s{number}")).await);
                }
                created
            });
        }
        let created: Vec<u16> = tasks.join_all().await.into_iter().flatten().collect();
        assert_eq!(created.iter().filter(|status| **status == 201).count(), PORTS, "{created:?}");
        let services = cluster.list(SERVICES).await;
        let texts = |member: fn(&Value) -> Value| -> BTreeSet<String> {
            services.iter().map(|service| format!("{:?}", member(service))).collect()
        };
        assert_eq!(services.len(), PORTS + 1, "including the service `kubernetes`");
        assert_eq!(texts(|service| service["spec"]["clusterIP"].clone()).len(), PORTS + 1);
        assert_eq!(
            texts(|service| service["spec"]["ports"].as_list().unwrap()[0]["nodePort"].clone()).len(),
            PORTS + 1
        );
        let held: BTreeSet<&str> =
            services.iter().map(|service| service.text_at(&["spec", "clusterIP"])).collect();
        let addresses = cluster.list(ADDRESSES).await;
        assert_eq!(addresses.iter().map(|address| address.name()).collect::<BTreeSet<_>>(), held);
        let mut client = cluster.apiservers[1].connect(Protocol::H2).await;
        let (status, full) = send(&mut client, "POST", SERVICES, node_port("more")).await;
        assert_eq!(status, 500, "{full:?}");
        assert!(
            full.text_at(&["message"]).contains("failed to allocate a nodePort: range is full"),
            "{full:?}"
        );
        for number in 0..PORTS {
            let (status, gone) =
                send(&mut client, "DELETE", &format!("{SERVICES}/s{number}"), String::new()).await;
            assert_eq!((status, gone.kind()), (200, "Service"), "{gone:?}");
        }
        assert_eq!(cluster.list(ADDRESSES).await.len(), 1);
    }
    cluster.storage.stop().await;
}

#[tokio::test]
async fn rejected_service_releases_its_address_and_port() {
    let cluster = Cluster::start().await;
    let mut clients = cluster.clients().await;
    let wanted = |name: &str, port: i64, ip: &str| {
        format!(
            r#"{{"metadata":{{"name":"{name}"}},"spec":{{"type":"NodePort","clusterIP":"{ip}","ports":[{{"port":80,"nodePort":{port}}}]}}}}"#
        )
    };
    let message = |reply: &Value| reply.text_at(&["message"]).to_owned();
    // The address is allocated before the port turns out to be out of range.
    let (status, rejected) = send(&mut clients[0], "POST", SERVICES, wanted("a", 80, "10.0.0.9")).await;
    assert_eq!(
        (status, message(&rejected).as_str()),
        (
            422,
            "Service \"a\" is invalid: spec.ports[0].nodePort: Invalid value: 80: provided port is not in the valid range. The range of valid ports is 30000-30039"
        )
    );
    let (status, created) = send(&mut clients[1], "POST", SERVICES, wanted("a", 30_000, "10.0.0.9")).await;
    assert_eq!(status, 201, "{created:?}");
    for (port, ip, why) in [
        (
            30_001,
            "10.0.0.9",
            r#"spec.clusterIPs: Invalid value: ["10.0.0.9"]: failed to allocate IP 10.0.0.9: provided IP is already allocated"#,
        ),
        (
            30_001,
            "10.0.1.9",
            r#"spec.clusterIPs: Invalid value: ["10.0.1.9"]: failed to allocate IP 10.0.1.9: the provided network does not match the current range"#,
        ),
        (
            30_000,
            "10.0.0.10",
            "spec.ports[0].nodePort: Invalid value: 30000: provided port is already allocated",
        ),
    ] {
        let (status, rejected) = send(&mut clients[0], "POST", SERVICES, wanted("b", port, ip)).await;
        assert_eq!((status, message(&rejected)), (422, format!("Service \"b\" is invalid: {why}")));
    }
    // A new ServiceCIDR can be used at once.
    let more = r#"{"metadata":{"name":"more"},"spec":{"cidrs":["10.0.1.0/24"]}}"#.to_owned();
    let (status, _) = send(&mut clients[0], "POST", "/apis/networking.k8s.io/v1/servicecidrs", more).await;
    assert_eq!(status, 201);
    let (status, created) = send(&mut clients[1], "POST", SERVICES, wanted("b", 30_001, "10.0.1.9")).await;
    assert_eq!(status, 201, "{created:?}");
    // A change to ExternalName releases the address and the port, and a dry run allocates nothing.
    let patch = |client: &'static str, body: &'static str| (format!("{SERVICES}/{client}"), body.to_owned());
    let (path, body) = patch("a", r#"{"spec":{"type":"ExternalName","externalName":"a.b"}}"#);
    let headers = [("authorization", TOKEN), ("content-type", "application/merge-patch+json")];
    let reply = clients[0].send(request("PATCH", &path, &headers, body)).await.unwrap();
    assert_eq!(reply.status, 200, "{}", reply.text());
    for (query, name) in [("?dryRun=All", "c"), ("", "c")] {
        let path = format!("{SERVICES}{query}");
        let (status, created) = send(&mut clients[1], "POST", &path, wanted(name, 30_000, "10.0.0.9")).await;
        assert_eq!(status, 201, "{created:?}");
    }
}

#[tokio::test]
async fn existing_cluster_can_become_dual_stack() {
    let directory = Directory::new();
    let storage = format!("--embedded-storage={}", directory.path().display());
    let prefers = |name: &str| {
        format!(
            r#"{{"metadata":{{"name":"{name}"}},"spec":{{"ipFamilyPolicy":"PreferDualStack","ports":[{{"port":80}}]}}}}"#
        )
    };
    let families = |service: &Value| {
        let list = service["spec"]["ipFamilies"].as_list().unwrap().clone();
        list.iter().map(|family| family.as_str().unwrap().to_owned()).collect::<Vec<_>>().join(",")
    };
    let single = Apiserver::start(&[&storage, "--service-cluster-ip-range=10.0.0.0/24"]);
    single.until("/readyz", 200).await;
    let mut client = single.connect(Protocol::H2).await;
    let (status, created) = send(&mut client, "POST", SERVICES, prefers("old")).await;
    assert_eq!((status, families(&created).as_str()), (201, "IPv4"), "{created:?}");
    drop(client);
    single.stop().await;
    let dual = Apiserver::start(&[&storage, "--service-cluster-ip-range=10.0.0.0/24,fd00::/112"]);
    dual.until("/readyz", 200).await;
    let mut client = dual.connect(Protocol::H2).await;
    let (status, created) = send(&mut client, "POST", SERVICES, prefers("new")).await;
    assert_eq!((status, families(&created).as_str()), (201, "IPv4,IPv6"), "{created:?}");
    // An existing service gets a second address on request, and releases it when it returns to one family.
    let headers = [("authorization", TOKEN), ("content-type", "application/merge-patch+json")];
    let path = format!("{SERVICES}/old");
    for (spec, wanted, addresses) in [
        (r#"{"selector":{"a":"b"}}"#, "IPv4", 4),
        (r#"{"ipFamilyPolicy":"RequireDualStack"}"#, "IPv4,IPv6", 5),
        (r#"{"ipFamilyPolicy":"SingleStack"}"#, "IPv4", 4),
    ] {
        let patch = request("PATCH", &path, &headers, format!(r#"{{"spec":{spec}}}"#));
        let reply = client.send(patch).await.unwrap();
        assert_eq!(reply.status, 200, "{}", reply.text());
        assert_eq!(families(&parse(&reply.body).unwrap()), wanted, "{spec}");
        let list = parse(&dual.get(ADDRESSES).await.body).unwrap();
        assert_eq!(list["items"].as_list().unwrap().len(), addresses, "{list:?}");
    }
    dual.stop().await;
}

//! Members with DNS names on an IPv6 network. Each name also has a dead address, and two members swap their addresses while
//! DNS is stale, as Pods can.

use crate::cluster::Cluster;
use crate::host::Host;
use crate::progress::step;
use crate::verification::verify_during;
use std::time::Duration;
use tokio::time::sleep;

const NAMES: [&str; 3] = ["a.test", "b.test", "c.test"];
const STALE_FOR: Duration = Duration::from_secs(10);

/// For each member, the last part of its address.
type Addresses = [u8; 3];

pub(super) async fn run(cluster: &Cluster) {
    for ((node, name), number) in cluster.nodes.iter().zip(NAMES).zip(1..) {
        node.run("echo multi on >/etc/host.conf; cp /etc/hosts /etc/hosts.own").await;
        // The clients stay on IPv4.
        cluster.gateway.run(&format!("echo 10.0.0.{number} {name} >>/etc/hosts")).await;
    }
    assign(cluster, [1, 2, 3]).await;
    publish(cluster, [1, 2, 3]).await;

    step("Installing three machines");
    cluster.nodes[0]
        .run(&format!("pintle init {} --directory /shared/cluster --controllers", NAMES.join(" ")))
        .await;
    for (node, name) in cluster.nodes.iter().zip(NAMES) {
        node.run(&format!("pintle install /shared/cluster/bundles/{name}.bundle")).await;
    }
    wait_until_all_serve(cluster).await;

    let changes = async {
        for addresses in [[1, 3, 2], [4, 5, 6]] {
            step(&format!("Moving the members to {addresses:?}"));
            assign(cluster, addresses).await;
            sleep(STALE_FOR).await;
            publish(cluster, addresses).await;
            wait_until_all_serve(cluster).await;
        }
    };
    verify_during(&cluster.gateway, &NAMES, Duration::from_secs(120), changes).await;
}

async fn assign(cluster: &Cluster, addresses: Addresses) {
    for (node, number) in cluster.nodes.iter().zip(addresses) {
        node.run(&format!(
            "ip -6 address flush dev eth0 scope global; ip address add fd00::{number}/64 dev eth0 nodad"
        ))
        .await;
    }
    cluster.on_control_planes("ip -6 neighbour flush dev eth0").await;
}

async fn publish(cluster: &Cluster, addresses: Addresses) {
    let records =
        NAMES.iter().zip(addresses).map(|(name, number)| format!("fd00::7 {name}\nfd00::{number} {name}\n"));
    let records = Vec::from_iter(records).concat();
    cluster.on_control_planes(&format!("{{ cat /etc/hosts.own; printf '{records}'; }} >/etc/hosts")).await;
}

async fn wait_until_all_serve(cluster: &Cluster) {
    let is_ready = async |node: &Host, url: &str| {
        node.until(&format!("curl --fail --insecure --max-time 3 {url}/readyz")).await
    };
    for node in &cluster.nodes {
        is_ready(node, "http://127.0.0.1:2381").await;
        is_ready(node, "https://127.0.0.1:6443").await;
    }
}

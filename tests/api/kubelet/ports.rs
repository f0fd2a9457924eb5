//! kubectl port-forward and proxy.

use super::cluster::{Cluster, everywhere};
use pintle_tests::Kubectl;
use std::net::SocketAddr;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;

#[tokio::test(flavor = "multi_thread")]
async fn kubectl_port_forward_transfers_data() {
    if Kubectl::is_installed().await {
        everywhere(forwarding).await;
    }
}

async fn forwarding(cluster: Cluster) {
    let (port, _echo) = echo().await;
    for kubectl in cluster.kubectls() {
        let mut forwarding = kubectl.follow(&format!("port-forward pod/p :{port}"));
        let address = address(&forwarding.line().await, "Forwarding from ", " -> ");

        let mut clients = JoinSet::new();
        for size in [1, 1000, 300_000] {
            clients.spawn(check_echo(address, size));
        }
        clients.join_all().await;
    }
}

/// Sends data through the forwarded port, and checks that the same data returns.
async fn check_echo(address: SocketAddr, size: usize) {
    let (mut from, mut to) = TcpStream::connect(address).await.unwrap().into_split();
    let data: Vec<u8> = (0..size).map(|n| (n % 251) as u8).collect();
    let mut echoed = vec![0; size];
    let (sent, read) = tokio::join!(to.write_all(&data), from.read_exact(&mut echoed));
    sent.unwrap();
    read.unwrap();
    assert!(data == echoed, "{size}");
}

/// Starts a TCP echo server; returns its port.
async fn echo() -> (u16, JoinSet<()>) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let port = listener.local_addr().unwrap().port();
    let mut tasks = JoinSet::new();
    tasks.spawn(async move {
        let mut connections = JoinSet::new();
        loop {
            let (mut stream, _) = listener.accept().await.unwrap();
            connections.spawn(async move {
                let (mut from, mut to) = stream.split();
                let _ = tokio::io::copy(&mut from, &mut to).await;
            });
        }
    });
    (port, tasks)
}

/// Address between two texts in a line that kubectl printed.
fn address(line: &str, before: &str, behind: &str) -> SocketAddr {
    let rest = line.strip_prefix(before).unwrap_or_else(|| panic!("{line}"));
    rest.split(behind).next().unwrap().parse().unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn kubectl_proxy_reaches_the_kubelet() {
    if !Kubectl::is_installed().await {
        return;
    }

    let cluster = Cluster::start().await;
    let mut proxy = cluster.kubectl().follow("proxy --port=0");
    let address = address(&proxy.line().await, "Starting to serve on ", "\n");

    let mut stream = TcpStream::connect(address).await.unwrap();
    let request =
        b"GET /api/v1/namespaces/default/pods/p/log HTTP/1.1\r\nhost: localhost\r\nconnection: close\r\n\r\n";
    stream.write_all(request).await.unwrap();
    let mut response = String::new();
    stream.read_to_string(&mut response).await.unwrap();
    assert!(response.starts_with("HTTP/1.1 200"), "{response}");
    assert!(response.contains("main 1\nmain 2\nmain 3\n"), "{response}");
}

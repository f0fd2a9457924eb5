//! A server under load is stopped behind a load balancer that probes `/readyz`, while another one takes over.

use super::config_map;
use crate::fixtures::CONFIG_MAPS;
use http_body_util::BodyExt;
use pintle_meta::Value;
use pintle_meta::value::parse;
use pintle_testkit::eventually;
use pintle_testkit::pki::Subject;
use pintle_tests::{
    Apiserver, Connection, Directory, Protocol, Relay, TOKEN, member, request, was_not_processed,
};
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;
use tokio::task::JoinSet;
use tokio::time::sleep;

/// Interval of the load balancer's health checks, much shorter than the shutdown delay.
const PROBE_INTERVAL: Duration = Duration::from_millis(100);
/// Watches on the server that is stopped.
const WATCHES: usize = 300;

/// Waits until each writer has had time for some writes.
async fn wait_for_writes(writes: &AtomicU32) {
    let goal = writes.load(Ordering::Relaxed) + 200;
    eventually!(writes.load(Ordering::Relaxed) >= goal).await;
}

/// Adds a server to the load balancer while `/readyz` succeeds.
async fn probe(balancer: Arc<Relay>, server: SocketAddr, certificate: PathBuf) {
    let mut is_listed = false;
    loop {
        let is_ready = match Connection::to(server, &certificate, Protocol::H1).await {
            Ok(mut probe) => {
                let probed = probe.send(request("GET", "/readyz", &[], "")).await;
                probed.is_ok_and(|reply| reply.status == 200)
            }
            Err(_) => false,
        };

        match (is_listed, is_ready) {
            (false, true) => balancer.add(server),
            (true, false) => balancer.remove(server),
            _ => {}
        }
        is_listed = is_ready;
        sleep(PROBE_INTERVAL).await;
    }
}

async fn until_ready(server: SocketAddr, certificate: &Path) {
    let mut client = Connection::to(server, certificate, Protocol::H2).await.unwrap();
    eventually!(client.get("/readyz", &[("authorization", TOKEN)]).await.status == 200).await;
}

/// Creates ConfigMaps. Like any HTTP client, it sends a request again that the server has not processed
/// because the connection ends. Every other error is a failure.
async fn write(
    address: SocketAddr,
    certificate: PathBuf,
    protocol: Protocol,
    writer: usize,
    written: Arc<AtomicU32>,
) {
    let headers = [("authorization", TOKEN), ("content-type", "application/json")];
    let mut connection = None;
    for count in 0.. {
        let body = config_map(&format!("{writer}-{count}"));
        let reply = loop {
            let open = match connection.take() {
                Some(open) => open,
                None => Connection::to(address, &certificate, protocol).await.unwrap(),
            };
            let open = connection.insert(open);
            match open.send(request("POST", CONFIG_MAPS, &headers, body.clone())).await {
                Ok(reply) => break reply,
                Err(error) if was_not_processed(&error) => connection = None,
                Err(error) => panic!("{protocol:?}: request {count} failed: {error:?}"),
            }
        };
        assert_eq!(reply.status, 201, "{protocol:?}: {}", reply.text());
        written.fetch_add(1, Ordering::Relaxed);
    }
}

/// Opens watches. Each must end without an error, and its last event must be a bookmark that is as new as all
/// events.
async fn watch(server: SocketAddr, certificate: &Path) -> (Connection, JoinSet<()>) {
    let mut client = Connection::to(server, certificate, Protocol::H2).await.unwrap();
    let mut watches = JoinSet::new();
    for _ in 0..WATCHES {
        let path = format!("{CONFIG_MAPS}?watch=true&allowWatchBookmarks=true&resourceVersion=0");
        let response = client.open(request("GET", &path, &[("authorization", TOKEN)], "")).await.unwrap();
        assert_eq!(response.status(), 200);
        watches.spawn(async move {
            let events = response.into_body().collect().await.unwrap().to_bytes();
            let lines = events.split(|byte| *byte == b'\n').filter(|line| !line.is_empty());
            let events: Vec<Value> = lines.map(|line| parse(line).unwrap()).collect();

            let version = |event: &Value| -> u64 {
                event["object"].text_at(&["metadata", "resourceVersion"]).parse().unwrap()
            };
            let last = events.last().unwrap();
            assert_eq!(last.text_at(&["type"]), "BOOKMARK");
            assert!(events.len() > 1 && events.iter().all(|event| version(event) <= version(last)));
        });
    }
    (client, watches)
}

mod long {
    use super::*;

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn another_server_takes_over_without_a_failed_request() {
        let directory = Directory::new();
        let signed = Subject::hosts(&["127.0.0.1"]).self_signed();
        let certificate = directory.write("server.crt", &signed.certificate);
        let key = directory.write("server.key", &signed.key);
        let (storage, _member) = member::start_single(&directory).await;
        let flags = [
            storage.etcd_servers(),
            format!("--tls-cert-file={}", certificate.display()),
            format!("--tls-private-key-file={}", key.display()),
            "--shutdown-delay-duration=6s".to_owned(),
            // Only an upper limit: at least 200 watches end each second.
            "--shutdown-watch-termination-grace-period=60s".to_owned(),
            // A starved storage member must not take the remaining server out of the load balancer.
            "--etcd-healthcheck-timeout=1m".to_owned(),
            "--etcd-readycheck-timeout=1m".to_owned(),
        ];
        let flags: Vec<&str> = flags.iter().map(String::as_str).collect();
        let first = Apiserver::start(&flags);
        let second = Apiserver::start(&flags);

        let balancer = Arc::new(Relay::start([127, 0, 0, 1], &[]).await.unwrap());
        let mut probes = JoinSet::new();
        for server in [first.address(), second.address()] {
            probes.spawn(probe(Arc::clone(&balancer), server, certificate.clone()));
        }
        for server in [&first, &second] {
            until_ready(server.address(), &certificate).await;
        }
        // The probes may not have seen yet that the servers are ready.
        eventually!(Connection::to(balancer.address(), &certificate, Protocol::H2).await.is_ok()).await;

        let (_connection, watches) = watch(first.address(), &certificate).await;
        let written = Arc::new(AtomicU32::new(0));
        let mut writers = JoinSet::new();
        for (writer, protocol) in Protocol::ALL.into_iter().cycle().take(8).enumerate() {
            let address = balancer.address();
            let certificate = certificate.clone();
            writers.spawn(write(address, certificate, protocol, writer, Arc::clone(&written)));
        }

        wait_for_writes(&written).await;
        first.terminate();
        let (status, log) = first.ended().await;
        assert_eq!(status, Some(0), "{log}");
        wait_for_writes(&written).await;

        // A failed request has ended its writer.
        if let Some(failed) = writers.try_join_next() {
            failed.unwrap();
        }
        assert_eq!(watches.join_all().await.len(), WATCHES);
        second.stop().await;
    }
}

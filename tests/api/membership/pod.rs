//! A client like those in pods: it finds API servers only by the endpoints of the Service `kubernetes`.

use super::cluster::addresses;
use parking_lot::Mutex;
use pintle_tests::{Apiserver, Connection, Protocol, Reply, TOKEN, request};
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// Path of the Endpoints object.
const PATH: &str = "/api/v1/namespaces/default/endpoints/kubernetes";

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

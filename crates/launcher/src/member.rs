//! The flags of a storage member, which are the same for etcd and `pintle storage`.

use pintle_storage::suite::free_ports;
use std::io;
use std::path::Path;
use std::process::Command;

/// Name and addresses of a storage member on this machine.
#[derive(Debug)]
pub struct Member {
    /// Its `--name`.
    pub name: String,
    /// URL of its gRPC API.
    pub client_url: String,
    peer_url: String,
}

impl Member {
    /// Chooses free loopback ports. The `scheme` of both URLs is `http` or `https`.
    ///
    /// # Errors
    /// If no port is free.
    pub fn new(name: String, scheme: &str) -> io::Result<Member> {
        let ports = free_ports(2)?;
        let url = |port: u16| format!("{scheme}://127.0.0.1:{port}");
        Ok(Member { name, client_url: url(ports[0]), peer_url: url(ports[1]) })
    }

    /// Adds the flags that make `command` this member of `cluster`.
    pub fn add_flags(&self, command: &mut Command, data_dir: &Path, cluster: &[&Member]) {
        let Member { name, client_url, peer_url } = self;
        let peers: Vec<String> =
            cluster.iter().map(|peer| format!("{}={}", peer.name, peer.peer_url)).collect();

        command.arg("--data-dir").arg(data_dir).args([
            format!("--name={name}"),
            format!("--listen-client-urls={client_url}"),
            format!("--advertise-client-urls={client_url}"),
            format!("--listen-peer-urls={peer_url}"),
            format!("--initial-advertise-peer-urls={peer_url}"),
            format!("--initial-cluster={}", peers.join(",")),
        ]);
    }
}

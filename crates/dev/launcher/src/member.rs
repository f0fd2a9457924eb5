//! The flags of a storage member, which are the same for etcd and `pintle storage`.

use crate::ports::free_address;
use std::io;
use std::path::Path;

/// Name and URLs of a storage member.
#[derive(Clone, Debug)]
pub struct Member {
    /// Its `--name`.
    pub name: String,
    /// URL of its gRPC API.
    pub client_url: String,
    /// URL at which the other members reach it.
    pub peer_url: String,
}

impl Member {
    /// Chooses free loopback ports. The `scheme` of both URLs is `http` or `https`.
    ///
    /// # Errors
    /// If no port is free.
    pub fn new(name: impl Into<String>, scheme: &str) -> io::Result<Member> {
        let client_url = format!("{scheme}://{}", free_address()?);
        let peer_url = format!("{scheme}://{}", free_address()?);
        Ok(Member { name: name.into(), client_url, peer_url })
    }

    /// Value of `--initial-cluster` for these members.
    pub fn initial_cluster(members: &[Member]) -> String {
        let entries: Vec<String> =
            members.iter().map(|member| format!("{}={}", member.name, member.peer_url)).collect();
        entries.join(",")
    }

    /// Flags that start it as one of the initial members in `cluster`.
    pub fn flags(&self, data_dir: &Path, cluster: &[Member]) -> Vec<String> {
        let mut flags = self.identity_flags(data_dir);
        flags.extend(self.listen_flags());
        flags.push(format!("--initial-cluster={}", Member::initial_cluster(cluster)));
        flags
    }

    /// The part of its flags that a restore of a snapshot takes too, without `--initial-cluster`.
    pub fn identity_flags(&self, data_dir: &Path) -> Vec<String> {
        vec![
            format!("--name={}", self.name),
            format!("--data-dir={}", data_dir.display()),
            format!("--initial-advertise-peer-urls={}", self.peer_url),
        ]
    }

    /// The part of its flags that opens its listeners.
    pub fn listen_flags(&self) -> Vec<String> {
        vec![
            format!("--listen-client-urls={}", self.client_url),
            format!("--advertise-client-urls={}", self.client_url),
            format!("--listen-peer-urls={}", self.peer_url),
        ]
    }
}

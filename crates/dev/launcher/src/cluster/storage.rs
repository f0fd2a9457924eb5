//! A storage cluster, and the flags of its members and of their clients.

use super::pki::TlsFiles;
use super::server::{Program, Server};
use crate::member::Member;
use std::io;
use std::path::Path;

/// Mutual TLS of a storage cluster.
#[derive(Clone, Debug)]
pub struct StorageTls {
    /// Of a member towards its clients.
    pub member: TlsFiles,
    /// Between members; `None` for peer URLs with `http`.
    pub peer: Option<TlsFiles>,
    /// Of API servers and other clients.
    pub client: TlsFiles,
}

/// Description of a storage cluster.
#[derive(Clone, Debug)]
pub struct Storage {
    /// The initial members.
    pub members: Vec<Member>,
    /// Value of `--initial-cluster-token`.
    pub token: String,
    /// `None` if the members get no flags for TLS.
    pub tls: Option<StorageTls>,
}

impl Storage {
    /// Members with these names, on free loopback ports, and with etcd's default token.
    ///
    /// # Errors
    /// If no port is free.
    pub fn on_loopback(
        names: impl IntoIterator<Item = String>,
        tls: Option<StorageTls>,
    ) -> io::Result<Storage> {
        let scheme = |has_tls| if has_tls { "https" } else { "http" };
        let client = scheme(tls.is_some());
        let peer = scheme(tls.as_ref().is_some_and(|tls| tls.peer.is_some()));

        let member = |name| {
            let client_url = format!("{client}://{}", crate::free_address()?);
            Ok(Member { name, client_url, peer_url: format!("{peer}://{}", crate::free_address()?) })
        };
        let members = names.into_iter().map(member).collect::<io::Result<_>>()?;
        Ok(Storage { members, token: "etcd-cluster".to_owned(), tls })
    }

    /// The initial members. The data directory of each has its name, and is in the working directory.
    pub fn servers(&self, program: &Program) -> Vec<Server> {
        let server = |member: &Member| {
            Server::member(program, self, member, Path::new(&member.name)).with([self.initial_cluster_flag()])
        };
        self.members.iter().map(server).collect()
    }

    /// `--initial-cluster`.
    pub fn initial_cluster_flag(&self) -> String {
        format!("--initial-cluster={}", Member::initial_cluster(&self.members))
    }

    /// The flags of a member that a restore of a snapshot takes too, without `--initial-cluster`.
    pub fn identity_flags(&self, member: &Member, data_dir: &Path) -> Vec<String> {
        let mut flags = member.identity_flags(data_dir);
        flags.push(format!("--initial-cluster-token={}", self.token));
        flags
    }

    pub(super) fn member_tls_flags(&self) -> Vec<String> {
        let Some(tls) = &self.tls else { return Vec::new() };

        let mut flags = tls.member.flags("trusted-ca-file", "cert-file", "key-file").to_vec();
        flags.push("--client-cert-auth=true".to_owned());
        if let Some(peer) = &tls.peer {
            flags.extend(peer.flags("peer-trusted-ca-file", "peer-cert-file", "peer-key-file"));
            flags.push("--peer-client-cert-auth=true".to_owned());
        }
        flags
    }

    /// The client URL of each member.
    pub fn client_urls(&self) -> Vec<&str> {
        self.members.iter().map(|member| member.client_url.as_str()).collect()
    }

    /// The flags with which an API server keeps its objects here.
    pub fn apiserver_flags(&self) -> Vec<String> {
        let mut flags = vec![format!("--etcd-servers={}", self.client_urls().join(","))];
        flags.extend(
            self.tls.iter().flat_map(|tls| tls.client.flags("etcd-cafile", "etcd-certfile", "etcd-keyfile")),
        );
        flags
    }

    /// The flag with which an API server keeps only these resources here, such as `/events`.
    pub fn overrides_flag(&self, resources: &[&str]) -> String {
        let servers = self.client_urls().join(";");
        let entries: Vec<String> = resources.iter().map(|resource| format!("{resource}#{servers}")).collect();
        format!("--etcd-servers-overrides={}", entries.join(","))
    }
}

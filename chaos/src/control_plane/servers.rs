//! Command lines and clients of the API servers.

use super::api::Api;
use super::{Args, encryption, full_disks};
use crate::cluster::Cluster;
use crate::failure::Failure;
use crate::https;
use pintle_launcher::apiserver::{self, User};
use pintle_launcher::cluster::{Program, Server};
use pintle_launcher::free_ports;
use std::net::SocketAddr;
use std::path::PathBuf;

/// Address, kubeconfig and client of an API server.
#[derive(Debug)]
pub(super) struct ApiServer {
    pub(super) name: String,
    pub(super) address: SocketAddr,
    pub(super) kubeconfig: PathBuf,
    pub(super) api: Api,
}

impl ApiServer {
    /// A server in the network namespace with this index.
    pub(super) async fn new(cluster: &Cluster, name: String, namespace: usize) -> Result<ApiServer, Failure> {
        let network = &cluster.environment.network;
        let port = if network.supports_faults() { 6443 } else { free_ports(1)?[0] };
        let address = SocketAddr::new(network.address(namespace), port);

        let kubeconfig = write_kubeconfig(cluster, &name, address)?;
        let connection = https::connection(&kubeconfig, None).await.map_err(Failure::Connection)?;
        Ok(ApiServer { name, address, kubeconfig, api: Api(connection) })
    }

    /// Its command line, without the flags that name its storage.
    pub(super) fn arguments(&self, cluster: &Cluster, args: &Args) -> Vec<String> {
        let pki = &cluster.environment.certificates.pki;
        let program = Program::Pintle(cluster.members[0].process.binary.clone());
        let Server { mut arguments, .. } = Server::apiserver(&program, &self.name, self.address, pki)
            .with(["--authorization-mode=RBAC", "--controllers=true", "--balance-connections"])
            .with([format!("--client-ca-file={}", pki.apiserver.authority.display())]);

        if args.encryption {
            arguments.extend(encryption::flags(self));
        }
        if args.small_disks {
            arguments.push(full_disks::compaction_flag());
        }
        arguments
    }
}

/// The flags with which a server reaches the members at these addresses.
pub(super) fn storage_flags(cluster: &Cluster, addresses: &[SocketAddr]) -> Vec<String> {
    let mut storage = cluster.describe();
    for (member, address) in storage.members.iter_mut().zip(addresses) {
        member.client_url = format!("https://{address}");
    }
    storage.apiserver_flags()
}

fn write_kubeconfig(cluster: &Cluster, name: &str, address: SocketAddr) -> Result<PathBuf, Failure> {
    let files = &cluster.environment.certificates.pki.apiserver;
    let user = User::Certificate { certificate: &files.certificate, key: &files.key };
    let kubeconfig = apiserver::kubeconfig(address, &files.authority, user);

    let path = cluster.directory.join(format!("{name}.kubeconfig"));
    std::fs::write(&path, kubeconfig)?;
    Ok(path)
}

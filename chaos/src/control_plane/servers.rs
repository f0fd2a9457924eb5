//! Command lines and clients of the API servers.

use super::api::Api;
use super::{Args, encryption, full_disks};
use crate::cluster::Cluster;
use crate::failure::Failure;
use crate::https;
use pintle_launcher::apiserver::{self, User};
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
        let mut arguments =
            ["apiserver", "--authorization-mode=RBAC", "--controllers=true"].map(String::from).to_vec();
        arguments.extend(apiserver::address_flags(self.address));

        let certificates = &cluster.environment.certificates;
        arguments.extend(certificates.flags("client-ca-file", "tls-cert-file", "tls-private-key-file"));
        if args.balances_connections() {
            arguments.push("--balance-connections".to_owned());
        }
        if args.encryption {
            arguments.extend(encryption::flags(self));
        }
        if args.small_disks {
            arguments.push(full_disks::compaction_flag());
        }
        arguments
    }
}

/// The flags with which a server uses these members.
pub(super) fn storage_flags(cluster: &Cluster, members: &[SocketAddr]) -> Vec<String> {
    let endpoints: Vec<String> = members.iter().map(|member| format!("https://{member}")).collect();
    let mut flags = vec![format!("--etcd-servers={}", endpoints.join(","))];

    flags.extend(cluster.environment.certificates.flags("etcd-cafile", "etcd-certfile", "etcd-keyfile"));
    flags
}

fn write_kubeconfig(cluster: &Cluster, name: &str, address: SocketAddr) -> Result<PathBuf, Failure> {
    let certificates = &cluster.environment.certificates;
    let user = User::Certificate { certificate: &certificates.certificate, key: &certificates.key };
    let kubeconfig = apiserver::kubeconfig(address, &certificates.authority, user);

    let path = cluster.directory.join(format!("{name}.kubeconfig"));
    std::fs::write(&path, kubeconfig)?;
    Ok(path)
}

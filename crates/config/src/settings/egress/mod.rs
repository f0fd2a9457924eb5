//! Egress selector: the proxy through which the server reaches each network (KEP-1281).

mod file;

use pintle_tls::ClientTls;
use std::io;
use std::path::PathBuf;
use std::pin::Pin;
use tokio::io::DuplexStream;

/// How each network is reached. The default connects directly to all.
#[derive(Clone, Debug, Default)]
pub struct EgressSelector {
    cluster: Option<Egress>,
    control_plane: Option<Egress>,
    etcd: Option<Egress>,
}

/// Network that a connection leads to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Network {
    /// Nodes, pods and Services.
    Cluster,
    /// Servers that a URL or a kubeconfig file names.
    ControlPlane,
    /// Storage.
    Etcd,
}

/// Way into a network.
#[derive(Clone, Debug, Default)]
pub enum Egress {
    /// Without a proxy.
    #[default]
    Direct,
    /// Through HTTP CONNECT to a proxy on a TCP port.
    ConnectOverTcp(TcpProxy),
    /// Through HTTP CONNECT to a proxy on this Unix socket.
    ConnectOverUnix(PathBuf),
    /// Through gRPC to a Konnectivity server on this Unix socket.
    Grpc(PathBuf),
    /// Through a function of the program that embeds the server. It gets `host:port`.
    InProcess(fn(&str) -> Connecting),
}

/// Connection of [`Egress::InProcess`] that is being opened.
pub type Connecting = Pin<Box<dyn Future<Output = io::Result<DuplexStream>> + Send>>;

/// Proxy on a TCP port.
#[derive(Clone, Debug)]
pub struct TcpProxy {
    /// Name or IP address, without brackets.
    pub host: String,
    /// That of the URL, or else 80 or 443.
    pub port: u16,
    /// Certificates for an `https://` URL.
    pub tls: Option<ClientTls>,
    /// Name in the proxy's certificate, if it is not `host`.
    pub server_name: Option<String>,
}

impl EgressSelector {
    /// The same way into all networks.
    pub fn all(egress: Egress) -> EgressSelector {
        EgressSelector {
            cluster: Some(egress.clone()),
            control_plane: Some(egress.clone()),
            etcd: Some(egress),
        }
    }

    /// The entry of the file for `network`.
    pub fn configured(&self, network: Network) -> Option<&Egress> {
        match network {
            Network::Cluster => self.cluster.as_ref(),
            Network::ControlPlane => self.control_plane.as_ref(),
            Network::Etcd => self.etcd.as_ref(),
        }
    }

    /// The way into `network`, which is direct without an entry.
    pub fn to(&self, network: Network) -> Egress {
        self.configured(network).cloned().unwrap_or_default()
    }
}

impl Network {
    /// The network with this name in configuration files.
    pub fn parse(name: &str) -> Option<Network> {
        [Network::Cluster, Network::ControlPlane, Network::Etcd]
            .into_iter()
            .find(|network| network.name() == name)
    }

    /// Its name in configuration files.
    pub fn name(self) -> &'static str {
        match self {
            Network::Cluster => "cluster",
            Network::ControlPlane => "controlplane",
            Network::Etcd => "etcd",
        }
    }
}

//! Settings of connections: those from clients, those to kubelets, and the egress selector, which names the proxy
//! through which the server reaches each network (KEP-1281).

use crate::AllowedHost;
use pintle_tls::ClientTls;
use std::io;
use std::path::PathBuf;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::DuplexStream;

/// Limits of client connections.
#[derive(Clone, Copy, Debug)]
pub struct Connections {
    /// Probability, from 0 to 0.02, that the server sends GOAWAY for an HTTP/2 request, so that the client
    /// reconnects.
    pub goaway_chance: f64,
    /// Maximum age of a connection, watches on it included. Connections close up to 20 % earlier, so that not
    /// all close at once.
    pub age_max: Option<Duration>,
    /// Maximum number of concurrent streams of an HTTP/2 connection.
    pub streams_max: u32,
    /// Whether HTTP/2 connections are handed over to API servers that have fewer.
    pub balance: bool,
}

impl Default for Connections {
    fn default() -> Connections {
        Connections { goaway_chance: 0.0, age_max: None, streams_max: 1000, balance: false }
    }
}

/// Settings of the kubelet client, which serves logs, exec, attach and port-forward.
#[derive(Clone, Debug)]
pub struct KubeletClient {
    /// Client certificate, followed by intermediate certificates, and its private key.
    pub identity: Option<(PathBuf, PathBuf)>,
    /// CA bundle that verifies kubelets' serving certificates. Without it, they are not verified.
    pub ca: Option<PathBuf>,
    /// Preferred types of node addresses. The first type that the node has is used.
    pub address_types: Vec<String>,
    /// Port of kubelets whose node has none in its status.
    pub port: u16,
    /// Time limit for opening a connection.
    pub timeout: Duration,
}

/// kube-apiserver's defaults.
impl Default for KubeletClient {
    fn default() -> KubeletClient {
        let types = ["Hostname", "InternalDNS", "InternalIP", "ExternalDNS", "ExternalIP"];
        KubeletClient {
            identity: None,
            ca: None,
            address_types: types.map(str::to_owned).into(),
            port: 10250,
            timeout: Duration::from_secs(5),
        }
    }
}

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
    /// Without a proxy, and only to these hosts. It is the egress of the copy of a cluster.
    Only(Arc<[AllowedHost]>),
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

    /// The entry for `network`, for the code that reads the file.
    pub fn entry_mut(&mut self, network: Network) -> &mut Option<Egress> {
        match network {
            Network::Cluster => &mut self.cluster,
            Network::ControlPlane => &mut self.control_plane,
            Network::Etcd => &mut self.etcd,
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

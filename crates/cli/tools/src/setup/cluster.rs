//! What `pintle init` remembers of a cluster, in `cluster.json`.

use super::host::{API_PORT, CLIENT_PORT, Endpoint, Host};
use super::issued::Issued;
use pintle_command::failure::Failure;
use pintle_meta::net::Cidr;
use serde::{Deserialize, Serialize};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::str::FromStr;

pub(super) const CLUSTER_FILE: &str = "cluster.json";
/// Each further member makes writes slower.
const MACHINES_MAX: usize = 9;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(super) struct Cluster {
    /// Random. It tells the bundles of two clusters apart.
    pub(super) id: String,
    pub(super) machines: Vec<Host>,
    pub(super) membership: Membership,
    /// So that a removal can be repeated, while a mistyped one is an error.
    pub(super) removed: Vec<Host>,
    pub(super) endpoint: Option<Endpoint>,
    pub(super) extra_names: Vec<Host>,
    pub(super) service_range: String,
    pub(super) kubernetes_version: String,
    pub(super) has_controllers: bool,
    pub(super) validity_seconds: u32,
    #[serde(default)]
    pub(super) installation: Installation,
    #[serde(default)]
    pub(super) backups: Backups,
    #[serde(default)]
    pub(super) issued: Issued,
    #[serde(default)]
    pub(super) generation: Generation,
}

/// Counts the changes of the shared settings.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Generation {
    pub(super) number: u64,
    /// Of the settings with this number.
    pub(super) digest: String,
}

/// What runs the servers.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) enum Installation {
    #[default]
    Systemd,
    /// Static Pods with this image, which has no tag.
    Kubeadm { image: String },
}

/// Where the archivers write.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) enum Backups {
    /// Also in a directory of 0.4, because an upgrade must not begin to keep deleted Secrets.
    #[default]
    Off,
    /// Each machine has an archive on its own disk.
    Local,
    /// All machines share the archive at this URL.
    Bucket(String),
}

impl FromStr for Backups {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Backups, &'static str> {
        let is_allowed = |letter: char| letter.is_ascii_alphanumeric() || "-._/".contains(letter);
        let is_bucket = |path: &str| path.starts_with(char::is_alphanumeric) && path.chars().all(is_allowed);
        match text {
            "off" => Ok(Backups::Off),
            "local" => Ok(Backups::Local),
            _ if text.strip_prefix("s3://").is_some_and(is_bucket) => Ok(Backups::Bucket(text.to_owned())),
            _ => Err(
                "expected s3://BUCKET/PREFIX, local or off; mount another machine's disk at /var/lib/pintle/archive",
            ),
        }
    }
}

/// Whether members without data may form a cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) enum Membership {
    /// The machines are those of the first `pintle init`.
    Initial,
    /// The cluster is known to exist, so a member can only join it.
    Existing,
}

impl Cluster {
    /// The other methods need a cluster that has passed this.
    pub(super) fn check(&self) -> Result<(), Failure> {
        if !(1..=MACHINES_MAX).contains(&self.machines.len()) {
            let problem = format!("a cluster has 1 to {MACHINES_MAX} machines");
            return Err(Failure::with_help(problem, "name only those of the control plane; three are usual"));
        }
        check_unique(&self.machines)?;
        if self.machines.len() > 1
            && let Some(host) = self.machines.iter().find(|host| host.is_loopback())
        {
            let problem = format!("the other machines can't reach {host}");
            return Err(Failure::with_help(
                problem,
                "name each machine by its address in their common network",
            ));
        }

        let services = self.service_address()?;
        let mut addresses = self.machines.iter().filter_map(Host::address);
        if let Some(address) = addresses.find(|address| address.is_ipv6() != services.is_ipv6()) {
            let problem = format!(
                "{address} and the range of Services, {}, have different IP families",
                self.service_range
            );
            return Err(Failure::with_help(
                problem,
                "use one family for all machines and --service-cluster-ip-range",
            ));
        }

        let range = range(&self.service_range)?;
        if let Some(address) = self
            .machines
            .iter()
            .filter_map(Host::address)
            .find(|&address| Cidr { address, ..range }.network() == range)
        {
            let problem = format!("{address} is within the range of Services, {}", self.service_range);
            return Err(Failure::with_help(
                problem,
                "a new cluster needs a --service-cluster-ip-range that no machine uses",
            ));
        }
        if self.installation != Installation::Systemd {
            self.check_kubeadm()?;
        }
        Ok(())
    }

    fn check_kubeadm(&self) -> Result<(), Failure> {
        if self.endpoint.is_none() {
            return Err(Failure::with_help(
                "--kubeadm needs an --endpoint, by which kubelets reach the API servers that are up",
                "name a load balancer, or a DNS name that you can point to one later",
            ));
        }
        if let Some(host) = self.machines.iter().find(|host| host.address().is_none() || host.is_loopback()) {
            return Err(Failure::with_help(
                format!("kubeadm can't advertise {host}"),
                "name each machine by its IP address",
            ));
        }
        if self.has_controllers {
            return Err(Failure::with_help(
                "kubeadm runs kube-controller-manager",
                "leave out --controllers",
            ));
        }
        Ok(())
    }

    pub(super) fn service_address(&self) -> Result<IpAddr, Failure> {
        service_address(&self.service_range)
    }

    /// The host and port in the administrator's kubeconfig.
    pub(super) fn server(&self) -> String {
        match &self.endpoint {
            Some(Endpoint { host, port }) => host.with_port(*port),
            None => self.machines[0].with_port(API_PORT),
        }
    }

    pub(super) fn client_urls(&self) -> Vec<String> {
        self.machines.iter().map(|host| host.url(CLIENT_PORT)).collect()
    }
}

fn range(text: &str) -> Result<Cidr, Failure> {
    let has_room = |range: &Cidr| range.prefix <= if range.is_ipv6() { 125 } else { 29 };
    let range = Cidr::parse(text).filter(has_room).ok_or_else(|| {
        let problem = format!("{text:?} is no range with at least 8 addresses");
        Failure::with_help(problem, "set --service-cluster-ip-range to one range, such as 10.96.0.0/12")
    })?;
    Ok(range.network())
}

/// The ClusterIP of the Service `kubernetes`.
pub(super) fn service_address(service_range: &str) -> Result<IpAddr, Failure> {
    Ok(match range(service_range)?.address {
        IpAddr::V4(network) => Ipv4Addr::from(network.to_bits() + 1).into(),
        IpAddr::V6(network) => Ipv6Addr::from(network.to_bits() + 1).into(),
    })
}

pub(super) fn check_unique(hosts: &[Host]) -> Result<(), Failure> {
    for (index, host) in hosts.iter().enumerate() {
        if hosts[..index].contains(host) {
            return Err(Failure::with_help(format!("{host} is named twice"), "name each machine once"));
        }
    }
    Ok(())
}

//! What `pintle init` remembers of a cluster, in `cluster.json`.

use super::host::{API_PORT, CLIENT_PORT, Endpoint, Host};
use pintle_command::failure::Failure;
use pintle_meta::net::Cidr;
use serde::{Deserialize, Serialize};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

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

        let range = self.range()?;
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
        Ok(())
    }

    fn range(&self) -> Result<Cidr, Failure> {
        let has_room = |range: &Cidr| range.prefix <= if range.is_ipv6() { 125 } else { 29 };
        let range = Cidr::parse(&self.service_range).filter(has_room).ok_or_else(|| {
            let problem = format!("{:?} is no range with at least 8 addresses", self.service_range);
            Failure::with_help(problem, "set --service-cluster-ip-range to one range, such as 10.96.0.0/12")
        })?;
        Ok(range.network())
    }

    /// The ClusterIP of the Service `kubernetes`.
    pub(super) fn service_address(&self) -> Result<IpAddr, Failure> {
        Ok(match self.range()?.address {
            IpAddr::V4(network) => Ipv4Addr::from(network.to_bits() + 1).into(),
            IpAddr::V6(network) => Ipv6Addr::from(network.to_bits() + 1).into(),
        })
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

pub(super) fn check_unique(hosts: &[Host]) -> Result<(), Failure> {
    for (index, host) in hosts.iter().enumerate() {
        if hosts[..index].contains(host) {
            return Err(Failure::with_help(format!("{host} is named twice"), "name each machine once"));
        }
    }
    Ok(())
}

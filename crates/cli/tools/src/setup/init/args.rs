//! The flags of `pintle init`, and the cluster that follows from them.

use super::random_text;
use crate::setup::cluster::{Cluster, Membership, check_unique};
use crate::setup::host::{Endpoint, Host, listed};
use clap::Args;
use pintle_command::failure::Failure;
use pintle_command::go_syntax;
use pintle_meta::KubernetesVersion;
use std::collections::BTreeSet;
use std::path::PathBuf;

const YEAR_SECONDS: u32 = 365 * 24 * 60 * 60;
const REMEMBERED: &str = "Settings, which later runs remember";

/// Arguments of `pintle init`.
#[derive(Debug, Args)]
pub struct InitArgs {
    /// IP addresses or DNS names of the machines, by which they reach each other; needed only the first time
    #[arg(value_name = "HOST", conflicts_with_all = ["add", "remove"])]
    hosts: Vec<Host>,
    /// Directory for the CAs, the administrator's kubeconfig and the bundles
    #[arg(long, value_name = "DIR", default_value = "cluster")]
    pub(super) directory: PathBuf,
    /// Renew all certificates, and not only those that expire within 30 days
    #[arg(long)]
    pub(super) renew: bool,
    /// Add a machine to the running cluster
    #[arg(long, value_name = "HOST")]
    pub(super) add: Option<Host>,
    /// Remove a machine from the running cluster
    #[arg(long, value_name = "HOST")]
    pub(super) remove: Option<Host>,
    /// Make the HOSTs the machines without changing any member, as before a restore at other addresses
    #[arg(long, requires = "hosts", conflicts_with_all = ["add", "remove"])]
    pub(super) set_machines: bool,
    /// Print what would change, and change nothing
    #[arg(long)]
    pub(super) dry_run: bool,
    /// The load balancer before the API servers; without it, the kubeconfig names the first machine
    #[arg(long, value_name = "HOST[:PORT]", help_heading = REMEMBERED)]
    endpoint: Option<Endpoint>,
    /// Further names and addresses in the certificates of the API servers
    #[arg(long, value_name = "HOSTS", value_delimiter = ',', help_heading = REMEMBERED)]
    extra_names: Option<Vec<Host>>,
    /// Version of Kubernetes that the API servers serve, such as 1.35
    #[arg(long, value_name = "VERSION", value_parser = KubernetesVersion::parse_served, help_heading = REMEMBERED)]
    kubernetes_version: Option<KubernetesVersion>,
    /// Run the built-in controllers, for a cluster without kube-controller-manager
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true, default_missing_value = "true", help_heading = REMEMBERED)]
    controllers: Option<bool>,
    /// Range of ClusterIPs, which can't be changed later; 10.96.0.0/12 if not set, or fd00:10:96::/112 with IPv6
    #[arg(long, value_name = "CIDR", help_heading = REMEMBERED)]
    service_cluster_ip_range: Option<String>,
    /// How long new certificates last; 8760h if not set. CAs last ten years
    #[arg(long, value_name = "DURATION", value_parser = validity_seconds, help_heading = REMEMBERED)]
    validity: Option<u32>,
}

impl InitArgs {
    /// `former` is the cluster that the directory has.
    pub(super) fn cluster(&self, former: Option<&Cluster>) -> Result<Cluster, Failure> {
        let mut cluster = match former {
            Some(former) => self.changed_cluster(former)?,
            None => self.new_cluster()?,
        };

        cluster.endpoint = self.endpoint.clone().or(cluster.endpoint);
        cluster.extra_names = self.extra_names.clone().unwrap_or(cluster.extra_names);
        cluster.has_controllers = self.controllers.unwrap_or(cluster.has_controllers);
        cluster.validity_seconds = self.validity.unwrap_or(cluster.validity_seconds);
        if let Some(version) = self.kubernetes_version {
            cluster.kubernetes_version = version.to_string();
        }

        // Kubelets and other clients may still use the former endpoint.
        if let Some(Endpoint { host, .. }) = former.and_then(|former| former.endpoint.clone())
            && self.endpoint.as_ref().is_some_and(|endpoint| endpoint.host != host)
        {
            cluster.extra_names.push(host);
        }

        cluster.check()?;
        Ok(cluster)
    }

    fn new_cluster(&self) -> Result<Cluster, Failure> {
        if self.hosts.is_empty() || self.set_machines {
            return Err(Failure::with_help(
                format!("the directory `{}` has no cluster.json", self.directory.display()),
                "name that of your cluster with --directory, or begin a new one: pintle init 10.0.0.1 10.0.0.2 10.0.0.3",
            ));
        }

        let has_ipv6 = self.hosts.iter().filter_map(Host::address).any(|address| address.is_ipv6());
        let default_range = if has_ipv6 { "fd00:10:96::/112" } else { "10.96.0.0/12" };
        Ok(Cluster {
            id: random_text()?,
            machines: self.hosts.clone(),
            membership: Membership::Initial,
            removed: Vec::new(),
            endpoint: None,
            extra_names: Vec::new(),
            service_range: self.service_cluster_ip_range.as_deref().unwrap_or(default_range).to_owned(),
            kubernetes_version: KubernetesVersion::DEFAULT.to_string(),
            has_controllers: false,
            validity_seconds: YEAR_SECONDS,
        })
    }

    fn changed_cluster(&self, former: &Cluster) -> Result<Cluster, Failure> {
        let machines = format!(
            "the cluster in `{}` has the machines {}",
            self.directory.display(),
            listed(&former.machines)
        );
        check_unique(&self.hosts)?;
        if !self.hosts.is_empty()
            && !self.set_machines
            && BTreeSet::from_iter(&self.hosts) != BTreeSet::from_iter(&former.machines)
        {
            let help = "change a running cluster with --add and --remove, or prepare a restore with --set-machines. For a new \
                        cluster, name another --directory";
            return Err(Failure::with_help(machines, help));
        }
        if self.service_cluster_ip_range.as_ref().is_some_and(|range| *range != former.service_range) {
            let problem = format!("the range of Services is {}, and can't be changed", former.service_range);
            return Err(Failure::with_help(problem, "add a ServiceCIDR with kubectl"));
        }

        let mut cluster = former.clone();
        if let Some(host) = &self.remove {
            if self.add.as_ref() == Some(host) {
                let help = "a new machine with the same address only needs `pintle install` with its bundle";
                return Err(Failure::with_help(format!("{host} is named twice"), help));
            }
            if former.machines.contains(host) {
                cluster.machines.retain(|machine| machine != host);
                cluster.removed.push(host.clone());
            } else if !former.removed.contains(host) {
                return Err(Failure::with_help(format!("{host} is unknown"), &machines));
            }
            if cluster.machines.is_empty() {
                let help = "first add another machine, and install it";
                return Err(Failure::with_help(format!("{host} has the only copy of the data"), help));
            }
        }
        cluster.machines.extend(self.add.clone().filter(|host| !former.machines.contains(host)));

        if self.set_machines {
            cluster.machines.clone_from(&self.hosts);
        }
        if self.add.is_some() || self.remove.is_some() || self.set_machines {
            cluster.membership = Membership::Existing;
        }
        Ok(cluster)
    }
}

fn validity_seconds(text: &str) -> Result<u32, String> {
    match u32::try_from(go_syntax::duration(text)?.as_secs()) {
        Ok(seconds) if (60..=10 * YEAR_SECONDS).contains(&seconds) => Ok(seconds),
        _ => Err("expected 1m to 87600h".to_owned()),
    }
}

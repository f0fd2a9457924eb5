//! The flags of `pintle init`, and the cluster that follows from them.

use super::certificates_only::parse_name;
use super::directory::Issuing;
use super::random_text;
use crate::setup::cluster::{Backups, Cluster, Generation, Installation, Membership, check_unique};
use crate::setup::host::{Endpoint, Host, listed};
use crate::setup::issued::Issued;
use clap::{ArgAction, Args};
use pintle_command::failure::Failure;
use pintle_command::pki::Renewal;
use pintle_meta::KubernetesVersion;
use std::collections::BTreeSet;
use std::path::PathBuf;
use time::OffsetDateTime;

pub(super) const YEAR_SECONDS: u32 = 365 * 24 * 60 * 60;
const REMEMBERED: &str = "Settings, which later runs remember";

/// Arguments of `pintle init`.
#[derive(Debug, Args)]
pub struct InitArgs {
    /// IP addresses or DNS names of the machines, by which they reach each other; needed only the first time
    // They must stand together, so that a word after a flag, as in `--extra-names a b`, does not become a machine.
    #[arg(value_name = "HOST", num_args = 1.., value_delimiter = ',', action = ArgAction::Set, value_parser = machine, conflicts_with_all = ["add", "remove"])]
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
    /// Revoke all certificates that this directory has issued to a user, who can be named by a kubeconfig or PEM file; may be repeated
    #[arg(long, value_name = "USER|FILE")]
    pub(super) revoke: Vec<String>,
    /// Add a new key for Secrets, which the servers write with once all can read it
    #[arg(long)]
    pub(super) rotate_key: bool,
    /// Write only admin.conf and one set of certificates for all these names, for Compose, Helm or your own units
    #[arg(long, value_name = "NAME", num_args = 1.., value_delimiter = ',', value_parser = parse_name)]
    #[arg(conflicts_with_all = ["hosts", "add", "remove", "revoke", "rotate_key", "kubeadm", "image", "backup_to", "endpoint", "extra_names", "kubernetes_version", "controllers"])]
    pub(super) certificates_for: Vec<Host>,
    /// Print what would change, and change nothing
    #[arg(long)]
    pub(super) dry_run: bool,
    /// Let kubeadm run the servers, with the controllers and a kubelet on each machine; needs --endpoint, and can't be changed later
    #[arg(long, help_heading = REMEMBERED)]
    kubeadm: bool,
    /// Name of Pintle's image for kubeadm, without a tag; pintle if not set
    #[arg(long, value_name = "NAME", value_parser = image, help_heading = REMEMBERED)]
    image: Option<String>,
    /// Where the backups go: s3://BUCKET/PREFIX, local for the disk of each machine, or off; local if not set
    #[arg(long, value_name = "PLACE", help_heading = REMEMBERED)]
    backup_to: Option<Backups>,
    /// The load balancer before the API servers; without it, the kubeconfig names the first machine
    #[arg(long, value_name = "HOST[:PORT]", help_heading = REMEMBERED)]
    endpoint: Option<Endpoint>,
    /// Further names and addresses in the certificates of the API servers
    #[arg(long, value_name = "HOSTS", value_delimiter = ',', help_heading = REMEMBERED)]
    extra_names: Option<Vec<Host>>,
    /// Version of Kubernetes that the API servers serve, such as 1.35
    #[arg(long, value_name = "VERSION", value_parser = KubernetesVersion::parse_served_release, help_heading = REMEMBERED)]
    kubernetes_version: Option<KubernetesVersion>,
    /// Run the built-in controllers, for a cluster without kube-controller-manager
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true, default_missing_value = "true", help_heading = REMEMBERED)]
    controllers: Option<bool>,
    /// Range of ClusterIPs, which can't be changed later; 10.96.0.0/12 if not set, or fd00:10:96::/112 with IPv6
    #[arg(long, value_name = "CIDR", help_heading = REMEMBERED)]
    service_cluster_ip_range: Option<String>,
    /// How long new certificates last; 365d if not set. CAs last ten years
    #[arg(long, value_name = "DURATION", value_parser = validity_seconds, help_heading = REMEMBERED)]
    pub(super) validity: Option<u32>,
}

impl InitArgs {
    pub(super) fn issuing(&self, now: OffsetDateTime, validity_seconds: u32) -> Issuing {
        Issuing { now, validity_seconds, renewal: if self.renew { Renewal::All } else { Renewal::IfNeeded } }
    }

    /// The range of Services of a new cluster on `hosts`.
    pub(super) fn service_range(&self, hosts: &[Host]) -> String {
        let has_ipv6 = hosts.iter().filter_map(Host::address).any(|address| address.is_ipv6());
        let default_range = if has_ipv6 { "fd00:10:96::/112" } else { "10.96.0.0/12" };
        self.service_cluster_ip_range.as_deref().unwrap_or(default_range).to_owned()
    }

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
        cluster.backups = self.backup_to.clone().unwrap_or(cluster.backups);
        if let Some(version) = self.kubernetes_version {
            cluster.kubernetes_version = version.to_string();
        }
        if let Some(chosen) = &self.image {
            let Installation::Kubeadm { image } = &mut cluster.installation else {
                return Err(Failure::with_help(
                    "only a cluster of --kubeadm has an image",
                    "leave out --image",
                ));
            };
            image.clone_from(chosen);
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

        let kubeadm = Installation::Kubeadm { image: "pintle".to_owned() };
        Ok(Cluster {
            id: random_text()?,
            machines: self.hosts.clone(),
            membership: Membership::Initial,
            removed: Vec::new(),
            endpoint: None,
            extra_names: Vec::new(),
            service_range: self.service_range(&self.hosts),
            kubernetes_version: KubernetesVersion::DEFAULT.to_string(),
            has_controllers: false,
            validity_seconds: YEAR_SECONDS,
            installation: if self.kubeadm { kubeadm } else { Installation::Systemd },
            backups: Backups::Local,
            issued: Issued::default(),
            generation: Generation::default(),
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
        self.check_settings(former)?;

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

    /// Refuses the changes that a running cluster can't follow.
    fn check_settings(&self, former: &Cluster) -> Result<(), Failure> {
        if self.service_cluster_ip_range.as_ref().is_some_and(|range| *range != former.service_range) {
            let problem = format!("the range of Services is {}, and can't be changed", former.service_range);
            return Err(Failure::with_help(problem, "add a ServiceCIDR with kubectl"));
        }
        if let (Some(wanted), Some(present)) =
            (self.kubernetes_version, KubernetesVersion::parse(&former.kubernetes_version))
            && wanted.minor().abs_diff(present.minor()) > 1
        {
            let problem = format!(
                "the cluster is Kubernetes {present}, and can only go to the next or the previous version"
            );
            return Err(Failure::with_help(
                problem,
                "take one step at a time. If no machine is installed yet, begin a new directory",
            ));
        }

        if former.installation == Installation::Systemd {
            if self.kubeadm {
                return Err(Failure::with_help(
                    "this cluster runs under systemd",
                    "for a new one, name another --directory",
                ));
            }
            return Ok(());
        }
        let changes_endpoint = self.endpoint.is_some() && self.endpoint != former.endpoint;
        if changes_endpoint || self.extra_names.as_ref().is_some_and(|names| *names != former.extra_names) {
            let problem = "kubeadm keeps the endpoint and the names with which it has begun";
            return Err(Failure::with_help(problem, "if no machine is installed yet, begin a new directory"));
        }
        Ok(())
    }
}

fn machine(text: &str) -> Result<Host, &'static str> {
    if ["true", "false", "yes", "no", "on", "off"].contains(&text.to_ascii_lowercase().as_str()) {
        return Err("this is no machine; a switch takes its value after `=`, as in --controllers=false");
    }
    text.parse()
}

fn image(text: &str) -> Result<String, &'static str> {
    let is_allowed = |letter: char| letter.is_ascii_alphanumeric() || "-._/:".contains(letter);
    let name = text.rsplit('/').next().unwrap_or_default();
    if name.is_empty() || name.contains(':') || !text.chars().all(is_allowed) {
        return Err("expected a name without a tag, such as registry.example.com/pintle");
    }
    Ok(text.to_owned())
}

pub(in crate::setup) fn validity_seconds(text: &str) -> Result<u32, String> {
    let validity = pintle_input::duration::parse(text).map_err(|error| error.to_string())?;
    match u32::try_from(validity.as_secs()) {
        Ok(seconds) if (60..=10 * YEAR_SECONDS).contains(&seconds) => Ok(seconds),
        _ => Err("expected 1m to 3650d".to_owned()),
    }
}

//! Flags of `pintle-chaos control-plane`.

use super::encryption::ROTATION;
use super::faults::API_FAULTS;
use crate::length::{Length, minutes};
use crate::nemesis::FAULTS;
use clap::builder::PossibleValuesParser;
use std::path::PathBuf;
use std::time::Duration;

/// The faults of --kills: they need little time for each kill.
const KILL_FAULTS: [&str; 8] = [
    "kill",
    "kill-leader",
    "kill-all",
    "kill-apiserver",
    "kill-apiservers",
    "kill-everything",
    "kill-second",
    "kill-second-all",
];

/// Examples in the help text.
const EXAMPLES: &str = "\
Examples:
  pintle-chaos control-plane --minutes 10
  pintle-chaos control-plane --kills 1000
  pintle-chaos control-plane --second-storage
  pintle-chaos control-plane --embedded --encryption --small-disks
  pintle-chaos control-plane --seed 42 --only hung-disk,lose-responses
  pintle-chaos control-plane --upgrade-from /usr/bin/pintle --binary target/release/pintle
  pintle-chaos control-plane --upgrade-from /usr/bin/pintle --max-cluster-version 3";

/// Inject faults into API servers and their storage cluster under load, and check the guarantees of the Kubernetes API
#[derive(Debug, clap::Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Args {
    /// Seed of the faults and of the workload; by default a random one
    #[arg(long)]
    pub(super) seed: Option<u64>,
    /// Time during which faults are injected
    #[arg(long = "minutes", value_name = "MINUTES", default_value = "1", value_parser = minutes)]
    duration: Duration,
    /// Number of faults, in place of --minutes; with --seed, the run has the same faults on a slow machine
    #[arg(long, value_name = "COUNT", conflicts_with = "duration", value_parser = clap::value_parser!(u64).range(1..))]
    faults: Option<u64>,
    /// Minimum number of processes to kill, even if it takes longer; without --only, kills are the only faults
    #[arg(long, default_value_t = 0)]
    pub(super) kills: usize,
    /// Faults to choose from; all possible ones by default
    #[arg(long, value_name = "FAULTS", value_delimiter = ',', value_parser = PossibleValuesParser::new(names()))]
    pub(super) only: Vec<String>,
    /// Number of storage members
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u8).range(1..=7))]
    nodes: u8,
    /// Keep Events and Leases in a second storage cluster of as many members, and kill and pause those too
    #[arg(long)]
    pub(super) second_storage: bool,
    /// Number of API servers
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u8).range(2..=7))]
    apiservers: u8,
    /// Number of ConfigMaps, of Pods and of custom resources that seldom change [default: 2000; 200 on small disks, with --faults, or in less than a minute]
    #[arg(long, value_name = "COUNT", value_parser = clap::value_parser!(u16).range(..=10_000))]
    objects: Option<u16>,
    /// Run one API server with embedded storage, in place of members and API servers
    #[arg(long, conflicts_with_all = ["nodes", "apiservers", "second_storage"])]
    pub(super) embedded: bool,
    /// Encrypt all resources, and rotate the key under load and faults
    #[arg(long)]
    pub(super) encryption: bool,
    /// Also renew and check node Leases, from so many connections that the API servers hold these heartbeats
    #[arg(long)]
    pub(super) heartbeats: bool,
    /// Use small disks, let history fill them, and leave all compactions to the API servers
    #[arg(long, conflicts_with = "plain")]
    pub(super) small_disks: bool,
    /// Time after which the history is checked and dropped, and a new workload starts
    #[arg(long = "round-minutes", value_name = "MINUTES", default_value = "2", value_parser = minutes)]
    pub(super) round: Duration,
    /// Program to test; by default the `pintle` beside this command
    #[arg(long, value_name = "FILE")]
    pub(super) binary: Option<PathBuf>,
    /// Start with this older program, and upgrade one process after the other under load and faults
    #[arg(long, value_name = "FILE")]
    pub(super) upgrade_from: Option<PathBuf>,
    /// Hold the cluster at this version during the upgrade, go back to the older program, and upgrade again
    #[arg(long, value_name = "VERSION", requires = "upgrade_from", value_parser = clap::value_parser!(u32).range(1..))]
    pub(super) max_cluster_version: Option<u32>,
    /// Do not create namespaces; disables faults of networks and devices
    #[arg(long)]
    pub(super) plain: bool,
    /// Directory for logs and data; by default a temporary one, removed after a successful run
    #[arg(long = "folder", value_name = "DIR")]
    pub(super) directory: Option<PathBuf>,
}

impl Args {
    pub(super) fn length(&self) -> Length {
        self.faults.map_or(Length::Time(self.duration), Length::Faults)
    }

    pub(super) fn resting_objects(&self) -> usize {
        let is_long = matches!(self.length(), Length::Time(time) if time >= Duration::from_secs(60));
        let default = if is_long && !self.small_disks { 2000 } else { 200 };

        self.objects.unwrap_or(default).into()
    }

    /// Number of storage members.
    pub(super) fn members(&self) -> usize {
        if self.embedded { 1 } else { self.nodes.into() }
    }

    /// Number of API servers with external storage.
    pub(super) fn separate_servers(&self) -> usize {
        if self.embedded { 0 } else { self.apiservers.into() }
    }

    /// Whether the fault with this name is selected.
    pub(super) fn wants(&self, fault: &str) -> bool {
        if !self.only.is_empty() {
            return self.only.iter().any(|name| name == fault);
        }
        self.kills == 0 || KILL_FAULTS.contains(&fault)
    }
}

/// Names of the faults of both tiers.
fn names() -> impl Iterator<Item = &'static str> {
    let of_api_servers = API_FAULTS.iter().map(|(_, name, _)| *name);
    let of_storage = FAULTS.iter().map(|(_, name, _)| *name);

    of_api_servers.chain(of_storage).chain([ROTATION])
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::Parser;
    use std::collections::BTreeSet;

    #[derive(Parser)]
    struct Command {
        #[command(flatten)]
        args: Args,
    }

    fn selected(flags: &str) -> Result<BTreeSet<&'static str>, clap::Error> {
        let command = Command::try_parse_from(["control-plane"].into_iter().chain(flags.split_whitespace()))?;

        Ok(names().filter(|name| command.args.wants(name)).collect())
    }

    #[test]
    fn flags_select_faults_of_both_tiers() {
        assert_eq!(selected("").unwrap().len(), FAULTS.len() + API_FAULTS.len() + 1);
        assert_eq!(selected("--kills 5").unwrap(), KILL_FAULTS.into());
        assert_eq!(selected("--kills 5 --only hold,restore").unwrap(), ["hold", "restore"].into());
    }

    #[test]
    fn invalid_flags_are_rejected() {
        for flags in [
            "--only flood",
            "--minutes=-1",
            "--minutes NaN",
            "--faults 0",
            "--faults 3 --minutes 1",
            "--apiservers 1",
            "--embedded --nodes 3",
            "--max-cluster-version 3",
        ] {
            assert!(selected(flags).is_err(), "{flags}");
        }
    }
}

//! Flags of `pintle-chaos`.

use crate::failure::Failure;
use crate::length::{Length, minutes};
use crate::nemesis::{FAULTS, Fault};
use std::path::PathBuf;
use std::time::Duration;

/// Heading of the flags that apply without a command.
const STORAGE_TEST: &str = "Options of the storage test";

/// Examples in the help text.
const EXAMPLES: &str = "\
Examples:
  Check your own cluster, while you kill its nodes:
    pintle-chaos verify --kubeconfig admin.conf --duration 10m
  Start Pintle's API servers and storage on this machine, and inject faults:
    pintle-chaos control-plane
  The same with the storage cluster alone:
    pintle-chaos --minutes 10
    pintle-chaos --seed 42 --faults 5
    pintle-chaos --seed 42 --nodes 5 --only power-loss,flip-state";

/// Check that a Kubernetes control plane keeps its guarantees during faults
///
/// `verify` tests a cluster that you run, Kubernetes' own too; you inject the faults. `control-plane` starts
/// Pintle on this machine, and injects faults itself. Without a command, it does so for the storage alone.
#[derive(Debug, clap::Parser)]
#[command(version, after_help = EXAMPLES, args_conflicts_with_subcommands = true)]
pub(crate) struct Args {
    #[command(subcommand)]
    pub(crate) command: Option<Command>,
    /// Seed of the random number generator; the same seed injects the same faults in the same order
    #[arg(help_heading = STORAGE_TEST, long)]
    pub(crate) seed: Option<u64>,
    /// Duration of the storage test
    #[arg(help_heading = STORAGE_TEST, long, default_value = "1", value_parser = minutes)]
    minutes: Duration,
    /// Number of faults, in place of --minutes; with --seed, the run has the same faults on a slow machine
    #[arg(help_heading = STORAGE_TEST, long, value_name = "COUNT", conflicts_with = "minutes", value_parser = clap::value_parser!(u64).range(1..))]
    faults: Option<u64>,
    /// Minimum number of processes to kill, even if it takes longer
    #[arg(help_heading = STORAGE_TEST, long, default_value_t = 0)]
    pub(crate) kills: usize,
    /// Number of members
    #[arg(help_heading = STORAGE_TEST, long, default_value_t = 3, value_parser = clap::value_parser!(u8).range(1..=7))]
    pub(crate) nodes: u8,
    /// Number of clients that read and write
    #[arg(help_heading = STORAGE_TEST, long, default_value_t = 8)]
    pub(crate) clients: usize,
    /// Number of keys; few keys mean many conflicts
    #[arg(help_heading = STORAGE_TEST, long, default_value_t = 10, value_parser = clap::value_parser!(u32).range(1..))]
    pub(crate) keys: u32,
    /// Faults to choose from; all possible ones by default
    #[arg(help_heading = STORAGE_TEST, long, value_name = "FAULTS", value_delimiter = ',', long_help = faults_help())]
    pub(crate) only: Vec<String>,
    /// Do not create namespaces; disables faults of networks and disks
    #[arg(help_heading = STORAGE_TEST, long)]
    pub(crate) plain: bool,
    /// Program of the members; by default `pintle` in the directory of this program
    #[arg(help_heading = STORAGE_TEST, long, value_name = "FILE")]
    pub(crate) binary: Option<PathBuf>,
    /// Directory for logs and member data; by default a temporary one, removed after a successful run
    #[arg(help_heading = STORAGE_TEST, long = "folder", value_name = "DIR")]
    pub(crate) directory: Option<PathBuf>,
}

/// Tests of the Kubernetes API.
#[derive(Debug, clap::Subcommand)]
pub(crate) enum Command {
    Verify(crate::verify::Args),
    ControlPlane(crate::control_plane::Args),
}

impl Args {
    pub(crate) fn length(&self) -> Length {
        self.faults.map_or(Length::Time(self.minutes), Length::Faults)
    }

    /// Selected faults; empty for all.
    pub(crate) fn selected_faults(&self) -> Result<Vec<Fault>, Failure> {
        let fault = |name: &String| {
            let found = FAULTS.iter().find(|(_, known, _)| known == name);
            found.map(|(fault, ..)| *fault).ok_or_else(|| Failure::UnknownFault(name.clone()))
        };
        self.only.iter().map(fault).collect()
    }
}

fn faults_help() -> String {
    let names: Vec<&str> = FAULTS.iter().map(|(_, name, _)| *name).collect();
    format!("Faults to choose from; all possible ones by default:\n{}", names.join(", "))
}

//! Flags of `cargo chaos`.

use crate::failure::Failure;
use crate::nemesis::{FAULTS, Fault};
use std::path::PathBuf;

/// Examples in the help text.
const EXAMPLES: &str = "\
Examples:
  cargo chaos --minutes 10
  cargo chaos --seed 42 --minutes 1 --nodes 5 --clients 16
  cargo chaos --nodes 1 --only power-loss,flip-state";

/// Inject faults into a storage cluster under load, and check its guarantees
#[derive(Debug, clap::Parser)]
#[command(after_help = EXAMPLES, args_conflicts_with_subcommands = true)]
pub(crate) struct Args {
    #[command(subcommand)]
    pub(crate) command: Option<Command>,
    /// Seed of the random number generator; the same seed injects the same faults in the same order
    #[arg(long)]
    pub(crate) seed: Option<u64>,
    /// Duration of the run
    #[arg(long, default_value_t = 1.0)]
    pub(crate) minutes: f64,
    /// Minimum number of processes to kill, even if it takes longer
    #[arg(long, default_value_t = 0)]
    pub(crate) kills: usize,
    /// Number of members
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u8).range(1..=7))]
    pub(crate) nodes: u8,
    /// Number of clients that read and write
    #[arg(long, default_value_t = 8)]
    pub(crate) clients: usize,
    /// Number of keys; few keys mean many conflicts
    #[arg(long, default_value_t = 10, value_parser = clap::value_parser!(u32).range(1..))]
    pub(crate) keys: u32,
    /// Faults to choose from; all possible ones by default
    #[arg(long, value_name = "FAULTS", value_delimiter = ',', long_help = faults())]
    pub(crate) only: Vec<String>,
    /// Do not create namespaces; disables faults of networks and disks
    #[arg(long)]
    pub(crate) plain: bool,
    /// Program of the members; by default the one that was built with this command
    #[arg(long, value_name = "FILE")]
    pub(crate) binary: Option<PathBuf>,
    /// Directory for logs and member data; by default a temporary one, removed after a successful run
    #[arg(long = "folder", value_name = "DIR")]
    pub(crate) directory: Option<PathBuf>,
}

/// Tests of the Kubernetes API.
#[derive(Debug, clap::Subcommand)]
pub(crate) enum Command {
    ControlPlane(crate::control_plane::Args),
    Verify(crate::verify::Args),
}

impl Args {
    /// Selected faults; empty for all.
    pub(crate) fn faults(&self) -> Result<Vec<Fault>, Failure> {
        let fault = |name: &String| {
            let found = FAULTS.iter().find(|(_, known, _)| known == name);
            found.map(|(fault, ..)| *fault).ok_or_else(|| Failure::UnknownFault(name.clone()))
        };
        self.only.iter().map(fault).collect()
    }
}

fn faults() -> String {
    let names: Vec<&str> = FAULTS.iter().map(|(_, name, _)| *name).collect();
    format!("Faults to choose from; all possible ones by default:\n{}", names.join(", "))
}

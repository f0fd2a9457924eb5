//! Command line.

use crate::generate::Generator;
use crate::search::Limit;
use std::path::PathBuf;
use std::time::Duration;

/// Finds requests to which Pintle responds differently than kube-apiserver.
///
/// Starts both servers on loopback ports, sends them the same generated requests, and prints the smallest case
/// for each cause. kubeadm and kube-apiserver come from $KUBERNETES_SERVER_BIN or $PATH.
///
/// Exit status: 0 without differences, 1 with differences, 2 after an error.
#[derive(clap::Parser)]
#[command(name = "cargo differences", bin_name = "cargo differences")]
pub(crate) struct Args {
    /// Generators to use; by default all, after a comparison of discovery and the default roles
    pub(crate) generators: Vec<Generator>,
    /// Seed of the cases; by default a random one, which is printed
    #[arg(long)]
    pub(crate) seed: Option<u64>,
    /// Number of cases
    #[arg(long, default_value_t = 2000)]
    cases: usize,
    /// Duration of the search, instead of a number of cases
    #[arg(long, conflicts_with = "cases")]
    seconds: Option<u64>,
    /// Built-in kinds to generate, such as Pod,Service; by default all
    #[arg(long, value_delimiter = ',')]
    pub(crate) kinds: Vec<String>,
    /// Files with cases of an earlier run, to send instead of generated ones; with --seed, before them
    #[arg(long, value_name = "FILE", num_args = 1..)]
    pub(crate) replay: Vec<PathBuf>,
    /// Time limit for confirming and shrinking all cases, after the search
    #[arg(long, value_name = "SECONDS", default_value_t = 60)]
    shrink_seconds: u64,
    /// Directory for the smallest cases
    #[arg(long, value_name = "DIRECTORY", default_value = "target/differences")]
    pub(crate) output: PathBuf,
    /// kube-apiserver to run instead of the installed one
    #[arg(long, value_name = "PROGRAM", help_heading = "Servers")]
    pub(crate) kube_apiserver: Option<PathBuf>,
    /// pintle to run instead of a build of this work tree
    #[arg(long, value_name = "PROGRAM", help_heading = "Servers")]
    pub(crate) pintle: Option<PathBuf>,
    /// Turn on, in both servers, the feature gates that kube-apiserver has off and 1.36 has on
    #[arg(long, help_heading = "Servers")]
    pub(crate) later_gates: bool,
    /// Additional flag of `pintle apiserver`; can be repeated
    #[arg(long, value_name = "FLAG", allow_hyphen_values = true, help_heading = "Servers")]
    pub(crate) pintle_flag: Vec<String>,
}

impl Args {
    pub(crate) fn limit(&self) -> Limit {
        match self.seconds {
            Some(seconds) => Limit::Time(Duration::from_secs(seconds)),
            None => Limit::Cases(self.cases),
        }
    }

    pub(crate) fn shrink_time(&self) -> Duration {
        Duration::from_secs(self.shrink_seconds)
    }

    /// The flags that select the same servers again, each after a space.
    pub(crate) fn server_flags(&self) -> String {
        let mut flags = String::new();
        for (flag, program) in [("kube-apiserver", &self.kube_apiserver), ("pintle", &self.pintle)] {
            if let Some(program) = program {
                flags += &format!(" --{flag}={}", program.display());
            }
        }
        if self.later_gates {
            flags += " --later-gates";
        }
        for flag in &self.pintle_flag {
            flags += &format!(" --pintle-flag={flag}");
        }
        flags
    }
}

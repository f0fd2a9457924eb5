//! Command line.

use crate::cluster::Topology;
use crate::files::Programs;
use crate::scenarios::Scenario;
use clap::{ValueEnum, value_parser};
use pintle_tests::Implementation;

/// Tests Pintle in a kubeadm cluster with real kubelets and containerd.
///
/// The nodes are namespaces on this machine, without a link to its network. They are removed when the command
/// ends. It needs root, Debian, micromamba and cgroup v1.
///
/// Exit status: 0 if all scenarios pass, 1 if one fails, 2 after another error or Ctrl-C.
#[derive(clap::Parser)]
#[command(name = "cargo cluster", bin_name = "cargo cluster", args_conflicts_with_subcommands = true)]
pub(crate) struct Args {
    #[command(subcommand)]
    pub(crate) task: Option<Task>,
    #[command(flatten)]
    pub(crate) test: TestArgs,
}

#[derive(clap::Subcommand)]
pub(crate) enum Task {
    /// Start a cluster, and keep it running until Ctrl-C
    Up(UpArgs),
    /// Run a command in the running cluster
    Exec {
        /// gateway, where kubectl and helm act as an administrator, or a node such as node-1
        #[arg(long, value_name = "HOST", default_value = "gateway")]
        on: String,
        /// Program and its arguments
        #[arg(required = true, trailing_var_arg = true)]
        command: Vec<String>,
    },
}

#[derive(clap::Args)]
pub(crate) struct TestArgs {
    /// Scenarios to run, each in a new cluster
    #[arg(default_value = "pods")]
    scenarios: Vec<Scenario>,
    /// Run all scenarios
    #[arg(long, conflicts_with = "scenarios")]
    all: bool,
    /// After a failure, keep the cluster running until Ctrl-C
    #[arg(long)]
    pub(crate) keep: bool,
    #[command(flatten)]
    pub(crate) programs: Programs,
}

impl TestArgs {
    pub(crate) fn scenarios(&self) -> &[Scenario] {
        if self.all { Scenario::value_variants() } else { &self.scenarios }
    }
}

#[derive(clap::Args)]
pub(crate) struct UpArgs {
    /// Number of control plane nodes, which also run Pods: 1 to 3
    #[arg(long, value_name = "N", default_value_t = 1, value_parser = value_parser!(u8).range(1..=3))]
    control_planes: u8,
    /// Number of other nodes: 0 to 6
    #[arg(long, value_name = "N", default_value_t = 0, value_parser = value_parser!(u8).range(0..=6))]
    workers: u8,
    /// Run kube-apiserver and etcd instead of Pintle
    #[arg(long)]
    stock: bool,
    #[command(flatten)]
    pub(crate) programs: Programs,
}

impl UpArgs {
    pub(crate) fn topology(&self) -> Topology {
        Topology {
            control_planes: self.control_planes.into(),
            workers: self.workers.into(),
            implementation: if self.stock { Implementation::Stock } else { Implementation::Pintle },
        }
    }
}

//! `cargo cluster`: tests Pintle in a kubeadm cluster with real kubelets. README.md says how to use it.
//!
//! ```text
//! files       downloads, and the image of the program under test
//! host        namespaces in which commands run
//! cluster     a gateway and nodes, and the commands of kubeadm
//! workload    Pods that must outlast whatever happens to the control plane
//! scenarios   the tests
//! ```
#![allow(clippy::print_stdout, clippy::print_stderr, reason = "commands print to the terminal")]
#![allow(clippy::unwrap_used, reason = "a failed step is a failed test")]

mod cluster;
mod files;
mod first_cluster;
mod host;
mod old_deletion;
mod progress;
mod scenarios;
mod verification;
mod workload;

use clap::{Parser, ValueEnum, value_parser};
use cluster::{Cluster, Topology};
use files::{Files, Programs};
use futures_util::FutureExt;
use pintle_tests::Implementation;
use progress::step;
use scenarios::Scenario;
use std::os::unix::process::CommandExt;
use std::panic::AssertUnwindSafe;
use std::process::ExitCode;

/// Result of a step that can keep the tests from running. A failed test panics instead.
type Fallible<T> = Result<T, Box<dyn std::error::Error>>;

#[tokio::main(flavor = "current_thread")]
async fn main() -> ExitCode {
    let args = Args::parse();
    // Dropping the run removes its hosts.
    let outcome = tokio::select! {
        biased;
        _ = tokio::signal::ctrl_c() => Err("interrupted".into()),
        outcome = run(&args) => outcome,
    };

    outcome.unwrap_or_else(|error| {
        eprintln!("error: {error}");
        ExitCode::from(2)
    })
}

async fn run(args: &Args) -> Fallible<ExitCode> {
    host::check_machine()?;

    match &args.task {
        None => test(&args.test).await,
        Some(Task::Up(args)) => up(args).await,
        Some(Task::Exec { on, command }) => Err(host::enter(on).args(command).exec().into()),
    }
}

/// Runs each scenario in a new cluster, until one fails.
async fn test(args: &TestArgs) -> Fallible<ExitCode> {
    let files = Files::prepare(&args.programs).await?;

    for scenario in args.scenarios() {
        println!("=== {scenario}");
        let cluster = Cluster::boot(&files, scenario.topology())?;

        if !passes(&cluster, scenario.run(&cluster)).await {
            eprintln!("error: the scenario {scenario} has failed");
            if args.keep {
                keep_running(&cluster).await;
            }
            eprintln!("help: to look into the cluster, run `cargo cluster {scenario} --keep`");
            return Ok(ExitCode::FAILURE);
        }
        step("Removing the cluster");
    }

    println!("cluster: {} passed, 0 failed", args.scenarios().len());
    Ok(ExitCode::SUCCESS)
}

async fn up(args: &UpArgs) -> Fallible<ExitCode> {
    let files = Files::prepare(&args.programs).await?;
    let cluster = Cluster::boot(&files, args.topology())?;

    let start = async { if args.empty { cluster.start_empty().await } else { cluster.create().await } };
    if passes(&cluster, start).await {
        keep_running(&cluster).await;
    }
    Ok(ExitCode::FAILURE)
}

/// After a panic, prints the state of the cluster, and then the message again.
async fn passes(cluster: &Cluster, steps: impl Future<Output = ()>) -> bool {
    let Err(panic) = AssertUnwindSafe(steps).catch_unwind().await else {
        return true;
    };

    cluster.print_state().await;
    eprintln!("\nAll logs and commands are in {}\n", files::logs().display());
    if let Some(message) = panic.downcast_ref::<String>() {
        eprintln!("{message}");
    }
    false
}

/// Never returns.
async fn keep_running(cluster: &Cluster) {
    let names: Vec<_> = cluster.nodes.iter().map(|node| node.name.as_str()).collect();
    println!("\nThe hosts gateway, {} run until you press Ctrl-C. In another terminal:\n", names.join(", "));
    println!("    cargo cluster exec kubectl get pods --all-namespaces");
    println!("    cargo cluster exec --on node-1 bash");

    std::future::pending().await
}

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
    #[arg(default_values = ["pods", "machines"])]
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
    /// Start only the network and systemd, to try `pintle install`
    #[arg(long)]
    empty: bool,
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

//! Load generator for any Kubernetes API server: watches, requests and whole clusters, with the CPU time and memory of
//! the servers.
//!
//! A load and its flags are in one module. All send their requests through `client`, and record them in `measure`. `run`
//! surrounds a load on the user's servers with its report and its cleanup. The hidden benchmarks start their own servers
//! with `control_plane`.
#![allow(clippy::print_stdout, clippy::print_stderr, reason = "commands print to the terminal")]

mod args;
mod clean;
mod client;
mod cluster;
mod compare;
mod control_plane;
mod crds;
mod encoding;
mod failure;
mod fanout;
mod frames;
mod interrupt;
mod listing;
mod lists;
mod local;
mod machine;
mod manifests;
mod matrix;
mod measure;
mod metadata;
mod namespaces;
mod objects;
mod pace;
mod progress;
mod reflector;
mod report;
mod requests;
mod retry;
mod run;
mod schedule;
mod servers;
mod soak;
mod thread;
mod webhook;

use clap::{Parser, Subcommand};
use clean::Runs;
use cluster::ClusterArgs;
use compare::{CompareArgs, EqualLoadArgs, LargeArgs, TenantsArgs};
use crds::Crds;
use failure::Failure;
use fanout::{Idle, WatchArgs};
use interrupt::Signals;
use lists::Lists;
use matrix::MatrixArgs;
use report::{OutputArgs, Verdict};
use requests::{Requests, Verb};
use run::{Run, RunArgs};
use servers::EndpointArgs;
use soak::SoakArgs;
use std::process::ExitCode;
use std::time::Duration;
use tokio::runtime::Builder;

/// As long as kube-apiserver works on a request.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(60);

/// Generate load on any Kubernetes API server, and measure it
#[derive(Debug, Parser)]
#[command(
    name = "pintle-load",
    version,
    subcommand_precedence_over_arg = true,
    after_help = "Use it only on servers that exist for tests. It creates namespaces named load-*,
and labels what it creates with app.kubernetes.io/managed-by=pintle-load.

Exit status: 0 if the run has passed, 1 after a failure, 3 if it has missed a
threshold, 4 if it can't tell, 130 after Ctrl-C.

Examples:
  export KUBECONFIG=.pintle/kubeconfig
  pintle-load watch --watchers 5000 --find-rate --max-p99 100ms
  pintle-load watch --watchers 1000 --rate 50 --allow-errors --plot load.html
  pintle-load requests patch --rate 500 --max-p99 50ms --json-file run.json
  pintle-load cluster --nodes 500"
)]
struct LoadArgs {
    #[command(subcommand)]
    command: Command,
    #[command(flatten)]
    report: OutputArgs,
    #[command(flatten)]
    endpoint: EndpointArgs,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Deliver events to many watchers, or find the highest rate that they get in time
    Watch(Run<WatchArgs>),
    /// Send requests of one kind: create, update, patch, get, list or lease
    #[command(subcommand, subcommand_precedence_over_arg = true)]
    Requests(RequestCommand),
    /// Play the kubelets, the scheduler and the controllers of a cluster
    Cluster(Run<ClusterArgs>),
    /// Install many CRDs, and use them as clients and controllers do
    Definitions(Run<Crds>),
    /// Keep the live data constant for hours, and fail if memory, disk or anything else grows
    Soak(SoakArgs),
    /// Delete all namespaces and objects that this program has left
    Clean,

    /// Keep watches open without events
    #[command(hide = true)]
    Idle(Run<Idle>),
    /// Create objects, and keep them
    #[command(hide = true)]
    Fill(Run<Requests>),

    // The benchmarks of Pintle's own development, which benches/README.md describes.
    /// Start several API servers, and compare the costs of the same requests
    #[command(hide = true)]
    Compare(CompareArgs),
    /// Start control planes in turn, and compare their CPU time, memory and latency for the same cluster
    #[command(hide = true)]
    EqualLoad(EqualLoadArgs),
    /// Start a control plane, and take a million Pods and a million watches through maintenance and a failure
    #[command(hide = true)]
    Large(LargeArgs),
    /// Start many API servers on one storage, measure the cost of each, and let one flood the storage
    #[command(hide = true)]
    Tenants(TenantsArgs),
    /// Start API servers, and check their limits under each kind of expensive request
    #[command(hide = true)]
    Matrix(MatrixArgs),

    /// Each kind of request is also a command by itself, which [`command_line`] hides.
    #[command(flatten)]
    Request(RequestCommand),
}

#[derive(Debug, Subcommand)]
enum RequestCommand {
    /// Create objects with unique names
    Create(Run<Requests>),
    /// Update objects (PUT), each client its own
    Update(Run<Requests>),
    /// Change an annotation (merge patch), each client its own object
    Patch(Run<Requests>),
    /// Get single objects
    Get(Run<Requests>),
    /// List all objects of a kind, after creating --count of them
    List(Run<Lists>),
    /// Renew Leases (PUT), each client its own, as kubelets do
    Lease(Run<Requests>),
}

fn command_line() -> clap::Command {
    let command = <LoadArgs as clap::CommandFactory>::command();
    command
        .mut_subcommands(|it| if RequestCommand::has_subcommand(it.get_name()) { it.hide(true) } else { it })
}

fn main() -> ExitCode {
    // Shows warnings about the kubeconfig.
    tracing_subscriber::fmt().with_writer(std::io::stderr).with_max_level(tracing::Level::WARN).init();
    let args: LoadArgs = clap::FromArgMatches::from_arg_matches(&command_line().get_matches())
        .unwrap_or_else(|error| error.exit());

    // The benchmarks that start their own servers leave all other cores to them.
    let runtime = match args.command.run_args() {
        Some(run) => Builder::new_multi_thread().worker_threads(run.threads()).enable_all().build(),
        None => Builder::new_current_thread().enable_all().build(),
    };
    let outcome = runtime.map_err(Failure::from).and_then(|runtime| runtime.block_on(args.run()));

    outcome.unwrap_or_else(|error| {
        progress::note(format_args!("error: {error}"));
        ExitCode::from(if matches!(error, Failure::Interrupted) {
            Verdict::Interrupted
        } else {
            Verdict::Failed
        })
    })
}

impl Command {
    /// `None` unless it is a measured run against the user's servers.
    fn run_args(&self) -> Option<&RunArgs> {
        use RequestCommand::{Create, Get, Lease, List, Patch, Update};
        match self {
            Command::Watch(run) => Some(&run.common),
            Command::Cluster(run) => Some(&run.common),
            Command::Definitions(run) => Some(&run.common),
            Command::Idle(run) => Some(&run.common),
            Command::Fill(run) => Some(&run.common),
            Command::Requests(request) | Command::Request(request) => match request {
                Create(run) | Update(run) | Patch(run) | Get(run) | Lease(run) => Some(&run.common),
                List(run) => Some(&run.common),
            },
            _ => None,
        }
    }
}

impl LoadArgs {
    async fn run(&self) -> Result<ExitCode, Failure> {
        let LoadArgs { command, endpoint: servers, report } = self;
        let has_users_servers =
            command.run_args().is_some() || matches!(command, Command::Soak(_) | Command::Clean);
        if let Some(timeout) = servers.request_timeout.or(has_users_servers.then_some(REQUEST_TIMEOUT)) {
            client::set_request_timeout(timeout);
        }

        match command {
            Command::Watch(Run { load, common }) => {
                let max_p99 = common.thresholds.max_p99;
                common
                    .run(servers, report, async |to, processes| {
                        fanout::run(load, max_p99, to, processes).await
                    })
                    .await
            }
            Command::Requests(request) | Command::Request(request) => match request {
                RequestCommand::Create(run) => self.repeat(Verb::Create, &run.load, &run.common).await,
                RequestCommand::Update(run) => self.repeat(Verb::Update, &run.load, &run.common).await,
                RequestCommand::Patch(run) => self.repeat(Verb::Patch, &run.load, &run.common).await,
                RequestCommand::Get(run) => self.repeat(Verb::Get, &run.load, &run.common).await,
                RequestCommand::Lease(run) => self.repeat(Verb::Lease, &run.load, &run.common).await,
                RequestCommand::List(Run { load, common }) => {
                    common
                        .run(servers, report, async |to, processes| lists::run(load, to, processes).await)
                        .await
                }
            },
            Command::Fill(run) => self.repeat(Verb::Create, &run.load, &run.common.keeping()).await,
            Command::Idle(Run { load, common }) => {
                common
                    .run(servers, report, async |to, processes| fanout::idle(load, to, processes).await)
                    .await
            }
            Command::Cluster(Run { load, common }) => {
                common
                    .run(servers, report, async |to, processes| cluster::run(load, to, processes).await)
                    .await
            }
            Command::Definitions(Run { load, common }) => {
                common.run(servers, report, async |to, processes| crds::run(load, to, processes).await).await
            }
            Command::Soak(soak) => soak::run(soak, servers, report).await,
            Command::Clean => {
                let namespaces = clean::run(&servers.named().await?, Runs::All).await?;
                println!("deleted the contents of {namespaces} namespaces, which are now terminating");
                Ok(ExitCode::SUCCESS)
            }
            Command::Compare(compare) => self.benchmark(compare::run(compare, report)).await,
            Command::Large(large) => self.benchmark(large.run(report)).await,
            Command::EqualLoad(equal) => self.benchmark(equal.run(report)).await,
            Command::Tenants(tenants) => self.benchmark(tenants.run(report)).await,
            Command::Matrix(_) if report.json_file.is_some() => {
                Err(Failure::Wrong("matrix only prints a table\nhelp: remove --json-file".to_owned()))
            }
            Command::Matrix(matrix) => self.benchmark(matrix::run(matrix)).await,
        }
    }

    async fn repeat(&self, verb: Verb, load: &Requests, common: &RunArgs) -> Result<ExitCode, Failure> {
        common
            .run(&self.endpoint, &self.report, async |to, processes| {
                requests::run(verb, load, to, processes).await
            })
            .await
    }

    /// Runs a benchmark that starts its own servers. A signal drops it, which stops them and deletes their data.
    async fn benchmark(&self, work: impl Future<Output = Result<(), Failure>>) -> Result<ExitCode, Failure> {
        compare::reject_flags_of_other_commands(&self.endpoint, &self.report)?;

        let mut signals = Signals::listen()?;
        tokio::select! {
            result = work => result.map(|()| ExitCode::SUCCESS),
            () = signals.next() => Err(Failure::Interrupted),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(words: &str) -> Result<clap::ArgMatches, String> {
        command_line().try_get_matches_from(words.split_whitespace()).map_err(|error| error.to_string())
    }

    #[test]
    fn command_line_is_valid_and_rejects_invalid_values() {
        command_line().debug_assert();
        for words in [
            "load get --clients 0",
            "load watch --rate 0",
            "load watch --seconds inf",
            "load watch --seconds 1e30",
            "load watch --max-p99 100",
            "load watch --threads 0",
            "load idle --watchers 0",
            "load soak --rate 1e-30",
            "load soak --judge keys",
        ] {
            assert!(parse(words).unwrap_err().contains("invalid value"), "{words}");
        }
        assert!(
            parse("load get --server https://a --client-certificate c").unwrap_err().contains("--client-key")
        );
        assert!(parse("load get --token-file t").unwrap_err().contains("--server"));
        let both = "load get --server https://a --token-file t --kubeconfig k";
        assert!(parse(both).unwrap_err().contains("cannot be used with"));
        parse("load get --clients 1 --seconds 0.5 --pid 1,2 --pid 3").unwrap();
    }

    #[test]
    fn pid_takes_the_output_of_pgrep_at_any_place() {
        for words in ["load --pid 1 2 watch", "load watch --pid 1 2 --rate 1", "load requests --pid 1 2 get"]
        {
            let pids: Vec<u32> = parse(words).unwrap().get_many("pids").unwrap().copied().collect();
            assert_eq!(pids, [1, 2], "{words}");
        }
    }

    #[test]
    fn help_has_few_commands_and_its_examples_are_valid() {
        let command = command_line();
        let shown: Vec<_> = command.get_subcommands().filter(|it| !it.is_hide_set()).collect();
        let names: Vec<_> = shown.iter().map(|it| it.get_name()).collect();
        assert_eq!(names, ["watch", "requests", "cluster", "definitions", "soak", "clean"]);

        for help in shown.into_iter().chain([&command]).filter_map(|it| it.get_after_help()) {
            for example in help.to_string().lines().filter(|line| line.starts_with("  pintle-load ")) {
                parse(&example.replace("$(pgrep -x pintle)", "1 2")).unwrap();
            }
        }
    }
}

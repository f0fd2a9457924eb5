//! Load generator for any Kubernetes API server: requests, lists, leases and watches, with the CPU time and memory of
//! the server. It has a single thread, to leave the other cores to the server; only `large` and `matrix` add more.
//!
//! A command and its flags are in one module. All send their requests through `client`. Those that start their own
//! servers do so with `control_plane`.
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
mod listing;
mod lists;
mod machine;
mod manifests;
mod matrix;
mod measure;
mod namespaces;
mod objects;
mod pace;
mod plot;
mod progress;
mod report;
mod requests;
mod retry;
mod soak;
mod thread;
mod watchers;
mod webhook;

use args::{EndpointArgs, endpoint};
use clap::{Parser, Subcommand};
use cluster::ClusterArgs;
use compare::{CompareArgs, EqualLoadArgs, LargeArgs, TenantsArgs};
use crds::Crds;
use failure::Failure;
use fanout::{Fanout, Idle};
use lists::Lists;
use machine::Machine;
use matrix::MatrixArgs;
use measure::Measured;
use report::{OutputArgs, write_report};
use requests::{Requests, Verb};
use soak::SoakArgs;
use std::process::ExitCode;

/// Generate load on any Kubernetes API server, and measure it
#[derive(Debug, Parser)]
#[command(
    name = "pintle-load",
    version,
    after_help = "All objects are created in namespaces named load-* with the label app.kubernetes.io/managed-by=pintle-load.
`pintle-load clean` deletes only namespaces, CRDs, webhooks, policies, Nodes and their Leases with that label.

Examples with the kubeconfig of `pintle dev`:
  export KUBECONFIG=.pintle/kubeconfig
  pintle-load create --kind pod --count 5000 --pid $(pgrep -x pintle)
  pintle-load list --kind pod --count 5000 --rounds 20 --encoding protobuf --pid ..
  pintle-load lease --clients 64 --seconds 10 --pid ..
  pintle-load watch --all-watchers 300 --narrow-watchers 9700 --connections 112 --rate 100 --stuck 1 --slow 1 --pid ..
  pintle-load idle --watchers 10000 --connections 112 --pid ..
  pintle-load cluster --nodes 500 --pid ..
  pintle-load soak --plot soak.html --pid ..

CPU time and memory are measured for the processes in --pid: the API server, and its storage if that is another process."
)]
struct LoadArgs {
    #[command(subcommand)]
    work: Work,
    #[command(flatten)]
    endpoint: EndpointArgs,
    #[command(flatten)]
    report: OutputArgs,
}

/// Type of load
#[derive(Debug, Subcommand)]
enum Work {
    /// Create objects with unique names
    Create(Requests),
    /// Update objects (PUT), each client its own
    Update(Requests),
    /// Change an annotation (merge patch), each client its own object
    Patch(Requests),
    /// Get single objects
    Get(Requests),
    /// List all objects, with pagination if --limit is set, or as a streaming list
    List(Lists),
    /// Renew Leases (PUT), each client its own, as kubelets do
    Lease(Requests),
    /// Deliver events to watchers of all objects and of single objects
    Watch(Fanout),
    /// Keep watches open without events
    Idle(Idle),
    /// Create objects, and keep them
    Fill(Requests),
    /// Install CustomResourceDefinitions, create an object of each kind, read OpenAPI, and start an informer for each kind
    #[command(name = "definitions")]
    Crds(Crds),
    /// Play the kubelets, the scheduler and the controllers of a cluster
    Cluster(ClusterArgs),
    /// Keep the live data constant for hours, and fail if memory, disk or anything else grows
    Soak(SoakArgs),
    /// Start several API servers, and compare the costs of the same requests
    Compare(CompareArgs),
    /// Start control planes in turn, and compare their CPU time, memory and latency for the same cluster
    EqualLoad(EqualLoadArgs),
    /// Start a control plane, and take a million Pods and a million watches through maintenance and a failure
    Large(LargeArgs),
    /// Start many API servers on one storage, measure the cost of each, and let one flood the storage
    Tenants(TenantsArgs),
    /// Start API servers, and check their limits under each kind of expensive request
    Matrix(MatrixArgs),
    /// Delete all namespaces and objects that this program has created
    Clean,
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> ExitCode {
    // Shows warnings about the kubeconfig.
    tracing_subscriber::fmt().with_writer(std::io::stderr).with_max_level(tracing::Level::WARN).init();

    match run(&LoadArgs::parse()).await {
        Ok(status) => status,
        Err(error) => {
            eprintln!("error: {error}");
            ExitCode::FAILURE
        }
    }
}

async fn run(args: &LoadArgs) -> Result<ExitCode, Failure> {
    let pids = &args.report.pids;
    let measured = match &args.work {
        Work::Create(requests) | Work::Fill(requests) => repeat(Verb::Create, requests, args).await?,
        Work::Update(requests) => repeat(Verb::Update, requests, args).await?,
        Work::Patch(requests) => repeat(Verb::Patch, requests, args).await?,
        Work::Get(requests) => repeat(Verb::Get, requests, args).await?,
        Work::Lease(requests) => repeat(Verb::Lease, requests, args).await?,
        Work::List(lists) => lists::run(lists, &endpoint(&args.endpoint).await?, pids).await?,
        Work::Watch(fanout) => fanout::run(fanout, &[endpoint(&args.endpoint).await?], pids).await?,
        Work::Idle(idle) => fanout::idle(idle, &endpoint(&args.endpoint).await?, pids).await?,
        Work::Crds(crds) => crds::run(crds, &endpoint(&args.endpoint).await?, pids).await?,
        Work::Cluster(cluster) => cluster::run(cluster, &[endpoint(&args.endpoint).await?], pids).await?,
        Work::Soak(soak) => return soak::run(soak, &args.endpoint, &args.report).await,
        Work::Compare(compare) => return run_comparison(compare::run(compare, &args.report), args).await,
        Work::Large(large) => return run_comparison(large.run(&args.report), args).await,
        Work::EqualLoad(equal) => return run_comparison(equal.run(&args.report), args).await,
        Work::Tenants(tenants) => return run_comparison(tenants.run(&args.report), args).await,
        Work::Matrix(matrix) => return run_benchmark(matrix::run(matrix), args).await,
        Work::Clean => {
            let namespaces = clean::run(&endpoint(&args.endpoint).await?).await?;
            println!("deleted the contents of {namespaces} namespaces, which are now terminating");
            return Ok(ExitCode::SUCCESS);
        }
    };

    write_report(&measured, &Machine::look(), &args.report)?;
    Ok(ExitCode::SUCCESS)
}

async fn repeat(verb: Verb, requests: &Requests, args: &LoadArgs) -> Result<Measured, Failure> {
    requests::run(verb, requests, &endpoint(&args.endpoint).await?, &args.report.pids).await
}

async fn run_comparison(
    comparison: impl Future<Output = Result<(), Failure>>,
    args: &LoadArgs,
) -> Result<ExitCode, Failure> {
    compare::reject_flags_of_other_commands(&args.endpoint, &args.report)?;
    until_interrupted(comparison).await?;
    Ok(ExitCode::SUCCESS)
}

/// Runs a benchmark that starts its own servers, and only prints a table.
async fn run_benchmark(
    benchmark: impl Future<Output = Result<(), Failure>>,
    args: &LoadArgs,
) -> Result<ExitCode, Failure> {
    if args.endpoint.is_set() || args.report != OutputArgs::default() {
        return Err(Failure::Wrong(
            "this benchmark starts its own servers, and only prints a table\n\
             help: remove --kubeconfig, --context, --server, --pid, --json-file, --plot and --allow-errors"
                .to_owned(),
        ));
    }

    until_interrupted(benchmark).await?;
    Ok(ExitCode::SUCCESS)
}

/// Ctrl-C drops the work, which stops its servers and deletes their data.
async fn until_interrupted<T>(work: impl Future<Output = Result<T, Failure>>) -> Result<T, Failure> {
    tokio::select! {
        result = work => result,
        _ = tokio::signal::ctrl_c() => Err(Failure::Wrong("interrupted".to_owned())),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::CommandFactory;

    #[test]
    fn command_line_is_valid_and_rejects_invalid_values() {
        LoadArgs::command().debug_assert();
        let parse_error = |words: &str| LoadArgs::try_parse_from(words.split(' ')).unwrap_err().to_string();
        for words in [
            "load get --clients 0",
            "load watch --rate 0",
            "load watch --seconds inf",
            "load idle --watchers 0",
            "load soak --rate 1e-30",
            "load soak --judge keys",
        ] {
            assert!(parse_error(words).contains("invalid value"), "{words}");
        }
        assert!(parse_error("load get --server https://a --client-certificate c").contains("--client-key"));
        assert!(parse_error("load get --token-file t").contains("--server"));
        assert!(parse_error("load get --server https://a --kubeconfig k").contains("cannot be used with"));
        LoadArgs::try_parse_from("load get --clients 1 --seconds 0.5 --pid 1,2 --pid 3".split(' ')).unwrap();
    }
}

//! Load generator for any Kubernetes API server: requests, lists, leases and watches, with the CPU time and memory of
//! the server. It has a single thread, to leave the other cores to the server; only `flood-bench` adds two.
//!
//! Every command sends its requests through `client`. Those that start their own servers do so with `control_plane`.
#![allow(clippy::print_stdout, clippy::print_stderr, reason = "commands print to the terminal")]

mod api_bench;
mod args;
mod call;
mod clean;
mod client;
mod cluster;
mod compare;
mod control_plane;
mod crds;
mod failure;
mod fanout;
mod flood_bench;
mod frames;
mod lists;
mod livez;
mod machine;
mod manifests;
mod measure;
mod namespaces;
mod objects;
mod pace;
mod plot;
mod pool;
mod progress;
mod report;
mod requests;
mod retry;
mod soak;
mod watchers;
mod webhook;

use args::{LoadArgs, OutputArgs, Requests, Work};
use clap::Parser;
use client::Client;
use failure::Failure;
use machine::Machine;
use measure::Measured;
use pintle_soak::Call;
use pintle_transport::ApiEndpoint;
use requests::Verb;
use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use std::process::ExitCode;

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
        Work::List(lists) => lists::run(lists, &endpoint(args).await?, pids).await?,
        Work::Watch(fanout) => fanout::run(fanout, &[endpoint(args).await?], pids).await?,
        Work::Idle(idle) => fanout::idle(idle, &endpoint(args).await?, pids).await?,
        Work::Livez(livez) => livez::run(livez, &endpoint(args).await?, pids).await?,
        Work::Crds(crds) => crds::run(crds, &endpoint(args).await?, pids).await?,
        Work::Cluster(cluster) => cluster::run(cluster, &[endpoint(args).await?], pids).await?,
        Work::Soak(soak) => return soak::run(soak, args).await,
        Work::Compare(compare) => return compare::run(compare, args).await.map(|()| ExitCode::SUCCESS),
        Work::BareServer(server) => {
            server.serve()?;
            return Ok(ExitCode::SUCCESS);
        }
        Work::ApiBench(bench) => return run_benchmark(api_bench::run(bench), args).await,
        Work::FloodBench(bench) => return run_benchmark(flood_bench::run(bench), args).await,
        Work::Clean => {
            let namespaces = clean::run(&endpoint(args).await?).await?;
            println!("deleted the contents of {namespaces} namespaces, which are now terminating");
            return Ok(ExitCode::SUCCESS);
        }
    };

    write_report(&measured, &Machine::look(), &args.report)?;
    Ok(ExitCode::SUCCESS)
}

async fn repeat(verb: Verb, requests: &Requests, args: &LoadArgs) -> Result<Measured, Failure> {
    requests::run(verb, requests, &endpoint(args).await?, &args.report.pids).await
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

/// The server that the flags name.
async fn endpoint(args: &LoadArgs) -> Result<ApiEndpoint, Failure> {
    let endpoint = args.endpoint.endpoint()?;
    warn_if_not_optimized(&endpoint).await?;
    Ok(endpoint)
}

/// Warns about a Pintle server without a build date, which only release builds have.
async fn warn_if_not_optimized(endpoint: &ApiEndpoint) -> Result<(), Failure> {
    let response = Client::connect(endpoint).await?.request(&Call::get("/version")).await?;
    if let Ok(version) = pintle_meta::value::parse(&response.body)
        && version.text_at(&["gitVersion"]).ends_with("+pintle")
        && version.text_at(&["buildDate"]).is_empty()
    {
        eprintln!("warning: the server has no build date, so it is probably not optimized");
        eprintln!("help: measure a release build of the server");
    }
    Ok(())
}

fn write_report(measured: &Measured, machine: &Machine, to: &OutputArgs) -> Result<(), Failure> {
    let table = report::table(measured, machine);
    print!("{table}");

    if let Some(path) = &to.json_file {
        write(path, &report::json(measured, machine))?;
    }
    if let Some(path) = &to.plot {
        write(path, plot::page(measured, &table).as_bytes())?;
    }

    check_failures(&measured.failures, to)
}

fn check_failures(failures: &BTreeMap<String, u64>, to: &OutputArgs) -> Result<(), Failure> {
    let failed: u64 = failures.values().sum();
    if failed > 0 && !to.allow_errors {
        return Err(Failure::Wrong(format!(
            "{failed} failures, see above\nhelp: use --allow-errors to ignore them"
        )));
    }
    Ok(())
}

fn write(path: &Path, bytes: &[u8]) -> Result<(), Failure> {
    fs::write(path, bytes).map_err(|error| Failure::File { path: path.to_owned(), why: error.to_string() })
}

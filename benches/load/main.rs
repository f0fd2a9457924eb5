//! Load generator for any Kubernetes API server: requests, lists, leases and watches, with the CPU time and memory of
//! the server. It has a single thread, to leave the other cores to the server.
#![allow(clippy::print_stdout, clippy::print_stderr, reason = "commands print to the terminal")]

mod args;
mod client;
mod crds;
mod failure;
mod fanout;
mod frames;
mod livez;
mod machine;
mod measure;
mod objects;
mod plot;
mod pool;
mod progress;
mod report;
mod requests;
#[path = "../src/usage.rs"]
#[allow(dead_code, reason = "disk usage is only measured by the storage benchmark")]
mod usage;
mod watchers;

use args::{LoadArgs, OutputArgs, Work};
use clap::Parser;
use client::{Client, RequestOptions};
use failure::Failure;
use machine::Machine;
use measure::Measured;
use pintle_transport::ApiEndpoint;
use requests::Verb;
use std::fs;
use std::path::Path;
use std::process::ExitCode;

#[cfg(all(unix, not(debug_assertions)))]
#[global_allocator]
static ALLOCATOR: tikv_jemallocator::Jemalloc = tikv_jemallocator::Jemalloc;

#[tokio::main(flavor = "current_thread")]
async fn main() -> ExitCode {
    // Shows warnings about the kubeconfig.
    tracing_subscriber::fmt().with_writer(std::io::stderr).with_max_level(tracing::Level::WARN).init();

    match run(&LoadArgs::parse()).await {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("error: {error}");
            ExitCode::FAILURE
        }
    }
}

async fn run(args: &LoadArgs) -> Result<(), Failure> {
    let endpoint = args.endpoint.endpoint()?;
    let pids = &args.report.pids;
    warn_if_not_optimized(&endpoint).await?;
    let machine = Machine::look();
    let measured = match &args.work {
        Work::Create(requests) | Work::Fill(requests) => {
            requests::run(Verb::Create, requests, &endpoint, pids).await?
        }
        Work::Update(requests) => requests::run(Verb::Update, requests, &endpoint, pids).await?,
        Work::Patch(requests) => requests::run(Verb::Patch, requests, &endpoint, pids).await?,
        Work::Get(requests) => requests::run(Verb::Get, requests, &endpoint, pids).await?,
        Work::Lease(requests) => requests::run(Verb::Lease, requests, &endpoint, pids).await?,
        Work::List(lists) => requests::lists(lists, &endpoint, pids).await?,
        Work::Watch(fanout) => fanout::run(fanout, &endpoint, pids).await?,
        Work::Idle(idle) => fanout::idle(idle, &endpoint, pids).await?,
        Work::Livez(args) => livez::run(args, &endpoint, pids).await?,
        Work::Crds(args) => crds::run(args, &endpoint, pids).await?,
        Work::Clean => {
            let namespaces = requests::clean(&endpoint).await?;
            println!("deleted the contents of {namespaces} namespaces, which are now terminating");
            return Ok(());
        }
    };
    write_report(&measured, &machine, &args.report)
}

/// Warns about a Pintle server without a build date, which only release builds have.
async fn warn_if_not_optimized(endpoint: &ApiEndpoint) -> Result<(), Failure> {
    let options = RequestOptions { method: "GET", path: "/version", ..RequestOptions::default() };
    let response = Client::connect(endpoint).await?.request(&options).await?;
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
    let failed: u64 = measured.failures.values().sum();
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

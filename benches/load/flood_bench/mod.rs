//! Flood benchmark: one service account floods an API server, while another one, the victim, renews a Lease
//! and gets a Pod. Both are in the same priority level.
#![allow(clippy::print_stdout, clippy::print_stderr, reason = "commands print to the terminal")]

mod args;
#[path = "../client.rs"]
mod client;
#[path = "../control_plane.rs"]
#[allow(dead_code, reason = "this benchmark measures only the API server")]
mod control_plane;
#[path = "../failure.rs"]
#[allow(dead_code, reason = "this benchmark writes no reports")]
mod failure;
mod fixtures;
mod flooder;
mod phase;
#[path = "../progress.rs"]
mod progress;
#[path = "../retry.rs"]
mod retry;
mod table;
mod tally;
mod victim;
mod webhook;

use args::{FloodArgs, Server};
use clap::Parser;
use control_plane::ControlPlane;
use failure::Failure;
use fixtures::Fixtures;
use std::process::ExitCode;
use webhook::SlowWebhook;

#[cfg(all(unix, feature = "jemalloc"))]
#[global_allocator]
static ALLOCATOR: tikv_jemallocator::Jemalloc = tikv_jemallocator::Jemalloc;

#[tokio::main(flavor = "current_thread")]
async fn main() -> ExitCode {
    let args = FloodArgs::parse();

    // Dropping the run stops the servers, and deletes their data.
    let result = tokio::select! {
        result = run(&args) => result,
        _ = tokio::signal::ctrl_c() => Err(Failure::Wrong("interrupted".to_owned())),
    };

    match result {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("error: {error}");
            ExitCode::FAILURE
        }
    }
}

async fn run(args: &FloodArgs) -> Result<(), Failure> {
    for server in &args.servers {
        measure_server(*server, args).await?;
    }
    Ok(())
}

async fn measure_server(server: Server, args: &FloodArgs) -> Result<(), Failure> {
    let mut plane = ControlPlane::start(&args.deployment(server)).await?;
    let webhook = SlowWebhook::start(&plane.certificate).await?;
    let fixtures = Fixtures::create(&plane, &webhook, args.pods.get()).await?;

    println!(
        "{server}: {} clients, {} Pods, {} s for each flood",
        args.flood_clients(),
        args.pods,
        args.seconds
    );
    println!("KUBECONFIG={}", plane.kubeconfig().display());
    println!("{}", table::header());

    let floods = args.floods.iter().copied().map(Some);
    for flood in std::iter::once(None).chain(floods) {
        let result = phase::run(flood, &fixtures, plane.apiserver_pid(), args).await;

        // The end of a server explains other errors.
        plane.check_running()?;
        println!("{}", table::row(&result?));
    }

    println!();
    Ok(())
}

//! Chaos test of the storage cluster. It injects faults into real processes, networks and disks while clients write,
//! read and watch. It then checks that no acknowledged write is lost, that the history is linearizable, and that each
//! watch delivers every event exactly once and in order.
//!
//! ```text
//! environment   networks and disks                       --> cluster: processes of `pintle storage`
//! nemesis       injects one fault after the other        --> statistics
//! clients       write, read, watch, hold leases          --> observations
//! observations  are compared by the checks of the library --> report
//! ```
#![allow(clippy::print_stdout, clippy::print_stderr, reason = "commands print to the terminal")]

mod args;
mod clients;
mod cluster;
mod control_plane;
mod environment;
mod failure;
mod https;
mod nemesis;
mod observations;
mod report;
mod run;
mod verify;

use args::{Args, Command};
use clap::Parser;
use environment::isolate;
use failure::Failure;
use report::Report;
use std::process::ExitCode;
use tokio::signal::unix::{SignalKind, signal};

fn main() -> ExitCode {
    let args = Args::parse();
    match &args.command {
        Some(Command::ControlPlane(args)) => control_plane::main(args),
        Some(Command::Verify(args)) => verify::main(args),
        None => test_storage(args),
    }
}

/// Runs the test of the storage cluster, and prints its report.
fn test_storage(args: Args) -> ExitCode {
    let why_not = match isolate::is_inside() {
        true => None,
        false if args.plain => Some("--plain".to_owned()),
        false => isolate::obstacle(),
    };
    if why_not.is_none() && !isolate::is_inside() {
        eprintln!("error: {}", isolate::enter());
        return ExitCode::FAILURE;
    }
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build();
    let outcome =
        runtime.map_err(Failure::from).and_then(|runtime| runtime.block_on(run_until_signal(&args, why_not)));
    match outcome {
        Ok(report) => {
            print!("{report}");
            if report.is_good() { ExitCode::SUCCESS } else { ExitCode::FAILURE }
        }
        Err(failure) => {
            eprintln!("error: {failure}");
            ExitCode::FAILURE
        }
    }
}

/// Runs until the end or a signal. Member processes end with this one in any case.
async fn run_until_signal(args: &Args, why_not: Option<String>) -> Result<Report, Failure> {
    let mut terminate = signal(SignalKind::terminate())?;
    tokio::select! {
        report = run::run(args, why_not) => report,
        _ = tokio::signal::ctrl_c() => Err(Failure::Stopped),
        _ = terminate.recv() => Err(Failure::Stopped),
    }
}

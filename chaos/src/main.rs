//! Chaos test of the storage cluster. It injects faults into real processes, networks and disks while clients write,
//! read and watch. It then checks that no acknowledged write is lost, that the history is linearizable, and that each
//! watch delivers every event exactly once and in order.
//!
//! ```text
//! environment   networks and disks                       --> cluster: processes of `pintle storage`
//! nemesis       injects one fault after the other        --> statistics
//! workload      the clients of the library, on the cluster --> its checks --> report
//! ```
#![allow(clippy::print_stdout, clippy::print_stderr, reason = "commands print to the terminal")]

mod args;
mod cluster;
mod control_plane;
mod environment;
mod failure;
mod https;
mod length;
mod nemesis;
mod report;
mod run;
mod verify;
mod workload;

use args::{Args, Command};
use clap::Parser;
use environment::isolate;
use std::process::ExitCode;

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
    isolate::run(args.plain, async |skip_reason| {
        let report = run::run(&args, skip_reason).await?;
        print!("{report}");
        Ok(report.has_passed())
    })
}

//! `cargo conform`: replays conversations that were recorded from kube-apiserver against Pintle, and records them.
//! README.md beside this file describes the cases.
//!
//! ```text
//! area           cases/AREA.json, a server and a webhook for them
//! conversation   sends the steps of one case                    --> responses
//! mask           replaces what differs from run to run          --> responses as they are stored
//! replay         compares them, and applies pending.txt;  record writes them
//! ```
#![allow(clippy::print_stdout, clippy::print_stderr, reason = "commands print to the terminal")]
#![cfg_attr(test, allow(clippy::disallowed_methods, clippy::disallowed_types, reason = "tests use `json!`"))]

mod area;
mod case;
mod compare;
mod conversation;
mod json;
mod mask;
mod peers;
mod record;
mod replay;
#[cfg(test)]
mod tests;

use area::Area;
use clap::{Parser, Subcommand};
use indicatif::ProgressBar;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

/// Result of a step that can end the command.
type Fallible<T> = Result<T, Box<dyn std::error::Error + Send + Sync>>;

/// Compares Pintle with recorded responses of kube-apiserver.
///
/// Starts a server for each area in tests/conformance/cases, and prints all differences.
///
/// Exit status: 0 without differences, 1 with differences, 2 after an error.
#[derive(Parser)]
#[command(name = "cargo conform", bin_name = "cargo conform", args_conflicts_with_subcommands = true)]
struct Args {
    #[command(subcommand)]
    task: Option<Task>,
    /// Areas (`write`) or prefixes of case names (`write/name-`); by default all
    names: Vec<String>,
    /// pintle to run instead of a build of this work tree
    #[arg(long, value_name = "PROGRAM")]
    pintle: Option<PathBuf>,
}

#[derive(Subcommand)]
enum Task {
    /// Write the responses of kube-apiserver into the cases; needs etcd
    Record {
        /// Areas (`write`) or prefixes of case names (`write/name-`); by default all
        names: Vec<String>,
        /// kube-apiserver to run, of the version that Pintle follows
        #[arg(long, value_name = "PROGRAM")]
        kube_apiserver: PathBuf,
    },
    /// Lay out the files of the cases as `record` does
    Format,
}

fn main() -> ExitCode {
    match run(Args::parse()) {
        Ok(0) => ExitCode::SUCCESS,
        Ok(_) => ExitCode::FAILURE,
        Err(error) => {
            eprintln!("error: {error}");
            ExitCode::from(2)
        }
    }
}

/// Returns the number of failed cases.
fn run(args: Args) -> Fallible<usize> {
    match args.task {
        None => {
            let areas = Area::select(&args.names)?;
            let pintle = match &args.pintle {
                Some(program) => existing(program)?,
                None => pintle_tests::newly_built_pintle().to_owned(),
            };
            replay::all(&areas, &pintle, &progress_bar(&areas))
        }
        Some(Task::Record { names, kube_apiserver }) => {
            let areas = Area::select(&names)?;
            let progress = progress_bar(&areas);
            record::all(areas, &existing(&kube_apiserver)?, &progress)
        }
        Some(Task::Format) => {
            Area::select(&[])?.iter().try_for_each(Area::write)?;
            Ok(0)
        }
    }
}

fn existing(program: &Path) -> Fallible<PathBuf> {
    Ok(program.canonicalize().map_err(|error| format!("{}: {error}", program.display()))?)
}

fn progress_bar(areas: &[Area]) -> ProgressBar {
    ProgressBar::new(areas.iter().map(|area| area.selected.len() as u64).sum())
}

/// Path of a file beside this one. Files are read at run time, so that a change needs no build.
fn data_path(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("conformance").join(name)
}

fn read_text(file: &Path) -> Fallible<String> {
    Ok(std::fs::read_to_string(file).map_err(|error| format!("{}: {error}", file.display()))?)
}

/// Runs the work of one area on this thread. The start of a server blocks it.
fn block_on<T>(work: impl Future<Output = Fallible<T>>) -> Fallible<T> {
    tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(work)
}

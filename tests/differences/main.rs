//! `cargo differences`: sends the same generated requests to kube-apiserver and to Pintle, and prints the smallest
//! case for each cause of a difference. docs/internals/testing.md says how to use it.
//!
//! ```text
//! generate   seed, OpenAPI schemas, data/grammar            --> cases
//! compare    both servers, data/masks.txt, data/known.txt   --> differences
//! search     one finding per cause; shrink                  --> report
//! ```
//!
//! The status code, the warnings, every value of the body and their order are compared, and whether a write
//! changed the resourceVersion. The webhook admission plugins are off, so that no server calls a generated
//! address.
#![allow(clippy::print_stdout, clippy::print_stderr, reason = "commands print to the terminal")]

mod args;
mod case;
mod compare;
mod data;
mod generate;
mod report;
mod search;
mod tree;

use args::Args;
use case::Case;
use clap::Parser;
use compare::Servers;
use generate::Generators;
use search::Search;
use std::process::ExitCode;

/// Result of a step that can end the command.
type Fallible<T> = Result<T, Box<dyn std::error::Error>>;

#[tokio::main(flavor = "current_thread")]
async fn main() -> ExitCode {
    let args = Args::parse();
    // Dropping the run stops the servers, and deletes their directory.
    let outcome = tokio::select! {
        outcome = run(&args) => outcome,
        _ = tokio::signal::ctrl_c() => Err("interrupted".into()),
    };

    match outcome {
        Ok(0) => ExitCode::SUCCESS,
        Ok(_) => ExitCode::FAILURE,
        Err(error) => {
            eprintln!("error: {error}");
            ExitCode::from(2)
        }
    }
}

/// Returns the number of causes that were found.
async fn run(args: &Args) -> Fallible<usize> {
    let replayed = args.replay.iter().map(|file| Case::read(file)).collect::<Fallible<Vec<_>>>()?;
    let servers = Servers::start(args).await?;
    let search = Search::new(&servers);
    println!("comparing with kube-apiserver {}", servers.version);

    // Before the first case, whose CRDs would be in OpenAPI and discovery sooner or later.
    let openapi = servers.openapi().await?;
    let generates = args.replay.is_empty() || args.seed.is_some();
    if generates && args.generators.is_empty() {
        let cases = servers.default_cases().await?;
        let limit = search::Limit::Cases(cases.len());
        search.run(cases.into_iter(), limit).await?;
    }

    if !replayed.is_empty() {
        let limit = search::Limit::Cases(replayed.len());
        search.run(replayed.into_iter(), limit).await?;
    }
    if generates {
        let seed = args.seed.unwrap_or_else(|| rand::random::<u32>().into());
        println!("generating cases with --seed {seed}");
        let generators = Generators::new(&openapi, args)?;
        let cases = (0..).map(|index| generators.case(seed, index));
        search.run(cases, args.limit()).await?;
    }

    let results = search.finish(args.shrink_time()).await?;
    report::print(&results, args)?;
    Ok(results.findings.len())
}

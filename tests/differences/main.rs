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
mod search;
mod tree;

use args::Args;
use case::Case;
use clap::Parser;
use compare::Servers;
use generate::Generators;
use search::{CONFIRMATIONS, Counts, Finding, Results, Search};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::process::ExitCode;

/// Differing lines that are printed for each server.
const LINES_MAX: usize = 4;
/// Characters that are printed of a line.
const LINE_LENGTH_MAX: usize = 400;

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
    print_report(&results, args)?;
    Ok(results.findings.len())
}

/// Prints the findings and the summary, and writes each smallest case into a file.
///
/// The heading of a finding is its cause: Pintle's status code, kube-apiserver's, and the most telling line
/// without its values. The last request is the one that differs. The summary has these columns:
///
/// ```text
/// accepted      requests to which kube-apiserver responded with 2xx
/// known         cases that a row of data/known.txt explains
/// unconfirmed   cases whose cause did not appear in each further run
/// different     cases with one of the printed causes
/// ```
pub(crate) fn print_report(results: &Results, args: &Args) -> Fallible<()> {
    for (cause, finding) in &results.findings {
        // A cause has the same file in each run.
        let mut hasher = DefaultHasher::new();
        cause.hash(&mut hasher);
        let file = args.output.join(format!("{:08x}.json", hasher.finish() as u32));
        std::fs::create_dir_all(&args.output)?;
        finding.case.write(&file)?;

        print_finding(finding);
        println!("  replay: cargo differences{} --replay {}", args.server_flags(), file.display());
    }

    for cause in &results.unconfirmed {
        println!("\nunconfirmed: {cause}");
    }

    println!("\ngenerator       cases  requests  accepted     known  unconfirmed  different");
    for (generator, counts) in &results.counts {
        let Counts { cases, requests, accepted, known, unconfirmed, different } = counts;
        println!(
            "{generator:11}{cases:10}{requests:10}{accepted:10}{known:10}{unconfirmed:13}{different:11}"
        );
    }
    match results.findings.len() {
        0 => println!("\nno differences"),
        1 => println!("\n1 cause of differences"),
        count => println!("\n{count} causes of differences"),
    }
    Ok(())
}

fn print_finding(finding: &Finding) {
    let difference = &finding.difference;
    println!("\n=== {} (cases: {})", difference.cause, finding.count);
    if finding.confirmations < CONFIRMATIONS {
        let runs = finding.confirmations;
        println!("  time was up after {runs} of {CONFIRMATIONS} runs; replay it to rule out chance");
    }
    for step in &finding.case.steps {
        println!("  {step}");
    }

    let sides = [
        ("kube-apiserver", &difference.expected, &difference.actual),
        ("Pintle", &difference.actual, &difference.expected),
    ];
    for (server, side, other) in sides {
        println!("  {server}: {}", side.status);
        for line in side.lines.iter().take(LINES_MAX) {
            println!("    {}", excerpt(line, &other.lines));
        }
        if side.lines.len() > LINES_MAX {
            println!("    and {} more lines", side.lines.len() - LINES_MAX);
        }
    }
}

/// The part of a long line where it starts to differ from the most similar line of the other server.
fn excerpt(line: &str, others: &[String]) -> String {
    let length = line.chars().count();
    if length <= LINE_LENGTH_MAX {
        return line.to_owned();
    }

    let common = |other: &String| line.chars().zip(other.chars()).take_while(|(a, b)| a == b).count();
    let start = others.iter().map(common).max().unwrap_or(0).saturating_sub(LINE_LENGTH_MAX / 2);
    let part: String = line.chars().skip(start).take(LINE_LENGTH_MAX).collect();
    let before = if start > 0 { "..." } else { "" };
    let after = if start + LINE_LENGTH_MAX < length { "..." } else { "" };
    format!("{before}{part}{after}")
}

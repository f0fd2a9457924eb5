//! API benchmark: CPU time of an API server per request, with one client, one connection and a Pod of about 4 KB. It
//! includes TLS, HTTP, all stages of the request and, if the object changes, storage.
#![allow(clippy::print_stdout, clippy::print_stderr, reason = "commands print to the terminal")]

mod admission;
mod client;
mod failure;
mod pod;
mod rows;
mod server;

use clap::Parser;
use client::Client;
use failure::Failure;
use indicatif::{ProgressBar, ProgressStyle};
use pintle_benches::usage;
use rows::{ROWS, Row};
use server::Server;
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;
use tokio::time::Instant;

/// Number of requests before the measurement.
const WARM_UP: u64 = 300;

/// Measure the CPU time of an API server for reads and writes of a Pod
#[derive(Debug, Parser)]
#[command(
    name = "cargo api-bench",
    after_help = "Each benchmark repeats one request on a single connection. If the object changes, it is written to the
    embedded storage; the requests named *-same change nothing.

Examples:
  cargo build --release -p pintle && cargo api-bench
  cargo api-bench --rows apply-same,strategic --seconds 10"
)]
struct Args {
    /// Benchmarks to run; all by default
    #[arg(long, value_name = "ROWS", value_delimiter = ',', value_parser = rows::names())]
    rows: Vec<String>,
    /// Duration of each benchmark
    #[arg(long, default_value_t = 5.0)]
    seconds: f64,
    /// Path of pintle
    #[arg(long, default_value = "target/release/pintle")]
    pintle: PathBuf,
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> ExitCode {
    match run(&Args::parse()).await {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("error: {error}");
            ExitCode::FAILURE
        }
    }
}

async fn run(args: &Args) -> Result<(), Failure> {
    let server = Server::start(&args.pintle)?;
    let mut client = server.client().await?;
    let size = pod::create(&mut client).await?;
    println!(
        "a Pod of {size} bytes as JSON, {} of them managed fields",
        pod::owners_size(&mut client).await?
    );
    println!("{:<14} {:>9} {:>12} {:>12}  request", "row", "requests", "CPU us each", "median us");
    for row in ROWS.iter().filter(|row| args.rows.is_empty() || args.rows.iter().any(|name| name == row.name))
    {
        row.extensions().create(&mut client).await?;
        let measured = measure(row, &mut client, &server, args.seconds).await?;
        admission::delete_all(&mut client).await?;
        println!(
            "{:<14} {:>9} {:>12.1} {:>12}  {}",
            row.name,
            measured.requests,
            measured.cpu.as_secs_f64() * 1e6 / measured.requests as f64,
            measured.median.as_micros(),
            row.about
        );
    }
    Ok(())
}

struct Measured {
    requests: u64,
    cpu: Duration,
    median: Duration,
}

async fn measure(row: &Row, client: &mut Client, server: &Server, seconds: f64) -> Result<Measured, Failure> {
    let style = ProgressStyle::with_template("{msg} {wide_bar} {percent}%");
    let bar = ProgressBar::new(1000).with_message(row.name);
    bar.set_style(style.unwrap_or_else(|_| ProgressStyle::default_bar()));
    for number in 0..WARM_UP {
        row.send(client, number).await?;
    }
    let before = usage::cpu(server.process())?;
    let begun = Instant::now();
    let mut times = Vec::new();
    let time = Duration::from_secs_f64(seconds.clamp(0.1, 3600.0));
    while begun.elapsed() < time {
        let sent_at = Instant::now();
        row.send(client, WARM_UP + times.len() as u64).await?;
        times.push(sent_at.elapsed());
        bar.set_position((begun.elapsed().as_secs_f64() / time.as_secs_f64() * 1000.0) as u64);
    }
    bar.finish_and_clear();
    let cpu = usage::cpu(server.process())?.saturating_sub(before);
    times.sort_unstable();
    let median = times.get(times.len() / 2).copied().unwrap_or_default();
    Ok(Measured { requests: times.len() as u64, cpu, median })
}

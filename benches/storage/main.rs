//! Storage benchmark: compares `pintle storage` with etcd, alternating on the same machine and disk, both with fsync.
//! The main result is CPU time, measured per process, because other programs may use the machine at the same time.
//!
//! ```text
//! cluster  processes of both servers     content  keys and values
//! load     clients and measurements      objects  values like real ones
//! rows     benchmarks                    report   tables
//! ```
#![allow(clippy::print_stdout, clippy::print_stderr, reason = "commands print to the terminal")]

mod cluster;
mod content;
mod failure;
mod load;
mod objects;
mod report;
mod rows;

use clap::Parser;
use cluster::{Cluster, Kind, Programs};
use failure::Failure;
use indicatif::{ProgressBar, ProgressStyle};
use load::Measured;
use report::Pair;
use rows::{INTERVALS, Phase, ROWS, Row, Volume, Workload};
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Duration;

/// Name of the benchmark of memory, disk usage and restarts.
const STATE: &str = "state";
/// Name of the benchmark of constant data over many compactions.
const DISK: &str = "disk";

/// Compare `pintle storage` with etcd
#[derive(Debug, Parser)]
#[command(after_help = "Rows:
  put-1 put-64 put-64-each put-512      durable writes of 1 KB
  txn-64                                compare mod revision, put
  get-1 get-64 get-64-each read-txn-64  linearizable reads of one key
  list-5000                             a range of 5,000 keys
  watch-1000 watch-1000-shared          one writer, 1,000 watchers
  state                                 many keys: memory, disk, restarts
  disk                                  12 compactions: peak disk, bytes written

Examples:
  cargo storage-bench
  cargo storage-bench --rows put-64,get-64 --seconds 5 --repeats 1
  cargo storage-bench --nodes 3 --rows put-64")]
struct Args {
    /// Benchmarks to run; by default all but `disk`, which takes 35 minutes
    #[arg(long, value_name = "ROWS", value_delimiter = ',', value_parser = names())]
    rows: Vec<String>,
    /// Duration of each measurement
    #[arg(long, default_value_t = 5.0)]
    seconds: f64,
    /// Number of measurements per benchmark, alternating between etcd and pintle
    #[arg(long, default_value_t = 3)]
    repeats: u32,
    /// Number of members per cluster
    #[arg(long, default_value_t = 1)]
    nodes: usize,
    /// Number of keys in the benchmark `state`
    #[arg(long, default_value_t = 500_000)]
    keys: u64,
    /// Number of updates in the benchmark `state`: ten minutes of a busy cluster
    #[arg(long, default_value_t = 300_000)]
    churn: u64,
    /// Data and history in the benchmark `disk`, in MB
    #[arg(long, value_name = "MB", default_value_t = 325, value_parser = clap::value_parser!(u64).range(1..))]
    data_megabytes: u64,
    /// Time between two compactions in the benchmark `disk`
    #[arg(long, value_name = "SECONDS", default_value_t = 15)]
    compaction_seconds: u64,
    /// Workloads of the benchmark `disk` whose titles contain this text
    #[arg(long, value_name = "TEXT", default_value = "")]
    workloads: String,
    /// Measure only this server
    #[arg(long, value_name = "KIND", value_parser = ["etcd", "pintle"])]
    only: Option<String>,
    /// Path of etcd
    #[arg(long, value_name = "FILE", default_value = "/usr/bin/etcd")]
    etcd: PathBuf,
    /// Path of pintle; by default the one that was built with this command
    #[arg(long, value_name = "FILE")]
    pintle: Option<PathBuf>,
    /// Additional flag for `pintle storage`
    #[arg(long, value_name = "FLAG", allow_hyphen_values = true)]
    pintle_flag: Vec<String>,
    /// Directory on the disk to measure, in which a temporary directory is created; by default $TMPDIR
    #[arg(long = "folder", value_name = "DIR")]
    directory: Option<PathBuf>,
}

// A single thread, to leave more CPU time to the servers.
#[tokio::main(flavor = "current_thread")]
async fn main() -> ExitCode {
    match run(&Args::parse()).await {
        Ok(()) => ExitCode::SUCCESS,
        Err(failure) => {
            eprintln!("error: {failure}");
            ExitCode::FAILURE
        }
    }
}

async fn run(args: &Args) -> Result<(), Failure> {
    let programs = programs(args)?;
    let parent = args.directory.clone().unwrap_or_else(std::env::temp_dir);
    std::fs::create_dir_all(&parent)?;
    // The benchmark removes only this directory. After a failure the directory stays, because it has the logs of the members.
    let directory = tempfile::TempDir::with_prefix_in("pintle-storage-bench-", parent)?.keep();
    let is_wanted = |name: &str| args.rows.is_empty() || args.rows.iter().any(|row| row == name);
    let rows: Vec<Row> = ROWS.into_iter().filter(|row| is_wanted(row.name)).collect();
    let bench = Bench { args, programs, directory: &directory };

    println!("{} member(s); {} measurements of {} s each\n", args.nodes, args.repeats, args.seconds);
    if !rows.is_empty() {
        println!("{}", report::load(&bench.load(&rows).await?));
    }
    if is_wanted(STATE) {
        println!("{} keys of {} bytes, {} updates", args.keys, content::VALUE_BYTES, args.churn);
        println!("\n{}", report::state(&bench.state().await?));
    }
    if args.rows.iter().any(|row| row == DISK) {
        bench.disk().await?;
    }

    Ok(std::fs::remove_dir_all(&directory)?)
}

struct Bench<'a> {
    args: &'a Args,
    programs: Programs,
    directory: &'a Path,
}

impl Bench<'_> {
    async fn load(&self, rows: &[Row]) -> Result<Vec<Pair<Measured>>, Failure> {
        let bar = progress(rows.len() as u64 * u64::from(self.args.repeats) * self.kinds().count() as u64);
        let time = Duration::from_secs_f64(self.args.seconds.max(0.1));
        let mut pairs = Vec::new();

        for row in rows {
            let mut pair = Pair::<Measured>::new(row.title);
            for _ in 0..self.args.repeats {
                for kind in self.kinds() {
                    bar.set_message(format!("{}: {kind}", row.name));
                    let measured =
                        row.measure(kind, &self.programs, self.directory, self.args.nodes, time).await?;
                    pair.of(kind).get_or_insert_default().add(measured);
                    bar.inc(1);
                }
            }
            pairs.push(pair);
        }
        bar.finish_and_clear();
        Ok(pairs)
    }

    async fn state(&self) -> Result<Vec<Pair<Phase>>, Failure> {
        let bar = progress(self.kinds().count() as u64);
        let volume = Volume { objects: self.args.keys, churn: self.args.churn, compactions: 3 };
        let mut pairs: Vec<Pair<Phase>> = Vec::new();

        for kind in self.kinds() {
            bar.set_message(format!("{STATE}: {kind}"));
            let state =
                rows::measure_state(kind, &self.programs, self.directory, self.args.nodes, volume).await?;

            if pairs.is_empty() {
                pairs.extend(state.iter().map(|phase| Pair::new(phase.title)));
            }
            for (pair, phase) in pairs.iter_mut().zip(state) {
                *pair.of(kind) = Some(phase);
            }
            bar.inc(1);
        }
        bar.finish_and_clear();
        Ok(pairs)
    }

    /// Prints each row when it is measured.
    async fn disk(&self) -> Result<(), Failure> {
        let Args { data_megabytes, compaction_seconds, nodes, .. } = *self.args;
        let mut workloads = Workload::all(data_megabytes * 1_000_000)?;
        workloads.retain(|workload| workload.title.contains(&self.args.workloads));

        println!(
            "{data_megabytes} MB of data and history, {INTERVALS} compactions, {compaction_seconds} s apart\n"
        );
        println!("{}", report::DISK_HEAD);
        for workload in workloads {
            for kind in self.kinds() {
                let cluster = Cluster::start(kind, &self.programs, self.directory, nodes).await?;
                let usage = workload.measure(&cluster, Duration::from_secs(compaction_seconds)).await?;
                cluster.remove().await?;
                println!("{}", report::disk(&workload.title, kind, &usage));
            }
        }
        Ok(())
    }

    fn kinds(&self) -> impl Iterator<Item = Kind> {
        let only = self.args.only.clone();
        let is_wanted = move |kind: &Kind| only.as_ref().is_none_or(|only| *only == kind.to_string());
        [Kind::Etcd, Kind::Pintle].into_iter().filter(is_wanted)
    }
}

fn programs(args: &Args) -> Result<Programs, Failure> {
    let pintle = match &args.pintle {
        Some(path) => path.clone(),
        None => std::env::current_exe()?.with_file_name("pintle"),
    };
    let etcd = args.etcd.clone();

    if !etcd.is_file() && args.only.as_deref() != Some("pintle") {
        let help = "install Debian's etcd-server, or set --etcd";
        return Err(Failure::NoProgram { program: etcd, help });
    }
    if !pintle.is_file() && args.only.as_deref() != Some("etcd") {
        let help = "build it with `cargo build --release --package pintle`, or set --pintle";
        return Err(Failure::NoProgram { program: pintle, help });
    }

    Ok(Programs { etcd, pintle, pintle_flags: args.pintle_flag.clone() })
}

fn names() -> clap::builder::PossibleValuesParser {
    let names = ROWS.iter().map(|row| row.name).chain([STATE, DISK]);
    clap::builder::PossibleValuesParser::new(names.collect::<Vec<_>>())
}

fn progress(steps: u64) -> ProgressBar {
    let bar = ProgressBar::new(steps);
    if let Ok(style) = ProgressStyle::with_template("{bar:30} {pos}/{len}  {msg}") {
        bar.set_style(style);
    }
    bar.enable_steady_tick(Duration::from_millis(500));
    bar
}

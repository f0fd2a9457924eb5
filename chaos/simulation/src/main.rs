//! `cargo simulate`: runs one seed after the other until one has violations or the time is over.
#![allow(clippy::print_stdout, clippy::print_stderr, reason = "commands print to the terminal")]

use clap::Parser;
use pintle_simulation::{Outcome, is_repeatable, simulate};
use std::collections::BTreeMap;
use std::process::ExitCode;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::mpsc;
use std::thread;
use std::time::{Duration, Instant, SystemTime};

/// One out of this many seeds is run twice, to check that the simulation is deterministic.
const TWICE_EVERY: u64 = 50;

/// Simulate clusters with random faults, and check the guarantees of the storage
#[derive(Parser)]
#[command(
    name = "cargo simulate",
    after_help = "For a seed with violations, the command that replays it is printed."
)]
struct Args {
    /// First seed; by default derived from the current time
    #[arg(long)]
    seed: Option<u64>,
    /// Number of seeds; by default limited by --minutes only
    #[arg(long)]
    seeds: Option<u64>,
    /// Time after which no further seed is started
    #[arg(long, default_value_t = 1.0)]
    minutes: f64,
    /// Number of seeds that run in parallel
    #[arg(long, default_value_t = 1)]
    threads: u64,
    /// Continue after a seed with violations
    #[arg(long)]
    keep_going: bool,
    /// Print all simulated events
    #[arg(long)]
    trace: bool,
    /// Print the logs of the nodes
    #[arg(long)]
    logs: bool,
}

fn main() -> ExitCode {
    let args = Args::parse();
    if args.logs {
        tracing_subscriber::fmt().with_max_level(tracing::Level::INFO).without_time().init();
    }
    let first = args.seed.unwrap_or_else(of_the_clock);
    let begun = now();
    println!("simulating from seed {first} on");
    if !is_repeatable() {
        println!("not built with `--cfg tokio_unstable`: replaying a seed may give another result");
    }
    let total = run(&args, first, begun);
    total.print(begun.elapsed());
    if total.broken.is_empty() { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

fn run(args: &Args, first: u64, begun: Instant) -> Total {
    let time = Duration::from_secs_f64(args.minutes.clamp(0.0, 1e6) * 60.0);
    let (next, is_enough) = (AtomicU64::new(0), AtomicBool::new(false));
    let (sender, outcomes) = mpsc::sync_channel(WAITING_MAX);
    let mut total = Total::default();
    thread::scope(|scope| {
        for _ in 0..args.threads.max(1) {
            let (sender, next, is_enough) = (sender.clone(), &next, &is_enough);
            scope.spawn(move || {
                loop {
                    let number = next.fetch_add(1, Ordering::Relaxed);
                    let is_over = match args.seeds {
                        Some(seeds) => number >= seeds,
                        None => begun.elapsed() >= time,
                    };
                    if is_over || is_enough.load(Ordering::Relaxed) {
                        return;
                    }
                    if sender.send(one(first.wrapping_add(number), number, args.trace)).is_err() {
                        return;
                    }
                }
            });
        }
        drop(sender);
        // Also receives the results of seeds that are still running.
        for outcome in outcomes {
            total.add(outcome);
            is_enough.store(!total.broken.is_empty() && !args.keep_going, Ordering::Relaxed);
        }
    });
    total
}

/// Capacity of the channel of results.
const WAITING_MAX: usize = 64;

/// Runs a seed, and some of them twice.
fn one(seed: u64, number: u64, prints_trace: bool) -> Outcome {
    let mut outcome = simulate(seed, prints_trace);
    if is_repeatable() && number.is_multiple_of(TWICE_EVERY) {
        let again = simulate(seed, prints_trace);
        if again.trace != outcome.trace {
            outcome.broken.push("a second run of the same seed was different".to_owned());
        }
    }
    outcome
}

#[derive(Default)]
struct Total {
    seeds: u64,
    events: u64,
    millis: u64,
    calls: [u64; 3],
    revisions: u64,
    faults: BTreeMap<String, u64>,
    broken: Vec<(u64, Vec<String>)>,
}

impl Total {
    fn add(&mut self, outcome: Outcome) {
        self.seeds += 1;
        self.events += outcome.events;
        self.millis += outcome.millis;
        self.revisions += outcome.revisions;
        for (sum, calls) in self.calls.iter_mut().zip(outcome.calls) {
            *sum += calls;
        }
        for (fault, count) in outcome.faults {
            *self.faults.entry(fault).or_default() += count;
        }
        if !outcome.broken.is_empty() {
            let seed = outcome.seed;
            eprintln!("seed {seed} has violations:");
            for broken in outcome.broken.iter().take(10) {
                eprintln!("  - {}", shortened(broken));
            }
            eprintln!("replay: cargo simulate --seed {seed} --seeds 1 --trace");
            self.broken.push((seed, outcome.broken));
        }
    }

    fn print(&self, took: Duration) {
        let [done, rejected, unknown] = self.calls;
        let minutes = took.as_secs_f64() / 60.0;
        println!(
            "{} seeds in {:.1} s ({:.0} per minute), {:.0} s of simulated time, {} events",
            self.seeds,
            took.as_secs_f64(),
            self.seeds as f64 / minutes,
            self.millis as f64 / 1000.0,
            self.events
        );
        println!(
            "{} revisions; requests: {done} successful, {rejected} rejected, {unknown} unknown",
            self.revisions
        );
        let faults = self.faults.iter().map(|(fault, count)| format!("{fault} {count}"));
        println!("{}", faults.collect::<Vec<_>>().join(", "));
        let seeds: Vec<u64> = self.broken.iter().map(|(seed, _)| *seed).collect();
        if seeds.is_empty() {
            println!("no violations");
        } else {
            println!("{} seeds with violations: {seeds:?}", seeds.len());
        }
    }
}

/// Truncates long texts.
fn shortened(text: &str) -> String {
    text.chars().take(4000).collect()
}

#[expect(clippy::disallowed_methods, reason = "the duration of a run is measured in real time")]
fn now() -> Instant {
    Instant::now()
}

#[expect(clippy::disallowed_methods, reason = "any new seed is suitable, and it is printed")]
fn of_the_clock() -> u64 {
    let since = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default();
    since.as_secs() * 1_000_000
}

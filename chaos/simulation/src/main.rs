//! `cargo simulate`: runs one seed after the other until one has violations or the time is over.
#![allow(clippy::print_stdout, clippy::print_stderr, reason = "commands print to the terminal")]
// As in the library: the optimized build needs it.
#![recursion_limit = "256"]

mod coverage;
mod soak_command;
mod sweep_command;

use clap::Parser;
use coverage::Coverage;
use pintle_simulation::{
    ApiSeed, Outcome, Soak, is_api_repeatable, is_repeatable, run_in_this_process, simulate, simulate_api,
    simulate_mishaps, simulate_with_users,
};
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::process::ExitCode;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::mpsc;
use std::thread;
use std::time::{Duration, Instant, SystemTime};

/// One out of this many seeds is run twice, to check that the simulation is deterministic.
const TWICE_EVERY: u64 = 50;
/// Capacity of the channel of results.
const WAITING_MAX: usize = 64;

/// Simulate clusters with random faults, and check the guarantees of the storage or of the Kubernetes API
#[derive(Parser)]
#[command(
    name = "cargo simulate",
    after_help = "For a seed with violations, the command that replays it is printed."
)]
struct Args {
    /// Also simulate this many API servers, and check the guarantees of the Kubernetes API
    #[arg(long, value_name = "COUNT", value_parser = clap::value_parser!(u8).range(1..=5))]
    api_servers: Option<u8>,
    /// Simulated duration of the faults in a seed with API servers
    #[arg(long, value_name = "SECONDS", default_value_t = 10, requires = "api_servers")]
    fault_seconds: u16,
    /// Enable authentication, and change the rights of a user during the faults
    #[arg(long, conflicts_with_all = ["api_servers", "soak", "damage"])]
    users: bool,
    /// In place of random faults, let operators lose, delete, copy and restore the directories of 1 to 5 members
    #[arg(long, conflicts_with_all = ["api_servers", "soak", "damage", "users"])]
    mishaps: bool,
    /// First seed; by default derived from the current time
    #[arg(long)]
    seed: Option<u64>,
    /// Number of seeds; by default limited by --minutes only
    #[arg(long)]
    seeds: Option<u64>,
    /// Time after which no further seed is started, unless a guarantee of the Kubernetes API was never observed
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
    /// Print the logs of the members and API servers
    #[arg(long)]
    logs: bool,
    /// In place of faults, run the soak test for this many simulated hours, or until --minutes are over; 720 are
    /// 30 days. Exit status: 3 if something rises, 4 if the run can't tell
    #[arg(long, value_name = "HOURS", value_parser = soak_command::hours)]
    #[arg(conflicts_with_all = ["api_servers", "seeds", "threads", "keep_going", "trace"])]
    soak: Option<Duration>,
    /// In place of random faults, run this many cases of damage to the files of a member, and print a table of the results
    #[arg(long, value_name = "CASES", conflicts_with_all = ["api_servers", "seeds", "minutes", "keep_going", "soak"])]
    damage: Option<u64>,
    /// Number of storage members in the soak test
    #[arg(long, default_value_t = 3, requires = "soak", value_parser = clap::value_parser!(u8).range(1..=5))]
    members: u8,
    /// Be the process of one seed with API servers, and leave its outcome in this directory
    #[arg(long, hide = true, requires_all = ["api_servers", "seed"])]
    run_in: Option<PathBuf>,
}

impl Args {
    /// `None` if only storage is simulated.
    fn api_seed(&self, seed: u64) -> Option<ApiSeed> {
        let api_servers = self.api_servers?.into();
        Some(ApiSeed {
            seed,
            api_servers,
            fault_seconds: self.fault_seconds.into(),
            prints_trace: self.trace,
            prints_logs: self.logs,
        })
    }

    fn time_limit(&self) -> Duration {
        Duration::from_secs_f64(self.minutes.clamp(0.0, 1e6) * 60.0)
    }

    fn is_repeatable(&self) -> bool {
        if self.api_servers.is_some() { is_api_repeatable() } else { is_repeatable() }
    }

    fn simulate(&self, seed: u64) -> Outcome {
        if self.mishaps {
            return simulate_mishaps(seed, self.trace);
        }
        if self.users {
            return simulate_with_users(seed, self.trace);
        }
        let Some(api_seed) = self.api_seed(seed) else { return simulate(seed, self.trace) };
        let program = std::env::current_exe().expect("a running program has a path");
        simulate_api(&program, &api_seed)
    }

    fn replay_command(&self, seed: u64) -> String {
        let mode = match self.api_servers {
            Some(count) => format!(" --api-servers {count} --fault-seconds {}", self.fault_seconds),
            None if self.users => " --users".to_owned(),
            None if self.mishaps => " --mishaps".to_owned(),
            None => String::new(),
        };
        format!("cargo simulate{mode} --seed {seed} --seeds 1 --trace")
    }
}

fn main() -> ExitCode {
    let args = Args::parse();
    let first = args.seed.unwrap_or_else(seed_from_clock);
    if let Some(directory) = &args.run_in
        && let Some(seed) = args.api_seed(first)
    {
        if let Err(error) = run_in_this_process(seed, directory) {
            eprintln!("error: {error}");
            return ExitCode::FAILURE;
        }
        return ExitCode::SUCCESS;
    }

    if let Some(duration) = args.soak {
        let soak = Soak { seed: first, members: args.members.into(), duration, prints_logs: args.logs };
        return soak_command::run(&soak, args.time_limit());
    }

    if args.logs {
        tracing_subscriber::fmt().with_max_level(tracing::Level::INFO).without_time().init();
    }
    if let Some(cases) = args.damage {
        return sweep_command::run(first, cases, args.threads, args.trace);
    }

    let begun = now();
    println!("simulating from seed {first} on");
    if !is_repeatable() {
        println!("not built with `--cfg tokio_unstable`: replaying a seed may give another result");
    } else if !args.is_repeatable() {
        println!("not on Linux with glibc: replaying a seed with API servers may give another result");
    }

    // Given seeds are replays, which need not cover everything.
    let coverage = Coverage::new(args.api_servers.is_some() && args.seeds.is_none());
    let total = run(&args, first, begun, &coverage);
    total.print(begun.elapsed());
    if !total.failed_seeds.is_empty() {
        return ExitCode::FAILURE;
    }

    let unobserved = coverage.unobserved();
    for guarantee in &unobserved {
        println!("NOT CHECKED: {}", guarantee.statement());
    }
    if unobserved.is_empty() { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

fn run(args: &Args, first: u64, begun: Instant, coverage: &Coverage) -> Total {
    let time_limit = args.time_limit();
    let next = AtomicU64::new(0);
    let should_stop = AtomicBool::new(false);
    let (sender, outcomes) = mpsc::sync_channel(WAITING_MAX);
    let mut total = Total::default();

    thread::scope(|scope| {
        for _ in 0..args.threads.max(1) {
            let sender = sender.clone();
            let next = &next;
            let should_stop = &should_stop;
            scope.spawn(move || {
                loop {
                    let number = next.fetch_add(1, Ordering::Relaxed);
                    let is_over = match args.seeds {
                        Some(seeds) => number >= seeds,
                        None => begun.elapsed() >= time_limit,
                    };
                    if (is_over && !coverage.needs_more_seeds()) || should_stop.load(Ordering::Relaxed) {
                        return;
                    }

                    let seed = first.wrapping_add(number);
                    if is_over && !args.api_seed(seed).is_some_and(|seed| coverage.admits(seed.scenario())) {
                        continue;
                    }

                    let outcome = run_seed(args, seed, number);
                    coverage.add(&outcome);
                    if sender.send(outcome).is_err() {
                        return;
                    }
                }
            });
        }
        drop(sender);

        // Also receives the results of seeds that are still running.
        for outcome in outcomes {
            total.add(args, outcome);
            should_stop.store(!total.failed_seeds.is_empty() && !args.keep_going, Ordering::Relaxed);
        }
    });
    total
}

/// Runs a seed, and some of them twice.
fn run_seed(args: &Args, seed: u64, number: u64) -> Outcome {
    let mut outcome = args.simulate(seed);
    if args.is_repeatable() && number.is_multiple_of(TWICE_EVERY) {
        let again = args.simulate(seed);
        if again.trace != outcome.trace {
            outcome.violations.push("a second run of the same seed was different".to_owned());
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
    failed_seeds: Vec<u64>,
}

impl Total {
    fn add(&mut self, args: &Args, outcome: Outcome) {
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

        if !outcome.violations.is_empty() {
            let seed = outcome.seed;
            eprintln!("seed {seed} has violations:");
            for violation in outcome.violations.iter().take(10) {
                eprintln!("  - {violation:.20000}");
            }
            eprintln!("replay: {}", args.replay_command(seed));
            self.failed_seeds.push(seed);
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

        let seeds = &self.failed_seeds;
        if seeds.is_empty() {
            println!("no violations");
        } else {
            println!("{} seeds with violations: {seeds:?}", seeds.len());
        }
    }
}

#[expect(clippy::disallowed_methods, reason = "the duration of a run is measured in real time")]
fn now() -> Instant {
    Instant::now()
}

#[expect(clippy::disallowed_methods, reason = "any new seed is suitable, and it is printed")]
fn seed_from_clock() -> u64 {
    let since = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default();
    since.as_secs() * 1_000_000
}

//! The soak test with virtual time: days without faults, in which every timer fires often.
//!
//! An API server, its embedded storage member, the other members and the clients share one runtime, whose clock
//! jumps from timer to timer. Thirty days would be billions of steps of a millisecond. All timers but those of
//! Raft have their defaults. Histories and caches are small, so that they are full within the warm-up.

mod cluster;

use super::api_server::FIRST_ADDRESS;
use super::machine::Machine;
use super::process::{enter_simulation, on_new_thread, print_logs};
use super::settings::write_files;
use crate::panics;
use cluster::Cluster;
use pintle_soak::{Options, Quantity, Report, Series, Workload};
use std::io;
use std::path::Path;
use std::time::Duration;
use tokio::runtime::Handle;
use tokio::time::{Instant, sleep_until};

const QUANTITIES: [Quantity; 5] =
    [Quantity::Allocated, Quantity::Disk, Quantity::Keys, Quantity::Tasks, Quantity::Series];
/// Interval of compactions.
const CYCLE: Duration = Duration::from_secs(300);
/// Time from round to round, in which idle connections, flows and schemas expire.
const ROUND_INTERVAL: Duration = Duration::from_secs(11 * 60);
/// A short run has its rounds closer together, so that it has this many.
const ROUNDS_MIN: u32 = 48;

/// Settings of a soak test.
#[derive(Clone, Copy, Debug)]
pub struct Soak {
    /// The seed.
    pub seed: u64,
    /// Number of storage members.
    pub members: usize,
    /// Virtual time to reach.
    pub duration: Duration,
    /// Whether to print the logs of the server and the members.
    pub prints_logs: bool,
}

/// Result of a soak test.
#[derive(Debug)]
pub struct SoakOutcome {
    /// Virtual time that was reached.
    pub reached: Duration,
    /// Number of completed rounds.
    pub rounds: u64,
    /// The trends.
    pub report: Report,
}

/// Runs a soak test. After each round, `should_continue` gets the virtual time, and may end the run. It is called on
/// a thread with simulated clocks. A process can run only one test, because it has only one recorder of metrics.
///
/// # Errors
/// If a request fails, a task panics, or the server or a member stops.
pub fn soak(soak: &Soak, should_continue: impl FnMut(Duration) -> bool + Send) -> io::Result<SoakOutcome> {
    if soak.prints_logs {
        print_logs();
    }
    let directory = tempfile::tempdir()?;
    write_files(directory.path())?;

    on_new_thread(|| simulate(soak, directory.path(), should_continue))
}

fn simulate(
    soak: &Soak,
    directory: &Path,
    should_continue: impl FnMut(Duration) -> bool,
) -> io::Result<SoakOutcome> {
    let (random, _simulated) = enter_simulation(soak.seed);

    Machine::run_alone(FIRST_ADDRESS, async {
        let cluster = Cluster::start(soak.members, random).await?;
        tokio::select! {
            biased;
            failure = cluster.serve(directory) => Err(failure),
            outcome = work(soak, &cluster, should_continue) => outcome,
        }
    })
}

async fn work(
    soak: &Soak,
    cluster: &Cluster,
    mut should_continue: impl FnMut(Duration) -> bool,
) -> io::Result<SoakOutcome> {
    let interval = ROUND_INTERVAL.min(soak.duration / ROUNDS_MIN);
    let rounds = soak.duration.div_duration_f64(interval).round() as u32;
    // Samples that needed more memory on the way would look like a leak.
    let mut series = QUANTITIES.map(|quantity| Series::with_capacity(quantity, rounds as usize));

    cluster.wait_until_ready().await?;
    let mut workload = Workload::new(cluster.connector(), Options { run: soak.seed as u32, webhook: None });
    cluster.exchange(workload.start()).await?;

    let start = Instant::now();
    for round in 1..=rounds {
        cluster.idle(sleep_until(start + interval * round)).await;
        cluster.exchange(workload.round()).await?;
        sample(&mut series, start.elapsed(), cluster, &workload).await?;

        if let Some(panic) = panics::take().pop() {
            return Err(io::Error::other(format!("a task has panicked: {panic}")));
        }
        if !should_continue(start.elapsed()) {
            break;
        }
    }

    let report = Report::new(series.into(), &QUANTITIES, |_| CYCLE);
    Ok(SoakOutcome { reached: start.elapsed(), rounds: workload.rounds(), report })
}

async fn sample(
    series: &mut [Series],
    at: Duration,
    cluster: &Cluster,
    workload: &Workload,
) -> io::Result<()> {
    let metric_series = pintle_soak::count_series(&cluster.exchange(workload.metrics()).await?);

    for series in series {
        let value = match series.quantity {
            Quantity::Allocated => pintle_simulated_libc::allocated_bytes().map(|bytes| bytes as f64),
            Quantity::Disk => Some(cluster.disk_bytes()? as f64),
            Quantity::Keys => Some(cluster.keys().await? as f64),
            Quantity::Tasks => Some(Handle::current().metrics().num_alive_tasks() as f64),
            Quantity::Series => metric_series,
            Quantity::Memory | Quantity::Written | Quantity::Descriptors | Quantity::Latency => None,
        };
        series.push(at, value);
    }
    Ok(())
}

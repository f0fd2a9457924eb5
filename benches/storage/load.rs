//! Clients that send one request after the other, and their measurements.

use crate::cluster::Cluster;
use crate::failure::Failure;
use pintle_benches::usage::Memory;
use std::time::Duration;
use tokio::task::JoinSet;
use tokio::time::Instant;

/// Time before the measurement starts.
const WARM_UP: Duration = Duration::from_millis(1500);

/// Measurements of one server.
#[derive(Clone, Debug, Default)]
pub(crate) struct Measured {
    pub(crate) operations: u64,
    pub(crate) elapsed: Duration,
    /// CPU time of all members.
    pub(crate) cpu: Duration,
    pub(crate) syncs: u64,
    /// Latency of each operation, in microseconds.
    pub(crate) latencies: Vec<u32>,
    pub(crate) memory: Memory,
}

/// Client that repeats an operation.
pub(crate) trait Client: Send + 'static {
    /// Executes the operation once.
    fn call(&mut self) -> impl Future<Output = Result<(), Failure>> + Send;
}

/// Runs clients for the duration `time`, and measures their operations and the resources of the servers.
///
/// # Errors
/// The first error.
pub(crate) async fn measure<C: Client>(
    cluster: &Cluster,
    clients: Vec<C>,
    time: Duration,
) -> Result<Measured, Failure> {
    let begin = Instant::now() + WARM_UP;
    let end = begin + time;
    let mut working = JoinSet::new();
    for client in clients {
        working.spawn(work(client, begin, end));
    }

    tokio::time::sleep_until(begin).await;
    let cpu = cluster.cpu()?;
    let syncs = cluster.syncs().await?;
    let begun = Instant::now();

    tokio::time::sleep_until(end).await;
    let mut measured = Measured {
        cpu: cluster.cpu()? - cpu,
        elapsed: begun.elapsed(),
        syncs: cluster.syncs().await? - syncs,
        memory: cluster.memory()?,
        ..Measured::default()
    };

    while let Some(worked) = working.join_next().await {
        measured.latencies.extend(worked.map_err(std::io::Error::other)??);
    }
    measured.operations = measured.latencies.len() as u64;
    Ok(measured)
}

/// Latencies of operations that ended between `begin` and `end`, in microseconds.
async fn work(mut client: impl Client, begin: Instant, end: Instant) -> Result<Vec<u32>, Failure> {
    let mut latencies = Vec::new();
    loop {
        let sent_at = Instant::now();
        client.call().await?;
        let received_at = Instant::now();

        if received_at > end {
            return Ok(latencies);
        }
        if received_at > begin {
            latencies.push(micros(received_at - sent_at));
        }
    }
}

/// Duration in microseconds.
pub(crate) fn micros(time: Duration) -> u32 {
    u32::try_from(time.as_micros()).unwrap_or(u32::MAX)
}

impl Measured {
    /// Adds another run of the same benchmark.
    pub(crate) fn add(&mut self, other: Measured) {
        self.operations += other.operations;
        self.elapsed += other.elapsed;
        self.cpu += other.cpu;
        self.syncs += other.syncs;
        self.latencies.extend(other.latencies);
        self.memory.peak = self.memory.peak.max(other.memory.peak);
        self.memory.resident = self.memory.resident.max(other.memory.resident);
    }

    /// Operations per second.
    pub(crate) fn rate(&self) -> f64 {
        self.operations as f64 / self.elapsed.as_secs_f64().max(1e-9)
    }

    /// CPU seconds per 1,000 operations.
    pub(crate) fn cpu_per_thousand(&self) -> f64 {
        self.cpu.as_secs_f64() * 1000.0 / (self.operations as f64).max(1.0)
    }

    /// fsync calls per 1,000 operations.
    pub(crate) fn syncs_per_thousand(&self) -> f64 {
        self.syncs as f64 * 1000.0 / (self.operations as f64).max(1.0)
    }

    /// Latency percentile, in milliseconds; `share` is between 0 and 1.
    pub(crate) fn latency(&self, share: f64) -> f64 {
        let mut sorted = self.latencies.clone();
        sorted.sort_unstable();

        let index = (sorted.len() as f64 * share) as usize;
        sorted.get(index).or(sorted.last()).map_or(0.0, |micros| f64::from(*micros) / 1000.0)
    }
}

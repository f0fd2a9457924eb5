//! Benchmark of constant data over many compactions: peak disk usage, bytes written, the memory that stays, and idle
//! CPU time.

use super::keys::put;
use crate::cluster::Cluster;
use crate::failure::Failure;
use crate::objects::{self, Object};
use futures_util::future::try_join_all;
use pintle_wire::etcdserverpb::CompactionRequest;
use pintle_wire::etcdserverpb::kv_client::KvClient;
use rand::rngs::StdRng;
use rand::{Rng, SeedableRng};
use std::cell::Cell;
use std::time::Duration;
use tokio::time::{Instant, sleep, sleep_until};
use tonic::transport::Channel;

/// Number of compaction intervals.
pub(crate) const INTERVALS: u32 = 12;
/// Concurrent puts in a busy cluster.
const BUSY_PUTS: usize = 32;
/// Bytes of objects for each Lease in a quiet cluster.
const BYTES_PER_LEASE: u64 = 400_000;
/// Renewals of a Lease between two compactions: every ten seconds for five minutes.
const RENEWALS: usize = 30;
/// Interval between measurements of the disk usage.
const SAMPLE_INTERVAL: Duration = Duration::from_millis(50);
/// Time after the last compaction for background work, and for allocators to return memory.
const SETTLE_TIME: Duration = Duration::from_secs(15);
/// Time over which an idle server is measured. The kernel reports CPU time in steps of 10 ms.
const IDLE: Duration = Duration::from_secs(40);

/// The puts of a benchmark.
#[derive(Debug)]
pub(crate) struct Workload {
    pub(crate) title: String,
    /// Written once before the measurement.
    objects: Vec<Object>,
    /// Objects of which random ones are written again.
    updated: Vec<Object>,
    /// Number of puts per compaction interval.
    puts: usize,
    concurrent_puts: usize,
}

/// Measurements of one server.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct DiskUsage {
    pub(crate) peak_bytes: u64,
    /// Bytes written to the disk for each byte of keys and values that was put.
    pub(crate) written_per_byte: f64,
    /// Anonymous memory after the last compaction, in bytes.
    pub(crate) anonymous_bytes: u64,
    pub(crate) cpu_per_put: Duration,
    /// CPU time without requests.
    pub(crate) idle_cpu_per_second: Duration,
}

impl Workload {
    /// Busy and quiet clusters, with real objects and with values that can't be compressed. A busy one updates each
    /// object 1.5 times per interval, and keeps the history of up to two intervals: `data_bytes` in total. A quiet one
    /// has the same objects, and only renews Leases.
    ///
    /// # Errors
    /// If the objects can't be encoded.
    pub(crate) fn all(data_bytes: u64) -> Result<Vec<Workload>, Failure> {
        let live_bytes = data_bytes / 4;
        let objects = objects::mix(live_bytes)?;
        let leases = objects::leases(live_bytes.div_ceil(BYTES_PER_LEASE))?;
        let encrypted = |objects: &[Object]| objects.iter().map(Object::encrypted).collect::<Vec<_>>();

        let random_objects = encrypted(&objects);
        let random_leases = encrypted(&leases);
        Ok(vec![
            Workload::busy("real objects", &objects),
            Workload::busy("random values", &random_objects),
            Workload::quiet("real objects", objects, leases),
            Workload::quiet("random values", random_objects, random_leases),
        ])
    }

    fn busy(values: &str, objects: &[Object]) -> Workload {
        Workload {
            title: format!("busy, {values}"),
            objects: objects.to_vec(),
            updated: objects.to_vec(),
            puts: objects.len() * 3 / 2,
            concurrent_puts: BUSY_PUTS,
        }
    }

    fn quiet(values: &str, objects: Vec<Object>, leases: Vec<Object>) -> Workload {
        let puts = leases.len() * RENEWALS;
        Workload { title: format!("quiet, {values}"), objects, updated: leases, puts, concurrent_puts: 1 }
    }

    /// Runs the workload on an empty cluster. The puts of a compaction interval are spread over `interval`.
    ///
    /// # Errors
    /// The first error.
    pub(crate) async fn measure(&self, cluster: &Cluster, interval: Duration) -> Result<DiskUsage, Failure> {
        let peak_bytes = Cell::new(0);
        let sample = async {
            loop {
                peak_bytes.set(peak_bytes.get().max(cluster.disk()));
                sleep(SAMPLE_INTERVAL).await;
            }
        };

        let usage = tokio::select! {
            usage = self.run(cluster, interval) => usage?,
            never = sample => never,
        };
        Ok(DiskUsage { peak_bytes: peak_bytes.get(), ..usage })
    }

    async fn run(&self, cluster: &Cluster, interval: Duration) -> Result<DiskUsage, Failure> {
        let mut kv = KvClient::new(cluster.connect(1).await?.remove(0));
        let mut revision = put_all(&kv, &self.objects, BUSY_PUTS, Duration::ZERO).await?;
        sleep(interval.min(SETTLE_TIME)).await;

        let written_before = cluster.written()?;
        let cpu_before = cluster.cpu()?;
        let mut random = StdRng::seed_from_u64(1);
        let mut put_bytes = 0;
        for _ in 0..INTERVALS {
            let random_object = |_| self.updated[random.random_range(0..self.updated.len())].clone();
            let updates: Vec<Object> = (0..self.puts).map(random_object).collect();
            put_bytes += updates.iter().map(Object::bytes).sum::<u64>();

            // As Kubernetes does: up to the revision at the previous compaction.
            let compaction = CompactionRequest { revision, physical: false };
            revision = put_all(&kv, &updates, self.concurrent_puts, interval).await?;
            kv.compact(compaction).await?;
        }
        sleep(SETTLE_TIME).await;

        let written = cluster.written()? - written_before;
        if written == 0 {
            let reason = "the kernel counts no writes to this file system; set --folder";
            return Err(Failure::Server(reason.to_owned()));
        }

        let anonymous_bytes = cluster.memory()?.anonymous;
        let cpu_after = cluster.cpu()?;

        sleep(IDLE).await;
        Ok(DiskUsage {
            peak_bytes: 0,
            written_per_byte: written as f64 / put_bytes as f64,
            anonymous_bytes,
            cpu_per_put: (cpu_after - cpu_before).div_f64(f64::from(INTERVALS) * self.puts as f64),
            idle_cpu_per_second: (cluster.cpu()? - cpu_after).div_f64(IDLE.as_secs_f64()),
        })
    }
}

/// Writes objects, `concurrent` at a time, evenly over `time`. Returns the last revision.
async fn put_all(
    kv: &KvClient<Channel>,
    objects: &[Object],
    concurrent: usize,
    time: Duration,
) -> Result<i64, Failure> {
    let began = Instant::now();
    let mut revision = 0;
    let mut done = 0;

    for group in objects.chunks(concurrent) {
        let puts = group.iter().map(|object| put(kv.clone(), object.key.clone(), object.value.clone()));
        revision = try_join_all(puts).await?.into_iter().fold(revision, i64::max);

        done += group.len();
        sleep_until(began + time.mul_f64(done as f64 / objects.len() as f64)).await;
    }
    Ok(revision)
}

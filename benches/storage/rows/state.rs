//! Benchmark of many objects: memory and disk usage after they were created and updated, and the duration of restarts.

use super::keys::{FILL_OPS, fill, put};
use crate::cluster::{Cluster, Kind, Programs};
use crate::content::{key, value};
use crate::failure::Failure;
use futures_util::future::try_join_all;
use futures_util::{StreamExt, stream};
use pintle_benches::usage::Memory;
use pintle_launcher::Signal;
use pintle_wire::etcdserverpb::CompactionRequest;
use pintle_wire::etcdserverpb::kv_client::KvClient;
use rand::Rng;
use std::path::Path;
use std::time::Duration;
use tokio::time::Instant;
use tonic::transport::Channel;

/// Number of clients that create objects.
const CREATING_CLIENTS: u64 = 4;
/// Number of clients that update objects.
const UPDATING_CLIENTS: usize = 64;
/// Time for background work to finish before a measurement.
const SETTLE_TIME: Duration = Duration::from_secs(5);

/// Parameters of the benchmark.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Volume {
    /// Number of objects.
    pub(crate) objects: u64,
    /// Number of updates of random objects.
    pub(crate) churn: u64,
    /// Number of compactions during the updates, each up to the revision at the previous one, as Kubernetes does every
    /// five minutes.
    pub(crate) compactions: u64,
}

/// Measurements after one phase.
#[derive(Clone, Debug)]
pub(crate) struct Phase {
    pub(crate) title: &'static str,
    /// Duration of the phase.
    pub(crate) elapsed: Duration,
    pub(crate) cpu: Duration,
    pub(crate) memory: Memory,
    pub(crate) disk: u64,
}

/// Measurements of all phases.
pub(crate) type State = Vec<Phase>;

/// Creates and updates objects, and restarts the servers.
///
/// # Errors
/// The first error.
pub(crate) async fn measure(
    kind: Kind,
    programs: &Programs,
    directory: &Path,
    nodes: usize,
    volume: Volume,
) -> Result<State, Failure> {
    let mut cluster = Cluster::start(kind, programs, directory, nodes).await?;
    let mut state = Vec::new();

    let begun = Instant::now();
    fill_all(&cluster, volume.objects).await?;
    state.push(phase(&cluster, "created", begun.elapsed(), Duration::ZERO).await?);

    if volume.churn > 0 {
        let begun = Instant::now();
        let cpu = cluster.cpu()?;
        write_again(&cluster, volume).await?;
        state.push(phase(&cluster, "updated, compacted", begun.elapsed(), cpu).await?);
    }

    let restarts = [("restarted after SIGTERM", Signal::TERM), ("restarted after SIGKILL", Signal::KILL)];
    for (title, signal) in restarts {
        cluster.stop(signal).await?;
        let elapsed = cluster.run().await?;
        // The CPU time of the start alone: `phase` would add the time that it waits.
        let cpu = cluster.cpu()?;
        let mut phase = phase(&cluster, title, elapsed, Duration::ZERO).await?;
        phase.cpu = cpu;
        state.push(phase);
    }

    cluster.remove().await?;
    Ok(state)
}

async fn phase(
    cluster: &Cluster,
    title: &'static str,
    elapsed: Duration,
    cpu_before: Duration,
) -> Result<Phase, Failure> {
    tokio::time::sleep(SETTLE_TIME).await;
    let cpu = cluster.cpu()?.saturating_sub(cpu_before);
    Ok(Phase { title, elapsed, cpu, memory: cluster.memory()?, disk: cluster.disk() })
}

async fn fill_all(cluster: &Cluster, objects: u64) -> Result<(), Failure> {
    let channels = cluster.connect(CREATING_CLIENTS as usize).await?;
    let part = objects.div_ceil(CREATING_CLIENTS).next_multiple_of(FILL_OPS);

    let fill_part = async |(channel, number): (Channel, u64)| {
        let numbers = (number * part).min(objects)..((number + 1) * part).min(objects);
        fill(&KvClient::new(channel), numbers).await
    };
    try_join_all(channels.into_iter().zip(0..).map(fill_part)).await.map(drop)
}

async fn write_again(cluster: &Cluster, volume: Volume) -> Result<(), Failure> {
    let channels = cluster.connect(4).await?;
    let updates_until = |part: u64| volume.churn * part / volume.compactions;
    let update = async |number: u64| {
        let channel = channels[number as usize % channels.len()].clone();
        let key = key(rand::rng().random_range(0..volume.objects));
        put(KvClient::new(channel), key, value()).await
    };

    let mut revision = 0;
    for part in 0..volume.compactions {
        let compaction = CompactionRequest { revision, physical: false };

        let numbers = stream::iter(updates_until(part)..updates_until(part + 1));
        let mut updates = numbers.map(&update).buffer_unordered(UPDATING_CLIENTS);
        while let Some(written) = updates.next().await {
            revision = revision.max(written?);
        }

        if compaction.revision > 0 {
            KvClient::new(channels[0].clone()).compact(compaction).await?;
        }
    }
    Ok(())
}

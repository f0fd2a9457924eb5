//! A chaos run: starts the cluster and its clients, injects faults, and collects the observations.

use crate::args::Args;
use crate::clients::{
    Holders, Outages, Readers, SlowWatchers, Watcher, Workload, compact, compactable, put_until_acknowledged,
};
use crate::cluster::{Cluster, Settings, find_binary};
use crate::environment::DEVICE_BYTES;
use crate::failure::Failure;
use crate::nemesis::{FAULTS, NO_FAULT, Nemesis, should_grow};
use crate::observations::{Observations, check_hashes, check_reversions};
use crate::report::Report;
use indicatif::{ProgressBar, ProgressStyle};
use pintle_chaos::checks;
use pintle_chaos::history::History;
use pintle_storage::Revision;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// All concurrent clients.
struct Clients {
    history: Arc<History>,
    outages: Arc<Outages>,
    /// The first one uses all members and stays connected; the others use one member each and reconnect at random.
    watchers: Vec<Watcher>,
    slow: SlowWatchers,
    readers: Readers,
    holders: Holders,
    workload: Workload,
}

/// Runs the test, and returns its report.
pub(crate) async fn run(args: &Args, skip_reason: Option<String>) -> Result<Report, Failure> {
    let mut faults = args.faults()?;
    if faults.is_empty() {
        faults = FAULTS.iter().map(|(fault, ..)| *fault).collect();
    }

    let seed = args.seed.unwrap_or_else(rand::random);
    let Args { nodes, clients, minutes, .. } = *args;
    println!("chaos: seed {seed}, {nodes} members, {clients} clients, {minutes} minutes");

    let mut cluster = Cluster::prepare(Settings {
        members: nodes.into(),
        apiservers: 0,
        binary: &find_binary(args.binary.as_deref())?,
        directory: args.directory.as_deref(),
        device_bytes: DEVICE_BYTES,
        has_default_reserve: false,
        skip_reason,
    })?;
    cluster.start(should_grow(seed, &faults)).await?;
    for skipped in &cluster.environment.skipped {
        println!("skipped: {skipped}");
    }

    let clients = Clients::start(args, seed, &cluster).await?;
    let mut nemesis = Nemesis::new(seed, &clients.outages);
    nemesis.select(&cluster, |fault| faults.contains(&fault));

    let begun = Instant::now();
    let result = match inject(args, &mut nemesis, &mut cluster, &clients).await {
        Ok(()) => clients.end(&mut cluster, &mut nemesis).await,
        Err(failure) => Err(failure),
    };
    let observations = match result {
        Ok(observations) => observations,
        Err(failure) => {
            println!("seed {seed}, {}", nemesis.statistics.totals());
            for violation in &nemesis.statistics.violations {
                println!("VIOLATION: {violation}");
            }
            cluster.stop(false).await;
            return Err(failure);
        }
    };

    let violations = observations.violations();
    let has_passed = violations.is_empty() && nemesis.statistics.violations.is_empty();
    let skipped = cluster.environment.skipped.clone();
    cluster.stop(has_passed).await;

    Ok(Report {
        seed,
        nodes,
        time: begun.elapsed(),
        statistics: nemesis.statistics,
        observations,
        violations,
        skipped,
    })
}

/// Injects faults until the duration is over and enough processes were killed.
async fn inject(
    args: &Args,
    nemesis: &mut Nemesis,
    cluster: &mut Cluster,
    clients: &Clients,
) -> Result<(), Failure> {
    let begun = Instant::now();
    let duration = Duration::from_secs_f64((args.minutes * 60.0).max(1.0));
    let progress = progress(duration);
    let storage = cluster.client()?;
    let mut compacted = Revision::ZERO;

    while begun.elapsed() < duration || nemesis.statistics.kills() < args.kills {
        nemesis.inject(cluster).await?;
        nemesis.compactable = compactable(clients.delivered());
        compacted = compact(&storage, nemesis.compactable, compacted).await.map_err(Failure::Ended)?;

        progress.set_position(begun.elapsed().as_secs().min(duration.as_secs()));
        progress.set_message(format!(
            "{}, {} operations",
            nemesis.statistics.totals(),
            clients.history.len()
        ));
    }

    progress.finish_and_clear();
    Ok(())
}

impl Clients {
    async fn start(args: &Args, seed: u64, cluster: &Cluster) -> Result<Clients, Failure> {
        let history = Arc::new(History::default());
        let outages = Arc::new(Outages::new(NO_FAULT));
        let mut watchers = vec![Watcher::start(cluster.client()?, &history, None)];
        for index in 0..cluster.len() {
            let seed = seed.wrapping_add(1000 + index as u64);
            watchers.push(Watcher::start(cluster.client_of(index)?, &history, Some(seed)));
        }

        Ok(Clients {
            watchers,
            slow: SlowWatchers::start(cluster).await?,
            readers: Readers::start(cluster, args.keys, seed.wrapping_add(2000), &history)?,
            holders: Holders::start(cluster.client()?, seed.wrapping_add(3000)),
            workload: Workload::start(cluster, args.clients, args.keys, seed, &history, &outages)?,
            history,
            outages,
        })
    }

    /// Revision up to which all regular watchers have received events.
    fn delivered(&self) -> Revision {
        let delivered = self.watchers.iter().map(Watcher::revision).min().unwrap_or(Revision::ZERO);
        delivered.min(self.holders.revision())
    }

    /// Heals the cluster, stops all clients, and collects their observations.
    async fn end(self, cluster: &mut Cluster, nemesis: &mut Nemesis) -> Result<Observations, Failure> {
        cluster.heal().await?;
        self.outages.end();

        let rejections = Arc::clone(&self.workload.rejections);
        let (acknowledged, unused_value) = self.workload.stop().await;
        let reads = self.readers.stop().await?;
        let (leases, deletions) = self.holders.stop().await?;

        let storage = cluster.client()?;
        // The watches end at a known revision: that of this write.
        let last = put_until_acknowledged(&storage, &self.history, unused_value).await;
        let end = checks::read_final_state(&*storage).await.map_err(Failure::Ended)?;
        let mut watched = Vec::new();
        for watcher in self.watchers {
            watched.push(watcher.until(last).await?);
        }
        let slow = self.slow.stop().await;

        check_hashes(cluster, last, &mut nemesis.statistics.violations).await?;
        check_reversions(cluster, &mut nemesis.statistics);
        let calls = self.history.take();
        let outages = self.outages;
        Ok(Observations {
            calls,
            reads,
            leases,
            deletions,
            end,
            watched,
            slow,
            rejections,
            acknowledged,
            outages,
        })
    }
}

/// Progress bar of a run with this duration.
pub(crate) fn progress(duration: Duration) -> ProgressBar {
    let bar = ProgressBar::new(duration.as_secs());
    if let Ok(style) = ProgressStyle::with_template("{bar:30} {pos}/{len} s  {msg}") {
        bar.set_style(style);
    }
    bar
}

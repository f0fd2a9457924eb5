//! A chaos run: starts the cluster and its clients, injects faults, and collects the observations.

use crate::args::Args;
use crate::clients::{
    Holders, Outages, Readers, SlowWatchers, Watcher, Workload, compact, compactable, put_until_acknowledged,
};
use crate::cluster::{Cluster, Settings, find_binary};
use crate::environment::DEVICE_BYTES;
use crate::failure::Failure;
use crate::nemesis::{FAULTS, NO_FAULT, Nemesis, should_grow};
use crate::observations::{Observations, hashes, reversions};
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
pub(crate) async fn run(args: &Args, why_not: Option<String>) -> Result<Report, Failure> {
    let mut faults = args.faults()?;
    if faults.is_empty() {
        faults = FAULTS.iter().map(|(fault, ..)| *fault).collect();
    }
    let seed = args.seed.unwrap_or_else(rand::random);
    let nodes = args.nodes;
    let clients = args.clients;
    let minutes = args.minutes;
    println!("chaos: seed {seed}, {nodes} members, {clients} clients, {minutes} minutes");
    let mut cluster = Cluster::prepare(Settings {
        members: nodes.into(),
        apiservers: 0,
        binary: &find_binary(args.binary.as_deref())?,
        directory: args.directory.as_deref(),
        device_bytes: DEVICE_BYTES,
        has_default_reserve: false,
        why_not,
    })?;
    cluster.start(should_grow(seed, &faults)).await?;
    for left_out in &cluster.environment.left_out {
        println!("skipped: {left_out}");
    }
    let clients = Clients::start(args, seed, &cluster).await?;
    let mut nemesis = Nemesis::new(seed, &clients.outages);
    nemesis.select(&cluster, |fault| faults.contains(&fault));
    let begun = Instant::now();
    let done = match inject(args, &mut nemesis, &mut cluster, &clients).await {
        Ok(()) => clients.end(&mut cluster, &mut nemesis).await,
        Err(failure) => Err(failure),
    };
    let evidence = match done {
        Ok(evidence) => evidence,
        Err(failure) => {
            println!(
                "seed {seed}, {} faults, {} kills",
                nemesis.statistics.times(),
                nemesis.statistics.kills()
            );
            for broken in &nemesis.statistics.broken {
                println!("VIOLATION: {broken}");
            }
            cluster.stop(false).await;
            return Err(failure);
        }
    };
    let violations = evidence.violations();
    let is_good = violations.is_empty() && nemesis.statistics.broken.is_empty();
    let left_out = cluster.environment.left_out.clone();
    cluster.stop(is_good).await;
    Ok(Report {
        seed,
        nodes,
        time: begun.elapsed(),
        statistics: nemesis.statistics,
        evidence,
        violations,
        left_out,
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
    let time = Duration::from_secs_f64((args.minutes * 60.0).max(1.0));
    let progress = progress(time);
    let storage = cluster.client()?;
    let mut compacted = Revision::ZERO;
    while begun.elapsed() < time || nemesis.statistics.kills() < args.kills {
        nemesis.inject(cluster).await?;
        nemesis.compactable = compactable(clients.delivered());
        compacted = compact(&storage, nemesis.compactable, compacted).await.map_err(Failure::Ended)?;
        progress.set_position(begun.elapsed().as_secs().min(time.as_secs()));
        let statistics = &nemesis.statistics;
        let calls = clients.history.len();
        progress.set_message(format!(
            "{} faults, {} kills, {calls} operations",
            statistics.times(),
            statistics.kills()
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
        self.outages.begin(NO_FAULT);
        let rejections = Arc::clone(&self.workload.rejections);
        let (acknowledged, unused) = self.workload.stop().await;
        let readings = self.readers.stop().await?;
        let (held, gone) = self.holders.stop().await?;
        let storage = cluster.client()?;
        let last = put_until_acknowledged(&storage, &self.history, unused).await;
        let end = checks::read_final_state(&*storage).await.map_err(Failure::Ended)?;
        let mut watched = Vec::new();
        for watcher in self.watchers {
            watched.push(watcher.until(last).await?);
        }
        let slow = self.slow.stop().await;
        hashes(cluster, last, &mut nemesis.statistics.broken).await?;
        reversions(cluster, &mut nemesis.statistics);
        let calls = self.history.take();
        let outages = self.outages;
        Ok(Observations {
            calls,
            readings,
            held,
            gone,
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
pub(crate) fn progress(time: Duration) -> ProgressBar {
    let bar = ProgressBar::new(time.as_secs());
    if let Ok(style) = ProgressStyle::with_template("{bar:30} {pos}/{len} s  {msg}") {
        bar.set_style(style);
    }
    bar
}

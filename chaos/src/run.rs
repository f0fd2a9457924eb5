//! A chaos run: starts the cluster and its clients, injects faults, and checks the observations.

use crate::args::Args;
use crate::cluster::{Cluster, Settings, check_hashes, check_reversions, find_binary};
use crate::environment::DEVICE_BYTES;
use crate::failure::Failure;
use crate::nemesis::{FAULTS, NO_FAULT, Nemesis, should_grow};
use crate::report::Report;
use crate::workload::{Outages, Workload};
use pintle_chaos::checks::{FinalState, check};
use pintle_storage::Revision;
use std::sync::Arc;
use tokio::time::Instant;

/// Runs the test, and returns its report.
pub(crate) async fn run(args: &Args, skip_reason: Option<String>) -> Result<Report, Failure> {
    let mut faults = args.selected_faults()?;
    if faults.is_empty() {
        faults = FAULTS.iter().map(|(fault, ..)| *fault).collect();
    }

    let seed = args.seed.unwrap_or_else(rand::random);
    let Args { nodes, clients, .. } = *args;
    println!("chaos: seed {seed}, {nodes} members, {clients} clients, {}", args.length());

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

    let outages = Arc::new(Outages::new(NO_FAULT));
    let mut workload = Workload::start(args, seed, &cluster, &outages).await?;
    let mut nemesis = Nemesis::new(seed, &outages);
    nemesis.select(&cluster, |fault| faults.contains(&fault));

    let begun = Instant::now();
    let result = match inject(args, &mut nemesis, &mut cluster, &workload).await {
        Ok(()) => finish(&mut workload, &mut nemesis, &mut cluster).await,
        Err(failure) => Err(failure),
    };
    let end = match result {
        Ok(end) => end,
        Err(failure) => {
            println!("seed {seed}, {}", nemesis.statistics.totals());
            for violation in &nemesis.statistics.violations {
                println!("VIOLATION: {violation}");
            }
            cluster.stop(false).await;
            return Err(failure);
        }
    };

    let violations = check(&workload.records, workload.first_revision, &end).violations;
    let has_passed = violations.is_empty() && nemesis.statistics.violations.is_empty();
    let skipped = cluster.environment.skipped.clone();
    cluster.stop(has_passed).await;

    Ok(Report {
        seed,
        nodes,
        time: begun.elapsed(),
        statistics: nemesis.statistics,
        records: workload.records,
        outages,
        end,
        violations,
        skipped,
    })
}

/// Injects faults until the run has its length and enough processes were killed.
async fn inject(
    args: &Args,
    nemesis: &mut Nemesis,
    cluster: &mut Cluster,
    workload: &Workload,
) -> Result<(), Failure> {
    let begun = Instant::now();
    let length = args.length();
    let progress = length.progress();
    let mut faults = 0;

    while !length.is_reached(begun.elapsed(), faults) || nemesis.statistics.kills() < args.kills {
        nemesis.inject(cluster).await?;
        faults += 1;
        nemesis.compactable = Revision::new(workload.records.delivered());

        progress.set_position(length.position(begun.elapsed(), faults));
        progress.set_message(format!(
            "{}, {} operations",
            nemesis.statistics.totals(),
            workload.records.history.len()
        ));
    }

    progress.finish_and_clear();
    Ok(())
}

/// Heals the cluster, stops all clients, and compares the members.
async fn finish(
    workload: &mut Workload,
    nemesis: &mut Nemesis,
    cluster: &mut Cluster,
) -> Result<FinalState, Failure> {
    cluster.heal().await?;
    nemesis.end();
    let end = workload.finish(cluster, nemesis.compacted).await?;

    check_hashes(cluster, Revision::new(end.revision), &mut nemesis.statistics.violations).await?;
    check_reversions(cluster, &mut nemesis.statistics);
    Ok(end)
}

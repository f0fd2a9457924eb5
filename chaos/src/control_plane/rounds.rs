//! A run, in rounds. Each round has a new workload, whose history is checked and dropped at its end.

use super::Args;
use super::faults::{API_FAULTS, ApiFault};
use super::plane::ControlPlane;
use super::report::{Findings, Report};
use super::second_storage;
use crate::clients::{Outages, compact};
use crate::cluster::{Cluster, Settings, find_binary};
use crate::failure::Failure;
use crate::nemesis::{FAULTS, Fault, NO_FAULT, Nemesis, should_grow};
use crate::observations::{hashes, reversions};
use crate::run::progress;
use futures_util::FutureExt;
use indicatif::ProgressBar;
use pintle_guarantees::{Options, Summary, Workload, check};
use pintle_storage::{Revision, Storage};
use rand::seq::IndexedRandom;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// Runs the test, and prints its report. Returns whether it has passed.
pub(super) async fn run(args: &Args, why_not: Option<String>) -> Result<bool, Failure> {
    let seed = args.seed.unwrap_or_else(rand::random);
    let binary = find_binary(args.binary.as_deref())?;
    let first_binary = find_binary(args.upgrade_from.as_deref().or(Some(&binary)))?;
    let faults: Vec<Fault> =
        FAULTS.iter().filter(|(_, name, _)| args.wants(name)).map(|(fault, ..)| *fault).collect();
    println!("control plane: seed {seed}, {} members, {} API servers", args.nodes, args.apiservers);

    let begun = Instant::now();
    let cluster = Cluster::start(Settings {
        members: args.nodes.into(),
        apiservers: args.apiservers.into(),
        binary: &first_binary,
        directory: args.directory.as_deref(),
        grows: should_grow(seed, &faults),
        why_not,
    })
    .await?;
    let left_out = cluster.environment.left_out.clone();
    let has_grown = cluster.founder_url.is_some();
    let outages = Arc::new(Outages::new(NO_FAULT));
    let nemesis = Nemesis::new(seed, &cluster, &faults, &outages);
    let second = if args.second_storage { second_storage::members(&cluster)? } else { Vec::new() };
    let plane = ControlPlane::new(cluster, second, args.apiservers.into(), nemesis, &outages).await?;

    let mut run = Run::new(args, seed, plane);
    let failure = run.all_rounds(&binary).await.err();
    run.progress.finish_and_clear();

    let report = Report {
        seed,
        has_grown,
        time: begun.elapsed(),
        statistics: std::mem::take(&mut run.plane.nemesis.statistics),
        outages,
        findings: run.findings,
        failure,
        left_out,
    };
    print!("{report}");
    run.plane.stop(report.is_good()).await;
    Ok(report.is_good())
}

struct Run<'a> {
    args: &'a Args,
    seed: u64,
    plane: ControlPlane,
    /// Faults of API servers, with their usual weights.
    choice: Vec<(ApiFault, u32)>,
    /// Time spent on faults.
    elapsed: Duration,
    findings: Findings,
    progress: ProgressBar,
}

impl Run<'_> {
    fn new(args: &Args, seed: u64, plane: ControlPlane) -> Run<'_> {
        let possible =
            API_FAULTS.iter().filter(|(fault, name, _)| args.wants(name) && fault.is_possible(&plane));
        let choice = possible.map(|(fault, _, weight)| (*fault, *weight)).collect();

        let progress = progress(args.duration);
        Run { args, seed, plane, choice, elapsed: Duration::ZERO, findings: Findings::default(), progress }
    }

    async fn all_rounds(&mut self, binary: &Path) -> Result<(), Failure> {
        if self.choice.is_empty() && self.plane.nemesis.weight() == 0 {
            return Err(Failure::NoFault);
        }
        self.plane.heal().await?;

        if self.args.upgrade_from.is_some() {
            self.upgrade_round(binary).await?;
        }
        while !self.is_over() {
            self.round().await?;
        }

        reversions(&self.plane.cluster, &mut self.plane.nemesis.statistics);
        Ok(())
    }

    /// Whether enough faults were injected. The first violation ends a run, so that the logs end near its cause.
    fn is_over(&self) -> bool {
        let statistics = &self.plane.nemesis.statistics;
        let is_complete = self.elapsed >= self.args.duration && statistics.kills() >= self.args.kills;

        is_complete || self.has_violations()
    }

    fn has_violations(&self) -> bool {
        !self.findings.violations.is_empty() || !self.plane.nemesis.statistics.broken.is_empty()
    }

    /// The history does not show which program caused a violation, so those of this round are reported apart.
    async fn upgrade_round(&mut self, binary: &Path) -> Result<(), Failure> {
        self.progress.set_message("upgrading");
        let mut workload = self.start_workload().await?;
        self.plane.upgrade(binary).await?;

        self.findings.during_upgrade = self.finish(&mut workload).await?;
        self.clean_up(workload).await
    }

    async fn round(&mut self) -> Result<(), Failure> {
        let mut workload = self.start_workload().await?;
        let restores = self.inject_faults(&workload).await?;

        self.findings.violations = self.finish(&mut workload).await?;
        if self.has_violations() {
            return Ok(());
        }

        if restores {
            let begun = Instant::now();
            self.plane.inject(ApiFault::Restore).await?;
            self.plane.nemesis.compactable = Revision::ZERO;
            self.elapsed += begun.elapsed();
        }
        self.clean_up(workload).await
    }

    /// Compacts the history before the previous round, and starts the workload of the next one.
    async fn start_workload(&mut self) -> Result<Workload, Failure> {
        let storage = self.plane.cluster.client()?;
        compact(&storage, self.plane.nemesis.compactable, Revision::ZERO).await.map_err(Failure::Ended)?;
        self.plane.nemesis.compactable = self.revision().await?;

        let round = self.findings.rounds;
        let mut options = Options::new(self.seed.wrapping_add(round), format!("round-{round}"));
        options.has_separate_leases = self.args.second_storage;
        options.resting_objects = self.args.resting_objects();
        options.max_object_bytes = Options::LARGE_OBJECT_BYTES;
        options.watch_history = Some(Options::WATCH_HISTORY);
        let connections = self.plane.servers.iter().map(|server| Arc::clone(&server.api.0)).collect();
        Ok(Workload::start(connections, options))
    }

    /// Injects faults until the round is over. Returns whether it ends because the next fault is a restore.
    async fn inject_faults(&mut self, workload: &Workload) -> Result<bool, Failure> {
        let end = self.elapsed.saturating_add(self.args.round);
        loop {
            let begun = Instant::now();
            match self.choose() {
                Some(ApiFault::Restore) => return Ok(true),
                Some(fault) => self.plane.inject(fault).await?,
                None => self.plane.nemesis.inject(&mut self.plane.cluster).await?,
            }
            self.plane.check_for_exits().await?;
            self.elapsed += begun.elapsed();
            self.show_progress(workload);

            if self.elapsed >= end || self.is_over() || workload.failed().now_or_never().is_some() {
                return Ok(false);
            }
        }
    }

    /// The next fault. `None` stands for one of storage.
    fn choose(&mut self) -> Option<ApiFault> {
        let nemesis = &mut self.plane.nemesis;
        let mut weights = vec![(None, nemesis.weight())];
        for (fault, usual) in &self.choice {
            weights.push((Some(*fault), nemesis.statistics.weight(fault.name(), *usual)));
        }

        weights.choose_weighted(&mut nemesis.random, |(_, weight)| *weight).ok()?.0
    }

    /// Heals the control plane, ends the workload, and returns its violations.
    async fn finish(&mut self, workload: &mut Workload) -> Result<Vec<String>, Failure> {
        self.plane.heal().await?;
        self.plane.nemesis.end();
        self.progress.set_message(format!("checking round {}", self.findings.rounds + 1));

        let (recording, errors) = workload.finish().await;
        let mut violations: Vec<String> =
            check(&recording).iter().map(|violation| violation.render(&recording)).collect();
        violations.extend(errors.iter().map(|error| format!("the workload did not complete: {error}")));
        self.findings.add(&Summary::of(&recording));

        // After `heal`, each member has applied this revision.
        let revision = self.revision().await?;
        self.plane.cluster.heal().await?;
        hashes(&self.plane.cluster, revision, &mut self.plane.nemesis.statistics.broken).await?;
        self.plane.check_for_exits().await?;
        Ok(violations)
    }

    /// Deletes the objects of a round, unless the whole cluster is deleted next.
    async fn clean_up(&mut self, workload: Workload) -> Result<(), Failure> {
        if self.is_over() {
            return Ok(());
        }

        let cleaned = workload.clean_up().await;
        cleaned
            .map_err(|error| self.plane.cluster.unhealthy(format!("the objects of a round remain: {error}")))
    }

    async fn revision(&self) -> Result<Revision, Failure> {
        self.plane.cluster.client()?.revision().await.map_err(Failure::Ended)
    }

    fn show_progress(&self, workload: &Workload) {
        let statistics = &self.plane.nemesis.statistics;
        self.progress.set_position(self.elapsed.min(self.args.duration).as_secs());
        self.progress.set_message(format!(
            "{} faults, {} kills, {} requests",
            statistics.times(),
            statistics.kills(),
            self.findings.requests + workload.history().requests()
        ));
    }
}

//! A run, in rounds. Each round has a new workload, whose history is checked and dropped at its end.

use super::compaction::compact;
use super::encryption::{self, Key, ROTATION};
use super::faults::{API_FAULTS, ApiFault};
use super::heartbeats::Heartbeats;
use super::plane::ControlPlane;
use super::report::{Findings, Report};
use super::steps::{Step, Steps};
use super::{Args, full_disks, upgrade};
use crate::cluster::{Cluster, Settings, check_hashes, check_reversions, find_binary};
use crate::environment::Disk;
use crate::failure::Failure;
use crate::length::Length;
use crate::nemesis::{FAULTS, Fault, NO_FAULT, Nemesis, should_grow};
use crate::workload::Outages;
use futures_util::FutureExt;
use indicatif::ProgressBar;
use pintle_guarantees::{Options, Summary, Workload, check, is_resting};
use pintle_storage::{Revision, Storage};
use rand::Rng;
use rand::seq::IndexedRandom;
use serde_json::Value;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// Durations by which a run is extended while a guarantee has not been observed, in seconds. They grow, because the
/// scenarios of each round start again.
const EXTENSIONS: [u64; 4] = [20, 40, 80, 160];
/// Share of the faults after which the recovery is measured. After the others, the next fault hits the recovery.
const MEASURED_SHARE: f64 = 0.75;
/// Timeout for the last requests of a workload. A debug build on a busy machine needs two minutes for them.
const SETTLE_TIMEOUT: Duration = Duration::from_secs(360);
/// Time for which a round lasts before a restore may end it.
const TIME_BEFORE_RESTORE: Duration = Duration::from_secs(10);
/// Beginning of the names of the namespaces of a round.
const ROUND: &str = "round";
/// Frequency of further rotations, relative to the faults.
const ROTATION_WEIGHT: u32 = 20;

/// Runs the test, and prints its report. Returns whether it has passed.
pub(super) async fn run(args: &Args, skip_reason: Option<String>) -> Result<bool, Failure> {
    let seed = args.seed.unwrap_or_else(rand::random);
    let binary = find_binary(args.binary.as_deref())?;
    let first_binary = find_binary(args.upgrade_from.as_deref().or(Some(&binary)))?;
    if args.embedded {
        println!("control plane: seed {seed}, one API server with embedded storage");
    } else {
        let members = args.members();
        println!("control plane: seed {seed}, {members} members, {} API servers", args.separate_servers());
    }

    let begun = Instant::now();
    let cluster = Cluster::prepare(Settings {
        members: args.members(),
        apiservers: args.separate_servers(),
        binary: &first_binary,
        directory: args.directory.as_deref(),
        device_bytes: full_disks::device_bytes(args),
        has_default_reserve: args.embedded || args.small_disks,
        skip_reason,
    })?;
    let skipped = cluster.environment.skipped.clone();
    let outages = Arc::new(Outages::new(NO_FAULT));
    let plane = ControlPlane::new(args, cluster, Nemesis::new(seed, &outages)).await?;

    let mut run = Run::new(args, seed, plane);
    if args.upgrade_from.is_some() {
        run.steps.extend(upgrade::plan(args, &first_binary, &binary));
    }

    let faults: Vec<Fault> =
        FAULTS.iter().filter(|(_, name, _)| args.wants(name)).map(|(fault, ..)| *fault).collect();
    let has_grown = should_grow(seed, &faults) && !args.embedded;
    let failure = run.all_rounds(has_grown, &outages).await.err();
    run.progress.finish_and_clear();

    let report = Report {
        seed,
        has_grown,
        time: begun.elapsed(),
        statistics: std::mem::take(&mut run.plane.nemesis.statistics),
        outages,
        findings: run.findings,
        failure,
        skipped,
    };
    print!("{report}");
    run.plane.stop(report.has_passed()).await;
    Ok(report.has_passed())
}

/// What is injected next.
#[derive(Clone, Copy, Debug)]
enum Choice {
    /// A fault of storage, which the nemesis chooses.
    Storage,
    Api(ApiFault),
    /// The steps of another rotation.
    Rotation,
}

struct Run<'a> {
    args: &'a Args,
    seed: u64,
    plane: ControlPlane,
    steps: Steps,
    /// The encryption key after all planned steps.
    key: Key,
    /// Time spent on faults and steps.
    elapsed: Duration,
    /// Number of faults that were chosen, without steps.
    faults: u64,
    /// It differs from that of the flags after an extension.
    length: Length,
    findings: Findings,
    progress: ProgressBar,
}

impl Run<'_> {
    fn new(args: &Args, seed: u64, plane: ControlPlane) -> Run<'_> {
        Run {
            args,
            seed,
            plane,
            steps: Steps::new(),
            key: Key::first(seed),
            elapsed: Duration::ZERO,
            faults: 0,
            length: args.length(),
            findings: Findings::default(),
            progress: args.length().progress(),
        }
    }

    async fn all_rounds(&mut self, grows: bool, outages: &Arc<Outages>) -> Result<(), Failure> {
        self.prepare_modes()?;
        self.plane.start(grows, outages).await?;
        if self.steps.is_empty() && self.choose().is_none() {
            return Err(Failure::NoFault);
        }

        let mut extensions = EXTENSIONS.into_iter().map(Duration::from_secs);
        loop {
            let mut workload = self.start_round().await?;
            let servers = if self.args.heartbeats { self.plane.servers.as_slice() } else { &[] };
            let kubelets = Heartbeats::start(servers, self.findings.rounds).await?;
            let restore = self.inject_faults(&workload).await?;
            self.findings.violations = self.finish(&mut workload).await?;
            kubelets.finish(&self.plane.servers, &mut self.findings).await;
            if self.has_violations() {
                break;
            }

            if restore.is_none() && self.is_over() {
                if self.findings.unobserved().is_empty() {
                    break;
                }
                let Some(extension) = extensions.next() else { break };
                self.length = Length::Time(self.elapsed + extension);
            }

            // First, so that the backup has the objects of the round.
            if let Some(restore) = restore {
                self.restore(restore).await?;
            }
            if self.has_violations() {
                break;
            }
            self.clean_up(workload).await?;
        }

        check_reversions(&self.plane.cluster, &mut self.plane.nemesis.statistics);
        Ok(())
    }

    /// Plans what a run with these flags must contain, however short it is.
    fn prepare_modes(&mut self) -> Result<(), Failure> {
        if self.args.encryption {
            self.plane.servers.iter().try_for_each(|server| encryption::write_file(server, &[self.key]))?;
            self.plan_rotation();
        }

        if self.args.small_disks {
            if !self.plane.cluster.environment.disks.iter().all(Disk::is_device) {
                return Err(Failure::NoDevices);
            }
            self.steps.extend([Step::Fault(ApiFault::FillDisks)]);
        }
        Ok(())
    }

    fn plan_rotation(&mut self) {
        self.steps.extend(encryption::plan(self.key, self.plane.servers.len()));
        self.key = self.key.next();
    }

    /// Whether all faults and steps are done. The first violation ends a run, so that the logs end near its cause.
    fn is_over(&self) -> bool {
        (!self.needs_faults() && self.steps.is_empty()) || self.has_violations()
    }

    fn needs_faults(&self) -> bool {
        !self.length.is_reached(self.elapsed, self.faults)
            || self.plane.nemesis.statistics.kills() < self.args.kills
    }

    fn has_violations(&self) -> bool {
        !self.findings.violations.is_empty() || !self.plane.nemesis.statistics.violations.is_empty()
    }

    /// Compacts the history before the previous round, and starts the workload of the next one.
    async fn start_round(&mut self) -> Result<Workload, Failure> {
        // Small disks must get their space back without an operator.
        if !self.args.small_disks {
            let storage = self.plane.cluster.client()?;
            let compactable = self.plane.nemesis.compactable;
            compact(&storage, compactable).await.map_err(Failure::Ended)?;
        }
        self.plane.nemesis.compactable = self.revision().await?;

        Ok(self.start_workload(ROUND))
    }

    fn start_workload(&self, name: &str) -> Workload {
        let round = self.findings.rounds;
        let mut options = Options::new(self.seed.wrapping_add(round), format!("{name}-{round}"));
        options.has_separate_leases = self.args.second_storage;
        options.has_older_servers = self.args.upgrade_from.is_some();
        options.has_rewrites = self.args.encryption;
        options.settle_timeout = SETTLE_TIMEOUT;
        options.resting_objects = self.args.resting_objects();
        options.max_object_bytes = Options::LARGE_OBJECT_BYTES;

        // What fills small disks also displaces the history of the watch cache.
        if !self.args.small_disks {
            options.watch_history = Some(Options::WATCH_HISTORY);
        }

        let connections = self.plane.servers.iter().map(|server| Arc::clone(&server.api.0)).collect();
        Workload::start(connections, options)
    }

    /// Takes steps and injects faults until the round is over. If it ends because the next fault is a restore, that is
    /// returned.
    async fn inject_faults(&mut self, workload: &Workload) -> Result<Option<ApiFault>, Failure> {
        let start = self.elapsed;
        let end = start.saturating_add(self.args.round);

        loop {
            let begun = Instant::now();
            let has_steps = !self.steps.is_empty();
            let wants_fault = !has_steps || self.needs_faults() || self.steps.has_upgrade();
            let choice = if wants_fault { self.choose() } else { None };
            self.faults += u64::from(choice.is_some());

            match choice {
                Some(Choice::Api(fault)) if fault.is_restore() => {
                    // It waits, because the choice of a fault must not depend on the time.
                    let earliest = start + TIME_BEFORE_RESTORE.min(self.args.round / 2);
                    tokio::time::sleep(earliest.saturating_sub(self.elapsed)).await;
                    self.elapsed += begun.elapsed();
                    return Ok(Some(fault));
                }
                Some(choice) => self.inject(choice).await?,
                None if has_steps => {}
                None => self.plane.nemesis.sleep(500..1000).await,
            }

            self.steps.take_next(&mut self.plane).await?;
            self.plane.check_for_exits().await?;
            self.elapsed += begun.elapsed();
            self.show_progress(workload);

            if self.elapsed >= end || self.is_over() || workload.failed().now_or_never().is_some() {
                return Ok(None);
            }
        }
    }

    /// The next fault; `None` if none is possible.
    fn choose(&mut self) -> Option<Choice> {
        let args = self.args;
        let is_mixed = self.steps.has_upgrade();
        let is_wanted = |fault: Fault| {
            // The copy of a data directory may not fit on a small disk.
            let is_too_large = args.small_disks && fault == Fault::OldDisk;
            args.wants(fault.name()) && (!is_mixed || fault.suits_any_release()) && !is_too_large
        };

        self.plane.nemesis.select(&self.plane.cluster, is_wanted);
        let mut weights = vec![(Choice::Storage, self.plane.nemesis.weight())];

        // The manual has one procedure at a time, and an extension must not cause the next one.
        let may_begin_procedure =
            self.steps.is_empty() && self.length == args.length() && self.needs_faults();

        for (fault, name, usual) in API_FAULTS {
            let is_allowed = may_begin_procedure || !(fault.is_restore() || fault == ApiFault::FillDisks);
            if is_allowed && args.wants(name) && fault.is_possible(&self.plane) {
                weights.push((Choice::Api(fault), self.plane.nemesis.statistics.weight(name, usual)));
            }
        }

        if args.encryption && args.wants(ROTATION) && may_begin_procedure {
            weights.push((Choice::Rotation, ROTATION_WEIGHT));
        }

        let chosen = weights.choose_weighted(&mut self.plane.nemesis.schedule, |(_, weight)| *weight);
        chosen.ok().map(|(choice, _)| *choice)
    }

    async fn inject(&mut self, choice: Choice) -> Result<(), Failure> {
        match choice {
            Choice::Storage => self.plane.nemesis.inject_without_pause(&mut self.plane.cluster).await?,
            Choice::Api(fault) => self.plane.inject(fault).await?,
            Choice::Rotation => self.plan_rotation(),
        }

        // A step needs a healthy control plane.
        if self.plane.nemesis.schedule.random_bool(MEASURED_SHARE) || !self.steps.is_empty() {
            self.plane.heal().await?;
        } else if matches!(choice, Choice::Api(_)) {
            self.plane.nemesis.expect_progress().await;
        }
        self.plane.nemesis.sleep(100..700).await;
        Ok(())
    }

    /// Restores the storage under a workload whose history is not checked, because it loses acknowledged writes.
    async fn restore(&mut self, restore: ApiFault) -> Result<(), Failure> {
        let begun = Instant::now();
        let saved = self.resting_objects().await?;
        let workload = self.start_workload("restore");
        self.plane.inject(restore).await?;

        let restored = self.resting_objects().await?;
        let mut names = saved.keys().chain(restored.keys());
        if let Some(name) = names.find(|name| saved.get(*name) != restored.get(*name)) {
            self.plane.nemesis.add_violation(format!("{name} differs from before the backup"));
        }

        self.plane.nemesis.compactable = Revision::ZERO;
        self.findings.forget_observations();
        self.elapsed += begun.elapsed();
        if self.has_violations() {
            return Ok(());
        }
        self.clean_up(workload).await
    }

    /// The ConfigMaps and Pods of the last round that seldom change, by name. Nothing writes to them after its end.
    async fn resting_objects(&mut self) -> Result<BTreeMap<String, Value>, Failure> {
        let mut objects = BTreeMap::new();
        for resource in ["configmaps", "pods"] {
            let path = format!("/api/v1/{resource}");
            let list =
                self.plane.until_success(0, "serve a list", async |api| api.get(&path).await).await?.body;

            for object in list["items"].as_array().into_iter().flatten() {
                let text = |field| object["metadata"][field].as_str().unwrap_or_default();
                if text("namespace").starts_with(ROUND) && is_resting(text("name")) {
                    objects.insert(format!("{resource}/{}", text("name")), object.clone());
                }
            }
        }
        Ok(objects)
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
        check_hashes(&self.plane.cluster, revision, &mut self.plane.nemesis.statistics.violations).await?;
        self.plane.check_for_exits().await?;
        Ok(violations)
    }

    /// Deletes the objects of a workload.
    async fn clean_up(&mut self, workload: Workload) -> Result<(), Failure> {
        let Err(error) = workload.clean_up().await else { return Ok(()) };
        Err(self.plane.cluster.unhealthy(format!("the objects of a round remain: {error}")))
    }

    async fn revision(&self) -> Result<Revision, Failure> {
        self.plane.cluster.client()?.revision().await.map_err(Failure::Ended)
    }

    fn show_progress(&self, workload: &Workload) {
        let totals = self.plane.nemesis.statistics.totals();
        let requests = self.findings.requests + workload.history().requests();

        self.progress.set_position(self.args.length().position(self.elapsed, self.faults));
        self.progress.set_message(format!("{totals}, {requests} requests"));
    }
}

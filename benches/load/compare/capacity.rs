//! `pintle-load capacity`: the largest cluster that each control plane carries, or what given sizes need.

use super::args::Contender;
use super::results::{COUNT, Line, Results};
use super::{chart, fairness};
use crate::args::at_least_one;
use crate::cluster::{ClusterArgs, Trial, reserve_files};
use crate::control_plane::{ControlPlane, Shape};
use crate::failure::Failure;
use crate::machine::Machine;
use crate::report::{OutputArgs, write};
use std::path::PathBuf;

const SHAPE: Shape = Shape { apiservers: 2, members: 3, storage_clusters: 1 };
/// The search ends when a cluster that is larger by at most this factor has missed the objectives.
const PRECISION: f64 = 1.2;
/// The largest quota that etcd recommends. Its default of 2 GiB could end a trial before the processors do.
const STORAGE_QUOTA: &str = "--quota-backend-bytes=8589934592";

#[derive(clap::Args, Debug)]
#[command(after_help = "Examples:
  pintle-load capacity kube-apiserver,etcd pintle --chart capacity.svg
  pintle-load capacity pintle --nodes 100,1000,5000")]
pub(crate) struct CapacityArgs {
    /// Servers as `[LABEL=]APISERVER[,STORAGE]`, as for `compare`
    #[arg(required = true, value_name = "SERVER", value_parser = Contender::parse)]
    contenders: Vec<Contender>,
    /// Run these sizes instead of a search
    #[arg(long, value_delimiter = ',', value_parser = at_least_one())]
    #[arg(conflicts_with_all = ["first_nodes", "max_nodes", "chart"])]
    nodes: Vec<usize>,
    /// Size with which the search begins
    #[arg(long, default_value_t = 250, value_parser = at_least_one())]
    first_nodes: usize,
    /// Largest size that the search tries
    #[arg(long, default_value_t = 16_000, value_parser = at_least_one())]
    max_nodes: usize,
    /// Number of Pods on each node
    #[arg(long, default_value_t = 30, value_parser = at_least_one())]
    pods_per_node: usize,
    /// Duration of each trial. Storage is compacted at intervals of a third of it, so 900 gives the default interval
    #[arg(long, default_value_t = 60, value_parser = clap::value_parser!(u32).range(3..))]
    seconds: u32,
    /// Write a chart of the largest clusters
    #[arg(long, value_name = "FILE.svg")]
    chart: Option<PathBuf>,
}

/// The largest trial of a server that has met the objectives, and the smallest one that has missed them.
#[derive(Clone, Debug, Default)]
struct Search {
    /// It has 0 nodes if there is none.
    met: Trial,
    missed: Option<Trial>,
}

impl CapacityArgs {
    pub(crate) async fn run(&self, report: &OutputArgs) -> Result<(), Failure> {
        fairness::warn_if_storage_is_in_memory()?;
        fairness::warn_if_etcd_is_old(&self.contenders)?;
        reserve_files(self.nodes.iter().copied().max().unwrap_or(self.max_nodes))?;

        let CapacityArgs { pods_per_node, seconds, .. } = self;
        let settings = vec![
            "2 API servers and 3 storage members with mutual TLS; RBAC, admission, audit, fsync.".to_owned(),
            format!("{pods_per_node} Pods on each node, and a new Pod a second for every 50 nodes."),
            format!("Trials of {seconds} s, with a compaction every {} s.", seconds / 3),
        ];
        let labels = self.contenders.iter().map(|contender| contender.label.clone()).collect();
        let mut results = Results { labels, lines: Vec::new(), settings, machine: Machine::look() };
        if self.nodes.is_empty() {
            return self.search(results, report).await;
        }

        for &nodes in &self.nodes {
            let mut trials = Vec::new();
            for contender in &self.contenders {
                let trial = self.try_size(contender, nodes).await?;
                results.settings.push(verdict(contender, &trial));
                trials.push(trial);
            }
            results.lines.push(line(&trials));
        }
        results.publish(report)
    }

    /// The servers take turns, so that a machine whose speed drifts affects all of them alike.
    async fn search(&self, mut results: Results, report: &OutputArgs) -> Result<(), Failure> {
        let cores = results.machine.processors;
        let mut searches = vec![Search::default(); self.contenders.len()];
        while searches.iter().any(|search| self.next_size(search, cores).is_some()) {
            for (contender, search) in self.contenders.iter().zip(&mut searches) {
                let Some(nodes) = self.next_size(search, cores) else { continue };
                match self.try_size(contender, nodes).await? {
                    trial if trial.miss.is_none() => search.met = trial,
                    trial => search.missed = Some(trial),
                }
            }
        }

        let mut largest = Vec::new();
        let mut limits = Vec::new();
        for (contender, Search { met, missed }) in self.contenders.iter().zip(&searches) {
            let is_limit = |trial: &Trial| trial.is_measured && !trial.is_limited_by_generator();
            largest.push((met.clone(), !missed.as_ref().is_some_and(is_limit)));
            limits.push(match missed {
                Some(trial) => verdict(contender, trial),
                None => format!("{} has reached --max-nodes.", contender.label),
            });
        }
        let svg = chart::capacity_svg(&results, &largest);

        results.lines.push(line(&searches.into_iter().map(|search| search.met).collect::<Vec<_>>()));
        results.settings.extend(limits);
        results.publish(report)?;
        self.chart.as_ref().map_or(Ok(()), |path| write(path, svg.as_bytes()))
    }

    /// Grows the cluster until it misses the objectives, and then bisects. Returns `None` at the end of the search.
    fn next_size(&self, search: &Search, cores: usize) -> Option<usize> {
        let met = search.met.nodes;
        let next = match &search.missed {
            None if met == 0 => self.first_nodes,
            None if search.met.total.cores < cores as f64 / 4.0 => 4 * met,
            None => 2 * met,
            Some(missed) if met == 0 => missed.nodes / 2,
            Some(missed) if missed.nodes as f64 <= met as f64 * PRECISION => return None,
            Some(missed) => (met * missed.nodes).isqrt(),
        };
        Some(next.min(self.max_nodes)).filter(|next| *next > met)
    }

    async fn try_size(&self, contender: &Contender, nodes: usize) -> Result<Trial, Failure> {
        eprintln!("starting {} for {nodes} nodes", contender.label);
        let compaction = format!("--etcd-compaction-interval={}s", self.seconds / 3);
        let deployment = contender.deployment(Some(SHAPE), &[&compaction]);
        let mut plane = ControlPlane::start_with(&deployment, &[STORAGE_QUOTA]).await?;

        let outcome =
            Trial::run(&ClusterArgs::new(nodes, self.pods_per_node, self.seconds), &mut plane).await;
        // A cluster that is too large may fail while it is created, or exhaust the memory of a server. That must
        // not lose the results of smaller ones.
        let trial = match plane.check_running().map_err(Failure::from).and(outcome) {
            Ok(trial) => trial,
            Err(error) if self.nodes.first() == Some(&nodes) => return Err(error),
            Err(error) => Trial { nodes, miss: Some(format!("not measured: {error}")), ..Trial::default() },
        };
        eprintln!("{}", verdict(contender, &trial));

        // Given sizes are also the load for the profile of the packages, which a killed server would not write.
        if !self.nodes.is_empty() && plane.check_running().is_ok() {
            plane.stop().await?;
        }
        Ok(trial)
    }
}

fn verdict(contender: &Contender, trial: &Trial) -> String {
    let Trial { nodes, request, own_cores, .. } = trial;
    let own_delay = trial.own_delay.max(trial.own_list_delay);
    let mut verdict = match &trial.miss {
        None => {
            format!("{} meets the objectives with {nodes} nodes (p99 is {request:.0?}).", contender.label)
        }
        Some(miss) => format!("{} MISSES the objectives with {nodes} nodes ({miss}).", contender.label),
    };
    if trial.is_limited_by_generator() {
        verdict +=
            &format!(" The load generator was a limit: {own_delay:.1?} late, with {own_cores:.2} cores.");
    }
    verdict
}

/// The figures of one trial of each server.
fn line(trials: &[Trial]) -> Line {
    let figure = |title: &str, unit, value: &dyn Fn(&Trial) -> f64| {
        Line::titled(title, unit, trials.iter().map(value).collect())
    };

    let mut line = figure("nodes", COUNT, &|trial| trial.nodes as f64);
    for (index, role) in ["all servers", "one API server", "one member"].into_iter().enumerate() {
        let usage = |trial: &Trial| [trial.total, trial.apiserver, trial.member][index];
        line.details.extend([
            figure(&format!("{role}, CPU"), "millicores", &|trial| usage(trial).cores * 1e3),
            figure(&format!("{role}, CPU after the kill"), "millicores", &|trial| {
                usage(trial).cores_after_kill * 1e3
            }),
            figure(&format!("{role}, peak memory"), "MB", &|trial| usage(trial).peak_memory),
        ]);
    }
    line.details.extend([
        figure("slowest kind of request, p99", "ms", &|trial| trial.request.as_secs_f64() * 1e3),
        figure("start of a Pod, p99", "ms", &|trial| trial.pod_startup.as_secs_f64() * 1e3),
        figure("recovery of a watch, p99", "ms", &|trial| trial.recovery.as_secs_f64() * 1e3),
        figure("held heartbeats", COUNT, &|trial| trial.held_heartbeats),
        figure("load generator, delay, p99", "ms", &|trial| trial.own_delay.as_secs_f64() * 1e3),
        figure("load generator, CPU", "millicores", &|trial| trial.own_cores * 1e3),
    ]);
    line
}

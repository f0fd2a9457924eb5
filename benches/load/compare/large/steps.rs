//! What each step of a large run has cost, as a table and as plots.

use super::prober::Prober;
use crate::compare::results::{align, number};
use crate::control_plane::ControlPlane;
use crate::failure::Failure;
use pintle_benches::usage;
use pintle_meta::Value;
use pintle_plot::{Color, Panel, Scale, Series, Timeline};
use std::collections::HashMap;
use std::io;
use std::time::Duration;
use tokio::time::Instant;

/// The steps of one size so far.
#[derive(Debug)]
pub(super) struct Steps {
    pub(super) pods: usize,
    pub(super) done: Vec<Step>,
}

#[derive(Debug)]
pub(super) struct Step {
    name: &'static str,
    time: Duration,
    apiservers: Cost,
    members: Cost,
    slowest_probe: Duration,
    pub(super) failed_probe: Option<String>,
}

#[derive(Debug, Default)]
struct Cost {
    /// The sum of all processes.
    cpu: Duration,
    /// The highest resident memory that one of the processes has had since its start.
    peak_megabytes: f64,
}

impl Steps {
    /// Runs a step, and probes the API servers that run at its start.
    pub(super) async fn run<T>(
        &mut self,
        name: &'static str,
        plane: &mut ControlPlane,
        work: impl AsyncFnOnce(&mut ControlPlane) -> Result<T, Failure>,
    ) -> Result<T, Failure> {
        eprintln!("{} Pods: {name}", self.pods);
        let endpoints = plane.all_endpoints(&plane.admin_endpoint()?)?;
        let probers: Vec<_> = endpoints.into_iter().map(Prober::start).collect::<io::Result<_>>()?;
        let cpu_before =
            plane.pids().into_iter().map(|pid| Ok((pid, usage::cpu(pid)?))).collect::<io::Result<_>>()?;

        let start = Instant::now();
        let outcome = work(plane).await;
        // A process that has ended is the better explanation of an error.
        plane.check_running()?;
        let outcome = outcome?;

        let pids = plane.pids();
        let (apiservers, members) = pids.split_at(plane.apiserver_count());
        let mut step = Step {
            name,
            time: start.elapsed(),
            apiservers: Cost::of(apiservers, &cpu_before)?,
            members: Cost::of(members, &cpu_before)?,
            slowest_probe: Duration::ZERO,
            failed_probe: None,
        };
        for prober in probers {
            match prober.stop().await {
                Ok(slowest) => step.slowest_probe = step.slowest_probe.max(slowest),
                Err(error) => {
                    step.failed_probe = Some(format!("a probe has failed in the step `{name}`: {error}"))
                }
            }
        }
        self.done.push(step);
        Ok(outcome)
    }

    pub(super) fn table(&self) -> String {
        let title = format!("{} Pods", self.pods);
        let header = [
            &title,
            "seconds",
            "CPU s: API servers",
            "members",
            "peak MB: API server",
            "member",
            "slowest probe",
        ];
        let mut rows = vec![header.map(str::to_owned).to_vec()];
        for Step { name, time, apiservers, members, slowest_probe, failed_probe } in &self.done {
            let mut row = vec![(*name).to_owned()];
            row.extend([time, &apiservers.cpu, &members.cpu].map(|time| number(time.as_secs_f64())));
            row.extend([apiservers, members].map(|cost| number(cost.peak_megabytes)));
            row.push(if failed_probe.is_some() {
                "FAILED".to_owned()
            } else {
                format!("{} ms", slowest_probe.as_millis())
            });
            rows.push(row);
        }
        align(&rows)
    }

    pub(super) fn json(&self) -> Value {
        let cost = |cost: &Cost| {
            Value::from([
                ("cpuSeconds", Value::Float(cost.cpu.as_secs_f64())),
                ("peakMegabytes", Value::Float(cost.peak_megabytes)),
            ])
        };
        let step = |step: &Step| {
            Value::from([
                ("name", step.name.into()),
                ("seconds", Value::Float(step.time.as_secs_f64())),
                ("apiServers", cost(&step.apiservers)),
                ("members", cost(&step.members)),
                ("slowestProbeSeconds", Value::Float(step.slowest_probe.as_secs_f64())),
                ("failedProbe", step.failed_probe.as_deref().map_or(Value::Null, Value::from)),
            ])
        };
        Value::from([
            ("pods", Value::from(self.pods as i64)),
            ("steps", self.done.iter().map(step).collect()),
        ])
    }

    /// Plots the memory at the end of each step over the time.
    pub(super) fn plot(&self) -> Timeline {
        let curve = |name: &str, color, cost: fn(&Step) -> &Cost| {
            let mut seconds = 0.0;
            let mut points = vec![(0.0, 0.0)];
            for step in &self.done {
                seconds += step.time.as_secs_f64();
                points.push((seconds, cost(step).peak_megabytes));
            }
            Series::line(name, color, points)
        };
        let curves = [
            curve("API server", Color::Blue, |step| &step.apiservers),
            curve("member", Color::Purple, |step| &step.members),
        ];
        let panel = Panel::new(format!("{} Pods: peak memory, MB", self.pods), Scale::Linear, curves);
        Timeline { panels: vec![panel], ..Timeline::default() }
    }
}

impl Cost {
    fn of(pids: &[u32], cpu_before: &HashMap<u32, Duration>) -> io::Result<Cost> {
        let mut cost = Cost::default();
        for pid in pids {
            cost.cpu += usage::cpu(*pid)? - cpu_before.get(pid).copied().unwrap_or_default();
            cost.peak_megabytes = cost.peak_megabytes.max(usage::memory(*pid)?.peak as f64 / 1e6);
        }
        Ok(cost)
    }
}

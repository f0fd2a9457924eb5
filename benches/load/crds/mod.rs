//! `pintle-load definitions`: what many CustomResourceDefinitions cost a server, from their installation to an informer for
//! each kind.

pub(crate) mod definitions;
mod phases;

use crate::args::at_least_one;
use crate::client::Pool;
use crate::failure::Failure;
use crate::interrupt::interrupted;
use crate::measure::{Measured, Meter, ServerProcess, measure, measure_until_aborted, used};
use crate::namespaces::make_namespaces;
use crate::progress::note;
use crate::report::Details;
use clap::Args;
use definitions::{Definitions, MEAN_SIZE};
use phases::{Informers, Phases};
use pintle_benches::usage;
use pintle_transport::ApiEndpoint;
use serde::Serialize;
use std::fmt;
use std::path::PathBuf;
use std::time::Duration;
use tokio::time::timeout;

pub(crate) const PATH: &str = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions";
/// API group of all CRDs of this program, or the end of its name.
pub(crate) const GROUP: &str = "load.example.com";

#[derive(Args, Clone, Debug)]
pub(crate) struct Crds {
    /// Number of CRDs
    #[arg(long, default_value_t = 1000, value_parser = at_least_one())]
    count: usize,
    /// Mean size of a CRD in JSON, in bytes. The sizes vary as those of published CRDs do
    #[arg(long, default_value_t = MEAN_SIZE)]
    size: usize,
    /// Install copies of the CRDs in the YAML files below this directory, instead of generated ones
    #[arg(long, value_name = "DIRECTORY", conflicts_with = "size")]
    from: Option<PathBuf>,
    /// Stop when the CRDs are established
    #[arg(long)]
    only_install: bool,
    /// Number of concurrent clients, each on its own connection
    #[arg(long, default_value_t = 4, value_parser = at_least_one())]
    clients: usize,
    /// Time after which the memory for each CRD is measured, as allocators keep free memory for a while
    #[arg(long, value_name = "SECONDS", default_value_t = 15)]
    settle_seconds: u16,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct CrdDetails {
    phases: Vec<Phase>,
    /// Number of informers whose streaming list was not served, and that have listed instead.
    plain_lists: usize,
    bytes_per_crd: Option<u64>,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct Phase {
    name: &'static str,
    served: u64,
    failed: u64,
    seconds: f64,
    cpu_seconds: Option<f64>,
    peak_resident_bytes: Option<u64>,
}

/// Runs all phases. The results are their sums, with a line for each.
///
/// # Errors
/// If the server can't be reached, or a CRD is not established in time.
pub(crate) async fn run(
    args: &Crds,
    endpoints: &[ApiEndpoint],
    processes: &[ServerProcess],
) -> Result<Measured, Failure> {
    let definitions = match &args.from {
        Some(directory) => Definitions::read(directory)?,
        None => Definitions::Generated { mean_size: args.size },
    };

    let meter = Meter::new();
    let pool = Pool::spread(endpoints, args.clients).await?;
    let phases = Phases { endpoints, pool, clients: args.clients, meter: &meter };
    let mut report = PhaseReport { processes, meter: &meter, phases: Vec::new() };

    // They stay open while the memory is measured.
    let mut informers = None;
    let work = async {
        informers = run_phases(args, &definitions, &phases, &mut report).await?;
        Ok(())
    };
    let title = format!("{} CRDs, {} clients", args.count, args.clients);
    let mut measured = measure_until_aborted(title, "requests", processes, &meter, work).await;

    let plain_lists = informers.as_ref().map_or(0, Informers::plain_lists);
    let mut details = CrdDetails { phases: report.phases, plain_lists, bytes_per_crd: None };
    measured.facts = details.phases.iter().map(|phase| (phase.name, phase.to_string())).collect();
    if plain_lists > 0 {
        measured.facts.push((
            "plain lists",
            format!("{plain_lists} informers got no streaming list, and listed instead"),
        ));
    }

    if let Some(resident) = measured.resident.filter(|_| measured.aborted.is_none()) {
        let settle = Duration::from_secs(args.settle_seconds.into());
        // A server that has ended meanwhile has no such figure.
        if timeout(settle, interrupted()).await.is_err()
            && let Ok(Some(after)) = used(&ServerProcess::pids(processes))
        {
            let each = after.resident.saturating_sub(resident.before) / args.count as u64;
            measured.facts.push(("memory per CRD", format!("{:.1} KB after {settle:?}", each as f64 / 1e3)));
            details.bytes_per_crd = Some(each);
        }
    }
    measured.details = Some(Details::Definitions(details));
    Ok(measured)
}

async fn run_phases(
    args: &Crds,
    definitions: &Definitions,
    phases: &Phases<'_>,
    report: &mut PhaseReport<'_>,
) -> Result<Option<Informers>, Failure> {
    let resources = report.add("install", phases.install(definitions, args.count)).await?;
    if args.only_install {
        return Ok(None);
    }

    let namespaces = make_namespaces(&mut phases.pool.client(0), 1).await?;
    let object = definitions.object();
    report.add("create objects", phases.create_objects(&resources, &namespaces[0], &object)).await?;
    report.add("OpenAPI v3", phases.read_openapi_v3(&resources)).await?;
    report.add("OpenAPI v2", phases.read_openapi_v2()).await?;
    report.add("start informers", phases.start_informers(&resources)).await.map(Some)
}

/// A line for each phase.
struct PhaseReport<'a> {
    processes: &'a [ServerProcess],
    /// That of all phases.
    meter: &'a Meter,
    phases: Vec<Phase>,
}

impl PhaseReport<'_> {
    /// Runs a phase, and adds its line. That is also printed at once, in case the server does not survive the next one.
    async fn add<T>(
        &mut self,
        name: &'static str,
        phase: impl Future<Output = Result<T, Failure>>,
    ) -> Result<T, Failure> {
        let failed = || self.meter.failures().values().sum::<u64>();
        let served_before = self.meter.count();
        let failed_before = failed();
        let highest_before = self.highest_resident();

        let mut result = None;
        let work = async {
            result = Some(phase.await?);
            Ok(())
        };
        let measured = measure(String::new(), name, self.processes, &Meter::new(), work).await?;

        // Samples miss short peaks. The kernel does not, but only knows the highest one since the start.
        let highest = self.highest_resident();
        let phase = Phase {
            name,
            served: self.meter.count() - served_before,
            failed: failed() - failed_before,
            seconds: measured.seconds,
            cpu_seconds: measured.cpu().map(|cpu| cpu.as_secs_f64()),
            peak_resident_bytes: measured
                .resident
                .map(|it| if highest > highest_before { highest } else { it.most }),
        };

        note(format_args!("{name}: {phase}"));
        self.phases.push(phase);
        Ok(result.expect("the phase has succeeded"))
    }

    /// Of the processes that still run.
    fn highest_resident(&self) -> u64 {
        self.processes
            .iter()
            .filter_map(|process| usage::memory(process.pid).ok())
            .map(|memory| memory.peak)
            .sum()
    }
}

impl fmt::Display for Phase {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} served, {} failed, {:.2} s", self.served, self.failed, self.seconds)?;
        if let Some((cpu, peak)) = self.cpu_seconds.zip(self.peak_resident_bytes) {
            write!(f, ", {cpu:.2} s of CPU time, peak of {:.1} MB", peak as f64 / 1e6)?;
        }
        Ok(())
    }
}

//! `pintle-load definitions`: what many CustomResourceDefinitions cost a server, from their installation to an informer for
//! each kind.

pub(crate) mod definitions;
mod phases;

use crate::args::at_least_one;
use crate::client::{Client, Pool};
use crate::encoding::Encoding::Json;
use crate::failure::Failure;
use crate::measure::{Measured, Meter, measure, used};
use crate::namespaces::make_namespaces;
use crate::objects::is_managed;
use clap::Args;
use definitions::{Definitions, MEAN_SIZE};
use phases::{Informers, Phases};
use pintle_benches::usage;
use pintle_meta::Object;
use pintle_soak::Call;
use pintle_transport::ApiEndpoint;
use std::path::PathBuf;
use std::time::Duration;
use tokio::time::sleep;

pub(crate) const PATH: &str = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions";
/// API group of all CRDs of this program, or the end of its name.
pub(crate) const GROUP: &str = "load.example.com";
/// Time after which the memory for each CRD is measured: allocators keep free memory for a while.
const IDLE: Duration = Duration::from_secs(15);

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
}

/// Runs all phases. The results are their sums, with a line for each.
///
/// # Errors
/// If the server can't be reached, or a CRD is not established in time.
pub(crate) async fn run(args: &Crds, endpoint: &ApiEndpoint, pids: &[u32]) -> Result<Measured, Failure> {
    let definitions = match &args.from {
        Some(directory) => Definitions::read(directory)?,
        None => Definitions::Generated { mean_size: args.size },
    };

    let meter = Meter::new();
    let pool = Pool::open(endpoint, args.clients).await?;
    let phases = Phases { endpoint, pool, clients: args.clients, meter: &meter };
    let mut report = PhaseReport { pids, meter: &meter, lines: Vec::new() };

    // They stay open while the memory is measured.
    let mut informers = None;
    let work = async {
        informers = run_phases(args, &definitions, &phases, &mut report).await?;
        Ok(())
    };
    let title = format!("{} CRDs, {} clients", args.count, args.clients);
    let mut measured = measure(title, "requests", pids, &meter, work).await?;
    measured.facts = report.lines;

    if let Some((before, ..)) = measured.resident {
        sleep(IDLE).await;
        let after = used(pids)?.map_or(0, |used| used.resident);
        let each = after.saturating_sub(before) as f64 / 1e3 / args.count as f64;
        measured.facts.push(("memory per CRD", format!("{each:.1} KB after {} s", IDLE.as_secs())));
    }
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
    pids: &'a [u32],
    /// That of all phases.
    meter: &'a Meter,
    lines: Vec<(&'static str, String)>,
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
        let highest_before = self.highest_resident()?;

        let mut result = None;
        let work = async {
            result = Some(phase.await?);
            Ok(())
        };
        let measured = measure(String::new(), name, self.pids, &Meter::new(), work).await?;

        let mut parts = vec![
            format!("{} served", self.meter.count() - served_before),
            format!("{} failed", failed() - failed_before),
            format!("{:.2} s", measured.seconds),
        ];
        if let Some((cpu, (_, sampled, _))) = measured.cpu.zip(measured.resident) {
            // Samples miss short peaks. The kernel does not, but only knows the highest one since the start.
            let highest = self.highest_resident()?;
            let peak = if highest > highest_before { highest } else { sampled };
            parts.push(format!("{:.2} s of CPU time", cpu.as_secs_f64()));
            parts.push(format!("peak of {:.1} MB", peak as f64 / 1e6));
        }

        let line = parts.join(", ");
        eprintln!("{name}: {line}");
        self.lines.push((name, line));
        Ok(result.expect("the phase has succeeded"))
    }

    fn highest_resident(&self) -> Result<u64, Failure> {
        self.pids.iter().map(|pid| Ok(usage::memory(*pid)?.peak)).sum()
    }
}

/// Deletes all CRDs of this program.
///
/// # Errors
/// If the server rejects a request.
pub(crate) async fn clean(client: &mut Client) -> Result<(), Failure> {
    let only_metadata = "application/json;as=PartialObjectMetadataList;v=v1;g=meta.k8s.io";
    let list = client.fetch(&Call::get(PATH).accept(only_metadata)).await?;

    for crd in list.items_at(&["items"]).iter().filter(|crd| is_managed(crd)) {
        client.must(&Json.delete(format!("{PATH}/{}", crd.name()))).await?;
    }
    Ok(())
}

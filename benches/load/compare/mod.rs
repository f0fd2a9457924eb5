//! `pintle-load compare`: starts several API servers with the settings of production, and gives each the same load.
//!
//! The servers take turns within each row, so that a machine whose speed drifts affects all of them alike.

mod args;
mod bare_tls;
mod baseline;
mod callgrind;
mod chart;
mod counter;
mod fairness;
mod results;
mod rows;
mod server;
mod worker;

pub(crate) use args::CompareArgs;

use crate::args::LoadArgs;
use crate::failure::Failure;
use crate::machine::Machine;
use crate::progress::bar;
use baseline::Baseline;
use results::{Line, Results};
use rows::{Load, Row};
use server::Server;
use std::time::Duration;
use tokio::time::sleep;

/// Time for a server to return the memory of its start, or of the last row.
const MEMORY_SETTLE: Duration = Duration::from_secs(10);

/// One measurement of a row on one server.
#[derive(Clone, Copy, Debug)]
struct Sample {
    cost: f64,
    /// Only for events.
    delivery: Option<Delivery>,
}

#[derive(Clone, Copy, Debug)]
struct Delivery {
    event_size: usize,
    /// In milliseconds.
    p99_delay: f64,
    /// Per second.
    write_rate: f64,
}

pub(crate) async fn run(args: &CompareArgs, global: &LoadArgs) -> Result<(), Failure> {
    reject_flags_of_other_commands(global)?;
    let baseline = args.baseline.as_deref().map(Baseline::read).transpose()?;

    let results = crate::until_interrupted(compare(args)).await?;

    print!("{}", results.table());
    if let Some(path) = &global.report.json_file {
        crate::write(path, &results.json())?;
    }
    if let Some(path) = &args.chart {
        crate::write(path, chart::svg(&results).as_bytes())?;
    }

    match baseline {
        Some(baseline) => baseline.check(&results),
        None => Ok(()),
    }
}

fn reject_flags_of_other_commands(global: &LoadArgs) -> Result<(), Failure> {
    let LoadArgs { endpoint, report, .. } = global;
    if endpoint.is_set() {
        return Err(Failure::Wrong(
            "compare starts its own servers\nhelp: name their programs instead of a kubeconfig or --server"
                .to_owned(),
        ));
    }
    if !report.pids.is_empty() || report.plot.is_some() || report.allow_errors {
        return Err(Failure::Wrong(
            "compare does not take --pid, --plot or --allow-errors\nhelp: --chart writes its chart"
                .to_owned(),
        ));
    }
    Ok(())
}

async fn compare(args: &CompareArgs) -> Result<Results, Failure> {
    let rows = fairness::fair_rows(args)?;
    if !args.instructions {
        fairness::warn_if_storage_is_in_memory()?;
    }

    let machine = Machine::look();
    let mut servers = Vec::new();
    for contender in &args.contenders {
        eprintln!("starting {}", contender.label);
        servers.push(Server::start(contender, args).await?);
    }

    let idle = resident(&servers, args, "resident-idle", "memory, idle").await?;
    let mut lines = Vec::new();
    for row in rows {
        lines.push(measure_row(row, &mut servers, args).await?);
    }
    let loaded = resident(&servers, args, "resident-loaded", "memory, after this load").await?;

    // Servers that record a profile write it when they exit.
    for server in servers {
        server.stop().await?;
    }

    lines.extend(idle);
    lines.extend(loaded);
    let labels = args.contenders.iter().map(|contender| contender.label.clone()).collect();
    Ok(Results { labels, lines, settings: args.settings(), machine })
}

/// `None` under valgrind, whose own memory would count.
async fn resident(
    servers: &[Server],
    args: &CompareArgs,
    name: &str,
    title: &'static str,
) -> Result<Option<Line>, Failure> {
    if args.instructions {
        return Ok(None);
    }

    sleep(MEMORY_SETTLE.mul_f64(args.scale.min(1.0))).await;
    let values = servers.iter().map(Server::resident).collect::<Result<_, _>>()?;
    Ok(Some(Line::new(name.to_owned(), title, "MB", values)))
}

async fn measure_row(row: Row, servers: &mut [Server], args: &CompareArgs) -> Result<Line, Failure> {
    let load = row.load(args);
    let progress = bar((args.rounds * servers.len()) as u64, row.title());

    let mut samples = vec![Vec::new(); servers.len()];
    for _ in 0..args.rounds {
        for (index, server) in servers.iter_mut().enumerate() {
            let sample = measure_once(&load, server, args).await;

            // The end of a server explains other errors.
            server.plane.check_running()?;
            let label = &args.contenders[index].label;
            samples[index]
                .push(sample.map_err(|error| Failure::Wrong(format!("{} on {label}: {error}", row.name())))?);
            progress.inc(1);
        }
    }
    progress.finish_and_clear();

    let medians: Vec<Sample> = samples.into_iter().map(median).collect();
    let unit = if args.instructions { "instructions" } else { "µs" };
    let mut line =
        Line::new(row.name(), row.title(), unit, medians.iter().map(|sample| sample.cost).collect());

    if let Load::Events(load) = &load
        && let Some(delivery) = medians[0].delivery
        && !args.instructions
    {
        line.delays = medians.iter().filter_map(|sample| Some(sample.delivery?.p99_delay)).collect();
        line.write_rates = medians.iter().filter_map(|sample| Some(sample.delivery?.write_rate)).collect();
        line.bare_tls =
            Some(bare_tls::measure(load, delivery.event_size, &servers[0].plane.certificate).await?);
    }
    Ok(line)
}

async fn measure_once(load: &Load, server: &mut Server, args: &CompareArgs) -> Result<Sample, Failure> {
    match load {
        Load::Requests(operation) => {
            Ok(Sample { cost: server.measure_requests(*operation, args).await?, delivery: None })
        }
        Load::Events(fanout) => {
            let (cost, measured) = server.measure_events(fanout).await?;
            let delivery = Delivery {
                event_size: (measured.bytes / measured.count()) as usize,
                p99_delay: measured.latency(0.99),
                write_rate: fanout.reached_rate(&measured),
            };
            Ok(Sample { cost, delivery: Some(delivery) })
        }
    }
}

/// The lower one of two in the middle, as disturbances only add to a cost.
fn median(mut samples: Vec<Sample>) -> Sample {
    samples.sort_by(|a, b| a.cost.total_cmp(&b.cost));
    samples[(samples.len() - 1) / 2]
}

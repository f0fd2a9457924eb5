//! `pintle-load compare`: starts several API servers with the settings of production, and gives each the same load.
//!
//! The servers take turns within each row, so that a machine whose speed drifts affects all of them alike.
//! The commands `equal-load` and `tenants` name their servers and report their results in the same way.

mod args;
mod baseline;
mod chart;
mod counter;
mod equal_load;
mod fairness;
mod large;
mod operation;
mod reads;
mod results;
mod rows;
mod server;
mod tenants;
mod worker;
mod writes;

pub(crate) use args::CompareArgs;
pub(crate) use equal_load::EqualLoadArgs;
pub(crate) use large::LargeArgs;
pub(crate) use tenants::TenantsArgs;

use crate::failure::Failure;
use crate::machine::Machine;
use crate::progress::bar;
use crate::report::{OutputArgs, write};
use crate::servers::EndpointArgs;
use baseline::Baseline;
use results::{COUNT, Line, PER_SECOND, Results};
use rows::{FAILOVER, Kind, Load, Row};
use server::{Sample, Server};
use std::time::Duration;
use tokio::time::sleep;

/// Time for a server to return the memory of its start, or of the last row.
const MEMORY_SETTLE: Duration = Duration::from_secs(10);

pub(crate) async fn run(args: &CompareArgs, report: &OutputArgs) -> Result<(), Failure> {
    args.check_rows()?;
    let baseline = args.baseline.as_deref().map(Baseline::read).transpose()?;

    let results = compare(args).await?;

    results.publish(report)?;
    if let Some(path) = &args.chart {
        write(path, chart::svg(&results).as_bytes())?;
    }

    match baseline.zip(args.baseline.as_ref()) {
        Some((_, path)) if args.record => Baseline::record(path, &results),
        Some((baseline, _)) => baseline.check(&results),
        None => Ok(()),
    }
}

pub(crate) fn reject_flags_of_other_commands(
    endpoint: &EndpointArgs,
    report: &OutputArgs,
) -> Result<(), Failure> {
    if endpoint.is_set() {
        return Err(Failure::Wrong(
            "this command starts its own servers\nhelp: name their programs instead of a kubeconfig or --server"
                .to_owned(),
        ));
    }
    if !report.pids.is_empty() || report.plot.is_some() || report.allow_errors {
        return Err(Failure::Wrong(
            "this command does not take --pid, --plot or --allow-errors\nhelp: compare and large have --chart"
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
    for contender in args.shaped_contenders() {
        eprintln!("starting {}", contender.label);
        servers.push(Server::start(&contender, args).await?);
    }

    let idle = resident(&servers, args, "resident-idle", "memory, idle").await?;
    let mut lines = Vec::new();
    for row in &rows {
        for load in row.loads(args) {
            lines.push(measure_row(*row, &load, &mut servers, args).await?);
        }
    }
    let loaded = resident(&servers, args, "resident-loaded", "memory, after this load").await?;
    if rows.contains(&FAILOVER) {
        lines.extend(measure_failover(&mut servers, args).await?);
    }

    let labels = servers.iter().map(|server| server.label.clone()).collect();
    // Servers that record a profile write it when they exit.
    for server in servers {
        server.stop().await?;
    }

    lines.extend(idle);
    lines.extend(loaded);
    Ok(Results { labels, lines, settings: args.settings(), machine })
}

/// `None` under valgrind, whose own memory would count.
async fn resident(
    servers: &[Server],
    args: &CompareArgs,
    name: &str,
    title: &str,
) -> Result<Option<Line>, Failure> {
    if args.instructions {
        return Ok(None);
    }

    sleep(MEMORY_SETTLE.mul_f64(args.scale.min(1.0))).await;
    let values = servers.iter().map(Server::resident).collect::<Result<_, _>>()?;
    Ok(Some(Line::new(name.to_owned(), title, "MB", values)))
}

async fn measure_row(
    row: Row,
    load: &Load,
    servers: &mut [Server],
    args: &CompareArgs,
) -> Result<Line, Failure> {
    let progress = bar((args.rounds * servers.len()) as u64, row.title);

    let counts_held = (row == writes::RENEW_LEASE || matches!(row.kind, Kind::Cluster)) && !args.instructions;
    let mut samples = vec![Vec::new(); servers.len()];
    for _ in 0..args.rounds {
        for (index, server) in servers.iter_mut().enumerate() {
            let held_before = if counts_held { server.plane.held_heartbeats().await? } else { 0.0 };
            let sample = match load {
                Load::Requests(operation, rate) => server.measure_requests(*operation, *rate, args).await,
                Load::Events(fanout) => server.measure_events(fanout).await,
                Load::Cluster => server.measure_cluster(args).await,
            };
            let mut sample = explain(sample, row, server)?;
            if counts_held {
                sample.held = server.plane.held_heartbeats().await? - held_before;
            }
            samples[index].push(sample);
            progress.inc(1);
        }
    }
    progress.finish_and_clear();

    let medians: Vec<Sample> = samples.into_iter().map(median).collect();
    let unit = if args.instructions { "instructions" } else { "µs" };
    let mut line =
        Line::new(row.name.to_owned(), row.title, unit, column(&medians, |sample| sample.cost.total));
    match load {
        Load::Requests(_, Some(rate)) => {
            line.name.push_str("-at-rate");
            line.title.push_str(&format!(", {rate}/s"));
        }
        Load::Requests(operation, None) if operation.is_small() => line.title.push_str(", saturated"),
        _ => {}
    }

    if !args.instructions {
        add_details(&mut line, load, &medians, &servers[0]);
    }
    if counts_held {
        let held = column(&medians, |sample| sample.held);
        line.title.push_str(if held.iter().any(|count| *count > 0.0) { ", held" } else { ", not held" });
        line.details.push(Line::new("held".to_owned(), "held renewals of Leases", COUNT, held));
    }
    Ok(line)
}

fn add_details(line: &mut Line, load: &Load, samples: &[Sample], server: &Server) {
    let detail = |name: &str, title: &str, unit: &'static str, value: fn(&Sample) -> f64| {
        Line::new(name.to_owned(), title, unit, column(samples, value))
    };

    if server.shape.is_some() {
        line.details.extend([
            detail("busiest-apiserver", "busiest API server", "µs", |sample| sample.cost.busiest_apiserver),
            detail("busiest-member", "busiest member", "µs", |sample| sample.cost.busiest_member),
        ]);
    }

    match load {
        Load::Requests(_, Some(_)) => {
            line.details
                .push(detail("wake-ups", "wake-ups of threads", "each", |sample| sample.cost.wake_ups));
        }
        Load::Requests(_, None) => {
            line.details.push(detail("first", "latency, first time", "µs", |sample| sample.first * 1000.0));
        }
        Load::Events(_) | Load::Cluster => {}
    }

    if let Load::Events(_) = load {
        line.delays = column(samples, |sample| sample.p99);
        line.write_rates = column(samples, |sample| sample.rate);
    } else {
        line.details.extend([
            detail("p50", "latency, p50", "µs", |sample| sample.p50 * 1000.0),
            detail("p99", "latency, p99", "µs", |sample| sample.p99 * 1000.0),
            detail("rate", "throughput", PER_SECOND, |sample| sample.rate),
        ]);
    }
}

async fn measure_failover(servers: &mut [Server], args: &CompareArgs) -> Result<[Line; 2], Failure> {
    let row = FAILOVER;
    let mut seconds = Vec::new();
    let mut memory = Vec::new();

    for server in servers {
        let failover = server.measure_failover(args).await;
        let failover = explain(failover, row, server)?;
        seconds.push(failover.seconds);
        memory.push(failover.peak_memory);
    }

    Ok([
        Line::new(row.name.to_owned(), row.title, "s", seconds),
        Line::new("resident-watches".to_owned(), "peak memory of an API server", "MB", memory),
    ])
}

/// Adds the row and the server to an error.
fn explain<T>(result: Result<T, Failure>, row: Row, server: &mut Server) -> Result<T, Failure> {
    // The end of a server explains other errors.
    server.plane.check_running()?;
    result.map_err(|error| Failure::Wrong(format!("{} on {}: {error}", row.name, server.label)))
}

fn column(samples: &[Sample], value: fn(&Sample) -> f64) -> Vec<f64> {
    samples.iter().map(value).collect()
}

/// The lower one of two in the middle, as disturbances only add to a cost. Its first request is that of the first round.
fn median(mut samples: Vec<Sample>) -> Sample {
    let first = samples[0].first;
    samples.sort_by(|a, b| a.cost.total.total_cmp(&b.cost.total));
    Sample { first, ..samples[(samples.len() - 1) / 2] }
}

//! `pintle-load idle`: what watches cost that get no events.

use super::revision;
use super::watcher::{Shared, Watcher, open_all};
use crate::args::{at_least_one, seconds};
use crate::client::Client;
use crate::encoding::Encoding;
use crate::failure::Failure;
use crate::measure::{Measured, ServerProcess, measure_until_aborted, used};
use crate::objects::Kind;
use crate::report::Details;
use pintle_transport::ApiEndpoint;
use serde::Serialize;
use std::sync::atomic::Ordering;
use std::time::Duration;
use tokio::time::sleep;

/// Time for memory usage to become stable.
const SETTLE: Duration = Duration::from_secs(3);

#[derive(clap::Args, Clone, Debug)]
pub(crate) struct Idle {
    /// Number of watchers
    #[arg(long, default_value_t = 10_000, value_parser = at_least_one())]
    watchers: usize,
    /// Number of connections that the watchers share
    #[arg(long, default_value_t = 112, value_parser = at_least_one())]
    connections: usize,
    /// Duration of the test
    #[arg(long, default_value_t = 20.0, value_parser = seconds)]
    seconds: f64,
    /// Encoding of requests and responses
    #[arg(long, value_enum, default_value_t)]
    encoding: Encoding,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct IdleDetails {
    broken_watches: u64,
    bytes_per_watcher: Option<f64>,
    idle_cores: Option<f64>,
}

pub(crate) async fn idle(
    args: &Idle,
    endpoints: &[ApiEndpoint],
    processes: &[ServerProcess],
) -> Result<Measured, Failure> {
    let shared = Shared::new(0);
    let watcher = |number: usize| {
        Watcher::new(
            format!("/api/v1/configmaps?fieldSelector=metadata.name%3Dnobody-{number}"),
            0..0,
            &shared,
        )
    };
    let watchers: Vec<Watcher> = (0..args.watchers).map(watcher).collect();

    // The watches are still open when the final memory is measured.
    let mut readers = None;
    let mut idle_usage = None;
    let work = async {
        let since = revision(&mut Client::connect_to(endpoints, 0).await?, Kind::Configmap).await?;
        readers = Some(open_all(&watchers, endpoints, args.connections, &since, args.encoding).await?);

        sleep(SETTLE).await;
        let before = used(&ServerProcess::pids(processes))?;
        sleep(Duration::from_secs_f64(args.seconds)).await;
        idle_usage = before.zip(used(&ServerProcess::pids(processes))?);
        Ok(())
    };
    let title = format!("{} idle watchers on {} connections", args.watchers, args.connections);
    let mut measured = measure_until_aborted(title, "deliveries", processes, &shared.meter, work).await;

    let grown = measured.resident.filter(|_| readers.is_some()).map(|it| it.after.saturating_sub(it.before));
    let details = IdleDetails {
        broken_watches: shared.broken_watches.load(Ordering::Relaxed),
        bytes_per_watcher: grown.map(|bytes| bytes as f64 / args.watchers as f64),
        idle_cores: idle_usage
            .map(|(before, after)| after.cpu.saturating_sub(before.cpu).as_secs_f64() / args.seconds),
    };

    let facts = &mut measured.facts;
    facts.push(("watches", format!("{} ended early", details.broken_watches)));
    facts.extend(
        details.bytes_per_watcher.map(|bytes| ("memory per watcher", format!("{:.1} KB", bytes / 1e3))),
    );
    facts.extend(
        details.idle_cores.map(|cores| ("CPU while idle", format!("{:.2} % of one core", cores * 100.0))),
    );
    measured.details = Some(Details::Idle(details));
    Ok(measured)
}

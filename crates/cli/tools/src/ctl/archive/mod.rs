//! `archive run`, `archive status` and `archive verify`, and the input of `snapshot restore --from`.

mod report;
pub(super) mod restore;

use super::args::ConnectionArgs;
use super::cluster::storage_client;
use super::print::Format;
use crate::archive_key::ArchiveKeyArgs;
use clap::{Args, Subcommand};
use futures_util::future::BoxFuture;
use pintle_archive::{Archive, Settings};
use pintle_command::failure::{Failure, failed};
use pintle_command::signals::Signals;
use pintle_input::duration::{self, DurationError};
use std::sync::Arc;
use std::time::Duration;
use tokio_util::sync::CancellationToken;

/// Starts the log and the metrics of this process. The future serves the metrics on these URLs, until that fails.
pub type StartTelemetry = fn(Vec<String>) -> BoxFuture<'static, Failure>;

/// Flags and subcommands of `archive`.
#[derive(Clone, Debug, Args)]
pub(super) struct ArchiveArgs {
    #[command(subcommand)]
    command: ArchiveCommand,
    #[command(flatten)]
    key: ArchiveKeyArgs,
}

#[derive(Clone, Debug, Subcommand)]
enum ArchiveCommand {
    /// Write snapshots and every revision to the archive, until interrupted; two may run at once
    Run(RunArgs),
    /// Show which times and revisions can be restored, and the gaps between them
    Status(UrlArgs),
    /// Read all snapshots and segments; fails if one is damaged or missing
    Verify(UrlArgs),
}

#[derive(Clone, Debug, Args)]
struct UrlArgs {
    /// Directory of the archive, or s3://BUCKET/PREFIX with the variables AWS_*
    #[arg(env = "PINTLE_ARCHIVE", hide_env_values = true)]
    url: String,
}

#[derive(Clone, Debug, Args)]
struct RunArgs {
    #[command(flatten)]
    archive: UrlArgs,
    /// Time between two segments; changes of this long are lost with the cluster
    #[arg(long, value_name = "DURATION", default_value = "2s", value_parser = interval)]
    interval: Duration,
    /// Longest time between two snapshots; with 0, one is taken only after a million revisions
    #[arg(long, value_name = "DURATION", default_value = "6h", value_parser = limit)]
    snapshot_interval: Duration,
    /// How far back a restore can go; older files are deleted after each snapshot; 0 keeps all
    #[arg(long, value_name = "DURATION", default_value = "168h", value_parser = limit)]
    retention: Duration,
    /// Approximate size for which --retention is shortened; no limit if not set
    #[arg(long, value_name = "BYTES", value_parser = clap::value_parser!(u64).range(1_000_000..))]
    max_bytes: Option<u64>,
    /// List of http:// URLs that serve /metrics
    #[arg(long, value_name = "URLS", value_delimiter = ',')]
    listen_metrics_urls: Vec<String>,
}

fn interval(text: &str) -> Result<Duration, String> {
    let interval = duration::parse(text).map_err(|error| error.to_string())?;
    if !(Duration::from_millis(10)..=Duration::from_secs(3600)).contains(&interval) {
        return Err("expected a duration from 10ms to 1h".to_owned());
    }
    Ok(interval)
}

/// As in etcd's flags, 0 turns a limit off.
fn limit(text: &str) -> Result<Duration, DurationError> {
    duration::parse(text).map(|limit| if limit.is_zero() { Duration::MAX } else { limit })
}

pub(super) async fn run(
    connection: &ConnectionArgs,
    args: &ArchiveArgs,
    format: Format,
    telemetry: StartTelemetry,
) -> Result<(), Failure> {
    match &args.command {
        ArchiveCommand::Run(run) => archive(connection, &args.key, run, telemetry).await,
        ArchiveCommand::Status(UrlArgs { url }) => report::status(&args.key.reader(url).await?, format),
        ArchiveCommand::Verify(UrlArgs { url }) => report::verify(&args.key.reader(url).await?).await,
    }
}

async fn archive(
    connection: &ConnectionArgs,
    key: &ArchiveKeyArgs,
    args: &RunArgs,
    telemetry: StartTelemetry,
) -> Result<(), Failure> {
    let mut signals = Signals::new()?;
    let keys = key.keys()?;
    let metrics = telemetry(args.listen_metrics_urls.clone());
    let storage = Arc::new(storage_client(connection, &connection.endpoints, "/")?);
    let archive = Archive::open_or_create(&args.archive.url, keys).map_err(failed)?;

    let RunArgs { interval, snapshot_interval, retention, max_bytes, .. } = *args;
    let settings = Settings { interval, snapshot_interval, retention, max_bytes };
    let stop = CancellationToken::new();
    let mut archiving = pintle_archive::run(archive, storage, settings, stop.clone());

    tokio::select! {
        outcome = &mut archiving => return outcome.map_err(failed),
        failure = metrics => return Err(failure),
        () = signals.next() => stop.cancel(),
    }
    archiving.await.map_err(failed)
}

//! Concurrent clients that list all objects of a kind.

use crate::client::{Client, Pool};
use crate::failure::Failure;
use crate::listing::start_informer;
use crate::measure::{Measured, Meter, measure};
use crate::progress::bar;
use crate::requests::Requests;
use clap::Args;
use futures_util::future::try_join_all;
use indicatif::ProgressBar;
use pintle_soak::Call;
use pintle_transport::ApiEndpoint;
use std::sync::atomic::{AtomicU64, Ordering};
use tokio::time::Instant;

#[derive(Args, Clone, Debug)]
pub(crate) struct Lists {
    #[command(flatten)]
    pub(crate) objects: Requests,
    /// Number of lists
    #[arg(long, default_value_t = 10)]
    pub(crate) rounds: u64,
    /// Number of objects per page; 0 disables pagination
    #[arg(long, default_value_t = 0)]
    pub(crate) limit: u64,
    /// Accept gzip compression
    #[arg(long)]
    pub(crate) gzip: bool,
    /// Read each list as the initial events of a watch, as informers do
    #[arg(long, conflicts_with_all = ["limit", "gzip"])]
    pub(crate) streaming: bool,
    /// resourceVersion parameter; empty for the most recent one
    #[arg(long, default_value = "")]
    pub(crate) resource_version: String,
}

/// Lists all objects repeatedly.
///
/// # Errors
/// If the server can't be reached.
pub(crate) async fn run(args: &Lists, endpoint: &ApiEndpoint, pids: &[u32]) -> Result<Measured, Failure> {
    let objects = &args.objects;
    let pool = Pool::open(endpoint, objects.connections).await?;
    let meter = Meter::new();
    let bar = bar(args.rounds, "lists");
    let taken = AtomicU64::new(0);

    let work = async {
        let start_client = |number| repeat_list(pool.client(number), args, &taken, &meter, &bar);
        try_join_all((0..objects.clients).map(start_client)).await?;
        bar.finish_and_clear();
        Ok(())
    };

    let media_type = objects.encoding.media_type();
    let gzip = if args.gzip { ", gzip" } else { "" };
    let verb = if args.streaming { "streaming list" } else { "list" };
    let title = format!("{verb} {}, {media_type}{gzip}, {} clients", objects.kind.plural(), objects.clients);
    measure(title, "lists", pids, &meter, work).await
}

/// One client, which lists until all clients together have `taken` all rounds.
async fn repeat_list(
    mut client: Client,
    args: &Lists,
    taken: &AtomicU64,
    meter: &Meter,
    bar: &ProgressBar,
) -> Result<(), Failure> {
    while taken.fetch_add(1, Ordering::Relaxed) < args.rounds {
        if args.streaming {
            stream(&mut client, args, meter).await?;
        } else {
            list(&mut client, args, meter).await?;
        }
        bar.inc(1);
    }
    Ok(())
}

/// Reads a streaming list up to the end of its initial events.
async fn stream(client: &mut Client, args: &Lists, meter: &Meter) -> Result<(), Failure> {
    let path = format!("/api/v1/{}?resourceVersion={}", args.objects.kind.plural(), args.resource_version);
    let sent_at = Instant::now();
    let informer = start_informer(client, args.objects.encoding.get(path)).await;
    meter.record(sent_at, informer.map(|(bytes, _watch)| bytes))
}

/// Gets all pages of a list, and records them as one request.
async fn list(client: &mut Client, args: &Lists, meter: &Meter) -> Result<(), Failure> {
    let encoding = args.objects.encoding;
    let path = format!("/api/v1/{}?limit={}", args.objects.kind.plural(), args.limit);
    let mut position = format!("resourceVersion={}", args.resource_version);
    let mut bytes = 0;
    let sent_at = Instant::now();

    loop {
        let call = Call { gzip: args.gzip, ..encoding.get(format!("{path}&{position}")) };
        let response = client.request(&call).await?;
        if !response.status.is_success() {
            meter.failed(response.status.to_string());
            return Ok(());
        }

        bytes += response.body.len();
        if args.limit == 0 {
            break;
        }
        if args.gzip {
            return Err(Failure::Server("--gzip can not be combined with --limit".to_owned()));
        }

        let page = encoding.decode(&response.body)?;
        let token = page.text_at(&["metadata", "continue"]);
        if token.is_empty() {
            break;
        }
        position = format!("continue={token}");
    }

    meter.took(sent_at.elapsed(), bytes);
    Ok(())
}

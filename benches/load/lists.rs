//! Concurrent clients that list all objects of a kind.

use crate::client::{Client, Pool, drain};
use crate::failure::Failure;
use crate::listing::start_informer;
use crate::measure::{Measured, Meter, ServerProcess, measure_until_aborted};
use crate::pace::Pace;
use crate::requests::{self, Requests, Verb};
use crate::schedule::Schedule;
use clap::Args;
use pintle_soak::Call;
use pintle_transport::ApiEndpoint;
use std::sync::Arc;
use tokio::task::JoinSet;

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

/// Creates the objects, and then lists all objects of their kind repeatedly.
pub(crate) async fn run(
    args: &Lists,
    endpoints: &[ApiEndpoint],
    processes: &[ServerProcess],
) -> Result<Measured, Failure> {
    let objects = &args.objects;
    if args.gzip && args.limit > 0 {
        return Err(Failure::Wrong("--gzip can not be combined with --limit".to_owned()));
    }
    if objects.count.is_some() {
        let created =
            requests::run(Verb::Create, &Requests { rate: None, ..objects.clone() }, endpoints, &[]).await?;
        created.flawless()?;
    }

    let pool = Pool::spread(endpoints, objects.connections).await?;
    let meter = Arc::new(Meter::new());
    let schedule = Arc::new(Schedule::of(args.rounds, objects.rate));
    let work = async {
        let start = |number| {
            repeat_list(pool.client(number), args.clone(), Arc::clone(&schedule), Arc::clone(&meter))
        };
        (0..objects.clients).map(start).collect::<JoinSet<()>>().join_all().await;
        schedule.wait_for_end().await;
        Ok(())
    };

    let media_type = objects.encoding.media_type();
    let gzip = if args.gzip { ", gzip" } else { "" };
    let verb = if args.streaming { "streaming list" } else { "list" };
    let title = format!("{verb} {}, {media_type}{gzip}, {} clients", objects.kind.plural(), objects.clients);
    Ok(measure_until_aborted(title, "lists", processes, &meter, work).await)
}

async fn repeat_list(mut client: Client, args: Lists, schedule: Arc<Schedule>, meter: Arc<Meter>) {
    let mut pace = Pace::default();
    while let Some((_, start)) = schedule.next(&mut pace, &meter).await {
        let bytes =
            if args.streaming { stream(&mut client, &args).await } else { list(&mut client, &args).await };
        meter.record(start, bytes);
    }
}

/// Reads a streaming list up to the end of its initial events, and returns their size.
async fn stream(client: &mut Client, args: &Lists) -> Result<usize, Failure> {
    let path = format!("/api/v1/{}?resourceVersion={}", args.objects.kind.plural(), args.resource_version);
    let (bytes, _watch) = start_informer(client, args.objects.encoding.get(path)).await?;
    Ok(bytes)
}

/// Gets all pages of a list, and returns their size.
async fn list(client: &mut Client, args: &Lists) -> Result<usize, Failure> {
    let encoding = args.objects.encoding;
    let path = format!("/api/v1/{}?limit={}", args.objects.kind.plural(), args.limit);
    let mut position = format!("resourceVersion={}", args.resource_version);
    let mut bytes = 0;

    loop {
        let call = Call { gzip: args.gzip, ..encoding.get(format!("{path}&{position}")) };
        if args.limit == 0 {
            return drain(client.must_open(&call).await?).await;
        }

        let page = client.must(&call).await?;
        bytes += page.len();
        match encoding.decode(&page)?.text_at(&["metadata", "continue"]) {
            "" => return Ok(bytes),
            token => position = format!("continue={token}"),
        }
    }
}

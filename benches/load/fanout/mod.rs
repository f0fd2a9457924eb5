//! `pintle-load watch`: the fan-out of changes to watchers of all objects and of single objects.
//!
//! ```text
//! writer --> API servers --> watcher (measured; resumes), laggard (stuck or slow)
//!    '-----> Ledger <------- Position of each: missed, repeated, out of order
//! ```

mod args;
mod idle;
mod laggard;
mod position;
mod search;
mod watcher;
mod writer;

pub(crate) use args::WatchArgs;
pub(crate) use idle::{Idle, IdleDetails, idle};
pub(crate) use writer::WRITES_MAX;

use crate::args::value_name;
use crate::client::{Client, request_timeout};
use crate::cluster::reserve_files;
use crate::encoding::Encoding;
use crate::failure::Failure;
use crate::interrupt::interrupted;
use crate::measure::{Measured, ServerProcess, measure_until_aborted};
use crate::objects::{Kind, TestObject};
use crate::report::Details;
use clap::ValueEnum;
use futures_util::future::join;
use laggard::{Fates, Laggards};
use pintle_meta::Object;
use pintle_transport::ApiEndpoint;
use position::Violations;
use search::Search;
use serde::Serialize;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};
use watcher::{Shared, Watcher, open_all};
use writer::{Tally, Writer, Writes};

const DEFAULT_MAX_P99: Duration = Duration::from_millis(100);
/// Interval at which the end of a run asks whether all events have arrived.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// Selection of the single object that a watcher receives
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
pub(crate) enum By {
    /// Namespace that contains only this object
    #[default]
    Namespace,
    /// Field selector for the name
    Name,
    /// Field selector for the node name, as used by kubelets; the objects are Pods
    Node,
}

/// A load of watchers and writes.
#[derive(Clone, Debug)]
pub(crate) struct Fanout {
    pub(crate) all_watchers: usize,
    /// Watchers of a single object.
    pub(crate) narrow_watchers: usize,
    pub(crate) by: By,
    pub(crate) connections: usize,
    pub(crate) objects: usize,
    /// Writes per second.
    pub(crate) rate: f64,
    pub(crate) seconds: f64,
    /// Padding of each object, in bytes.
    pub(crate) size: usize,
    pub(crate) stuck: usize,
    pub(crate) slow: usize,
    pub(crate) slow_bytes: u64,
    pub(crate) encoding: Encoding,
}

/// Open watches, and the objects that will change.
pub(crate) struct Watchers {
    writer: Writer,
    watchers: Vec<Watcher>,
    shared: Arc<Shared>,
    /// The resourceVersion before the first change.
    since: String,
    readers: JoinSet<()>,
}

/// The results of some writes, and of their events.
struct Delivery {
    measured: Measured,
    details: WatchDetails,
}

#[derive(Debug, Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct WatchDetails {
    writes: Writes,
    /// These two are the sums of all watchers, since they were opened.
    pub(crate) violations: Violations,
    events_replaced_by_lists: u64,
    broken_watches: u64,
    stuck: Option<Fates>,
    slow: Option<Fates>,
    pub(crate) search: Option<Search>,
}

pub(crate) async fn run(
    args: &WatchArgs,
    max_p99: Option<Duration>,
    endpoints: &[ApiEndpoint],
    processes: &[ServerProcess],
) -> Result<Measured, Failure> {
    let load = args.fanout();
    if args.find_rate && (load.writes() == 0 || load.events_per_write() == 0.0) {
        let advice = "a search needs events in each step\nhelp: raise --watchers, --rate or --seconds";
        return Err(Failure::Wrong(advice.to_owned()));
    }

    let watchers = Watchers::open(&load, endpoints).await?;
    let Watchers { writer, since, shared, .. } = &watchers;
    let watch =
        format!("{}?watch=true&timeoutSeconds=86400&resourceVersion={since}", everything(&writer.objects));
    let stuck = Laggards::open(load.stuck, None, &watch, &load, endpoints, shared).await?;
    let slow = Laggards::open(load.slow, Some(load.slow_bytes), &watch, &load, endpoints, shared).await?;

    let mut delivery = if args.find_rate {
        search::run(&watchers, &load, args.max_rate, max_p99.unwrap_or(DEFAULT_MAX_P99), processes).await?
    } else {
        watchers.step(&load, request_timeout(), processes).await?
    };

    tokio::select! {
        biased;
        () = interrupted() => {}
        fates = join(stuck.release(), slow.release()) => (delivery.details.stuck, delivery.details.slow) = fates,
    }
    Ok(delivery.describe())
}

impl Fanout {
    pub(crate) fn writes(&self) -> u64 {
        (self.rate * self.seconds) as u64
    }

    /// Writes per second that were delivered. On a slow server, it is below the configured rate.
    pub(crate) fn reached_rate(&self, measured: &Measured) -> f64 {
        f64::min(self.rate, self.writes() as f64 / measured.seconds)
    }

    fn events_per_write(&self) -> f64 {
        self.all_watchers as f64 + self.narrow_watchers as f64 / self.objects as f64
    }

    fn describe_watchers(&self) -> String {
        let narrow = match self.narrow_watchers {
            0 => String::new(),
            count => format!(" and {count} by {}", value_name(&self.by)),
        };
        format!(
            "watch: {} watchers of all objects{narrow} on {} connections",
            self.all_watchers, self.connections
        )
    }
}

impl Watchers {
    /// Creates the objects, and opens all watches. Watchers and writers are spread over the API servers.
    pub(crate) async fn open(args: &Fanout, endpoints: &[ApiEndpoint]) -> Result<Watchers, Failure> {
        reserve_files(args.connections + args.stuck + args.slow)?;
        let writer = Writer::create(args, endpoints).await?;
        let objects = &writer.objects;
        let since = revision(&mut writer.pool.client(0), objects[0].kind).await?;

        let shared = Shared::new(objects.len());
        let wide =
            (0..args.all_watchers).map(|_| Watcher::new(everything(objects), 0..objects.len(), &shared));
        let narrow = (0..objects.len()).cycle().take(args.narrow_watchers);
        let narrow =
            narrow.map(|index| Watcher::new(only(&objects[index], args.by), index..index + 1, &shared));
        let watchers: Vec<Watcher> = wide.chain(narrow).collect();

        let readers = open_all(&watchers, endpoints, args.connections, &since, args.encoding).await?;
        Ok(Watchers { writer, watchers, shared, since, readers })
    }

    /// Moves watchers that have received nothing yet to other API servers. The objects change while no watch is open,
    /// so the next [`deliver`](Watchers::deliver) reports missed events unless each watch resumes where it was.
    pub(crate) async fn resume(&mut self, args: &Fanout, endpoints: &[ApiEndpoint]) -> Result<(), Failure> {
        self.readers.shutdown().await;

        self.writer.pool = Writer::connect(endpoints).await?;
        let tally = Tally::new();
        self.writer.write_all(args, request_timeout(), &self.shared, &tally).await?;
        if tally.writes().acknowledged < args.writes() {
            return Err(Failure::Wrong(format!("writes have failed: {:?}", self.shared.meter.failures())));
        }

        self.readers =
            open_all(&self.watchers, endpoints, args.connections, &self.since, args.encoding).await?;
        Ok(())
    }

    /// Changes the objects, and measures the delivery of their events.
    pub(crate) async fn deliver(
        &self,
        args: &Fanout,
        processes: &[ServerProcess],
    ) -> Result<Measured, Failure> {
        Ok(self.step(args, request_timeout(), processes).await?.describe())
    }

    /// Writes that are later than `patience` are given up.
    async fn step(
        &self,
        args: &Fanout,
        patience: Duration,
        processes: &[ServerProcess],
    ) -> Result<Delivery, Failure> {
        let Shared { ledger, meter, broken_watches } = &*self.shared;
        meter.reset();
        broken_watches.store(0, Ordering::Relaxed);

        let tally = Tally::new();
        let work = async {
            self.writer.write_all(args, patience, &self.shared, &tally).await?;
            self.wait_for_events().await;
            Ok(())
        };
        let title = format!("{}, {} changes per second", args.describe_watchers(), args.rate);
        let measured = measure_until_aborted(title, "deliveries", processes, meter, work).await;

        let broken_watches = broken_watches.load(Ordering::Relaxed);
        let mut details = WatchDetails { writes: tally.writes(), broken_watches, ..WatchDetails::default() };
        for watcher in &self.watchers {
            let position = watcher.position.lock();
            details.violations.add(position.violations);
            details.events_replaced_by_lists += position.skipped;
            // After an abort, these events may be on their way.
            if measured.aborted.is_none() {
                details.violations.missed += position.outstanding(ledger).sum::<u64>();
            }
        }
        Ok(Delivery { measured, details })
    }

    /// Waits until all watchers have the events of all acknowledged writes, or until none has got one for the timeout.
    async fn wait_for_events(&self) {
        let Shared { ledger, meter, .. } = &*self.shared;
        let mut progress = (meter.count(), Instant::now());

        // One watcher after the other, so that a poll costs little while they are busy.
        for watcher in &self.watchers {
            while !watcher.position.lock().is_up_to_date(ledger) {
                sleep(POLL_INTERVAL).await;
                if meter.count() > progress.0 {
                    progress = (meter.count(), Instant::now());
                } else if progress.1.elapsed() > request_timeout() {
                    meter.incident(format!(
                        "no event for {:?}; those that are due count as missed",
                        request_timeout()
                    ));
                    return;
                }
            }
        }
    }
}

impl Delivery {
    /// Adds the details to the results, also as lines of the table.
    fn describe(self) -> Measured {
        let Delivery { mut measured, details } = self;
        let Violations { missed, repeated, out_of_order } = details.violations;
        let violations =
            [("missed events", missed), ("repeated events", repeated), ("events out of order", out_of_order)];
        let violations = violations.into_iter().filter(|(_, count)| *count > 0);
        measured.failures.extend(violations.map(|(name, count)| (name.to_owned(), count)));

        let Writes { acknowledged, failed, unsent, latency_milliseconds } = details.writes;
        let WatchDetails { broken_watches, events_replaced_by_lists: replaced, .. } = details;
        measured.facts.extend([
            ("writes", format!("{acknowledged} acknowledged, {failed} failed, {unsent} not sent")),
            ("their latency, ms", latency_milliseconds.to_string()),
            ("events", format!("{missed} missed, {repeated} repeated, {out_of_order} out of order")),
            ("watches", format!("{broken_watches} ended early; lists replaced {replaced} events")),
        ]);
        measured.facts.extend(details.stuck.map(|fates| ("stuck watchers", fates.to_string())));
        measured.facts.extend(details.slow.map(|fates| ("slow watchers", fates.to_string())));

        measured.details = Some(Details::Watch(Box::new(details)));
        measured
    }
}

/// The path of all objects of this kind, as controllers watch them.
fn everything(objects: &[TestObject]) -> String {
    format!("/api/v1/{}", objects[0].kind.plural())
}

fn only(object: &TestObject, by: By) -> String {
    match by {
        By::Namespace => object.collection(),
        By::Name => format!("{}?fieldSelector=metadata.name%3D{}", object.collection(), object.name),
        By::Node => format!("/api/v1/{}?fieldSelector=spec.nodeName%3D{}", object.kind.plural(), object.node),
    }
}

/// Current resourceVersion.
pub(crate) async fn revision(client: &mut Client, kind: Kind) -> Result<String, Failure> {
    let path = format!("/api/v1/{}?limit=1", kind.plural());
    let list = client.fetch(&Encoding::Json.get(path)).await?;
    Ok(list.resource_version().to_owned())
}

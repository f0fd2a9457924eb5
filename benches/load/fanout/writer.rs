//! The objects of a fan-out, and their updates on schedule.

use super::watcher::Shared;
use super::{By, Fanout};
use crate::client::Pool;
use crate::encoding::Encoding;
use crate::failure::Failure;
use crate::frames::Stamp;
use crate::measure::{Meter, Percentiles};
use crate::namespaces::make_namespaces;
use crate::objects::{Kind, TestObject};
use crate::pace::Pace;
use crate::progress::{bar, for_each};
use crate::requests::ensure;
use futures_util::TryStreamExt;
use futures_util::stream::FuturesUnordered;
use pintle_transport::ApiEndpoint;
use serde::Serialize;
use std::cell::Cell;
use std::time::Duration;
use tokio::sync::Semaphore;
use tokio::time::{Instant, sleep_until};

/// Least number of connections that the writes share.
const CONNECTIONS: usize = 4;
/// Most writes in flight. With more, flow control of a slow server would reject some.
pub(crate) const WRITES_MAX: usize = 64;
const CONCURRENT_CREATES: usize = 16;

pub(super) struct Writer {
    pub(super) objects: Vec<TestObject>,
    pub(super) pool: Pool,
}

/// The writes of one measurement so far.
pub(super) struct Tally {
    meter: Meter,
    failed: Cell<u64>,
    unsent: Cell<u64>,
}

#[derive(Clone, Copy, Debug, Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Writes {
    pub(super) acknowledged: u64,
    pub(super) failed: u64,
    /// They were given up, because earlier writes took too long.
    pub(super) unsent: u64,
    /// From the time at which a write was due.
    pub(super) latency_milliseconds: Percentiles,
}

impl Writer {
    /// Creates the objects that will change.
    pub(super) async fn create(args: &Fanout, endpoints: &[ApiEndpoint]) -> Result<Writer, Failure> {
        let pool = Writer::connect(endpoints).await?;
        let kind = if args.by == By::Node { Kind::Pod } else { Kind::Configmap };
        let is_one_in_each = args.by == By::Namespace && args.narrow_watchers > 0;
        let namespaces =
            make_namespaces(&mut pool.client(0), if is_one_in_each { args.objects } else { 1 }).await?;

        // A comparison has several fan-outs on one server.
        let batch: u32 = rand::random();
        let create = async |number: usize| {
            let mut object = TestObject {
                kind,
                namespace: namespaces[number % namespaces.len()].clone(),
                name: format!("w{batch:x}-{number}"),
                node: if kind == Kind::Pod { format!("n{batch:x}-{number}") } else { String::new() },
                size: args.size,
                stored: None,
            };
            // Another server may not know the namespace yet.
            ensure(&mut pool.client(0), &mut object, Encoding::Json).await?;
            Ok(object)
        };
        Ok(Writer { objects: for_each(args.objects, CONCURRENT_CREATES, "objects", create).await?, pool })
    }

    pub(super) async fn connect(endpoints: &[ApiEndpoint]) -> Result<Pool, Failure> {
        Pool::spread(endpoints, CONNECTIONS.next_multiple_of(endpoints.len())).await
    }

    /// Updates the objects in turn, and gives up the writes that are later than `patience`. Each object has its own
    /// writer: with a few, the latency of the server would limit the rate.
    pub(super) async fn write_all(
        &self,
        args: &Fanout,
        patience: Duration,
        shared: &Shared,
        tally: &Tally,
    ) -> Result<(), Failure> {
        let bar = &bar(args.writes(), "changes");
        let in_flight = &Semaphore::new(WRITES_MAX);
        let started = Instant::now();

        let write_object = |index: usize| async move {
            let mut pace = Pace::default();
            for number in (index as u64..args.writes()).step_by(self.objects.len()) {
                let start = pace.wait(started + Duration::from_secs_f64(number as f64 / args.rate)).await;
                let _permit = in_flight.acquire().await.expect("the semaphore is never closed");
                if start.elapsed() > patience {
                    tally.unsent.update(|count| count + 1);
                    tally.waited_in_vain(start, args, shared);
                    shared
                        .meter
                        .failed(format!("a write was not sent, as it was more than {patience:?} late"));
                } else {
                    self.update(index, args, start, shared, tally).await?;
                }
                bar.inc(1);
            }
            Ok::<_, Failure>(())
        };
        let writers: FuturesUnordered<_> = (0..self.objects.len()).map(write_object).collect();
        writers.try_collect::<()>().await?;

        // The last write is due one interval before the end.
        sleep_until(started + Duration::from_secs_f64(args.seconds)).await;
        Ok(())
    }

    /// The delay of the event counts from `start`.
    async fn update(
        &self,
        index: usize,
        args: &Fanout,
        start: Instant,
        shared: &Shared,
        tally: &Tally,
    ) -> Result<(), Failure> {
        let Shared { ledger, meter, .. } = shared;
        let object = &self.objects[index];
        let change = ledger.next_change(index);
        let stamp = Stamp { object: index as u32, change, sent: (start - meter.started).as_nanos() as u64 };
        let call = args.encoding.update(object.path(), &object.document(&stamp.text()))?;

        let outcome = self.pool.client(index).discard(&call).await;
        ledger.settle(index, change, outcome.is_ok());
        match outcome {
            Ok(()) => tally.meter.took(start.elapsed(), 0),
            Err(failure) => {
                tally.failed.update(|count| count + 1);
                tally.waited_in_vain(start, args, shared);
                meter.note(&failure);
            }
        }
        Ok(())
    }
}

impl Tally {
    pub(super) fn new() -> Tally {
        Tally { meter: Meter::new(), failed: Cell::new(0), unsent: Cell::new(0) }
    }

    /// A write that has failed, or was given up, has held back an event for each of its watchers.
    fn waited_in_vain(&self, start: Instant, args: &Fanout, shared: &Shared) {
        self.meter.waited_in_vain(start.elapsed(), 1);
        shared.meter.waited_in_vain(start.elapsed(), args.events_per_write().ceil() as u64);
    }

    pub(super) fn writes(&self) -> Writes {
        Writes {
            acknowledged: self.meter.count(),
            failed: self.failed.get(),
            unsent: self.unsent.get(),
            latency_milliseconds: self.meter.latencies().percentiles(),
        }
    }
}

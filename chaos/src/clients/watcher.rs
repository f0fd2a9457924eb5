//! A watch that is restarted whenever it ends, and resumes after the last revision that it has received.

use super::{Members, Transport, Update, Updates, WatchOptions};
use crate::observations::{Delivery, Watched};
use crate::random::Random;
use crate::records::Records;
use futures_util::StreamExt;
use pintle_storage::{Error, KeyRange};
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, sleep, timeout_at};

/// One out of this many progress notifications makes a client disconnect.
const DISCONNECT_RARITY: u64 = 12;
/// Time after which it disconnects in any case, in milliseconds.
const CONNECTED_FOR: Range<u64> = 500..8000;

/// How a watcher treats its watches. Times are in milliseconds.
#[derive(Clone, Debug)]
pub struct Pace {
    /// Each start uses one of these.
    pub transports: &'static [Transport],
    /// A gRPC stream has a second watch, of one of these prefixes.
    pub companions: &'static [&'static str],
    /// Each start has an interval of progress requests from this range.
    pub progress_interval: Range<u64>,
    /// Maximum processing time of an update.
    pub delay: u64,
    /// Whether it ends its watches at random, as if it had disconnected.
    pub disconnects: bool,
}

/// Client with one watch.
#[derive(Debug)]
pub struct Watcher<M> {
    members: M,
    random: Random,
    records: Arc<Records>,
    /// Index of its watch in the records.
    index: usize,
    pace: Pace,
}

impl<M: Members> Watcher<M> {
    /// Adds the watch to the records.
    pub fn new(members: M, random: Random, records: &Arc<Records>, watch: Watched, pace: Pace) -> Watcher<M> {
        let mut watches = records.watches.lock();
        watches.push(watch);
        Watcher { members, random, records: Arc::clone(records), index: watches.len() - 1, pace }
    }

    /// Watches until it is dropped.
    pub async fn work(mut self) {
        loop {
            let updates = self.begin();
            match self.receive(updates).await {
                Ok(()) | Err(Error::LeaderLost | Error::NotApplied(_)) => {}
                Err(Error::Compacted { revision }) => {
                    self.members.note(format_args!("a watch is restarted at the compact {revision:?}"));
                    self.records.watches.lock()[self.index].skip_to(revision.get());
                }
                Err(error) => self.records.errors.lock().push(format!("a watch failed with {error:?}")),
            }
            sleep(Duration::from_millis(self.random.within(20, 70))).await;
        }
    }

    fn begin(&mut self) -> Updates {
        let mut watches = self.records.watches.lock();
        let watch = &mut watches[self.index];
        watch.begun += 1;

        let Range { start, end } = self.pace.progress_interval;
        let options = WatchOptions {
            transport: self.random.choose(self.pace.transports),
            range: watch.range.clone(),
            prev: watch.prev,
            from: watch.reached() + 1,
            companion: KeyRange::prefix(self.random.choose(self.pace.companions)),
            progress_interval: Duration::from_millis(self.random.within(start, end)),
        };
        self.members.watch(options, &mut self.random)
    }

    /// Records updates until the watch ends, or the client disconnects.
    async fn receive(&mut self, mut updates: Updates) -> Result<(), Error> {
        let connected_for = self.random.within(CONNECTED_FOR.start, CONNECTED_FOR.end);
        let deadline = Instant::now() + Duration::from_millis(connected_for);

        loop {
            let next = if self.pace.disconnects {
                timeout_at(deadline, updates.next()).await.ok().flatten()
            } else {
                updates.next().await
            };
            let Some(update) = next.transpose()? else { return Ok(()) };

            let is_progress = update.events.is_empty();
            self.record(update);
            if self.pace.delay > 0 {
                sleep(Duration::from_millis(self.random.below(self.pace.delay))).await;
            }
            if self.pace.disconnects && is_progress && self.random.one_in(DISCONNECT_RARITY) {
                return Ok(());
            }
        }
    }

    fn record(&self, update: Update) {
        self.members.note(format_args!("a watch has received all events up to {}", update.through));
        let delivery = Delivery { time: self.members.now(), logical: self.records.history.now() };

        let watch = &mut self.records.watches.lock()[self.index];
        watch.events.extend(update.events.into_iter().map(|event| (delivery, event)));
        watch.reach(update.through);
    }
}

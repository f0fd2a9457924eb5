//! Watches that are restarted on random members whenever they end. They also end at random, as if the client had
//! disconnected, and resume after the last revision that they have received.

mod streams;

use crate::clients::Records;
use crate::network::{Address, CLIENTS, Network, RequestOptions, pipe};
use crate::observations::Watched;
use crate::random::Random;
use crate::simulation::HOSTS;
use futures_util::stream::BoxStream;
use futures_util::{FutureExt, StreamExt};
use parking_lot::Mutex;
use pintle_storage::Revision;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;
use streams::{End, Update, WatchOptions};
use tokio::runtime::Handle;

/// Timeout for starting a watch.
const START_TIMEOUT: Duration = Duration::from_secs(5);
/// One out of this many progress notifications makes the client disconnect.
const DISCONNECT_RARITY: u64 = 12;

/// Simulated watch client.
pub(crate) struct Watcher {
    pub(crate) net: Network,
    pub(crate) random: Random,
    pub(crate) records: Arc<Records>,
    pub(crate) watched: Arc<Mutex<Watched>>,
    /// Maximum processing time of a message, in milliseconds; 0 for the complete watch.
    pub(crate) slow: u64,
}

type Updates = BoxStream<'static, Result<Update, End>>;

impl Watcher {
    /// Watches from this revision until the end of the run.
    pub(crate) async fn work(mut self, mut next: Revision) {
        loop {
            let host = self.random.index(HOSTS);
            if let Some(updates) = self.begin(host, next).await {
                self.watched.lock().begin(next);
                if let Some(compacted) = self.record_events(updates, &mut next).await {
                    self.net.note(format_args!("a watch is restarted at the compact revision {compacted}"));
                    next = Revision::new(compacted);
                }
            }
            tokio::time::sleep(Duration::from_millis(20 + self.random.below(50))).await;
        }
    }

    async fn begin(&mut self, host: Address, from: Revision) -> Option<Updates> {
        let (sender, updates) = pipe(&self.net, host, CLIENTS, "watch", || Err(End::Lost));
        let (range, prev) = {
            let watched = self.watched.lock();
            (watched.range.clone(), watched.prev)
        };
        let over_etcd_api = self.random.one_in(2);
        let progress_interval = Duration::from_millis(self.random.within(10, 400));
        let watch_options = WatchOptions { range, prev, from, over_etcd_api, progress_interval };

        let options =
            RequestOptions { from: CLIENTS, to: host, member: None, time: START_TIMEOUT, kind: "watch" };
        let begun = self.net.call(options, move |node| {
            async move {
                Handle::current().spawn(streams::serve(node, watch_options, sender));
                Ok(())
            }
            .boxed()
        });
        begun.await.ok()?;
        Some(updates)
    }

    /// Records events until the watch ends. Returns the compact revision if it was canceled by compaction.
    async fn record_events(&mut self, mut updates: Updates, next: &mut Revision) -> Option<u64> {
        while let Some(update) = updates.next().await {
            let update = match update {
                Ok(update) => update,
                Err(End::Compacted(revision)) => return Some(revision),
                Err(End::Lost) => return None,
            };

            let is_progress = update.events.is_empty();
            *next = Revision::new(update.through).next().max(*next);
            self.note(update);

            if self.slow == 0 {
                self.records.watched.store(next.get() - 1, Ordering::Relaxed);
            } else {
                tokio::time::sleep(Duration::from_millis(self.random.below(self.slow))).await;
            }
            if is_progress && self.random.one_in(DISCONNECT_RARITY) {
                return None;
            }
        }
        None
    }

    fn note(&self, update: Update) {
        let now = self.net.now();
        let mut watched = self.watched.lock();
        watched.events.extend(update.events.into_iter().map(|event| (now, event)));
        watched.reach(update.through);
        self.net.note(format_args!("a watch has received all events up to {}", update.through));
    }
}

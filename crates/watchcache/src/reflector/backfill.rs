//! Backfill of watch history: changes made shortly before the initial list, so that clients can resume watches that
//! began before this process.

use std::collections::VecDeque;

use futures_util::StreamExt;
use pintle_storage::{Error, Event, KeyRange, KeyValue, Result, Revision, WatchRequest, WatchUpdate};
use tokio::time::{Instant, sleep, timeout, timeout_at};

use super::Reflector;
use crate::context::CacheContext;

/// Changes in a reflector's range, oldest first. The oldest revisions are dropped when the limit is exceeded.
struct History<'a> {
    range: &'a KeyRange,
    events: VecDeque<Event>,
    bytes: usize,
    limit: usize,
    /// Every change above this revision is included.
    floor: Revision,
}

/// Reads the changes up to the initial list's revision `loaded`. Returns them with the revision above which they are
/// complete. Changes that storage has compacted, or does not deliver in time, are left out.
pub(super) async fn read(
    reflector: &Reflector,
    context: &CacheContext,
    loaded: Revision,
) -> (Vec<Event>, Revision) {
    let mut floor = Revision::new(loaded.get().saturating_sub(context.backfill_revisions));
    let deadline = Instant::now() + context.timing.backfill_timeout;

    // An empty store has no history.
    while floor < loaded && loaded > Revision::FIRST {
        let history = History {
            range: &reflector.range,
            events: VecDeque::new(),
            bytes: 0,
            limit: context.ring_bytes,
            floor,
        };
        match timeout_at(deadline, replay(reflector, context, history, loaded)).await {
            Ok(Ok(history)) => return (history.events.into(), history.floor),
            // The history before the compaction is gone, but the rest is still of use.
            Ok(Err(Error::Compacted { revision })) if revision > floor => floor = revision,
            // The member has failed or has no leader. Giving up would make every client of this server list again.
            Ok(Err(Error::LeaderLost | Error::NotApplied(_))) if Instant::now() < deadline => {
                sleep(context.timing.progress_interval).await;
            }
            Ok(Err(error)) => {
                tracing::warn!(%error, "watch history backfill failed; clients have to list again");
                break;
            }
            Err(_) => break,
        }
    }

    (Vec::new(), loaded)
}

async fn replay<'a>(
    reflector: &Reflector,
    context: &CacheContext,
    mut history: History<'a>,
    loaded: Revision,
) -> Result<History<'a>> {
    let from = history.floor.next();
    let watch = |range: KeyRange| context.storage.watch(WatchRequest::new(range).from(from).with_prev());

    // Without progress notifications, only an event at `loaded` or later shows that all changes have arrived. Some key
    // changed at `loaded`, so watch all keys. If that is not allowed, cause a later event.
    let mut stream = if context.storage.reports_progress() {
        watch(reflector.range.clone()).await?
    } else if let Ok(stream) = watch(KeyRange::all()).await {
        stream
    } else {
        let stream = watch(reflector.storage_range()).await?;
        reflector.write_progress_marker(&*context.storage).await?;
        stream
    };

    loop {
        // The last change in the range may be older than `loaded`. Then only a progress notification shows that all
        // have arrived.
        context.storage.request_progress().await?;
        while let Ok(next) = timeout(context.timing.progress_interval, stream.next()).await {
            if history.add(next, loaded)? {
                return Ok(history);
            }
        }
    }
}

impl History<'_> {
    /// Returns whether all changes up to `loaded` have arrived.
    fn add(&mut self, next: Option<Result<WatchUpdate>>, loaded: Revision) -> Result<bool> {
        let update = next.unwrap_or(Err(Error::LeaderLost))?;
        let is_complete = update.revision() >= loaded;

        if let WatchUpdate::Events(events) = update {
            // The reflector's own watch delivers the events after `loaded`.
            let events = events.into_iter().take_while(|event| event.revision() <= loaded);
            for event in events.filter(|event| self.range.contains(event.key())) {
                self.bytes += event_size(&event);
                self.events.push_back(event);
            }
        }

        while self.bytes > self.limit {
            self.drop_oldest_revision();
        }
        Ok(is_complete)
    }

    /// Drops all events of a revision, because a watch can only start between two revisions.
    fn drop_oldest_revision(&mut self) {
        let oldest = self.events.front().map_or(self.floor, Event::revision);
        self.floor = oldest;
        while let Some(event) = self.events.pop_front_if(|event| event.revision() == oldest) {
            self.bytes -= event_size(&event);
        }
    }
}

fn event_size(event: &Event) -> usize {
    let value_size = |kv: &KeyValue| kv.bytes().map_or(0, |bytes| bytes.len());
    let current = match event {
        Event::Put { kv, .. } => value_size(kv),
        Event::Delete { .. } => 0,
    };
    event.key().len() + current + event.prev().map_or(0, value_size)
}

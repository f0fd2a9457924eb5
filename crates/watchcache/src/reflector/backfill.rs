//! Backfill of watch history: changes made shortly before the initial list, so that clients can resume watches that
//! began before this process.
//!
//! It is read in segments of growing length, newest first, so that a timeout loses only the oldest part.

use std::collections::VecDeque;

use futures_util::StreamExt;
use pintle_storage::{
    ClusterIndex, Error, Event, KeyRange, KeyValue, RangeRequest, Result, Revision, WatchRequest, WatchUpdate,
};
use tokio::time::{Instant, sleep, timeout, timeout_at};

use super::Reflector;
use crate::budget::Budget;
use crate::context::CacheContext;

/// Changes in a reflector's range, oldest first. The oldest revisions are dropped when the budget is exceeded.
struct Segment<'a> {
    range: &'a KeyRange,
    budget: &'a Budget,
    events: VecDeque<Event>,
    /// Size of the events, and of those of all newer segments.
    bytes: usize,
    /// Every change above this revision is included, up to `end`.
    floor: Revision,
    end: Revision,
}

/// Reads the changes up to the revision `loaded` of an initial list of this many `objects`. Returns them with the
/// revision above which they are complete. Changes that storage has compacted, or does not deliver in time, are left
/// out.
pub(super) async fn read(
    reflector: &Reflector,
    context: &CacheContext,
    loaded: Revision,
    objects: usize,
) -> (Vec<Event>, Revision) {
    let mut wanted = wanted_floor(context, loaded, objects).await;
    let deadline = Instant::now() + context.timing.backfill_timeout;

    let mut events = VecDeque::new();
    let mut bytes = 0;
    let mut floor = loaded;
    let mut length = context.backfill_revisions;

    // An empty store has no history.
    while floor > wanted && loaded > Revision::FIRST {
        let start = before(floor, length).max(wanted);
        let segment = Segment {
            range: &reflector.range,
            budget: &context.budget,
            events: VecDeque::new(),
            bytes,
            floor: start,
            end: floor,
        };
        match timeout_at(deadline, replay(reflector, context, segment)).await {
            Ok(Ok(mut older)) => {
                older.events.append(&mut events);
                events = older.events;
                bytes = older.bytes;
                floor = older.floor;
                length *= 2;

                // The budget is used up.
                if floor > start {
                    break;
                }
            }
            // The history before the compaction is gone, but the rest is still of use.
            Ok(Err(Error::Compacted { revision })) if revision > start => wanted = revision,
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

    (events.into(), floor)
}

/// Revision after which the history should begin.
async fn wanted_floor(context: &CacheContext, loaded: Revision, objects: usize) -> Revision {
    let least = before(loaded, context.backfill_revisions);
    if context.backfill_revisions == 0 || least == Revision::ZERO {
        return least;
    }

    let found = timeout(context.timing.read_timeout, resume_period_before(context, loaded)).await;
    match found {
        Ok(Ok(Some(revision))) => revision.min(least),
        // All servers were shut down, so no client comes from another one.
        Ok(Ok(None)) if context.cluster == ClusterIndex::MAIN => least,
        // What compaction has left is recent.
        Ok(Err(Error::Compacted { .. })) => Revision::ZERO,
        // Without heartbeats, the write rate is taken to grow with the number of objects.
        Ok(Ok(None) | Err(_)) | Err(_) => before(loaded, objects as u64).min(least),
    }
}

/// A revision that is older than `loaded` by the resume period; `None` if there are no heartbeats. Revisions have no
/// times, but one interval passes between two versions of a heartbeat.
async fn resume_period_before(context: &CacheContext, loaded: Revision) -> Result<Option<Revision>> {
    let read = |range: KeyRange, revision: Revision| {
        context.storage.range(RangeRequest::new(range).at(revision).keys_only())
    };

    let mut revision = loaded;
    let mut left = context.timing.resume_period;
    while !left.is_zero() {
        let heartbeats = read(context.heartbeats.clone(), revision).await?.kvs;
        if heartbeats.is_empty() {
            return Ok(None);
        }

        // Servers come and go, so each step takes the last renewal of any. Without one, all history may be recent.
        let renewed = heartbeats.into_iter().filter(|kv| kv.version > 1).max_by_key(|kv| kv.mod_revision);
        let Some(renewed) = renewed else { return Ok(Some(Revision::ZERO)) };

        let earlier = read(KeyRange::key(renewed.key), before(renewed.mod_revision, 1)).await?.kvs;
        revision = earlier.first().map_or(renewed.create_revision, |kv| kv.mod_revision);
        left = left.saturating_sub(context.timing.heartbeat_interval);
    }
    Ok(Some(revision))
}

fn before(revision: Revision, count: u64) -> Revision {
    Revision::new(revision.get().saturating_sub(count))
}

async fn replay<'a>(
    reflector: &Reflector,
    context: &CacheContext,
    mut segment: Segment<'a>,
) -> Result<Segment<'a>> {
    let from = segment.floor.next();
    let watch = |range: KeyRange| context.storage.watch(WatchRequest::new(range).from(from).with_prev());

    // Without progress notifications, only an event at the end or later shows that all changes have arrived. Some key
    // changed there, so watch all keys. If that is not allowed, cause a later event.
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
        // The last change in the range may be older than the end. Then only a progress notification shows that all
        // have arrived.
        context.storage.request_progress().await?;
        while let Ok(next) = timeout(context.timing.progress_interval, stream.next()).await {
            if segment.add(next)? {
                return Ok(segment);
            }
        }
    }
}

impl Segment<'_> {
    /// Returns whether all changes up to the end have arrived.
    fn add(&mut self, next: Option<Result<WatchUpdate>>) -> Result<bool> {
        let end = self.end;
        let update = next.unwrap_or(Err(Error::LeaderLost))?;
        let is_complete = update.revision() >= end;

        if let WatchUpdate::Events(events) = update {
            // A newer segment, or the reflector's own watch, has the events after the end.
            let events = events.into_iter().take_while(|event| event.revision() <= end);
            for event in events.filter(|event| self.range.contains(event.key())) {
                self.bytes += event_size(&event);
                self.events.push_back(event);
            }
        }

        while self.bytes > self.budget.ring_limit() && !self.events.is_empty() {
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

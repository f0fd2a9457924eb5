//! Backfill of watch history: changes made shortly before the initial list, so that clients can resume watches that
//! began before this process.
//!
//! It is read in segments of growing length, newest first, so that a timeout loses only the oldest part. It is trimmed
//! as the ring buffers are, so that a busy resource does not take the history of a quiet one.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use futures_util::StreamExt;
use pintle_storage::{
    ClusterIndex, Error, Event, KeyRange, KeyValue, RangeRequest, Result, Revision, WatchRequest,
    WatchStream, WatchUpdate,
};
use tokio::time::{Instant, sleep, timeout, timeout_at};

use super::initial_list::copy_out_of_page;
use super::{Reflector, custom_prefix};
use crate::budget::step;
use crate::context::CacheContext;
use crate::entry::ValueBuffers;
use crate::resource::LoadedHistory;

/// Changes in a reflector's range up to the revision of an initial list.
pub(super) struct Backfill {
    /// Length of the storage prefix.
    base: usize,
    /// By the prefixes of the resources that were registered at the start, of the unregistered keys, and of the custom
    /// resources that have changes.
    histories: BTreeMap<Box<[u8]>, LoadedHistory>,
    /// Size of all histories.
    bytes: usize,
    /// Every change above this revision was read, up to `loaded`.
    floor: Revision,
    loaded: Revision,
}

impl Backfill {
    /// A backfill without changes, for an initial list at the revision `loaded`.
    pub(super) fn new(reflector: &Reflector, loaded: Revision) -> Backfill {
        let resources = reflector.resources.read();
        let mut histories = BTreeMap::new();
        for resource in resources.each() {
            let fields = resource.read(|state| Arc::clone(state.map.fields()));
            histories.insert(resource.prefix.clone(), LoadedHistory::new(resource.prefix.len(), fields));
        }

        Backfill { base: resources.base, histories, bytes: 0, floor: loaded, loaded }
    }

    /// Reads the changes before the list with these `parts`. Those that storage has compacted, or does not deliver in
    /// time, are left out.
    pub(super) async fn read(
        &mut self,
        reflector: &Reflector,
        context: &CacheContext,
        parts: &[Vec<KeyValue>],
    ) {
        let objects = parts.iter().map(Vec::len).sum();
        let mut wanted = wanted_floor(context, self.loaded, objects).await;
        let listed = ListedValues::after(wanted, parts, context.buffers);
        let deadline = Instant::now() + context.timing.backfill_timeout;
        let mut length = context.backfill_revisions;

        // An empty store has no history.
        while self.floor > wanted && self.loaded > Revision::FIRST {
            let start = before(self.floor, length).max(wanted);
            match timeout_at(deadline, self.read_segment(reflector, context, &listed, start)).await {
                Ok(Ok(())) => {
                    self.floor = start;
                    length *= 2;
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
    }

    /// Revision above which every change was read.
    pub(super) fn floor(&self) -> Revision {
        self.floor
    }

    /// Prefixes of the resources that it has a history of.
    pub(super) fn prefixes(&self) -> impl Iterator<Item = &[u8]> {
        self.histories.keys().map(|prefix| &prefix[..])
    }

    /// Takes the history of a resource, with the revision above which it has read every change.
    pub(super) fn take(&mut self, prefix: &[u8]) -> (LoadedHistory, Revision) {
        match self.histories.remove(prefix) {
            Some(history) => (history, self.floor),
            None if custom_prefix(prefix, self.base).is_some() => (LoadedHistory::default(), self.floor),
            // It was registered meanwhile, so its changes are among those of the unregistered keys.
            None => (LoadedHistory::default(), self.loaded),
        }
    }

    /// Reads the changes after `start` up to the floor.
    async fn read_segment(
        &mut self,
        reflector: &Reflector,
        context: &CacheContext,
        listed: &ListedValues<'_>,
        start: Revision,
    ) -> Result<()> {
        let end = self.floor;
        let mut stream = open_watch(reflector, context, start.next()).await?;

        loop {
            // The last change in the range may be older than the end. Then only a progress notification shows that all
            // have arrived.
            context.storage.request_progress().await?;

            while let Ok(next) = timeout(context.timing.progress_interval, stream.next()).await {
                let update = next.unwrap_or(Err(Error::LeaderLost))?;
                let is_complete = update.revision() >= end;

                if let WatchUpdate::Events(events) = update {
                    // A newer segment, or the reflector's own watch, has the events after the end.
                    let events = events.into_iter().take_while(|event| event.revision() <= end);
                    for event in events.filter(|event| reflector.range.contains(event.key())) {
                        self.add(event, listed);
                    }
                    self.shrink_to(context.budget.ring_limit());
                }

                if is_complete {
                    return Ok(());
                }
            }
        }
    }

    fn add(&mut self, event: Event, listed: &ListedValues<'_>) {
        let event = listed.detach(event);
        let key = event.key().clone();
        let prefix = custom_prefix(&key, self.base).unwrap_or_else(|| self.registered_prefix(&key));
        let new_history = || LoadedHistory::new(prefix.len(), Arc::default());
        let history = self.histories.entry(prefix.into()).or_insert_with(new_history);

        self.bytes -= history.bytes();
        history.add(event);
        self.bytes += history.bytes();
    }

    /// Prefix of the resource of a key that is not custom; the storage prefix if it is unregistered.
    fn registered_prefix<'a>(&self, key: &'a [u8]) -> &'a [u8] {
        let slashes = (self.base..key.len()).filter(|&index| key[index] == b'/');
        let prefixes = slashes.take(2).map(|index| &key[..=index]);
        let longest = prefixes.filter(|prefix| self.histories.contains_key(*prefix)).last();
        longest.unwrap_or(&key[..self.base])
    }

    /// Shrinks the largest histories until all together have at most `limit` bytes.
    fn shrink_to(&mut self, limit: usize) {
        while self.bytes > limit {
            let Some(largest) = self.histories.values_mut().max_by_key(|history| history.bytes()) else {
                return;
            };

            self.bytes -= largest.bytes();
            largest.shrink(step(limit));
            self.bytes += largest.bytes();
        }
    }
}

/// The recent values of the initial list. The last change of an object has the same value, and shares its memory.
struct ListedValues<'a> {
    /// Sorted by revision, which is the order in which changes arrive.
    values: Vec<(Revision, &'a KeyValue)>,
    buffers: ValueBuffers,
}

impl<'a> ListedValues<'a> {
    fn after(floor: Revision, parts: &'a [Vec<KeyValue>], buffers: ValueBuffers) -> ListedValues<'a> {
        let recent = parts.iter().flatten().filter(|kv| kv.mod_revision > floor);
        let mut values: Vec<_> = recent.map(|kv| (kv.mod_revision, kv)).collect();
        values.sort_unstable_by_key(|(revision, _)| *revision);
        ListedValues { values, buffers }
    }

    /// Returns the same event without a reference to the response. Otherwise one small change of a quiet resource would
    /// keep all that a busy one has in the same response.
    fn detach(&self, event: Event) -> Event {
        let copy = |kv| copy_out_of_page(kv, self.buffers);
        match event {
            Event::Put { kv, prev } => {
                Event::Put { kv: self.find(&kv).cloned().unwrap_or_else(|| copy(kv)), prev: prev.map(copy) }
            }
            Event::Delete { key, revision, prev } => {
                Event::Delete { key: Bytes::copy_from_slice(&key), revision, prev: prev.map(copy) }
            }
        }
    }

    /// Of several values that one revision has written, it finds only one.
    fn find(&self, kv: &KeyValue) -> Option<&'a KeyValue> {
        let position = self.values.binary_search_by_key(&kv.mod_revision, |(revision, _)| *revision).ok()?;
        let (_, listed) = self.values[position];
        if listed.key == kv.key { Some(listed) } else { None }
    }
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

/// Opens a watch of past changes with their previous values. It may cover more than the reflector's range.
async fn open_watch(reflector: &Reflector, context: &CacheContext, from: Revision) -> Result<WatchStream> {
    let watch = |range: KeyRange| context.storage.watch(WatchRequest::new(range).from(from).with_prev());
    if context.storage.reports_progress() {
        return watch(reflector.range.clone()).await;
    }

    // Without progress notifications, only an event at the end or later shows that all changes have arrived. Some key
    // changed there, so watch all keys. If that is not allowed, cause a later event.
    if let Ok(stream) = watch(KeyRange::all()).await {
        return Ok(stream);
    }

    let stream = watch(reflector.storage_range()).await?;
    reflector.write_progress_marker(&*context.storage).await?;
    Ok(stream)
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_storage::Payload;

    #[test]
    fn kept_change_does_not_keep_the_response_in_memory() {
        let response = Bytes::from(b"/registry/pods/ns/p{}".to_vec());
        let revision = Revision::FIRST;
        let version = |payload| KeyValue {
            key: response.slice(..19),
            payload,
            stale: false,
            create_revision: revision,
            mod_revision: revision,
            version: 1,
            lease: None,
        };
        let readable = || version(Payload::Bytes(response.slice(19..)));
        let undecryptable = version(Payload::Undecryptable("no key".into()));

        let mut backfill =
            Backfill { base: 10, histories: BTreeMap::new(), bytes: 0, floor: revision, loaded: revision };
        for event in [
            Event::Put { kv: undecryptable, prev: Some(readable()) },
            Event::Delete { key: response.slice(..19), revision: revision.next(), prev: Some(readable()) },
        ] {
            backfill.add(event, &ListedValues::after(Revision::ZERO, &[], ValueBuffers::Copied));
        }

        assert!(backfill.bytes > 0 && response.is_unique());
    }

    #[test]
    fn change_shares_only_the_listed_value_of_its_key_and_revision() {
        let version = |key: &'static str, revision| KeyValue {
            key: key.into(),
            payload: Payload::Bytes(format!("{key} at {revision}").into()),
            stale: false,
            create_revision: Revision::FIRST,
            mod_revision: Revision::new(revision),
            version: 1,
            lease: None,
        };
        let parts = [vec![version("a", 5), version("c", 3)]];
        let listed = ListedValues::after(Revision::ZERO, &parts, ValueBuffers::Copied);

        for (key, revision, is_shared) in [("a", 5, true), ("a", 3, false), ("a", 4, false), ("b", 5, false)]
        {
            let event = listed.detach(Event::Put { kv: version(key, revision), prev: None });
            let Event::Put { kv, .. } = event else { panic!("a put stays a put") };
            assert_eq!(kv, version(key, revision));
            assert_eq!(!kv.bytes().unwrap().is_unique(), is_shared, "{key} at {revision}");
        }
    }
}

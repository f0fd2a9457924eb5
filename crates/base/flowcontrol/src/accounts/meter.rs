//! The meter of one request, and the shard of its thread, which it charges.

use super::table::Table;
use super::{Counts, Key};
use crate::RequestUsage;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;

/// Charges one request to its account when it is dropped: after the response, or when the client gives up.
#[derive(Debug)]
pub struct Meter {
    shard: Arc<Shard>,
    usage: Arc<RequestUsage>,
    /// `None` once the shard has the key of a stream.
    key: Option<Key>,
    stream: Option<StreamId>,
}

impl Meter {
    pub(super) fn new(shard: Arc<Shard>, key: Key, usage: Arc<RequestUsage>) -> Meter {
        Meter { shard, usage, key: Some(key), stream: None }
    }

    /// Names the user, before the response starts.
    pub fn authenticated(&mut self, user: &str) {
        if let Some(key) = &mut self.key {
            key.set_user(user);
        }
    }

    /// Charges the request also while its response is being sent, which may take hours.
    pub fn start_stream(&mut self) {
        if let Some(mut key) = self.key.take() {
            key.shrink();
            self.stream = Some(self.shard.start_stream(key, Arc::clone(&self.usage)));
        }
    }

    /// What the request has used.
    pub fn usage(&self) -> &Arc<RequestUsage> {
        &self.usage
    }
}

impl Drop for Meter {
    fn drop(&mut self) {
        if let Some(key) = &self.key {
            self.shard.add(key, Counts::of(&self.usage));
        }
        if let Some(stream) = self.stream {
            self.shard.end_stream(stream);
        }
    }
}

/// Number of streams that are read under one lock.
const SLICE: usize = 256;

/// Number of a stream within its shard.
pub(super) type StreamId = u64;

/// What the requests of one thread have cost since it was last collected.
///
/// Aligned, so that no two shards share a cache line.
#[derive(Debug, Default)]
#[repr(align(128))]
pub(super) struct Shard(Mutex<State>);

#[derive(Debug, Default)]
struct State {
    ended: Table,
    streams: BTreeMap<StreamId, Stream>,
    next_stream: StreamId,
}

/// Response that is being sent. It counts in its own usage, without a lock.
#[derive(Debug)]
struct Stream {
    key: Key,
    usage: Arc<RequestUsage>,
    collected: Counts,
}

/// A stream at one collection.
#[derive(Debug)]
pub(super) struct StreamReading {
    pub(super) key: Key,
    /// Its cost since the last collection.
    pub(super) new_counts: Counts,
    pub(super) is_watch: bool,
}

impl Shard {
    pub(super) fn add(&self, key: &Key, counts: Counts) {
        self.0.lock().ended.add(key, counts);
    }

    pub(super) fn start_stream(&self, key: Key, usage: Arc<RequestUsage>) -> StreamId {
        let mut state = self.0.lock();
        let id = state.next_stream;
        state.next_stream += 1;
        state.streams.insert(id, Stream { key, usage, collected: Counts::default() });
        id
    }

    fn end_stream(&self, id: StreamId) {
        let mut state = self.0.lock();
        if let Some(mut stream) = state.streams.remove(&id) {
            let new_counts = stream.collect();
            state.ended.add(&stream.key, new_counts);
        }
    }

    /// Takes the counts of the requests that have ended, if there are any.
    pub(super) fn take_ended(&self) -> Option<Table> {
        let ended = std::mem::take(&mut self.0.lock().ended);
        if ended.is_empty() { None } else { Some(ended) }
    }

    /// Collects some streams from `position` on, and moves it behind them. `None` after the last one.
    pub(super) fn next_streams(&self, position: &mut StreamId) -> Option<Vec<StreamReading>> {
        let mut state = self.0.lock();
        let mut slice = Vec::new();
        for (id, stream) in state.streams.range_mut(*position..).take(SLICE) {
            *position = id + 1;
            let is_watch = stream.key.verb() == "watch";
            slice.push(StreamReading { key: stream.key.clone(), new_counts: stream.collect(), is_watch });
        }

        // Otherwise new streams could keep the collection from ending.
        if slice.len() < SLICE {
            *position = StreamId::MAX;
        }
        if slice.is_empty() { None } else { Some(slice) }
    }
}

impl Stream {
    fn collect(&mut self) -> Counts {
        let total = Counts::of(&self.usage);
        let previous = std::mem::replace(&mut self.collected, total);
        total.since(previous)
    }
}

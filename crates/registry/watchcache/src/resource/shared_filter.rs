//! Filters that watchers share: thousands of nodes watch with the same selector, and only the first of them has to
//! apply it to a change.

use std::collections::HashMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Weak};

use parking_lot::Mutex;
use pintle_meta::Str;

use super::change::{Change, Selected};
use super::ring::Seq;
use crate::entry::{Entry, Unreadable};
use crate::filter::{Filter, LabelHint, passes};

/// Number of recent changes whose results a filter remembers.
const RESULTS: usize = 64;
/// Bits of a result, below the number of its change.
const KNOWN: u64 = 0b100;
const PREVIOUS: u64 = 0b010;
const CURRENT: u64 = 0b001;
const SEQ_SHIFT: u32 = 3;

/// The filters of one resource that are in use, by their keys.
#[derive(Clone, Debug, Default)]
pub(crate) struct SharedFilters(Arc<Mutex<HashMap<Str, Weak<SharedFilter>>>>);

/// A filter with its results for recent changes.
pub(crate) struct SharedFilter {
    filter: Arc<dyn Filter>,
    /// At the position of the change's number modulo [`RESULTS`]. Each holds that number and the result in one word,
    /// so relaxed loads and stores are enough.
    results: [AtomicU64; RESULTS],
    /// Its place among the filters of the resource, if it is shared.
    listed: Option<(SharedFilters, Str)>,
}

impl SharedFilters {
    /// The filter with this key, which is `filter` if none is in use. One without a key has a single watcher.
    pub(crate) fn share(&self, key: Option<Str>, filter: Arc<dyn Filter>) -> Arc<SharedFilter> {
        let Some(key) = key else { return SharedFilter::new(filter, None) };

        let mut filters = self.0.lock();
        if let Some(shared) = filters.get(&key).and_then(Weak::upgrade) {
            return shared;
        }

        let shared = SharedFilter::new(filter, Some((self.clone(), key.clone())));
        filters.insert(key, Arc::downgrade(&shared));
        shared
    }
}

impl SharedFilter {
    fn new(filter: Arc<dyn Filter>, listed: Option<(SharedFilters, Str)>) -> Arc<SharedFilter> {
        Arc::new(SharedFilter { filter, results: [const { AtomicU64::new(0) }; RESULTS], listed })
    }

    /// Labels that all selected objects have.
    pub(crate) fn label_hint(&self) -> Option<LabelHint> {
        self.filter.label_hint()
    }

    /// The result for the change with this number, if it is remembered.
    pub(crate) fn known(&self, seq: Seq) -> Option<Selected> {
        let result = self.result(seq).load(Ordering::Relaxed);
        if result & KNOWN == 0 || result >> SEQ_SHIFT != seq {
            return None;
        }
        Some(Selected { previous: result & PREVIOUS != 0, current: result & CURRENT != 0 })
    }

    /// Applies the filter to the change with this number, unless the result is remembered.
    pub(crate) fn select(&self, seq: Seq, change: &Change) -> Result<Selected, Unreadable> {
        if let Some(selected) = self.known(seq) {
            return Ok(selected);
        }

        let is_selected = |entry: &Option<Arc<Entry>>| {
            entry.as_ref().map_or(Ok(false), |entry| passes(&*self.filter, entry))
        };
        let selected =
            Selected { previous: is_selected(&change.previous)?, current: is_selected(&change.current)? };

        let previous = if selected.previous { PREVIOUS } else { 0 };
        let current = if selected.current { CURRENT } else { 0 };
        self.result(seq).store(seq << SEQ_SHIFT | KNOWN | previous | current, Ordering::Relaxed);
        Ok(selected)
    }

    fn result(&self, seq: Seq) -> &AtomicU64 {
        &self.results[(seq % RESULTS as u64) as usize]
    }
}

impl Drop for SharedFilter {
    fn drop(&mut self) {
        let Some((filters, key)) = &self.listed else { return };

        // A new watcher may have listed its own filter meanwhile.
        let mut filters = filters.0.lock();
        if filters.get(key).is_some_and(|listed| listed.strong_count() == 0) {
            filters.remove(key);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn filter_is_listed_while_a_watcher_has_it() {
        let filters = SharedFilters::default();
        let share = |key: &str| filters.share(Some(key.into()), Arc::new(|_: &Entry| true));

        let first = share("a");
        let second = share("a");
        assert!(Arc::ptr_eq(&first, &second));
        assert!(!Arc::ptr_eq(&first, &share("b")));

        drop(first);
        assert_eq!(filters.0.lock().len(), 1);
        drop(second);
        assert!(filters.0.lock().is_empty());
    }
}

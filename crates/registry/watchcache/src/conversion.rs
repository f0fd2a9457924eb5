//! Conversion of objects in batches. Lists, the initial events of watches, and watches that catch up all read ahead
//! into a [`ConversionQueue`], so that a conversion webhook gets many objects in one call.

use crate::entry::Entry;
use futures_util::future::BoxFuture;
use pintle_meta::Status;
use std::collections::VecDeque;
use std::fmt;
use std::sync::Arc;

/// Most objects in a batch.
const BATCH_OBJECTS: usize = 500;
/// Stored bytes of a batch. The last object may exceed this.
const BATCH_BYTES: usize = 1 << 20;

/// Conversion of objects that needs I/O.
pub trait Converter: Send + Sync {
    /// Converts the first of `entries`, and as many of the following ones as it likes. Each result has the key and the
    /// revisions of its original. Converted entries stay as they are.
    ///
    /// # Errors
    /// The status for the client, if the first entry can't be converted.
    fn convert<'a>(&'a self, entries: &'a [Arc<Entry>]) -> BoxFuture<'a, Result<Vec<Arc<Entry>>, Status>>;
}

/// One batch of objects on its way through a [`Converter`]. They leave in the order in which they were added.
#[derive(Clone)]
pub struct ConversionQueue {
    converter: Arc<dyn Converter>,
    /// These leave first.
    converted: VecDeque<Arc<Entry>>,
    stored: VecDeque<Arc<Entry>>,
    stored_bytes: usize,
}

impl ConversionQueue {
    /// An empty queue.
    pub fn new(converter: Arc<dyn Converter>) -> ConversionQueue {
        ConversionQueue { converter, converted: VecDeque::new(), stored: VecDeque::new(), stored_bytes: 0 }
    }

    /// Whether it has a whole batch.
    pub fn is_full(&self) -> bool {
        self.stored.len() >= BATCH_OBJECTS || self.stored_bytes >= BATCH_BYTES
    }

    /// Adds an object as it is stored.
    pub fn push(&mut self, entry: Arc<Entry>) {
        self.stored_bytes += entry.size();
        self.stored.push_back(entry);
    }

    /// The next object, converted; `None` if the queue is empty. Safe to cancel.
    ///
    /// # Errors
    /// Those of the converter.
    pub async fn pop(&mut self) -> Result<Option<Arc<Entry>>, Status> {
        if self.converted.is_empty() && !self.stored.is_empty() {
            let converted = self.converter.convert(self.stored.make_contiguous()).await?;
            assert!(
                (1..=self.stored.len()).contains(&converted.len()),
                "a converter returns the first entries"
            );

            for original in self.stored.drain(..converted.len()) {
                self.stored_bytes -= original.size();
            }
            self.converted = converted.into();
        }
        Ok(self.converted.pop_front())
    }

    pub(crate) fn len(&self) -> usize {
        self.converted.len() + self.stored.len()
    }
}

impl fmt::Debug for ConversionQueue {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ConversionQueue").field("len", &self.len()).finish_non_exhaustive()
    }
}

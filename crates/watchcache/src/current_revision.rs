//! The current revision of storage, read once for all concurrent callers. A caller gets the result of a read that began
//! after its call, so that consistent reads see every write that was acknowledged before them.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use pintle_storage::{Error as StorageError, Reason, Result, Revision, Storage};
use tokio::sync::{Notify, watch};

#[derive(Debug)]
pub(crate) struct CurrentRevision {
    /// Number of the last read that began.
    started: AtomicU64,
    requested: Notify,
    last_read: watch::Sender<LastRead>,
}

#[derive(Debug)]
struct LastRead {
    number: u64,
    result: Result<Revision>,
}

impl CurrentRevision {
    pub(crate) fn new() -> CurrentRevision {
        let no_read = LastRead { number: 0, result: Ok(Revision::ZERO) };
        CurrentRevision {
            started: AtomicU64::new(0),
            requested: Notify::new(),
            last_read: watch::Sender::new(no_read),
        }
    }

    /// A revision at or above that of every write acknowledged before the call.
    pub(crate) async fn revision(&self) -> Result<Revision> {
        let mut reads = self.last_read.subscribe();

        // A read that is in progress may have missed a write. Any read with a higher number begins after this point.
        let number = self.started.load(Ordering::SeqCst) + 1;
        self.requested.notify_one();

        match reads.wait_for(|read| read.number >= number).await {
            Ok(read) => read.result.clone(),
            Err(_) => Err(StorageError::NotApplied(Reason::Stopped)),
        }
    }

    /// Reads the revision whenever it was requested.
    pub(crate) async fn run(&self, storage: Arc<dyn Storage>) {
        loop {
            // `Notify` stores one permit, so all requests that arrive during a read share the next one.
            self.requested.notified().await;
            // The number rises before the read begins, so that later callers wait for the next read.
            let number = self.started.fetch_add(1, Ordering::SeqCst) + 1;
            let result = storage.revision().await;
            self.last_read.send_replace(LastRead { number, result });
        }
    }

    /// Fails all current and future calls.
    pub(crate) fn stop(&self) {
        let result = Err(StorageError::NotApplied(Reason::Stopped));
        self.last_read.send_replace(LastRead { number: u64::MAX, result });
    }
}

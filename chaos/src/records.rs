//! What the clients of a run share: their observations, and what each must know about the others.

use crate::history::History;
use crate::observations::{Access, Leased, Read, Watched, Written};
use parking_lot::Mutex;
use pintle_storage::Error;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

/// Observations of all clients.
#[derive(Debug, Default)]
pub struct Records {
    /// Operations on single keys, and the logical clock.
    pub history: History,
    /// Successful reads.
    pub reads: Mutex<Vec<Read>>,
    /// Acknowledged writes of other keys than the single ones.
    pub written: Mutex<Vec<Written>>,
    /// Granted leases.
    pub leases: Mutex<Vec<Leased>>,
    /// Calls of users whose rights change.
    pub accesses: Mutex<Vec<Access>>,
    /// The first one is a complete watch of all keys. Its events define the history.
    pub watches: Mutex<Vec<Watched>>,
    /// Errors that no fault explains.
    pub(crate) errors: Mutex<Vec<String>>,
    /// Number of requests by outcome.
    pub counts: Counts,
    /// Revision and time of each acknowledged write of a single key.
    pub acknowledgements: Mutex<Vec<(u64, u64)>>,
    /// Time at which the last put was acknowledged.
    pub last_write: AtomicU64,
    /// Number of running clients; their last operations are not recorded yet.
    pub running_clients: AtomicU64,
    /// Highest revision up to which a compaction was requested.
    pub compacted: AtomicU64,
    /// Highest revision of any acknowledged write or linearizable read.
    acknowledged: AtomicU64,
    values: AtomicU64,
    is_stopped: AtomicBool,
}

/// Number of requests by outcome.
#[derive(Debug, Default)]
pub struct Counts {
    done: AtomicU64,
    rejected: AtomicU64,
    /// The rejections because disks were full.
    no_space: AtomicU64,
    unknown: AtomicU64,
}

impl Records {
    /// Lets the clients end after their current operations. The watches continue.
    pub fn stop(&self) {
        self.is_stopped.store(true, Ordering::Relaxed);
    }

    /// Whether clients must begin no further operation.
    pub fn is_stopped(&self) -> bool {
        self.is_stopped.load(Ordering::Relaxed)
    }

    /// A value that nobody has written yet.
    pub fn next_value(&self) -> u64 {
        self.values.fetch_add(1, Ordering::Relaxed) + 1
    }

    /// Revision up to which all complete watches have received their events. Later ones must not be compacted.
    pub fn delivered(&self) -> u64 {
        let watches = self.watches.lock();
        watches.iter().filter(|watch| watch.is_complete).map(Watched::reached).min().unwrap_or(0)
    }

    pub(crate) fn acknowledged(&self) -> u64 {
        self.acknowledged.load(Ordering::SeqCst)
    }

    pub(crate) fn acknowledge(&self, revision: u64) {
        self.acknowledged.fetch_max(revision, Ordering::SeqCst);
    }
}

impl Counts {
    /// Number of successful, rejected and unknown requests.
    pub fn all(&self) -> [u64; 3] {
        [&self.done, &self.rejected, &self.unknown].map(|count| count.load(Ordering::Relaxed))
    }

    /// How many of the rejections were because disks were full.
    pub fn no_space(&self) -> u64 {
        self.no_space.load(Ordering::Relaxed)
    }

    pub(crate) fn add<T>(&self, outcome: &Result<T, Error>) {
        let count = match outcome {
            Ok(_) => &self.done,
            Err(error) if error.may_have_applied() => &self.unknown,
            Err(_) => &self.rejected,
        };
        count.fetch_add(1, Ordering::Relaxed);
        self.no_space.fetch_add(matches!(outcome, Err(Error::NoSpace)).into(), Ordering::Relaxed);
    }
}

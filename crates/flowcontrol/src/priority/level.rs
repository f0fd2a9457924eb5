//! A priority level: the numbers that requests change without a lock. It outlives changes of its object.

use super::EXEMPT;
use super::retry_after::RetryAfter;
use crate::Rejection;
use parking_lot::Mutex;
use std::sync::atomic::Ordering::{Relaxed, SeqCst};
use std::sync::atomic::{AtomicU32, AtomicU64};
use tokio::time::Instant;

#[derive(Debug)]
pub(super) struct Level {
    pub(super) name: String,
    pub(super) is_exempt: bool,
    /// Copy of the nominal limit: up to this many seats are taken without the dispatcher.
    pub(super) nominal: AtomicU32,
    /// Requests that are at the dispatcher or in a queue.
    pub(super) waiting: AtomicU32,
    pub(super) dispatched: AtomicU64,
    /// All rejections, also those of the next two fields.
    pub(super) rejected: AtomicU64,
    pub(super) timed_out: AtomicU64,
    pub(super) cancelled: AtomicU64,
    seats: AtomicU32,
    created: Instant,
    retry_after: Mutex<RetryAfter>,
}

impl Level {
    pub(super) fn new(name: &str) -> Level {
        Level {
            name: name.to_owned(),
            is_exempt: name == EXEMPT,
            nominal: AtomicU32::new(0),
            waiting: AtomicU32::new(0),
            dispatched: AtomicU64::new(0),
            rejected: AtomicU64::new(0),
            timed_out: AtomicU64::new(0),
            cancelled: AtomicU64::new(0),
            seats: AtomicU32::new(0),
            created: Instant::now(),
            retry_after: Mutex::new(RetryAfter::new()),
        }
    }

    /// Seats in use.
    pub(super) fn seats(&self) -> u32 {
        self.seats.load(SeqCst)
    }

    /// Takes a seat if fewer than `limit` are in use.
    pub(super) fn take_seat(&self, limit: u32) -> bool {
        self.seats.fetch_update(SeqCst, SeqCst, |seats| (seats < limit).then(|| seats + 1)).is_ok()
    }

    /// Takes a seat if the level has one of its own, and no request came earlier.
    pub(super) fn take_own_seat(&self) -> bool {
        let limit = if self.is_exempt { u32::MAX } else { self.nominal.load(Relaxed) };
        self.waiting.load(SeqCst) == 0 && self.take_seat(limit)
    }

    /// Takes a seat, also beyond the limits.
    pub(super) fn force_seat(&self) {
        self.seats.fetch_add(1, SeqCst);
    }

    pub(super) fn return_seat(&self) {
        self.seats.fetch_sub(1, SeqCst);
    }

    /// Counts a rejection, and returns `Retry-After` in seconds.
    pub(super) fn reject(&self, rejection: Rejection) -> u64 {
        self.rejected.fetch_add(1, Relaxed);
        if rejection == Rejection::TimeOut {
            self.timed_out.fetch_add(1, Relaxed);
        } else if rejection == Rejection::Cancelled {
            self.cancelled.fetch_add(1, Relaxed);
        }

        self.retry_after.lock().reject(self.created.elapsed().as_secs())
    }
}

//! A priority level: the numbers that requests change without a lock. It outlives changes of its object.

use super::EXEMPT;
use crate::Rejection;
use parking_lot::Mutex;
use std::collections::VecDeque;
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

/// Longest delay, in seconds.
const DELAY_MAX: u64 = 32;
/// Rejections per second from which the delay doubles.
const DOUBLING_RATE: u64 = 3;

/// Recent rejections of one level. Times are seconds since any start. `Retry-After` doubles while rejections go on, and
/// falls by a second when they become rare.
///
/// Upstream: flowcontrol.droppedRequestsStats
#[derive(Debug)]
struct RetryAfter {
    delay: u64,
    doubled_at: Option<u64>,
    /// Oldest first.
    recent: VecDeque<Second>,
}

#[derive(Debug)]
struct Second {
    time: u64,
    rejections: u64,
}

impl RetryAfter {
    fn new() -> RetryAfter {
        RetryAfter { delay: 1, doubled_at: None, recent: VecDeque::new() }
    }

    /// Records a rejection, and returns the delay for it.
    fn reject(&mut self, now: u64) -> u64 {
        match self.recent.back_mut() {
            Some(last) if last.time >= now => last.rejections += 1,
            _ => {
                self.adjust(now);
                self.recent.push_back(Second { time: now, rejections: 1 });
            }
        }
        self.delay
    }

    fn adjust(&mut self, now: u64) {
        self.recent.retain(|second| now - second.time <= DELAY_MAX);
        let within_delay = self.recent.iter().filter(|second| now - second.time <= self.delay);
        let rejections: u64 = within_delay.map(|second| second.rejections).sum();

        let has_had_effect = self.doubled_at.is_none_or(|time| now - time >= self.delay);
        if has_had_effect && rejections >= DOUBLING_RATE * self.delay {
            self.delay = DELAY_MAX.min(2 * self.delay);
            self.doubled_at = Some(now);
        } else if rejections < self.delay && self.delay > 1 {
            self.delay -= 1;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn delay_doubles_during_a_flood_and_falls_afterwards() {
        let mut retry_after = RetryAfter::new();
        let mut flood = |second| (0..3).map(|_| retry_after.reject(second)).max().unwrap();
        let delays: Vec<u64> = (0..100).map(&mut flood).collect();
        assert_eq!(delays[..9], [1, 2, 2, 4, 4, 4, 4, 8, 8]);
        assert_eq!(delays[99], DELAY_MAX);

        assert_eq!([200, 300, 400].map(|second| retry_after.reject(second)), [31, 30, 29]);
    }
}

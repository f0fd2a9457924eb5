//! `Retry-After` of a level: it doubles while rejections go on, and falls by a second when they become rare.
//!
//! Upstream: flowcontrol.droppedRequestsStats

use std::collections::VecDeque;

/// Longest delay, in seconds.
const DELAY_MAX: u64 = 32;
/// Rejections per second from which the delay doubles.
const DOUBLING_RATE: u64 = 3;

/// Recent rejections of one level. Times are seconds since any start.
#[derive(Debug)]
pub(super) struct RetryAfter {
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
    pub(super) fn new() -> RetryAfter {
        RetryAfter { delay: 1, doubled_at: None, recent: VecDeque::new() }
    }

    /// Records a rejection, and returns the delay for it.
    pub(super) fn reject(&mut self, now: u64) -> u64 {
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

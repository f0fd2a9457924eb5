//! The numbers of an account.

use crate::RequestUsage;
use serde::{Deserialize, Serialize};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

/// Cost of some requests.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Counts {
    /// CPU time.
    pub cpu_nanoseconds: u64,
    /// Requests.
    pub requests: u64,
    /// Bytes of response bodies.
    pub bytes: u64,
    /// Watch events.
    pub events: u64,
    /// Watches that are open now.
    pub watches: u64,
    /// Requests that flow control rejected.
    pub rejected: u64,
    /// Requests that got 401 or 403.
    pub denied: u64,
}

impl Counts {
    /// What one request has cost so far.
    pub(super) fn of(usage: &RequestUsage) -> Counts {
        Counts {
            cpu_nanoseconds: u64::try_from(usage.cpu_time().as_nanos()).unwrap_or(u64::MAX),
            requests: 1,
            bytes: usage.sent.bytes.load(Ordering::Relaxed),
            events: usage.sent.events.load(Ordering::Relaxed),
            watches: 0,
            rejected: u64::from(usage.rejection.get().is_some()),
            denied: u64::from(usage.sent.is_denial.load(Ordering::Relaxed)),
        }
    }

    pub(super) fn add(&mut self, more: Counts) {
        *self = self.combine(more, u64::saturating_add);
    }

    pub(super) fn since(self, earlier: Counts) -> Counts {
        self.combine(earlier, u64::saturating_sub)
    }

    /// The largest share of `total` that any of the numbers has. So whoever leads in one of them is heavy.
    pub(super) fn weight(self, total: Counts) -> f64 {
        let pairs = self.numbers().into_iter().zip(total.numbers());
        pairs.map(|(number, sum)| number as f64 / sum.max(1) as f64).fold(0.0, f64::max)
    }

    fn numbers(self) -> [u64; 7] {
        let Counts { cpu_nanoseconds, requests, bytes, events, watches, rejected, denied } = self;
        [cpu_nanoseconds, requests, bytes, events, watches, rejected, denied]
    }

    fn combine(self, other: Counts, operation: impl Fn(u64, u64) -> u64) -> Counts {
        Counts {
            cpu_nanoseconds: operation(self.cpu_nanoseconds, other.cpu_nanoseconds),
            requests: operation(self.requests, other.requests),
            bytes: operation(self.bytes, other.bytes),
            events: operation(self.events, other.events),
            watches: operation(self.watches, other.watches),
            rejected: operation(self.rejected, other.rejected),
            denied: operation(self.denied, other.denied),
        }
    }
}

/// What the response of one request has sent so far.
#[derive(Debug, Default)]
pub struct Sent {
    bytes: AtomicU64,
    events: AtomicU64,
    is_denial: AtomicBool,
}

impl Sent {
    /// Bytes of the body.
    pub fn bytes(&self) -> u64 {
        self.bytes.load(Ordering::Relaxed)
    }

    /// Counts a part of the body.
    pub fn add_bytes(&self, bytes: usize) {
        self.bytes.fetch_add(bytes as u64, Ordering::Relaxed);
    }

    /// Counts a watch event, without its bytes.
    pub fn add_event(&self) {
        self.events.fetch_add(1, Ordering::Relaxed);
    }

    /// Marks the response as 401 or 403.
    pub fn mark_denial(&self) {
        self.is_denial.store(true, Ordering::Relaxed);
    }
}

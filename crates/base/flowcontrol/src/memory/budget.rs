//! The budget, and the rule that decides which flow gets more of it.
//!
//! A flow may hold a multiple of what is still free (Choudhury and Hahne, "Dynamic queue length thresholds").
//! So the heaviest flow is always rejected first, and no request has to look at the other flows.

use super::connection::Connections;
use super::queue::Queue;
use super::shared::SharedData;
use crate::Flow;
use parking_lot::Mutex;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicUsize};
use tokio::sync::Notify;

/// A flow may hold this many times the free part of the budget: alone, eight ninths of it.
const HELD_PER_FREE: usize = 8;
/// A flow is light while it holds at most this fraction (1/n) of the free part of the margin.
pub(super) const LIGHT_SHARE: usize = 4;
/// Unsent data may always take this fraction (1/n) of the margin.
const UNSENT_SHARE: usize = 4;

/// Memory that the requests and connections of one server may take. It has no limit until a
/// [`MemoryMonitor`](super::MemoryMonitor) sets one.
#[derive(Debug)]
pub struct MemoryBudget {
    capacity: AtomicUsize,
    /// Bytes beyond the capacity that light flows may use. New connections get as much.
    margin: AtomicUsize,
    /// Sum of all charges.
    pub(super) used: AtomicUsize,
    /// Sum of the charges that were admitted in the margin.
    pub(super) used_of_margin: AtomicUsize,
    /// Part of the charges that waits for clients without a reservation.
    pub(super) unsent: AtomicUsize,
    /// Part of the charges that belongs to requests which wait for memory.
    pub(super) held_by_waiters: AtomicUsize,
    /// Notified when there may be more room, while requests wait.
    pub(super) released: Notify,
    /// Its lock is taken before that of a request.
    pub(super) shared: SharedData,
    /// Whether a response had to wait for room since the monitor last looked.
    pub(super) has_waiting: AtomicBool,
    /// Largest charge of a flow that was rejected although it held little, since the monitor last looked.
    pub(super) shortfall: AtomicUsize,
    /// Whether memory was asked for since the monitor last looked. `demand` is notified when that begins.
    pub(super) has_demand: AtomicBool,
    pub(super) demand: Notify,
    /// Flow of the last rejection, until the monitor logs it.
    pub(super) last_rejected: Mutex<Option<Arc<Flow>>>,
    /// Flow of the connections on which no request has been admitted.
    pub(super) new_connections: Arc<Flow>,
    pub(super) connections: Mutex<Connections>,
}

/// Memory of one flow.
#[derive(Debug, Default)]
pub struct MemoryAccount {
    pub(super) held: AtomicUsize,
    pub(super) queue: Queue,
}

/// The budget has no room for this flow.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the memory budget is used up")]
pub struct NoMemory;

/// Where a charge fits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Room {
    Capacity,
    Margin,
}

/// What is in use besides a charge that is asked for, in bytes.
#[derive(Clone, Copy, Debug)]
pub(super) struct OtherCharges {
    pub(super) of_flow: usize,
    pub(super) in_all: usize,
    pub(super) in_margin: usize,
}

impl Default for MemoryBudget {
    fn default() -> MemoryBudget {
        MemoryBudget {
            capacity: AtomicUsize::new(usize::MAX / 2),
            margin: AtomicUsize::new(0),
            used: AtomicUsize::new(0),
            used_of_margin: AtomicUsize::new(0),
            unsent: AtomicUsize::new(0),
            held_by_waiters: AtomicUsize::new(0),
            released: Notify::new(),
            shared: SharedData::default(),
            has_waiting: AtomicBool::new(false),
            shortfall: AtomicUsize::new(0),
            has_demand: AtomicBool::new(false),
            demand: Notify::new(),
            last_rejected: Mutex::new(None),
            new_connections: Arc::new(Flow::new("", "", "new connections", false, 0)),
            connections: Mutex::default(),
        }
    }
}

impl MemoryBudget {
    /// Size of the budget, in bytes.
    pub fn capacity(&self) -> usize {
        self.capacity.load(Relaxed)
    }

    /// The memory limit of the process in bytes, but at least 256 MiB. Unlike the capacity, it does not change with the load.
    pub fn nominal_limit(&self) -> usize {
        match self.margin() {
            0 => usize::MAX,
            margin => margin * super::monitor::MARGIN_SHARE,
        }
    }

    /// Bytes in use. They may exceed the capacity.
    pub fn used(&self) -> usize {
        self.used.load(Relaxed)
    }

    /// Whether more than three quarters of the budget are in use.
    pub fn is_tight(&self) -> bool {
        self.used() > self.tight_from()
    }

    pub(super) fn tight_from(&self) -> usize {
        self.capacity() / 4 * 3
    }

    pub(super) fn margin(&self) -> usize {
        self.margin.load(Relaxed)
    }

    pub(super) fn resize(&self, capacity: usize, margin: usize) {
        self.margin.store(margin, Relaxed);
        self.capacity.store(capacity, Relaxed);
        self.wake_waiters();
    }

    /// Lets the first request of each queue ask again.
    pub(super) fn wake_waiters(&self) {
        if self.held_by_waiters.load(Relaxed) > 0 {
            self.released.notify_waiters();
        }
    }

    /// Wakes the monitor. Only the first call after each of its samples writes anything.
    fn note_demand(&self) {
        if !self.has_demand.load(Relaxed) {
            self.has_demand.store(true, Relaxed);
            self.demand.notify_one();
        }
    }

    /// Bytes of the waiting requests of other flows that `flow` need not leave room for: they count against the margin.
    /// Otherwise the queue of a heavy flow would fill the part of the budget that this flow has to leave to others.
    fn waiting_beside(&self, flow: &Flow) -> usize {
        match self.held_by_waiters.load(Relaxed) {
            0 => 0,
            all => all.saturating_sub(flow.memory.queue.held_bytes()).min(self.margin()),
        }
    }

    /// Finds room for a charge of `bytes`.
    pub(super) fn room_for(&self, bytes: usize, others: OtherCharges) -> Result<Room, NoMemory> {
        self.note_demand();

        let free = self.capacity().checked_sub(others.in_all + bytes);
        if free.is_some_and(|free| others.of_flow / HELD_PER_FREE <= free) {
            return Ok(Room::Capacity);
        }

        // A watch or a connection that was admitted in the margin may outlast the shortage by hours. So such
        // charges only use up the margin as far as the capacity is still exceeded.
        let excess = others.in_all.saturating_sub(self.capacity());
        let free_margin = self.margin().saturating_sub(others.in_margin.min(excess));
        if others.of_flow + bytes <= free_margin / LIGHT_SHARE {
            return Ok(Room::Margin);
        }

        // This flow holds little, so the monitor reclaims memory from others to make room for its charge.
        if others.of_flow <= self.capacity() / HELD_PER_FREE {
            self.shortfall.fetch_max(bytes, Relaxed);
        }
        Err(NoMemory)
    }

    /// Unsent bytes up to which no response waits. So watches go on when the budget is full of charges that no
    /// wait would free.
    pub(super) fn unsent_allowance(&self) -> usize {
        self.margin() / UNSENT_SHARE
    }

    /// Whether `bytes` more would exceed the budget by half of the margin.
    pub(super) fn is_exceeded_with(&self, bytes: usize) -> bool {
        self.used() + bytes > self.capacity() + self.margin() / 2
    }

    /// Counts a rejected request of `flow`.
    pub(super) fn rejected(&self, flow: &Arc<Flow>) {
        metrics::counter!(super::monitor::REJECTED_REQUESTS).increment(1);
        // The flow is only for the log, so no request waits for this lock.
        if let Some(mut last) = self.last_rejected.try_lock() {
            *last = Some(Arc::clone(flow));
        }
    }
}

impl MemoryAccount {
    /// Bytes that the requests and connections of the flow hold.
    pub fn held(&self) -> usize {
        self.held.load(Relaxed)
    }
}

/// Bytes that count against the budget and against one flow.
///
/// The charge of one request or connection. Its owner sets it to zero at its end: a reference to the budget
/// in each charge would be one more counter that all processors write.
#[derive(Debug)]
pub(super) struct Charge {
    flow: Arc<Flow>,
    bytes: usize,
    /// Part of `bytes` that was admitted in the margin.
    in_margin: usize,
}

impl Charge {
    pub(super) fn new(flow: Arc<Flow>) -> Charge {
        Charge { flow, bytes: 0, in_margin: 0 }
    }

    pub(super) fn flow(&self) -> &Arc<Flow> {
        &self.flow
    }

    pub(super) fn bytes(&self) -> usize {
        self.bytes
    }

    /// Sets the size, whether there is room or not.
    pub(super) fn set(&mut self, budget: &MemoryBudget, bytes: usize) {
        if bytes > self.bytes {
            budget.note_demand();
        }

        replace(&budget.used, self.bytes, bytes);
        replace(&self.flow.memory.held, self.bytes, bytes);
        let has_shrunk = bytes < self.bytes;
        self.bytes = bytes;
        self.set_in_margin(budget, self.in_margin.min(bytes));
        if has_shrunk {
            budget.wake_waiters();
        }
    }

    /// Sets the size and the flow if there is room. Otherwise nothing changes.
    pub(super) fn try_set(
        &mut self,
        budget: &MemoryBudget,
        flow: &Arc<Flow>,
        bytes: usize,
    ) -> Result<(), NoMemory> {
        let own_bytes = if Arc::ptr_eq(&self.flow, flow) { self.bytes } else { 0 };
        let others = OtherCharges {
            of_flow: flow.memory.held().saturating_sub(own_bytes),
            in_all: budget.used().saturating_sub(self.bytes + budget.waiting_beside(flow)),
            in_margin: budget.used_of_margin.load(Relaxed).saturating_sub(self.in_margin),
        };
        let room = budget.room_for(bytes, others)?;

        self.move_to(flow);
        self.set(budget, bytes);
        self.set_in_margin(budget, if room == Room::Margin { bytes } else { 0 });
        Ok(())
    }

    /// Moves the charge to another flow.
    pub(super) fn move_to(&mut self, flow: &Arc<Flow>) {
        if !Arc::ptr_eq(&self.flow, flow) {
            replace(&self.flow.memory.held, self.bytes, 0);
            replace(&flow.memory.held, 0, self.bytes);
            self.flow = Arc::clone(flow);
        }
    }

    fn set_in_margin(&mut self, budget: &MemoryBudget, bytes: usize) {
        replace(&budget.used_of_margin, self.in_margin, bytes);
        self.in_margin = bytes;
    }
}

/// Replaces one term of a sum. Writes nothing if it stays the same.
pub(super) fn replace(sum: &AtomicUsize, old: usize, new: usize) {
    if new > old {
        sum.fetch_add(new - old, Relaxed);
    } else if new < old {
        sum.fetch_sub(old - new, Relaxed);
    }
}

//! Bytes that count against the budget and against one flow.

use super::budget::{MemoryBudget, NoMemory, OtherCharges, Room};
use crate::Flow;
use std::sync::Arc;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;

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
        self.bytes = bytes;
        self.set_in_margin(budget, self.in_margin.min(bytes));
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
            in_all: budget.used().saturating_sub(self.bytes),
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

//! Closes connections to free memory that rejections can't: a client may keep it for as long as it likes.
//!
//! The unit is the connection, because only closing it frees the buffers of TLS and of the kernel.

use super::budget::MemoryBudget;
use super::connection::ConnectionMemory;
use super::request::GRANULE;
use crate::Flow;
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Weak};

/// Connections are closed when less than this fraction (1/n) of the budget is free. One flow alone never
/// gets that far.
const FREE_MIN: usize = 16;
/// Fraction (1/n) of the budget that is free afterwards.
const FREE_GOAL: usize = 8;
/// Connections whose sizes differ by less than this many bytes are closed in the order of their age.
const SIZE_CLASS: usize = 256 * 1024;
/// Unsent bytes from which any stalled connection is closed when the process is about to be killed.
const STALLED_LARGE: usize = 64 * 1024;

/// A flow with its connections, the oldest first.
struct Holder {
    flow: Arc<Flow>,
    /// Bytes of the flow, without those of closed connections.
    held: usize,
    /// Each with the bytes that it holds.
    connections: Vec<(Arc<ConnectionMemory>, usize)>,
}

impl MemoryBudget {
    /// Notes the progress of each connection. One that makes none until the next call is idle or stalled.
    pub(super) fn inspect_connections(&self) {
        for connection in self.open_connections() {
            connection.activity.inspect();
        }
    }

    /// Bytes of the charges whose memory is certainly allocated.
    pub(super) fn allocated(&self) -> usize {
        self.open_connections().iter().map(|connection| connection.allocated()).sum()
    }

    /// Closes connections of the heaviest flows if memory is short. Returns the heaviest flow that lost one.
    pub(super) fn reclaim(&self) -> Option<Arc<Flow>> {
        let capacity = self.capacity();
        let margin = self.margin();
        let shortfall = self.shortfall.swap(0, Relaxed);
        let has_waiting = self.has_waiting.swap(false, Relaxed);
        let mut used = self.used();
        if shortfall == 0 && !has_waiting && used <= capacity - capacity / FREE_MIN {
            return None;
        }

        let holders = self.holders(&mut used);
        let goal = (capacity - capacity / FREE_GOAL).saturating_sub(shortfall);
        // The loop below closes no connection of a flow that holds less than this.
        let heavy_min = margin.min(holders.first()?.held / 2);
        let mut victim = None;

        for Holder { flow, mut held, mut connections } in holders {
            let is_new = Arc::ptr_eq(&flow, &self.new_connections);
            // The sort is stable, so the oldest connection of a size class stays first.
            connections.sort_by_key(|(_, bytes)| Reverse(bytes / SIZE_CLASS));

            for (connection, bytes) in connections {
                if used <= goal || held < heavy_min {
                    break;
                }

                let is_waiting = connection.activity.is_idle() || connection.activity.stalled_bytes() > 0;
                let may_interrupt = held > margin / 2 && (is_new || used > capacity + margin);
                if is_waiting || may_interrupt {
                    connection.close();
                    used = used.saturating_sub(bytes);
                    held = held.saturating_sub(bytes);
                    victim.get_or_insert_with(|| Arc::clone(&flow));
                }
            }
        }

        // Together, the paused clients of light flows could make watches wait for ever.
        if has_waiting && used > goal {
            let most_stalled = self.close_most_stalled();
            return victim.or(most_stalled);
        }
        victim
    }

    /// Closes the connections with the most stalled data, until the rest makes no watch wait. Returns the flow
    /// of the first.
    fn close_most_stalled(&self) -> Option<Arc<Flow>> {
        let open = self.open_connections().into_iter().filter(|connection| !connection.is_closed());
        let mut stalled: Vec<_> =
            open.map(|connection| (connection.activity.stalled_bytes(), connection)).collect();
        stalled.sort_by_key(|(bytes, _)| Reverse(*bytes));

        let mut stalled_bytes: usize = stalled.iter().map(|(bytes, _)| *bytes).sum();
        let mut victim = None;
        for (bytes, connection) in stalled {
            if stalled_bytes <= self.unsent_allowance() / 2 || bytes < GRANULE / 2 {
                break;
            }

            connection.close();
            stalled_bytes -= bytes;
            victim.get_or_insert_with(|| connection.flow());
        }
        victim
    }

    /// Closes all connections on which much data is stalled, whatever their charge: data that was shared
    /// when it was queued may be theirs alone by now. Returns the flow of one of them.
    pub(super) fn close_stalled(&self) -> Option<Arc<Flow>> {
        let mut victim = None;
        for connection in self.open_connections() {
            if !connection.is_closed() && connection.activity.stalled_bytes() >= STALLED_LARGE {
                connection.close();
                victim = Some(connection.flow());
            }
        }
        victim
    }

    /// Flows with open connections, the heaviest first. Subtracts from `used` what closed connections are
    /// about to release.
    fn holders(&self, used: &mut usize) -> Vec<Holder> {
        let mut by_flow = BTreeMap::new();
        for connection in self.open_connections() {
            let flow = connection.flow();
            let holder = by_flow.entry(Arc::as_ptr(&flow)).or_insert_with(|| Holder {
                held: flow.memory.held(),
                flow,
                connections: Vec::new(),
            });

            let bytes = connection.held();
            if connection.is_closed() {
                holder.held = holder.held.saturating_sub(bytes);
                *used = used.saturating_sub(bytes);
            } else {
                holder.connections.push((connection, bytes));
            }
        }

        let mut holders: Vec<Holder> = by_flow.into_values().collect();
        holders.sort_by_key(|holder| Reverse(holder.held));
        holders
    }

    fn open_connections(&self) -> Vec<Arc<ConnectionMemory>> {
        self.connections.lock().open.values().filter_map(Weak::upgrade).collect()
    }
}

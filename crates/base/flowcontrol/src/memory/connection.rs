//! Memory of one connection, and what tells whether closing it would interrupt any work.
//!
//! Connections are closed to free memory that rejections can't: a client may keep it for as long as it likes.
//! The unit is the connection, because only closing it frees the buffers of TLS and of the kernel.

use super::budget::{Charge, MemoryBudget, NoMemory, replace};
use super::request::GRANULE;
use crate::Flow;
use parking_lot::Mutex;
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicUsize};
use std::sync::{Arc, Weak};
use tokio::sync::Notify;

/// Bytes of a connection without requests and [`Buffers`]: its task, and the state of TLS and HTTP.
const CONNECTION_BYTES: usize = 24 * 1024;
/// Bytes of [`Buffers::incomplete`] that are never rejected: an upload must not cost a client its connection.
const INCOMPLETE_ALLOWANCE: usize = 32 * 1024;

/// Sizes of the buffers of a connection, in bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Buffers {
    /// Buffers that the server bounds, such as those of its output.
    pub bounded: usize,
    /// Frames and headers of which a part has arrived. They grow with what the client sends.
    pub incomplete: usize,
}

impl Buffers {
    /// Estimate for a TLS handshake, and for a protocol whose library keeps buffers. Each connection starts
    /// with it.
    pub const ESTIMATED: Buffers = Buffers { bounded: 40 * 1024, incomplete: 0 };

    /// Charge of a connection that has these buffers.
    fn charge(self) -> usize {
        CONNECTION_BYTES + self.bounded + self.incomplete
    }
}

/// Connections that can be closed, by number: the oldest first.
#[derive(Debug, Default)]
pub(super) struct Connections {
    pub(super) open: BTreeMap<u64, Weak<ConnectionMemory>>,
    next_number: u64,
}

/// Memory of one connection. It counts against the heaviest flow that has used the connection.
#[derive(Debug)]
pub struct ConnectionMemory {
    pub(super) budget: Arc<MemoryBudget>,
    charge: Mutex<Charge>,
    /// Bytes of the connection and its requests.
    pub(super) held: AtomicUsize,
    pub(super) activity: Activity,
    is_closed: AtomicBool,
    closing: Notify,
}

/// Registration of a connection. Until it is dropped, the budget may ask to close the connection.
#[derive(Debug)]
pub struct OpenConnection {
    memory: Arc<ConnectionMemory>,
    number: u64,
}

impl MemoryBudget {
    /// Charges a new connection.
    ///
    /// # Errors
    /// If the budget is used up, and new connections have used up their margin.
    pub fn connect(self: &Arc<Self>) -> Result<OpenConnection, NoMemory> {
        if self.used() > self.capacity() && self.new_connections.memory.held() > self.margin() {
            metrics::counter!(super::monitor::CLOSED_CONNECTIONS).increment(1);
            return Err(NoMemory);
        }

        let mut charge = Charge::new(Arc::clone(&self.new_connections));
        charge.set(self, Buffers::ESTIMATED.charge());
        let memory = Arc::new(ConnectionMemory {
            budget: Arc::clone(self),
            held: AtomicUsize::new(charge.bytes()),
            charge: Mutex::new(charge),
            activity: Activity::default(),
            is_closed: AtomicBool::new(false),
            closing: Notify::new(),
        });

        let mut connections = self.connections.lock();
        let number = connections.next_number;
        connections.next_number += 1;
        connections.open.insert(number, Arc::downgrade(&memory));
        Ok(OpenConnection { memory, number })
    }
}

impl OpenConnection {
    /// Memory of the connection. It stays charged while a reference exists.
    pub fn memory(&self) -> &Arc<ConnectionMemory> {
        &self.memory
    }
}

impl Drop for OpenConnection {
    fn drop(&mut self) {
        self.memory.budget.connections.lock().open.remove(&self.number);
    }
}

impl ConnectionMemory {
    /// Sets the sizes of the buffers.
    ///
    /// # Errors
    /// If they have grown with large incomplete headers, and there is no room. The connection has to be closed.
    pub fn set_buffers(&self, buffers: Buffers) -> Result<(), NoMemory> {
        let bytes = buffers.charge();
        let mut charge = self.charge.lock();
        let before = charge.bytes();

        if bytes > before && buffers.incomplete > INCOMPLETE_ALLOWANCE {
            let flow = Arc::clone(charge.flow());
            if let Err(no_memory) = charge.try_set(&self.budget, &flow, bytes) {
                self.close();
                return Err(no_memory);
            }
        } else {
            charge.set(&self.budget, bytes);
        }
        replace(&self.held, before, bytes);
        Ok(())
    }

    /// Waits until the connection has to be closed to free its memory. Only one task may wait.
    pub async fn closing(&self) {
        while !self.is_closed() {
            self.closing.notified().await;
        }
    }

    fn close(&self) {
        let was_closed = self.is_closed.swap(true, Relaxed);
        if !was_closed {
            metrics::counter!(super::monitor::CLOSED_CONNECTIONS).increment(1);
            self.closing.notify_one();
        }
    }

    pub(super) fn is_closed(&self) -> bool {
        self.is_closed.load(Relaxed)
    }

    pub(super) fn held(&self) -> usize {
        self.held.load(Relaxed)
    }

    /// Part of the charges that is no reservation: its memory was allocated when the connection and its
    /// requests began.
    pub(super) fn allocated(&self) -> usize {
        CONNECTION_BYTES + GRANULE * self.activity.open_requests.load(Relaxed)
    }

    pub(super) fn flow(&self) -> Arc<Flow> {
        Arc::clone(self.charge.lock().flow())
    }

    /// Records that a request of `flow` was admitted. A new connection stays among the new ones, which are
    /// closed first, unless that flow has room for it.
    pub fn used_by(&self, flow: &Arc<Flow>) {
        let mut charge = self.charge.lock();
        if Arc::ptr_eq(charge.flow(), &self.budget.new_connections) {
            let bytes = charge.bytes();
            // The next request tries again.
            let _no_room = charge.try_set(&self.budget, flow, bytes);
        } else if flow.memory.held() > charge.flow().memory.held() {
            charge.move_to(flow);
        }
    }
}

impl Drop for ConnectionMemory {
    fn drop(&mut self) {
        self.charge.get_mut().set(&self.budget, 0);
    }
}

/// Progress of a connection from one inspection to the next. Requests and responses read no clock for it.
#[derive(Debug, Default)]
pub(super) struct Activity {
    open_requests: AtomicUsize,
    /// Whether no request was open at the last inspection, and none has begun since.
    is_quiet: AtomicBool,
    /// Whether it was quiet from the inspection before the last one to the last one.
    was_quiet: AtomicBool,
    /// Bytes of responses that wait for the client, in two generations.
    unsent: [AtomicUsize; 2],
    /// Generation that new data joins. It changes only when all data of the other one is sent.
    generation: AtomicUsize,
    /// Whether the last inspection found data of the older generation.
    was_stalled: AtomicBool,
}

impl Activity {
    pub(super) fn request_begins(&self) {
        self.open_requests.fetch_add(1, Relaxed);
        self.is_quiet.store(false, Relaxed);
    }

    pub(super) fn request_ends(&self) {
        self.open_requests.fetch_sub(1, Relaxed);
    }

    /// Records data that waits for the client. Returns its generation, for [`sent`](Self::sent).
    pub(super) fn queued(&self, bytes: usize) -> usize {
        let generation = self.generation.load(Relaxed);
        self.unsent[generation].fetch_add(bytes, Relaxed);
        generation
    }

    pub(super) fn sent(&self, bytes: usize, generation: usize) {
        self.unsent[generation].fetch_sub(bytes, Relaxed);
    }

    /// Compares with the previous inspection.
    fn inspect(&self) {
        let is_quiet = self.open_requests.load(Relaxed) == 0;
        let was_quiet = self.is_quiet.swap(is_quiet, Relaxed);
        self.was_quiet.store(was_quiet, Relaxed);

        // Data of the older generation was queued before the previous inspection.
        let older = 1 - self.generation.load(Relaxed);
        let is_stalled = self.unsent[older].load(Relaxed) > 0;
        self.was_stalled.store(is_stalled, Relaxed);
        if !is_stalled {
            self.generation.store(older, Relaxed);
        }
    }

    /// Whether there has been no request since the inspection before the last one.
    fn is_idle(&self) -> bool {
        self.was_quiet.load(Relaxed) && self.is_quiet.load(Relaxed)
    }

    /// All bytes that wait for the client.
    pub(super) fn unsent_bytes(&self) -> usize {
        self.unsent.iter().map(|bytes| bytes.load(Relaxed)).sum()
    }

    /// Bytes that have waited for the client since the inspection before the last one.
    pub(super) fn stalled_bytes(&self) -> usize {
        if !self.was_stalled.load(Relaxed) {
            return 0;
        }
        self.unsent[1 - self.generation.load(Relaxed)].load(Relaxed)
    }
}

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

    /// The flow that holds most, of those with an open connection.
    pub(super) fn heaviest_flow(&self) -> Option<Arc<Flow>> {
        self.open_connections()
            .iter()
            .map(|connection| connection.flow())
            .max_by_key(|flow| flow.memory.held())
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

//! Simulated network: messages arrive late, out of order, or not at all, depending on the seed.
//!
//! ```text
//! peers.rs   Raft messages and other requests between members
//! pipe.rs    streams: in order, but possibly delayed or reset
//! sockets.rs byte streams of the API servers, with faults of their own
//! mod.rs     messages: functions that run at their destination when they arrive
//! ```
//!
//! Each member has its own runtime and clock. Messages are delivered between the steps of the members.

mod peers;
mod pipe;
mod socket;
mod sockets;

pub(crate) use peers::NodeTransport;
pub use peers::url;
pub(crate) use pipe::{StreamSender, pipe};
pub(crate) use socket::Socket;
pub(crate) use sockets::Sockets;

use crate::random::Random;
use crate::trace::Trace;
use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use pintle_raftstore::node::Node;
use pintle_raftstore::raft::PeerError;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::Arc;
use std::time::Duration;
use tokio::runtime::Handle;
use tokio::sync::oneshot;
use tokio::time::timeout;

/// Address of a machine. Those of storage members count from 0.
pub type Address = usize;
/// Address of all clients.
pub(crate) const CLIENTS: Address = 1000;
/// A lost message is dropped after this time, when its sender has certainly timed out, in microseconds.
const LOSS_DELAY: u64 = 3_000_000;

/// Time until others detect the end of a process, in microseconds.
const EXIT_DETECTION_DELAY: u64 = 700;

/// Function that runs when a message arrives.
type Delivery = Box<dyn FnOnce(&Network) + Send>;

/// Handle to the simulated network.
#[derive(Clone)]
pub(crate) struct Network(Arc<Mutex<State>>);

struct State {
    /// Simulated time, in microseconds.
    now: u64,
    number: u64,
    in_flight: BTreeMap<(u64, u64), Delivery>,
    random: Random,
    quality: NetworkQuality,
    /// Time that each message takes in addition to the delays of the quality, in microseconds.
    distance: u64,
    /// Pairs of addresses (sender, receiver) whose messages are dropped.
    cut: BTreeSet<(Address, Address)>,
    /// Members whose own calls work, while the calls of other members to them hang.
    firewalled: BTreeSet<Address>,
    /// Pairs of addresses (caller, callee) whose calls fail at once.
    refused: BTreeSet<(Address, Address)>,
    up: BTreeMap<Address, ReachableNode>,
    trace: Trace,
    /// Leader of each term, according to messages.
    leaders: BTreeMap<u64, u64>,
    violations: Vec<String>,
}

/// Quality of the network.
#[derive(Clone, Copy, Debug)]
pub(crate) struct NetworkQuality {
    /// Maximum normal latency, in microseconds.
    pub(crate) delay: u64,
    /// One out of this many messages takes a hundred times as long.
    pub(crate) late: u64,
    /// One out of this many messages is lost; on a stream, this resets the stream.
    pub(crate) lost: u64,
    /// One out of this many append requests is delivered again at a random time.
    pub(crate) duplicated: u64,
}

impl NetworkQuality {
    /// Each message arrives once, in the next step.
    pub(crate) const RELIABLE: NetworkQuality =
        NetworkQuality { delay: 1000, late: u64::MAX, lost: u64::MAX, duplicated: u64::MAX };
    pub(crate) const GOOD: NetworkQuality =
        NetworkQuality { delay: 3000, late: 500, lost: 20_000, duplicated: 500 };
    pub(crate) const POOR: NetworkQuality =
        NetworkQuality { delay: 40_000, late: 40, lost: 150, duplicated: 20 };
}

/// Member that accepts requests.
#[derive(Clone)]
pub(crate) struct ReachableNode {
    pub(crate) node: Node,
    pub(crate) runtime: Handle,
}

impl fmt::Debug for Network {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Network").finish_non_exhaustive()
    }
}

impl Network {
    pub(crate) fn new(random: Random, trace: Trace) -> Network {
        Network(Arc::new(Mutex::new(State {
            now: 0,
            number: 0,
            in_flight: BTreeMap::new(),
            random,
            quality: NetworkQuality::GOOD,
            distance: 0,
            cut: BTreeSet::new(),
            firewalled: BTreeSet::new(),
            refused: BTreeSet::new(),
            up: BTreeMap::new(),
            trace,
            leaders: BTreeMap::new(),
            violations: Vec::new(),
        })))
    }

    /// Advances the time, and delivers all messages that are due.
    pub(crate) fn advance(&self, time: u64) {
        self.0.lock().now += time;
        while let Some(delivery) = self.take_due() {
            // Without the lock, because the delivery may send messages.
            delivery(self);
        }
    }

    fn take_due(&self) -> Option<Delivery> {
        let mut state = self.0.lock();
        let now = state.now;
        let first = state.in_flight.first_entry()?;
        if first.key().0 <= now { Some(first.remove()) } else { None }
    }

    /// Drops all undelivered messages at the end of a run.
    pub(crate) fn close(&self) {
        loop {
            let undelivered = {
                let mut state = self.0.lock();
                state.up.clear();
                std::mem::take(&mut state.in_flight)
            };
            if undelivered.is_empty() {
                return;
            }
            // Without the lock, because dropping a stream resets it.
            drop(undelivered);
        }
    }

    pub(crate) fn now(&self) -> u64 {
        self.0.lock().now
    }

    pub(crate) fn note(&self, what: fmt::Arguments<'_>) {
        let mut state = self.0.lock();
        let now = state.now;
        state.trace.note(now, what);
    }

    /// Hash of the trace, and its number of events.
    pub(crate) fn trace(&self) -> (u64, u64) {
        let state = self.0.lock();
        (state.trace.hash(), state.trace.events())
    }

    /// Violations that were detected in messages.
    pub(crate) fn take_violations(&self) -> Vec<String> {
        std::mem::take(&mut self.0.lock().violations)
    }

    pub(crate) fn set_quality(&self, quality: NetworkQuality) {
        self.0.lock().quality = quality;
    }

    pub(crate) fn set_distance(&self, distance: u64) {
        self.0.lock().distance = distance;
    }

    /// Drops all messages from `from` to `to`.
    pub(crate) fn cut(&self, from: Address, to: Address) {
        self.0.lock().cut.insert((from, to));
    }

    /// Makes the calls of other members to `address` hang. The responses to its own calls still arrive.
    pub(crate) fn drop_calls_to(&self, address: Address) {
        self.0.lock().firewalled.insert(address);
    }

    /// Makes the calls of `from` to `to` fail at once. The responses to the calls of `to` still arrive.
    pub(crate) fn refuse_calls(&self, from: Address, to: Address) {
        self.0.lock().refused.insert((from, to));
    }

    pub(crate) fn heal(&self) {
        let mut state = self.0.lock();
        state.cut.clear();
        state.firewalled.clear();
        state.refused.clear();
    }

    pub(crate) fn join(&self, address: Address, up: ReachableNode) {
        self.0.lock().up.insert(address, up);
    }

    pub(crate) fn leave(&self, address: Address) {
        self.0.lock().up.remove(&address);
    }

    pub(crate) fn up(&self, address: Address) -> Option<ReachableNode> {
        self.0.lock().up.get(&address).cloned()
    }

    fn is_cut(&self, from: Address, to: Address) -> bool {
        self.0.lock().cut.contains(&(from, to))
    }

    fn one_in(&self, rarity: u64) -> bool {
        self.0.lock().random.one_in(rarity)
    }

    fn draw(&self, below: u64) -> u64 {
        self.0.lock().random.below(below)
    }

    fn quality(&self) -> NetworkQuality {
        self.0.lock().quality
    }

    /// Random arrival time of a message that is sent now.
    fn arrival(&self) -> u64 {
        let mut state = self.0.lock();
        let NetworkQuality { delay, late, .. } = state.quality;
        let usual = state.random.below(delay) + 1;
        let latency = if state.random.one_in(late) { usual * 100 } else { usual };
        state.now + state.distance + latency
    }

    /// Schedules a delivery.
    fn at(&self, due: u64, delivery: Delivery) {
        let number = self.number();
        self.0.lock().in_flight.insert((due, number), delivery);
    }

    /// Unique number.
    fn number(&self) -> u64 {
        let mut state = self.0.lock();
        state.number += 1;
        state.number
    }

    /// Schedules a delivery after the end of a process. A runtime drops its tasks in an undefined order, so these
    /// deliveries are ordered by their `number`, and do not use the random number generator.
    fn after_end(&self, number: u64, delivery: Delivery) {
        let mut state = self.0.lock();
        let due = state.now + EXIT_DETECTION_DELAY;
        state.in_flight.insert((due, number), delivery);
    }

    /// Sends a message. If it is lost, the delivery is dropped later.
    fn send(&self, from: Address, to: Address, kind: &'static str, delivery: Delivery) {
        let due = self.arrival();
        self.note(format_args!("{from} -> {to} {kind}, due {due}"));

        let arrive = move |net: &Network| {
            if net.is_cut(from, to) || net.one_in(net.quality().lost) {
                net.note(format_args!("{from} -> {to} {kind} is lost"));
                // Dropped late, because the sender can't detect the loss immediately.
                net.at(net.now() + LOSS_DELAY, Box::new(move |_| drop(delivery)));
                return;
            }
            net.note(format_args!("{from} -> {to} {kind} arrives"));
            delivery(net);
        };

        self.at(due, Box::new(arrive));
    }

    /// Sends a request to an address, and waits for the response. With `member`, other members reject it.
    pub(crate) async fn call<T: Send + 'static>(
        &self,
        request: RequestOptions,
        work: impl FnOnce(Node) -> BoxFuture<'static, Result<T, PeerError>> + Send + 'static,
    ) -> Result<T, PeerError> {
        let RequestOptions { from, to, time, kind } = request;
        if self.0.lock().refused.contains(&(from, to)) {
            return Err(PeerError::Unreachable("connection refused".to_owned()));
        }
        if from != CLIENTS && self.0.lock().firewalled.contains(&to) {
            tokio::time::sleep(time.min(Duration::from_micros(LOSS_DELAY))).await;
            return Err(PeerError::TimedOut);
        }

        let (response, receiver) = oneshot::channel();
        let response = Reply { net: self.clone(), number: self.number(), response: Some(response) };

        let delivery = move |net: &Network| {
            let reply = move |net: &Network, outcome: Result<T, PeerError>| {
                net.send(to, from, kind, Box::new(move |_| response.send_response(outcome)));
            };

            let Some(up) = net.up(to) else {
                reply(net, Err(PeerError::Unreachable("connection refused".to_owned())));
                return;
            };

            let net = net.clone();
            up.runtime.spawn(async move {
                let outcome = work(up.node).await;
                reply(&net, outcome);
            });
        };

        self.send(from, to, kind, Box::new(delivery));
        match timeout(time, receiver).await {
            Ok(Ok(outcome)) => outcome,
            Ok(Err(_)) => Err(PeerError::ConnectionLost("connection reset".to_owned())),
            Err(_) => Err(PeerError::TimedOut),
        }
    }

    /// Checks that each term has only one leader, according to messages.
    fn note_leader(&self, term: u64, leader: u64) {
        let mut state = self.0.lock();
        let known = *state.leaders.entry(term).or_insert(leader);
        if known != leader {
            state.violations.push(format!("two leaders in term {term}: {known:x} and {leader:x}"));
        }
    }

    /// Forgets the leaders of a cluster that was replaced: the terms of a restored one begin again.
    pub(crate) fn forget_leaders(&self) {
        self.0.lock().leaders.clear();
    }
}

/// Addressing of a request.
#[derive(Clone, Copy, Debug)]
pub(crate) struct RequestOptions {
    pub(crate) from: Address,
    pub(crate) to: Address,
    /// Timeout, on the sender's clock.
    pub(crate) time: Duration,
    pub(crate) kind: &'static str,
}

/// Pending response. If it is dropped, the sender gets an error.
struct Reply<T: Send + 'static> {
    net: Network,
    number: u64,
    response: Option<oneshot::Sender<T>>,
}

impl<T: Send + 'static> Reply<T> {
    fn send_response(mut self, response: T) {
        if let Some(sender) = self.response.take() {
            // The caller may have timed out.
            let _ = sender.send(response);
        }
    }
}

impl<T: Send + 'static> Drop for Reply<T> {
    fn drop(&mut self) {
        if let Some(response) = self.response.take() {
            self.net.after_end(self.number, Box::new(move |_| drop(response)));
        }
    }
}

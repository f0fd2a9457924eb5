//! Limits the bytes of proposals that a leader has not applied yet. Without a limit, clients that write faster than the
//! disk or the quorum would cause minutes of pending work: memory would grow, and all writes would time out.
//!
//! ```text
//! enter --> waiting, in order --> in flight, at most a window of bytes --> applied
//!   |          '--> abandoned: the client has disconnected or waited too long
//!   '--> rejected immediately: too many bytes are waiting
//! ```
//!
//! The window adapts to the latency of proposals: it holds as much as can be applied within [`LATENCY`].

use super::ConsensusError;
use openraft::RaftTypeConfig;
use openraft::raft::responder::Responder;
use openraft::type_config::alias::LogIdOf;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::oneshot;
use tokio::time::Instant;

/// Target latency of a proposal in flight.
const LATENCY: Duration = Duration::from_secs(1);
/// Initial window in bytes.
const WINDOW_FIRST: usize = 16 << 20;
/// Minimum window in bytes.
const WINDOW_MIN: usize = 1 << 20;
/// Maximum window in bytes.
const WINDOW_MAX: usize = 64 << 20;
/// Minimum cost of a proposal in bytes. This also limits the number of proposals.
const COST_MIN: usize = 1 << 10;
/// Maximum bytes of waiting proposals, however fast they are applied.
const WAITING_MAX: usize = 512 << 20;
/// A proposal with a longer expected wait is rejected immediately.
const EXPECTED_WAIT_MAX: Duration = Duration::from_secs(2);
/// Maximum time that a proposal waits. Members that forward one wait slightly longer for its outcome.
const WAIT_MAX: Duration = Duration::from_secs(4);

/// Proposals that are waiting or in flight.
#[derive(Debug)]
pub(super) struct ProposalQueue(Mutex<State>);

#[derive(Debug)]
struct State {
    window: usize,
    in_flight: usize,
    /// Cost of each waiting proposal and how to admit it, by order of arrival.
    waiting: BTreeMap<u64, (usize, oneshot::Sender<()>)>,
    waiting_bytes: usize,
    /// How long the last proposal was in flight.
    latency: Duration,
    next: u64,
}

/// A proposal's place in the queue. Dropping it leaves the queue.
#[derive(Debug)]
pub(crate) struct QueuedProposal {
    queue: Arc<ProposalQueue>,
    number: u64,
    cost: usize,
    admitted: Instant,
}

impl ProposalQueue {
    pub(super) fn new() -> Arc<ProposalQueue> {
        Arc::new(ProposalQueue(Mutex::new(State {
            window: WINDOW_FIRST,
            in_flight: 0,
            waiting: BTreeMap::new(),
            waiting_bytes: 0,
            latency: Duration::ZERO,
            next: 0,
        })))
    }

    /// Waits until a proposal of this size in bytes may be made. Returns `None` if there are too many; nothing was
    /// proposed then.
    pub(super) async fn enter(self: &Arc<Self>, bytes: usize, deadline: Instant) -> Option<QueuedProposal> {
        let (mut proposal, admission) = {
            let mut state = self.0.lock();
            let cost = bytes.max(COST_MIN);

            // Nothing overtakes a waiting proposal, or small ones could starve a large one.
            if state.waiting.is_empty() && state.fits(cost) {
                return Some(self.admit(&mut state, cost));
            }
            if state.is_too_long_for(cost) {
                return None;
            }

            let (sender, receiver) = oneshot::channel();
            let number = state.number();
            state.waiting.insert(number, (cost, sender));
            state.waiting_bytes += cost;
            let queue = Arc::clone(self);
            (QueuedProposal { queue, number, cost, admitted: Instant::now() }, receiver)
        };

        let wait_deadline = deadline.min(proposal.admitted + WAIT_MAX);
        tokio::time::timeout_at(wait_deadline, admission).await.ok()?.ok()?;
        proposal.admitted = Instant::now();
        Some(proposal)
    }

    /// Registers a proposal that must not wait for others.
    pub(super) fn enter_at_once(self: &Arc<Self>, bytes: usize) -> QueuedProposal {
        self.admit(&mut self.0.lock(), bytes.max(COST_MIN))
    }

    fn admit(self: &Arc<Self>, state: &mut State, cost: usize) -> QueuedProposal {
        state.in_flight += cost;
        QueuedProposal { queue: Arc::clone(self), number: state.number(), cost, admitted: Instant::now() }
    }
}

impl State {
    fn number(&mut self) -> u64 {
        self.next += 1;
        self.next
    }

    /// Whether a proposal can be in flight now. A single one may have any size.
    fn fits(&self, cost: usize) -> bool {
        self.in_flight == 0 || self.in_flight + cost <= self.window
    }

    /// Whether the queue is so long that another proposal should be rejected.
    fn is_too_long_for(&self, cost: usize) -> bool {
        let bytes = self.waiting_bytes + cost;
        let in_flight = self.window.max(self.in_flight);
        // What is in flight was proposed within the last latency, so waiting bytes will take as long per byte.
        let expected_millis = self.latency.as_millis() * bytes as u128 / in_flight as u128;
        !self.waiting.is_empty() && (bytes > WAITING_MAX || expected_millis > EXPECTED_WAIT_MAX.as_millis())
    }

    fn admit_waiting(&mut self) {
        while let Some((&number, &(cost, _))) = self.waiting.first_key_value()
            && self.fits(cost)
        {
            self.waiting_bytes -= cost;
            self.in_flight += cost;
            if let Some((_, admission)) = self.waiting.remove(&number) {
                // If the proposal was abandoned just now, dropping it frees the space again.
                let _ = admission.send(());
            }
        }
    }
}

impl QueuedProposal {
    /// Marks the proposal as applied and adapts the window to its latency.
    pub(super) fn applied(self) {
        let mut state = self.queue.0.lock();
        state.latency = self.admitted.elapsed();
        if state.latency > LATENCY {
            state.window = state.window.saturating_sub(self.cost).max(WINDOW_MIN);
        } else if !state.waiting.is_empty() {
            state.window = (state.window + self.cost).min(WINDOW_MAX);
        }
    }
}

impl Drop for QueuedProposal {
    fn drop(&mut self) {
        let mut state = self.queue.0.lock();
        // A proposal that is not waiting was admitted, even if its client has not noticed that.
        match state.waiting.remove(&self.number) {
            Some((cost, _)) => state.waiting_bytes -= cost,
            None => state.in_flight -= self.cost,
        }
        state.admit_waiting();
    }
}

/// Receives the outcome of a proposal. It keeps the proposal's place in the queue until then, because a proposal
/// whose client no longer waits is still written and applied.
#[derive(Debug)]
pub(super) struct ProposalResponder<T> {
    client: oneshot::Sender<Result<T, ConsensusError>>,
    queued: QueuedProposal,
    is_committed: bool,
}

impl<T> ProposalResponder<T> {
    /// Creates a responder and the receiver of the outcome, which fails if consensus stops.
    pub(super) fn new(
        queued: QueuedProposal,
    ) -> (ProposalResponder<T>, oneshot::Receiver<Result<T, ConsensusError>>) {
        let (client, outcome) = oneshot::channel();
        (ProposalResponder { client, queued, is_committed: false }, outcome)
    }

    /// Fails a proposal that does not enter the log.
    pub(super) fn reject(self, error: ConsensusError) {
        // The client may no longer wait.
        let _ = self.client.send(Err(error));
    }
}

impl<C: RaftTypeConfig, T: Send + 'static> Responder<C, T> for ProposalResponder<T> {
    fn on_commit(&mut self, _: LogIdOf<C>) {
        self.is_committed = true;
    }

    fn on_complete(self, outcome: T) {
        if self.is_committed {
            self.queued.applied();
        }
        // The client may no longer wait.
        let _ = self.client.send(Ok(outcome));
    }
}

#[cfg(test)]
mod tests {
    use super::super::types::Config;
    use super::*;
    use futures_util::FutureExt;

    const LARGE: usize = 100 << 20;

    fn later() -> Instant {
        Instant::now() + Duration::from_secs(60)
    }

    fn is_empty(queue: &ProposalQueue) -> bool {
        let state = queue.0.lock();
        (state.in_flight, state.waiting_bytes, state.waiting.len()) == (0, 0, 0)
    }

    #[tokio::test(start_paused = true)]
    async fn admits_a_single_proposal_of_any_size_and_others_in_order() {
        let queue = ProposalQueue::new();
        let first = queue.enter(LARGE, later()).now_or_never().flatten().expect("it is the only one");
        let mut second = Box::pin(queue.enter(LARGE, later()));
        let mut third = Box::pin(queue.enter(1, later()));

        assert!((&mut second).now_or_never().is_none());
        assert!((&mut third).now_or_never().is_none(), "a small one does not overtake");

        drop(first);
        assert!((&mut third).now_or_never().is_none(), "the second fills the window");

        drop(second.await.unwrap());
        assert!(third.await.is_some());
        assert!(is_empty(&queue));
    }

    #[tokio::test(start_paused = true)]
    async fn drops_abandoned_proposals_and_rejects_late_ones() {
        let queue = ProposalQueue::new();
        let first = queue.enter(LARGE, later()).await.unwrap();

        let mut abandoned = Box::pin(queue.enter(LARGE, later()));
        assert!((&mut abandoned).now_or_never().is_none());
        drop(abandoned);
        assert!(queue.enter(1, later()).await.is_none(), "it waits no longer than WAIT_MAX");

        let mut waiting: Vec<_> = (0..5).map(|_| Box::pin(queue.enter(LARGE, later()))).collect();
        assert!(waiting.iter_mut().all(|waiting| waiting.now_or_never().is_none()));
        assert!(
            matches!(queue.enter(LARGE, later()).now_or_never(), Some(None)),
            "too many bytes are waiting"
        );

        drop((first, waiting));
        assert!(is_empty(&queue));
    }

    #[tokio::test(start_paused = true)]
    async fn rejects_large_proposals_immediately_on_a_slow_disk_and_queues_small_ones() {
        let queue = ProposalQueue::new();
        let size = 5 << 20;
        let slow: Vec<_> = (0..5).map(|_| queue.enter_at_once(size)).collect();
        tokio::time::advance(LATENCY).await;
        slow.into_iter().for_each(QueuedProposal::applied);

        let _in_flight = queue.enter_at_once(WINDOW_FIRST);
        let mut waiting: Vec<_> = (0..20).map(|_| Box::pin(queue.enter(size, later()))).collect();

        let rejected = waiting.iter_mut().filter_map(|waiting| waiting.now_or_never());
        assert_eq!(rejected.filter(Option::is_none).count(), 14, "30 MiB are two seconds of work");
        assert!(queue.enter(1, later()).now_or_never().is_none(), "it waits");
    }

    #[tokio::test]
    async fn an_abandoned_proposal_stays_in_flight_until_its_outcome() {
        let queue = ProposalQueue::new();
        let (responder, outcome) = ProposalResponder::new(queue.enter_at_once(1));
        drop(outcome);
        assert!(!is_empty(&queue));

        Responder::<Config, ()>::on_complete(responder, ());
        assert!(is_empty(&queue));
    }

    #[tokio::test(start_paused = true)]
    async fn adapts_the_window_to_the_latency_of_proposals() {
        let queue = ProposalQueue::new();
        let window = || queue.0.lock().window;

        for _ in 0..20 {
            let slow = queue.enter(1 << 20, later()).await.unwrap();
            tokio::time::advance(LATENCY * 2).await;
            slow.applied();
        }
        assert_eq!(window(), WINDOW_MIN);

        for _ in 0..100 {
            let fast = queue.enter(1 << 20, later()).await.unwrap();
            let mut waiting = Box::pin(queue.enter(LARGE, later()));
            assert!((&mut waiting).now_or_never().is_none());
            fast.applied();
        }
        assert_eq!(window(), WINDOW_MAX);
    }
}

//! Linearizable reads on any member. One read index request to the leader serves all waiting reads. They continue when
//! that index is applied on this member.

use crate::log::EntryId;
use crate::node::{Inner, Node, NodeError, Result};
use crate::raft::{ConsensusError, Lag, PeerError, Rejection};
use pintle_storage::{Error, Reason};
use pintle_wire::pintle::peer::ReadIndexRequest;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::sync::{mpsc, oneshot};
use tokio::time::{Instant, timeout_at};

/// Timeout of a read without a leader or quorum, as in etcd.
const READ_TIMEOUT: Duration = Duration::from_secs(7);
/// Maximum number of waiting reads.
const WAITING_MAX: usize = 65_536;
/// Delay before another attempt to reach the leader.
const PAUSE: Duration = Duration::from_millis(20);

type Waiting = oneshot::Sender<Result<()>>;

/// Queue of waiting reads.
#[derive(Debug)]
pub(in crate::node) struct LinearizableReads {
    queue: mpsc::Sender<Waiting>,
    /// Whether a read has shown that this member has caught up since its start.
    has_caught_up: AtomicBool,
}

impl LinearizableReads {
    pub(in crate::node) fn new() -> (LinearizableReads, mpsc::Receiver<Waiting>) {
        let (queue, receiver) = mpsc::channel(WAITING_MAX);
        (LinearizableReads { queue, has_caught_up: AtomicBool::new(false) }, receiver)
    }

    /// Waits until all writes acknowledged before this call can be read on this member.
    pub(in crate::node) async fn linearize(&self) -> Result<()> {
        let (sender, receiver) = oneshot::channel();
        self.queue.try_send(sender).map_err(|error| match error {
            mpsc::error::TrySendError::Full(_) => Error::NotApplied(Reason::TooManyRequests),
            mpsc::error::TrySendError::Closed(_) => Error::NotApplied(Reason::Stopped),
        })?;

        receiver.await.unwrap_or(Err(Error::NotApplied(Reason::Stopped).into()))
    }
}

/// Requests a read index for the waiting reads, one request after the other. A read that arrives during a request waits
/// for the next one, because the current one does not cover writes acknowledged after it began.
pub(in crate::node) async fn confirm_reads(inner: Arc<Inner>, mut queue: mpsc::Receiver<Waiting>) {
    while let Some(first) = queue.recv().await {
        let mut waiting = vec![first];
        while let Ok(another) = queue.try_recv() {
            waiting.push(another);
        }

        let outcome = inner.confirm_read().await;
        if outcome.is_err() {
            inner.counters.failed_read_indexes.fetch_add(1, Ordering::Relaxed);
        } else if inner.is_starting() && inner.keeps_up() {
            inner.reads.has_caught_up.store(true, Ordering::Relaxed);
        }
        for sender in waiting {
            // The reader may no longer wait.
            let _ = sender.send(outcome.clone());
        }
    }
}

/// Reads until this member has caught up, so that its start also ends if no client reads.
pub(in crate::node) async fn complete_start(inner: Arc<Inner>) {
    while inner.is_starting() {
        if inner.keeps_up()
            && let Err(error) = inner.reads.linearize().await
        {
            tracing::debug!(%error, "this member has not caught up since its start; trying again");
        }
        inner.next_tick(inner.timeouts.heartbeat).await;
    }
}

impl Node {
    /// Whether this member has not yet caught up with a leader since its start. etcd serves no client until then.
    pub(crate) fn is_starting(&self) -> bool {
        self.inner.is_starting()
    }
}

impl Inner {
    fn is_starting(&self) -> bool {
        !self.reads.has_caught_up.load(Ordering::Relaxed)
    }

    fn keeps_up(&self) -> bool {
        self.follows_leader() && self.consensus.lag() == Lag::None
    }

    /// Whether all acknowledged writes are applied here without asking anybody. This holds if this member is the only
    /// voter and has applied an entry of its current term, because it acknowledges only applied writes.
    pub(in crate::node) fn is_current(&self) -> bool {
        if self.store.awaits_first_revision() {
            return false;
        }
        if self.is_frozen() {
            return self.was_sole_voter();
        }

        let applied_term = self.store.applied().map(|entry_id| entry_id.term);
        applied_term.is_some() && self.consensus.sole_voter_term() == applied_term
    }

    /// Requests the read index from the leader and waits until it is applied here.
    async fn confirm_read(&self) -> Result<()> {
        let deadline = Instant::now() + READ_TIMEOUT;
        let timed_out = || Err(Error::NotApplied(Reason::TimedOut).into());

        let Ok(index) = timeout_at(deadline, self.leader_read_index()).await else {
            self.counters.slow_read_indexes.fetch_add(1, Ordering::Relaxed);
            return timed_out();
        };
        let index = index?;

        let applied = async {
            self.consensus.wait_applied(index).await.map_err(NodeError::from_read)?;
            self.wait_for_first_revision().await
        };
        timeout_at(deadline, applied).await.unwrap_or_else(|_| timed_out())
    }

    async fn leader_read_index(&self) -> Result<u64> {
        loop {
            let leadership = self.consensus.leadership();
            let result = match leadership.leader {
                Some(leader) if leader == self.identity.member => {
                    self.consensus.read_index().await.map(|entry_id| entry_id.index).map_err(Retry::of)
                }
                Some(leader) => self.forward_read_index(leader).await,
                None => Err(Retry::Changed),
            };

            match result {
                Ok(index) => return Ok(index),
                Err(Retry::Stopped(error)) => return Err(error),
                Err(Retry::Later) => tokio::time::sleep(PAUSE).await,
                Err(Retry::Changed) => {
                    // A leader that lost its quorum may regain it without a change of leadership.
                    let changed = self.consensus.leadership_after(leadership);
                    if let Ok(changed) = tokio::time::timeout(READ_TIMEOUT / 10, changed).await {
                        changed.map_err(NodeError::from_read)?;
                    }
                }
            }
        }
    }

    async fn forward_read_index(&self, leader: u64) -> std::result::Result<u64, Retry> {
        let peer = self.peer(leader).ok_or(Retry::Changed)?;
        // Read after the waiting reads began, so that the request confirms the leader for them.
        let term = self.consensus.current_term().await.map_err(Retry::of)?;
        let request = ReadIndexRequest { follower: self.identity.member, term };

        match self.consensus.while_leads(leader, peer.read_index(request)).await {
            Ok(response) => {
                self.consensus.links().note_response(leader);
                // Entries that this member has applied count only if they are those of the leader.
                let read = response.read.map(|read| EntryId { term: read.term, index: read.index });
                let leaders_term = read.map_or(0, |read| read.term);
                self.consensus.check_entries_of_leader(leaders_term, read.into_iter()).map_err(Retry::of)?;
                if response.term_nonce != self.consensus.term_nonce(leaders_term) {
                    // The next heartbeat of this leader shows whether the logs agree.
                    return Err(Retry::Later);
                }
                Ok(read.map_or(0, |read| read.index))
            }
            Err(PeerError::Rejected(Rejection::NotLeader(_))) => Err(Retry::Later),
            Err(error) => {
                tracing::debug!(%error, leader = format!("{leader:x}"), "can't get the read index");
                Err(Retry::Later)
            }
        }
    }
}

/// What to do after a failed request for the read index. It changes nothing, so it can always be repeated.
enum Retry {
    /// Retry after a delay.
    Later,
    /// Retry when the leader changes.
    Changed,
    /// Return the error.
    Stopped(NodeError),
}

impl Retry {
    fn of(error: ConsensusError) -> Retry {
        match error {
            ConsensusError::Stopped(_) => Retry::Stopped(NodeError::from_read(error)),
            ConsensusError::NoQuorum => Retry::Later,
            _ => Retry::Changed,
        }
    }
}

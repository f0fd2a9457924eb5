//! Consensus as the other modules use it: proposals, reads, membership changes and requests of peers.

mod elections;
mod error;
mod heartbeats;
mod lost_leader;
mod membership;
mod peer_requests;
mod proposals;
mod status;
#[cfg(test)]
mod tests;

pub use elections::DiskStall;
pub use error::ConsensusError;
pub use status::{Leadership, MemberStatus, Progress};

use super::disk_quota::DiskQuota;
use super::leader_contact::LeaderContact;
use super::links::Links;
use super::log_position::{LogPosition, SharedPosition};
use super::log_store::LogStore;
use super::network::{Network, RESPONSE_TIMEOUT};
use super::peers::Peers;
use super::pre_votes::PreVotes;
use super::proposal_queue::ProposalQueue;
use super::role_changes::role_changes;
use super::snapshot_receiver::SnapshotReceiver;
use super::state_machine::{Applier, entry_id};
use super::term_nonces::TermNonces;
use super::types::{Config, Member};
use crate::log::{EntryId, Log, LogReader};
use crate::store::Store;
use elections::Participation;
use error::{ended, stopped};
use lost_leader::LostLeader;
use openraft::async_runtime::WatchReceiver;
use openraft::errors::{LinearizableReadError, RaftError};
use openraft::metrics::RaftMetrics;
use openraft::type_config::alias::WatchReceiverOf;
use openraft::{LinearizerOption, Raft, RaftState, SnapshotPolicy};
use parking_lot::Mutex;
use pintle_storage::Batcher;
use proposals::PendingProposal;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::sync::{oneshot, watch};
use tokio::time::timeout;

/// Maximum number of entries in a message to a peer. The log store limits their size.
const PAYLOAD_ENTRIES: u64 = 4096;
/// Longest wait of a stop for the last entries. A replay of the log or the installation of a snapshot can take minutes.
const LAST_APPLY_TIMEOUT: Duration = Duration::from_secs(1);

/// Configuration of consensus.
#[derive(Clone, Copy, Debug)]
pub struct RaftTimeouts {
    /// Heartbeat interval of a leader.
    pub heartbeat: Duration,
    /// Election timeout.
    pub election: Duration,
}

impl Default for RaftTimeouts {
    fn default() -> RaftTimeouts {
        RaftTimeouts { heartbeat: Duration::from_millis(100), election: Duration::from_millis(1000) }
    }
}

/// What a leader has shown to be wrong with the log of a member.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LogFault {
    /// The member lacks entries which it has acknowledged, and did not know that.
    Reverted,
    /// The leader lacks an entry that is committed on the member.
    Contradicted {
        /// The last entry that is committed on the member.
        committed: EntryId,
        /// An entry of the leader that can't be in the same log.
        leaders: EntryId,
    },
}

/// Consensus on one member.
#[derive(Clone)]
pub struct Consensus {
    id: u64,
    raft: Raft<Config, Applier>,
    metrics: WatchReceiverOf<Config, RaftMetrics<Config>>,
    role_changes: watch::Receiver<()>,
    applied: watch::Receiver<u64>,
    snapshot_receiver: Arc<SnapshotReceiver>,
    disk_quota: DiskQuota,
    timeouts: RaftTimeouts,
    leader_contact: LeaderContact,
    lost_leader: Arc<LostLeader>,
    peers: Arc<dyn Peers>,
    /// Whether this leader sends no heartbeats, because it has lost its quorum.
    are_heartbeats_paused: Arc<AtomicBool>,
    participation: Arc<Mutex<Participation>>,
    pre_votes: Arc<PreVotes>,
    links: Arc<Links>,
    term_nonces: Arc<TermNonces>,
    position: SharedPosition,
    log_reader: LogReader,
    /// What a leader has shown to be wrong with the log of this member.
    log_fault: watch::Sender<Option<LogFault>>,
    proposals: Arc<ProposalQueue>,
    batcher: Arc<Batcher<PendingProposal>>,
    /// The term in which the log is known to have no CORRUPT alarm. It is locked while proposals or an alarm are passed
    /// to openraft, which appends them in that order.
    term_without_alarm: Arc<tokio::sync::Mutex<Option<u64>>>,
}

impl std::fmt::Debug for Consensus {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Consensus").field("id", &self.id).finish_non_exhaustive()
    }
}

impl Consensus {
    /// Starts consensus with the contents of `log` and `store`. The member belongs to a cluster once it is
    /// [initialized](Self::initialize) or another member contacts it.
    ///
    /// # Errors
    /// If the log can't be read, or openraft finds it inconsistent.
    pub async fn start(
        id: u64,
        timeouts: RaftTimeouts,
        log: Log,
        store: Arc<Store>,
        peers: Arc<dyn Peers>,
        disk_quota: DiskQuota,
    ) -> Result<Consensus, ConsensusError> {
        let purged = log.state().purged.map(|purged| purged.index);
        store.follow_log(log.synced());

        let config = Arc::new(config(timeouts)?);
        let pre_votes = Arc::new(PreVotes::default());
        let links = Arc::new(Links::new(timeouts.election));
        let term_nonces = TermNonces::decode(log.state().vote);
        let term_nonces = Arc::new(term_nonces.map_err(|error| ConsensusError::Stopped(error.to_string()))?);
        let network = Network::new(
            Arc::clone(&peers),
            Arc::downgrade(&store),
            Arc::clone(&pre_votes),
            Arc::clone(&links),
            Arc::clone(&term_nonces),
        );

        let log_reader = log.reader();
        let log_store = LogStore::new(id, log, store.applied(), Arc::clone(&term_nonces));
        let log_store = log_store.map_err(|error| ConsensusError::Stopped(error.to_string()))?;
        let position = log_store.position();
        let applier = Applier::new(Arc::clone(&store), log_store.snapshot_logger(), purged);
        let applier = applier.map_err(|error| ConsensusError::Stopped(error.to_string()))?;
        let applied = applier.applied();
        let raft = Raft::new(id, config, network, log_store, applier).await;
        let raft = raft.map_err(|error| ConsensusError::Stopped(error.to_string()))?;

        let snapshot_receiver = Arc::new(SnapshotReceiver::new(store, disk_quota.clone()));
        let metrics = raft.metrics();
        let role_changes = role_changes(raft.server_metrics());
        Ok(Consensus {
            id,
            raft,
            metrics,
            role_changes,
            applied,
            snapshot_receiver,
            disk_quota,
            timeouts,
            leader_contact: LeaderContact::new(timeouts.election),
            lost_leader: Arc::default(),
            peers,
            are_heartbeats_paused: Arc::default(),
            participation: Arc::default(),
            pre_votes,
            links,
            term_nonces,
            position,
            log_reader,
            log_fault: watch::Sender::new(None),
            proposals: ProposalQueue::new(),
            batcher: Arc::new(Batcher::lingering()),
            term_without_alarm: Arc::default(),
        })
    }

    /// Initializes a new cluster of `members`, unless the log already belongs to one. It may be called on every member.
    /// Returns when this member knows that it is a voter: until then it would regard itself as a learner and reject
    /// clients.
    ///
    /// # Errors
    /// [`ConsensusError`].
    pub async fn initialize(&self, members: BTreeMap<u64, Member>) -> Result<(), ConsensusError> {
        if !self.raft.is_initialized().await.map_err(stopped)? {
            match self.raft.initialize(members).await {
                Ok(()) => {}
                // Another member has initialized this one in the meantime.
                Err(RaftError::APIError(openraft::errors::InitializeError::NotAllowed(_))) => {}
                Err(RaftError::APIError(error)) => return Err(ConsensusError::Membership(error.to_string())),
                Err(RaftError::Fatal(fatal)) => return Err(stopped(fatal)),
            }
        }

        let mut metrics = self.raft.metrics();
        let membership_known = async {
            while metrics.borrow_watched().membership_config.voter_ids().next().is_none() {
                metrics.changed().await.map_err(|_| ended())?;
            }
            Ok(())
        };
        // A member that has only voted so far learns the membership from the leader.
        timeout(self.timeouts.election, membership_known).await.unwrap_or(Ok(()))
    }

    /// Sends heartbeats and starts elections. Runs until consensus stops.
    pub async fn run_timers(&self) {
        if let Err(error) =
            tokio::try_join!(self.send_heartbeats(), self.start_elections(), self.replace_lost_leaders())
        {
            tracing::debug!(%error, "consensus has stopped; its timers end");
        }
    }

    /// Reads the state of openraft, after it has handled all earlier requests. Its metrics may be older.
    async fn inspect<T: Send + 'static>(
        &self,
        read: impl FnOnce(&RaftState<Config>) -> T + Send + 'static,
    ) -> Result<T, ConsensusError> {
        // `with_raft_state` logs an error if its caller no longer waits.
        let (sender, receiver) = oneshot::channel();
        let respond = move |state: &RaftState<Config>| {
            let _ = sender.send(read(state));
        };
        self.raft.external_request(respond).await.map_err(stopped)?;
        receiver.await.map_err(|_| ended())
    }

    /// Waits until a leader has shown that something is wrong with the log of this member.
    pub async fn log_fault(&self) -> LogFault {
        let mut faults = self.log_fault.subscribe();
        loop {
            if let Some(fault) = *faults.borrow_and_update() {
                return fault;
            }
            // `self` has the sender, so this does not fail.
            let _ = faults.changed().await;
        }
    }

    /// The position of this member in its log. Unlike [`progress`](Self::progress), it never lags.
    pub fn log_position(&self) -> LogPosition {
        *self.position.lock()
    }

    /// Checks entries that the leader of `term` has against those that are committed here.
    ///
    /// # Errors
    /// [`Stopped`](ConsensusError::Stopped) if they contradict each other, which is also a [`LogFault`].
    pub fn check_entries_of_leader(
        &self,
        term: u64,
        mut entries: impl Iterator<Item = EntryId>,
    ) -> Result<(), ConsensusError> {
        let position = self.log_position();
        // A former leader may have entries that were never committed. Its requests are rejected anyway.
        if term < position.term {
            return Ok(());
        }

        let Some(leaders) = entries.find(|entry| position.is_contradicted_by(*entry)) else { return Ok(()) };
        self.log_fault.send_replace(Some(LogFault::Contradicted { committed: position.committed, leaders }));
        Err(ConsensusError::Stopped("its committed entries differ from those of the leader".to_owned()))
    }

    /// The random number that the leader of `term` has drawn, or 0 if it is unknown. A follower knows it only after it
    /// has compared its terms with those of that leader.
    pub(crate) fn term_nonce(&self, term: u64) -> u32 {
        self.term_nonces.of(term).unwrap_or_default()
    }

    /// Returns the read index, confirmed by a quorum: a read that has applied it sees all writes acknowledged before
    /// this call (Raft dissertation, section 6.4).
    ///
    /// # Errors
    /// [`NotLeader`](ConsensusError::NotLeader), [`NoQuorum`](ConsensusError::NoQuorum),
    /// [`Stopped`](ConsensusError::Stopped).
    pub async fn read_index(&self) -> Result<EntryId, ConsensusError> {
        // No acknowledgement of a message that was sent before this call counts, however recent it is.
        let max_ack_age = Some(Duration::ZERO);
        let sends_heartbeat = !self.are_heartbeats_paused.load(Ordering::Relaxed);
        let option = LinearizerOption::new(max_ack_age, sends_heartbeat).with_wait_timeout(RESPONSE_TIMEOUT);
        self.ask_for_read_index(option).await
    }

    /// Returns the read index for reads on `follower`, whose [`current_term`](Self::current_term) was `term` after they
    /// began. So it has confirmed the leader of that term, and if the two are a quorum, no heartbeat is needed.
    ///
    /// # Errors
    /// As [`read_index`](Self::read_index).
    pub async fn read_index_for(&self, follower: u64, term: u64) -> Result<EntryId, ConsensusError> {
        if self.is_quorum_with(follower) {
            // openraft only checks its lease here. The read does not rely on that.
            let at_once = LinearizerOption::new(None, false).with_wait_timeout(Duration::ZERO);
            let read = self.ask_for_read_index(at_once).await;

            // The voters are checked again, because only now are they known to be those of the leader.
            if let Ok(read) = read
                && read.term == term
                && self.is_quorum_with(follower)
            {
                return Ok(read);
            }
        }

        self.read_index().await
    }

    /// The term of this member. Unlike that of its metrics, it includes a vote that it has just granted.
    ///
    /// # Errors
    /// [`Stopped`](ConsensusError::Stopped).
    pub async fn current_term(&self) -> Result<u64, ConsensusError> {
        self.inspect(|state| state.vote_ref().leader_id.term).await
    }

    /// Which members this one reaches.
    pub(crate) fn links(&self) -> &Links {
        &self.links
    }

    fn is_quorum_with(&self, follower: u64) -> bool {
        self.is_quorum(|voter| voter == self.id || voter == follower)
    }

    /// Whether the voters that `counts` selects are a quorum. In a joint consensus, that is a majority of both sets.
    pub(crate) fn is_quorum(&self, counts: impl Fn(u64) -> bool) -> bool {
        let metrics = self.metrics.borrow_watched();
        let configs = metrics.membership_config.membership().get_joint_config();
        configs.iter().all(|voters| voters.iter().filter(|voter| counts(**voter)).count() > voters.len() / 2)
    }

    /// The read index is an entry of the leader's term.
    async fn ask_for_read_index(&self, option: LinearizerOption) -> Result<EntryId, ConsensusError> {
        match self.raft.get_read_linearizer(option).await {
            Ok(linearizer) => Ok(entry_id(linearizer.read_log_id().log_id())),
            Err(RaftError::APIError(LinearizableReadError::ForwardToLeader(to))) => {
                Err(ConsensusError::NotLeader(to.leader_id))
            }
            Err(RaftError::APIError(LinearizableReadError::QuorumNotEnough(_))) => {
                Err(ConsensusError::NoQuorum)
            }
            Err(RaftError::Fatal(fatal)) => Err(stopped(fatal)),
        }
    }

    /// Waits until the entry at `index` is applied on this member.
    ///
    /// # Errors
    /// [`NoSpace`](ConsensusError::NoSpace) if the disk has no space to receive it,
    /// [`Stopped`](ConsensusError::Stopped).
    pub async fn wait_applied(&self, index: u64) -> Result<(), ConsensusError> {
        if *self.applied.borrow() >= index {
            return Ok(());
        }

        let mut applied = self.applied.clone();
        let not_received = async {
            self.disk_quota.exhausted().await;
            // An entry that is already in the log needs no more space, and will be applied.
            if self.progress().last >= index {
                std::future::pending::<()>().await;
            }
        };

        tokio::select! {
            biased;
            reached = applied.wait_for(|applied| *applied >= index) => match reached {
                Ok(_) => Ok(()),
                Err(_) => Err(ConsensusError::Stopped("it no longer applies entries".to_owned())),
            },
            () = not_received => Err(ConsensusError::NoSpace),
        }
    }

    /// Makes openraft use the newest snapshot file for new followers.
    ///
    /// # Errors
    /// [`Stopped`](ConsensusError::Stopped).
    pub async fn snapshot(&self) -> Result<(), ConsensusError> {
        self.raft.trigger().snapshot().await.map_err(stopped)
    }

    /// Removes the log entries up to `index`, which a snapshot contains.
    ///
    /// # Errors
    /// [`Stopped`](ConsensusError::Stopped).
    pub async fn purge(&self, index: u64) -> Result<(), ConsensusError> {
        self.raft.trigger().purge_log(index).await.map_err(stopped)
    }

    /// Stops consensus on this member, and gives it a moment to apply the entries that it knows to be committed.
    pub async fn stop(&self) {
        if let Err(error) = self.raft.shutdown().await {
            tracing::error!(%error, "consensus did not stop properly; its state is recovered at the next start");
        }

        // openraft does not wait for its task that applies entries. That task has the sender.
        let mut applied = self.applied.clone();
        if timeout(LAST_APPLY_TIMEOUT, async { while applied.changed().await.is_ok() {} }).await.is_err() {
            tracing::info!("entries or a snapshot are still being applied; the next start completes that");
        }
    }
}

fn config(timeouts: RaftTimeouts) -> Result<openraft::Config, ConsensusError> {
    let millis = |time: Duration| u64::try_from(time.as_millis()).unwrap_or(u64::MAX);

    // `election_timeout_max` is the lease of a leader, during which nobody votes. `election_timeout_min` is how long
    // its successor may wait for the last entries in a transfer.
    let heartbeat = millis(timeouts.heartbeat);
    let election_min = millis(timeouts.election).saturating_sub(1).max(heartbeat.saturating_add(1));
    let election_max = millis(timeouts.election).max(election_min.saturating_add(1));

    let config = openraft::Config {
        cluster_name: "pintle".to_owned(),
        heartbeat_interval: heartbeat,
        // A follower that has just acknowledged entries needs no heartbeat. Reads still send theirs.
        heartbeat_min_interval: Some((heartbeat / 2).min(election_min - heartbeat - 1)),
        election_timeout_min: election_min,
        election_timeout_max: election_max,
        max_payload_entries: PAYLOAD_ENTRIES,
        // `Node` requests snapshots and purges itself, because it counts bytes and not entries.
        snapshot_policy: SnapshotPolicy::Never,
        replication_lag_threshold: u64::MAX,
        max_in_snapshot_log_to_keep: u64::MAX,
        // `run_timers` replaces both timers. That of elections would ignore whether this member may lead.
        enable_tick: false,
        enable_elect: false,
        // For the one campaign that openraft's timer may still begin, after a failed transfer.
        enable_pre_vote: Some(true),
        // A restarted leader would otherwise campaign at once, also if it may not lead.
        enable_leader_restore: Some(false),
        // `log_reversion` decides which conflicts openraft sees. Without this, a late one would stop the leader.
        allow_log_reversion: Some(true),
        ..openraft::Config::default()
    };
    config.validate().map_err(|error| ConsensusError::Stopped(error.to_string()))
}

//! One member of the cluster: its consensus, log and store, with the operations for clients and for other members.
//!
//! ```text
//! requests      reads and writes of keys            directory     the files that say whose data this is
//! leases        their expiry and renewal            recovery      a directory that is new, damaged or gone
//! membership    members, and their changes          maintenance   snapshots, disk space and alarms
//! auth          users, and what they may do         peer          requests of other members
//! tenants       their limits and life cycle         start, stop   put all of that together, and end it
//! ```
//!
//! etcd's API, embedded callers and peers all use this interface.

mod auth;
pub(crate) mod directory;
mod error;
mod ids;
mod leases;
mod maintenance;
mod membership;
mod peer;
pub mod recovery;
pub(crate) mod requests;
mod start;
mod stop;
mod telemetry;
pub mod tenants;
mod ticks;

pub use directory::data_dir::{DataDir, DataDirError};
pub(crate) use directory::identity::restored_cluster_id;
pub use directory::identity::{AddTime, Identity, cluster_id, member_id, parse_members};
pub use directory::member_file::{MEMBER_COPY, MEMBER_FILE, MemberFile};
pub use directory::restore_guard::RestoreFault;
pub use error::{FatalError, NodeError, Result};
pub use leases::RemainingTtl;
pub use maintenance::alarms::{Alarm, AlarmKind};
pub use maintenance::history::HistoryFiles;
pub use membership::members::{PeerUrlError, parse_peer_url};
pub use membership::versions::{
    CLUSTER_VERSION_MAX, CLUSTER_VERSION_MIN, ETCD_VERSION, VersionTooOld, cluster_version_limit,
};
pub use peer::{PeerAccess, PeerCall};
pub use recovery::repairs::Part;
pub use start::{Options, ResourceLimits, StartError};
pub use telemetry::{METRIC_LABELS, describe};

use crate::log::{Backlog, LogReader, LogSize, Rotation, Scrubber};
use crate::raft::{Consensus, DiskQuota, DiskStall, Lag, Leadership, Peers, Progress, RaftTimeouts};
use crate::store::{HashKv, Store};
use crate::watch::{WatchOptions, Watcher};
use directory::gate::Gate;
use ids::IdGenerator;
use leases::LeaseExpiry;
use membership::reconfigure::ReconfigureOptions;
use pintle_storage::{Error, Limits};
use pintle_wire::etcdserverpb::ResponseHeader;
use recovery::{Recovery, State};
use requests::cut_off::TermStart;
use requests::read::LinearizableReads;
use std::collections::BTreeSet;
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use telemetry::NodeCounters;
use tokio::sync::{OnceCell, watch};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

/// A running cluster member. Cheap to clone. Call [`stop`](Node::stop) to stop it.
#[derive(Clone, Debug)]
pub struct Node {
    inner: Arc<Inner>,
    tasks: TaskTracker,
    /// Cancelled when the streams of clients have to end.
    streams_ending: CancellationToken,
    stop: CancellationToken,
    /// Cancelled when the member stops, or when it leaves Raft because of damage.
    working: CancellationToken,
    /// The user whose rights the requests have. `None` for the member itself.
    user: Option<Arc<str>>,
    account: Option<Arc<auth::accounts::Account>>,
    /// Set if a certificate has named the user, and no token.
    certificate: Option<Arc<tenants::ClientCertificate>>,
}

#[derive(Debug)]
struct Inner {
    identity: Identity,
    timeouts: RaftTimeouts,
    resource_limits: ResourceLimits,
    limits: Limits,
    store: Arc<Store>,
    consensus: Consensus,
    peers: Arc<dyn Peers>,
    log: LogSize,
    log_reader: LogReader,
    log_backlog: Arc<Backlog>,
    log_rotation: Arc<Rotation>,
    log_scrubber: Scrubber,
    disk_quota: DiskQuota,
    recovery: Recovery,
    data_dir: Arc<dyn DataDir>,
    /// Owns all that is open in the data directory.
    gate: Arc<Gate>,
    /// Set when a stop has closed the store and the gate.
    closed: OnceCell<()>,
    member_file: Arc<MemberFile>,
    reads: LinearizableReads,
    large_reads: Arc<tokio::sync::Semaphore>,
    password_hashes: Arc<tokio::sync::Semaphore>,
    accounts: auth::accounts::Accounts,
    lease_expiry: LeaseExpiry,
    ids: IdGenerator,
    started: Instant,
    term_start: TermStart,
    /// Whether clients should use another member, because there was no leader for a long time or this one stops.
    leader_lost: watch::Sender<bool>,
    /// When this member last kept up with a leader, or has started.
    followed_leader_at: parking_lot::Mutex<Instant>,
    /// Reason why this member must stop, if there is one.
    fatal_error: watch::Sender<Option<FatalError>>,
    /// Whether [`Inner::wait_until_voting`] has returned once.
    is_voting_or_waited: AtomicBool,
    counters: NodeCounters,
    since_epoch: fn() -> Duration,
    /// Locked during a membership change: consensus accepts one at a time, all members announce themselves at a first
    /// start, and the attributes of a member are read and written together.
    changing: tokio::sync::Mutex<ReconfigureOptions>,
    /// Reason why members can't be added, if they can't.
    no_new_members: OnceLock<&'static str>,
    /// The files of the history, once they are served.
    history: OnceLock<Arc<dyn HistoryFiles>>,
}

impl Inner {
    /// Makes the member stop, unless it does for another reason already.
    fn fail(&self, error: FatalError) {
        self.fatal_error.send_if_modified(|reported| {
            if reported.is_some() {
                return false;
            }
            *reported = Some(error);
            true
        });
    }

    fn follows_leader(&self) -> bool {
        self.consensus.has_leader_contact() && !self.is_lagging() && !self.consensus.is_starved()
    }

    fn is_lagging(&self) -> bool {
        if self.is_frozen() {
            return !self.was_sole_voter();
        }
        if self.recovery.state() == State::Rejoining {
            return true;
        }
        if self.consensus.disk_stall().is_some() {
            // No other member can do better than a leader that has found no successor.
            return !(self.consensus.leadership().is_leader && self.consensus.has_leader_contact());
        }
        self.consensus.lag() == Lag::Behind
    }
}

impl Node {
    /// Cluster ID and member ID.
    pub fn identity(&self) -> &Identity {
        &self.inner.identity
    }

    /// Limits of requests.
    pub fn limits(&self) -> &Limits {
        &self.inner.limits
    }

    /// Returns the current leader, as far as this member knows.
    pub fn leadership(&self) -> Leadership {
        self.inner.consensus.leadership()
    }

    /// Waits until the leadership differs from `seen`.
    ///
    /// # Errors
    /// [`NodeError`] if the member has stopped.
    pub async fn leadership_after(&self, seen: Leadership) -> Result<Leadership> {
        self.inner.consensus.leadership_after(seen).await.map_err(NodeError::from_read)
    }

    /// Waits until clients should connect to another member, because there was no leader for three election timeouts.
    /// etcd uses the same time.
    pub async fn leaderless(&self) {
        let mut lost = self.inner.leader_lost.subscribe();
        // The sender lives as long as `self`, so an error is not possible here.
        while lost.wait_for(|lost| *lost).await.is_ok() && !self.streams_ending.is_cancelled() {
            // The value may be outdated: do not disconnect a client that has just connected.
            if !self.follows_leader() {
                return;
            }
            if lost.changed().await.is_err() {
                return;
            }
        }
    }

    /// Ends the streams of clients, which continue on another member. Requests are still served.
    pub fn end_streams(&self) {
        self.streams_ending.cancel();
    }

    /// Waits until the streams of clients have to end, at the latest when the member stops.
    pub async fn stopping(&self) {
        self.streams_ending.cancelled().await;
    }

    /// Whether this member knows a leader and is in contact with it.
    pub fn has_leader(&self) -> bool {
        self.inner.consensus.has_leader_contact()
    }

    /// The leader in this member's status. `None` also for one that has lost its quorum or is out of contact.
    pub fn reported_leader(&self) -> Option<u64> {
        self.inner.consensus.reported_leader()
    }

    /// Whether this member has a leader and keeps up with it. Otherwise clients should use another member.
    pub fn follows_leader(&self) -> bool {
        self.inner.follows_leader()
    }

    /// Whether this member has ended the streams that require a leader five election timeouts ago, and still follows none.
    pub(crate) fn is_long_without_leader(&self) -> bool {
        self.inner.followed_leader_at.lock().elapsed() > 8 * self.inner.timeouts.election
    }

    /// Whether this member rejects requests, because it is far behind the leader, its disk is stalled, or it has
    /// left Raft.
    pub fn is_lagging(&self) -> bool {
        self.inner.is_lagging()
    }

    /// What the disk has stopped writing, if anything.
    pub fn disk_stall(&self) -> Option<DiskStall> {
        self.inner.consensus.disk_stall()
    }

    /// Whether this member is a learner that was not added as a voter.
    pub fn is_learner(&self) -> bool {
        let own_id = self.inner.identity.member;
        // An initial member is in no membership until its cluster is initialized.
        self.inner.consensus.is_learner(own_id)
            && self.inner.recovery.state().is_in_raft()
            && self.inner.member(own_id).is_none_or(|member| !member.member.joins_as_voter)
    }

    /// Whether this member is a voter, or is about to found a cluster.
    pub fn is_voter(&self) -> bool {
        !self.inner.consensus.is_learner(self.inner.identity.member)
            || self.inner.recovery.state() == State::New
    }

    /// Whether this is the ID of a member of the cluster.
    pub(crate) fn has_member(&self, id: u64) -> bool {
        self.inner.member(id).is_some()
    }

    /// IDs of the voters as this member knows them. A quorum is a majority of each set; there are two only
    /// in a log that an earlier release has left in the middle of a change.
    pub fn voter_sets(&self) -> Vec<BTreeSet<u64>> {
        self.inner.consensus.voter_sets()
    }

    /// Log indexes of this member.
    pub fn progress(&self) -> Progress {
        self.inner.consensus.progress()
    }

    /// Whether all acknowledged writes can be read on this member without asking another one.
    pub(crate) fn is_current(&self) -> bool {
        self.inner.is_current()
    }

    /// Waits until all writes acknowledged by any member can be read on this one.
    ///
    /// # Errors
    /// [`NodeError`], regardless of the request.
    pub async fn linearize(&self) -> Result<()> {
        if self.inner.is_current() {
            return Ok(());
        }

        match self.unless_cut_off(self.inner.reads.linearize()).await {
            // This follower can't receive the last entries. A client would conclude that the whole storage is full.
            Err(NodeError::Storage(Error::NoSpace)) if self.user.is_some() => {
                return Err(NodeError::NotServing);
            }
            linearized => linearized?,
        }
        self.inner.wait_until_voting().await;
        Ok(())
    }

    /// Current revision of this member.
    pub fn revision(&self) -> u64 {
        self.inner.store.revision()
    }

    /// Compact revision: revisions below it can't be read.
    pub fn compacted(&self) -> u64 {
        self.inner.store.compacted()
    }

    /// Begins a watch. For a client, the caller must check the permission, and again after each change of the rights.
    pub fn watch(&self, request: WatchOptions) -> Watcher {
        self.inner.store.watch(request)
    }

    /// Returns the hash of all keys at a revision, or at the current one for 0. It is the same on every member.
    ///
    /// # Errors
    /// [`NodeError`].
    pub fn hash_kv(&self, revision: i64) -> Result<HashKv> {
        let store = &self.inner.store;
        store.hash_kv(revision).map_err(|error| NodeError::from_store_read(error, store.compacted()))
    }

    /// Store of this member, for backups and size metrics.
    pub fn store(&self) -> &Arc<Store> {
        &self.inner.store
    }

    /// Size of the log in bytes.
    pub fn log_bytes(&self) -> u64 {
        self.inner.log.bytes()
    }

    /// Whether the disk is exhausted, so that nothing is written.
    pub fn is_full(&self) -> bool {
        self.inner.disk_quota.is_full()
    }

    /// Response header with this revision.
    pub fn header_at(&self, revision: u64) -> ResponseHeader {
        ResponseHeader {
            cluster_id: self.inner.identity.cluster,
            member_id: self.inner.identity.member,
            revision: i64::try_from(revision).unwrap_or(i64::MAX),
            raft_term: self.leadership().term,
        }
    }

    /// Response header with the current revision.
    pub fn header(&self) -> ResponseHeader {
        self.header_at(self.revision())
    }

    /// Waits until the member has to stop because of an error, and returns the error. The process should exit, or start
    /// the member again if the error [is repaired by that](FatalError::is_repaired_by_restart).
    pub async fn failure(&self) -> FatalError {
        let mut fatal_error = self.inner.fatal_error.subscribe();
        let error = fatal_error.wait_for(Option::is_some).await.ok().and_then(|error| error.clone());
        error.expect("`self` has the sender")
    }

    /// Number of repairs of a part of the data directory, since that was created.
    pub fn repairs(&self, part: Part) -> u64 {
        self.inner.member_file.repairs(part)
    }

    /// Writes a snapshot now and returns when it is written. The log is purged slightly later.
    ///
    /// # Errors
    /// [`NodeError`] if the member has stopped, nothing was applied yet, or the snapshot can't be written. The member
    /// continues to run.
    pub async fn snapshot_now(&self) -> Result<()> {
        self.inner.write_snapshot().await.map(drop)
    }

    /// Transfers leadership to another reachable voter, if this member is the leader.
    pub async fn resign(&self) {
        if !self.is_frozen() {
            return self.hand_over().await;
        }

        // The repair is more urgent than a smooth change, and the others may need this member to elect anybody.
        if tokio::time::timeout(self.inner.timeouts.election, self.hand_over()).await.is_err() {
            tracing::info!("leadership transfer takes too long; the other members will elect a leader");
        }
    }

    async fn hand_over(&self) {
        if !self.leadership().is_leader || !self.inner.has_own_directory().await {
            return;
        }

        let Some(successor) = self.inner.running_successor().await else { return };

        if let Err(error) = self.move_leader(successor).await {
            tracing::info!(%error, "leadership transfer failed; the other members will elect a leader");
            return;
        }

        // The last writes of this member are committed by the next leader, and their clients wait for the result.
        // A busy successor may need longer than an election for that, so this member waits as long as those clients do.
        let confirmed = tokio::time::timeout(requests::propose::WRITE_TIMEOUT, self.linearize()).await;
        if !matches!(confirmed, Ok(Ok(()))) {
            tracing::info!("the new leader has not confirmed the last writes; their outcome may be unknown");
        }
    }
}

//! Type parameters of openraft, and the adapter from tokio to its runtime. In simulations, the random numbers for
//! election timeouts come from the simulation.

use super::proposal_queue::ProposalResponder;
use crate::executor;
use crate::snapshots::SnapshotFile;
use crate::store::ApplyResult;
use bytes::Bytes;
use openraft::{AsyncRuntime, OptionalSend, TokioRuntime, impls};
use rand_of_openraft::SeedableRng;
use rand_of_openraft::rngs::SmallRng;
use std::fmt;
use std::future::Future;
use std::time::Duration;

openraft::declare_raft_types!(
    /// openraft configuration: standard Raft with one leader per term.
    pub(super) Config:
        D = Proposal,
        R = ApplyResult,
        Node = Member,
        LeaderId = impls::leader_id_std::LeaderId<u64, u64>,
        Responder<T> = ProposalResponder<T>,
        AsyncRuntime = Runtime,
);

/// Term and index of an entry.
pub(super) type LogId = openraft::type_config::alias::LogIdOf<Config>;
/// Log entry.
pub(super) type Entry = openraft::type_config::alias::EntryOf<Config>;
/// Vote.
pub(super) type Vote = openraft::type_config::alias::VoteOf<Config>;
/// Metadata of a snapshot.
pub(super) type SnapshotMeta = openraft::type_config::alias::SnapshotMetaOf<Config>;
/// File of a snapshot. `None` while it is lost, and a new one could not be written yet.
pub(super) type SnapshotData = Option<SnapshotFile>;
/// Metadata and file of a snapshot.
pub(super) type Snapshot = openraft::type_config::alias::SnapshotOf<Config, SnapshotData>;
/// Membership and the entry that set it.
pub(super) type StoredMembership = openraft::type_config::alias::StoredMembershipOf<Config>;
/// Membership.
pub(super) type Membership = impls::Membership<u64, Member>;

/// An encoded command. It is encoded once by the member that proposes it, and decoded by every member that applies it.
#[derive(Clone, PartialEq, Eq)]
pub(super) struct Proposal(pub(super) Bytes);

impl fmt::Debug for Proposal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "command of {} bytes", self.0.len())
    }
}

impl fmt::Display for Proposal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(self, f)
    }
}

/// Attributes of a member in the replicated membership.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Member {
    /// Name.
    pub name: String,
    /// Peer URLs.
    pub peer_urls: Vec<String>,
    /// Client URLs. Empty until the member has started once.
    pub client_urls: Vec<String>,
    /// Newest cluster version that the member supports. 0 until it has reported one.
    pub max_cluster_version: u32,
    /// Whether its state was found to differ from that of other members.
    pub corrupt: bool,
    /// Whether it was added as a voter. It starts as a learner, and the leader promotes it when it has caught up.
    pub joins_as_voter: bool,
    /// The random number of the directory that has claimed its ID. 0 before the claim, and again once it has started.
    pub claimant: u64,
}

impl Member {
    /// Whether some directory has, or has had, the ID of this member.
    pub fn is_used(&self) -> bool {
        self.max_cluster_version != 0 || !self.client_urls.is_empty()
    }
}

/// Point in time, as openraft reports it.
pub(super) type Instant = <Runtime as AsyncRuntime>::Instant;

/// Runtime for openraft's tasks: the current one when it is created.
#[derive(Debug)]
pub(super) struct Runtime(TokioRuntime);

impl AsyncRuntime for Runtime {
    type JoinError = <TokioRuntime as AsyncRuntime>::JoinError;
    type JoinHandle<T: OptionalSend + 'static> = <TokioRuntime as AsyncRuntime>::JoinHandle<T>;
    type Sleep = <TokioRuntime as AsyncRuntime>::Sleep;
    type Instant = <TokioRuntime as AsyncRuntime>::Instant;
    type TimeoutError = <TokioRuntime as AsyncRuntime>::TimeoutError;
    type Timeout<R, T: Future<Output = R> + OptionalSend> = <TokioRuntime as AsyncRuntime>::Timeout<R, T>;
    type ThreadLocalRng = SmallRng;
    type Mpsc = <TokioRuntime as AsyncRuntime>::Mpsc;
    type Watch = <TokioRuntime as AsyncRuntime>::Watch;
    type Oneshot = <TokioRuntime as AsyncRuntime>::Oneshot;
    type Mutex<T: OptionalSend + 'static> = <TokioRuntime as AsyncRuntime>::Mutex<T>;

    fn spawn<T>(future: T) -> Self::JoinHandle<T::Output>
    where
        T: Future + OptionalSend + 'static,
        T::Output: OptionalSend + 'static,
    {
        TokioRuntime::spawn(future)
    }

    fn sleep(duration: Duration) -> Self::Sleep {
        TokioRuntime::sleep(duration)
    }

    fn sleep_until(deadline: Self::Instant) -> Self::Sleep {
        TokioRuntime::sleep_until(deadline)
    }

    fn timeout<R, F: Future<Output = R> + OptionalSend>(
        duration: Duration,
        future: F,
    ) -> Self::Timeout<R, F> {
        TokioRuntime::timeout(duration, future)
    }

    fn timeout_at<R, F: Future<Output = R> + OptionalSend>(
        deadline: Self::Instant,
        future: F,
    ) -> Self::Timeout<R, F> {
        TokioRuntime::timeout_at(deadline, future)
    }

    fn is_panic(join_error: &Self::JoinError) -> bool {
        TokioRuntime::is_panic(join_error)
    }

    fn thread_rng() -> SmallRng {
        match executor::random() {
            Some(seed) => SmallRng::seed_from_u64(seed),
            None => SmallRng::from_rng(&mut rand_of_openraft::rng()),
        }
    }

    fn new(threads: usize) -> Runtime {
        Runtime(TokioRuntime::new(threads))
    }

    fn block_on<F: Future<Output = T>, T>(&mut self, future: F) -> T {
        self.0.block_on(future)
    }

    async fn spawn_blocking<F, T>(work: F) -> Result<T, std::io::Error>
    where
        F: FnOnce() -> T + Send + 'static,
        T: Send + 'static,
    {
        executor::blocking(work).await.map_err(std::io::Error::other)
    }
}

//! First start of an initial member, that is, one in `--initial-cluster`. Its data directory may be empty
//! because its disk was lost. It has then forgotten its votes and acknowledged entries, and voting again
//! could undo acknowledged writes. So an initial member with a new data directory neither votes nor announces
//! its client URLs until one of these conditions is met:
//!
//! - A majority of the *other* initial members has no data. Then no majority can have acknowledged anything, even if
//!   this member lost its disk. A majority that includes this member proves nothing: of three members, one that lost
//!   its disk and one that never started could initialize a new cluster while the third has the data.
//! - A leader has sent it all acknowledged entries, and the membership has no client URLs for it. A member with client
//!   URLs was in the cluster before.
//! - It is the only initial member, the founder, and no member has contacted it for a while. The cluster may
//!   have grown since the flags were written, and only the other members know that (`data_loss.rs`).
//!
//! An initial member that was in the cluster before restarts, and recovers with the help of the others. etcd checks this only with
//! the members that respond during its start, and continues if none does
//! (`member has already been bootstrapped`).

use super::join::earlier_identity;
use super::start::initial_members;
use super::{BootstrapState, Identity, Inner, NodeError, Options, StartError};
use crate::executor;
use crate::raft::{Member, PeerError};
use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use parking_lot::Mutex;
use pintle_storage::{Error, Reason};
use pintle_wire::pintle::peer::IntroduceResponse;
use pintle_wire::pintle::raft as raft_wire;
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::Instant;

/// Interval between requests to the other members.
const PAUSE: Duration = Duration::from_millis(100);
/// Interval between log messages about missing members.
const REPORT_EVERY: Duration = Duration::from_secs(10);

/// Bootstrap state of a member.
#[derive(Debug)]
pub(super) struct Bootstrap {
    /// Members in `--initial-cluster`. Empty for a member that was added later.
    initial_members: BTreeMap<u64, Member>,
    /// Whether the member is known to be new.
    completed: watch::Sender<bool>,
    /// Whether it may acknowledge entries. One that has lost its data could acknowledge those of a leader that it has
    /// helped to depose.
    may_follow: watch::Sender<bool>,
    /// The identity under which the member was in the cluster before, if another member has named one.
    earlier_identity: OnceLock<Identity>,
    /// Whether the member is a founder that has never had another member.
    is_alone: AtomicBool,
    /// Whether it has also initialized its cluster.
    has_founded: AtomicBool,
    /// Whether the member is known to have lost data.
    is_lost: watch::Sender<bool>,
    /// Locked while the state is written to the data directory.
    recording: Mutex<()>,
    /// Whether a member that was added as a voter has become one, or [`Inner::wait_until_voting`] has waited for it
    /// once.
    is_voting_or_waited: AtomicBool,
}

impl Bootstrap {
    /// Creates the state from that of the data directory. `has_data`: whether it has entries or a state.
    pub(super) fn of(
        options: &Options,
        identity: &Identity,
        stored_state: BootstrapState,
        has_data: bool,
    ) -> Bootstrap {
        let is_only_member = options.members.len() == 1;
        let is_founding = is_only_member && !options.existing;

        // Earlier releases have left founders pending.
        let is_earlier_founder =
            stored_state == BootstrapState::Pending && has_data && (is_founding || identity.is_founder());
        let state = if is_earlier_founder { BootstrapState::Complete } else { stored_state };

        // A pending member has not been added, even if the flags say so now.
        let is_initial = !options.existing || (state == BootstrapState::Pending && !is_only_member);
        let has_founded = matches!(state, BootstrapState::Alone | BootstrapState::Contested);

        Bootstrap {
            initial_members: if is_initial { initial_members(options) } else { BTreeMap::new() },
            completed: watch::Sender::new(matches!(state, BootstrapState::Complete | BootstrapState::Alone)),
            may_follow: watch::Sender::new(state != BootstrapState::Pending || has_data || is_only_member),
            earlier_identity: OnceLock::new(),
            is_alone: AtomicBool::new(has_founded || (state == BootstrapState::Pending && is_founding)),
            has_founded: AtomicBool::new(has_founded),
            is_lost: watch::Sender::new(false),
            recording: Mutex::default(),
            is_voting_or_waited: AtomicBool::new(false),
        }
    }

    /// Whether the member is a founder that has never had another member.
    pub(super) fn is_alone(&self) -> bool {
        self.is_alone.load(Ordering::SeqCst)
    }

    /// Whether the member [is alone](Self::is_alone) and may have accepted writes.
    pub(super) fn has_founded(&self) -> bool {
        self.is_alone() && self.has_founded.load(Ordering::SeqCst)
    }

    /// Reports that the member has lost data, which stops it.
    pub(super) fn report_loss(&self) {
        self.is_lost.send_replace(true);
    }

    /// Waits for [`report_loss`](Self::report_loss).
    pub(super) async fn loss_reported(&self) {
        // `self` has the sender, so this does not fail.
        let _ = self.is_lost.subscribe().wait_for(|is_lost| *is_lost).await;
    }

    /// Members in `--initial-cluster`.
    pub(super) fn initial_members(&self) -> &BTreeMap<u64, Member> {
        &self.initial_members
    }

    /// Whether the member may vote.
    pub(super) fn is_complete(&self) -> bool {
        *self.completed.borrow()
    }

    /// Whether [`may_follow`](Self::may_follow) would not wait.
    pub(super) fn may_follow_now(&self) -> bool {
        *self.may_follow.borrow()
    }

    /// Waits until the member may acknowledge entries: a member with data has not known it as one that has started.
    pub(super) fn may_follow(&self) -> impl Future<Output = ()> + use<> {
        let mut may_follow = self.may_follow.subscribe();
        async move {
            if may_follow.wait_for(|may_follow| *may_follow).await.is_err() {
                std::future::pending().await
            }
        }
    }

    /// Waits until the member may vote.
    pub(super) async fn completed(&self) {
        // `self` has the sender, so this does not fail.
        let _ = self.completed.subscribe().wait_for(|completed| *completed).await;
    }
}

/// Waits until the member may vote, records that in the data directory, and initializes the cluster with the
/// other members. A founder waits for `founder_delay`.
pub(super) async fn complete_bootstrap(inner: Arc<Inner>, founder_delay: Duration) {
    let completing = async {
        if inner.bootstrap.is_alone() {
            tokio::time::sleep(founder_delay).await;
            begin_voting(&inner, BootstrapState::Alone).await;
        } else if is_new(&inner).await {
            begin_voting(&inner, BootstrapState::Complete).await;
        } else {
            inner.bootstrap.report_loss();
        }
    };

    tokio::select! {
        biased;
        () = inner.bootstrap.loss_reported() => {}
        () = completing => {}
    }
}

/// Asks the other initial members until it is known whether this one is new.
async fn is_new(inner: &Inner) -> bool {
    // The first message comes soon, because a member that does not vote can keep its cluster from electing a leader.
    let mut next_report = Instant::now() + 2 * inner.timeouts.election;
    let mut reported_missing = Vec::new();

    loop {
        match ask_initial_members(inner).await {
            Finding::Unknown(missing) if Instant::now() >= next_report && missing != reported_missing => {
                tracing::warn!(
                    missing = missing.join("; "),
                    "the data directory is new: waiting for a leader, or for a majority of the other members of \
                     --initial-cluster to start without data. If the members have changed, update that flag"
                );
                next_report = Instant::now() + REPORT_EVERY;
                reported_missing = missing;
            }
            Finding::Unknown(_) => {}
            Finding::New => return true,
            Finding::LostData => return false,
        }
        tokio::time::sleep(PAUSE).await;
    }
}

async fn begin_voting(inner: &Arc<Inner>, state: BootstrapState) {
    // Record it before voting. Otherwise the next start would have to find out again, and might reach nobody.
    while let Err(error) = inner.record_bootstrap_state(state).await {
        tracing::error!(%error, "can't record that this member is new, so it does not vote yet; trying again");
        tokio::time::sleep(PAUSE).await;
    }
    inner.bootstrap.has_founded.store(state == BootstrapState::Alone, Ordering::SeqCst);

    inner.bootstrap.may_follow.send_replace(true);
    inner.consensus.enable_elections();
    if let Err(error) = inner.consensus.initialize(inner.bootstrap.initial_members.clone()).await {
        tracing::error!(%error, "can't initialize the cluster; trying again");
    }
    inner.bootstrap.completed.send_replace(true);
}

/// Result of asking all other members once.
enum Finding {
    /// Not decided. Lists the missing members with the reason.
    Unknown(Vec<String>),
    New,
    LostData,
}

async fn ask_initial_members(inner: &Inner) -> Finding {
    // After a linearizable read, this member has applied every announcement that the cluster has acknowledged.
    if inner.consensus.leadership().leader.is_some() && inner.reads.linearize().await.is_ok() {
        return match inner.member(inner.identity.member) {
            Some(own) if own.member.client_urls.is_empty() => Finding::New,
            _ => Finding::LostData,
        };
    }

    let own_id = inner.identity.member;
    let others = inner.bootstrap.initial_members.iter().filter(|(id, _)| **id != own_id);
    let requests = others.map(|(id, member)| async move {
        let peer = inner.peers.peer(*id, member);
        (member, peer.introduce().await)
    });
    let mut responses: FuturesUnordered<_> = requests.collect();

    let mut missing = Vec::new();
    let other_count = responses.len();
    let cluster = inner.identity.cluster;
    let own_urls = inner.bootstrap.initial_members.get(&own_id).map_or(&[][..], |own| &own.peer_urls);
    while let Some((member, response)) = responses.next().await {
        if let Ok(response) = &response {
            if let Some(earlier) = earlier_identity(response, &inner.identity, own_urls) {
                // Entries show that the identity from the flags is right.
                if inner.has_no_data() {
                    inner.bootstrap.earlier_identity.get_or_init(|| earlier);
                }
                return Finding::LostData;
            }
            if response.cluster == cluster && !response.fresh {
                inner.bootstrap.may_follow.send_replace(true);
            }
        }
        if let Some(why) = why_missing(&response, cluster) {
            missing.push(format!("{} at {}: {why}", member.name, member.peer_urls.join(", ")));
        }
    }

    missing.sort_unstable();
    let without_data = other_count - missing.len();
    // If a leader has written entries here in the meantime, the membership decides.
    if 2 * without_data > other_count && inner.has_no_data() {
        Finding::New
    } else {
        Finding::Unknown(missing)
    }
}

/// Returns the reason why another initial member does not count as one without data; `None` if it does.
fn why_missing(response: &Result<IntroduceResponse, PeerError>, cluster: u64) -> Option<String> {
    match response {
        Err(error) => Some(error.to_string()),
        Ok(response) if response.cluster != cluster => Some(format!(
            "it belongs to cluster {:x}, this member to {cluster:x}: --initial-cluster or --initial-cluster-token of \
             one of them is wrong",
            response.cluster
        )),
        Ok(response) if !response.fresh => Some("it has data, but there is no leader yet".to_owned()),
        Ok(_) => None,
    }
}

/// Whether a membership shows that this member was in the cluster before.
pub(super) fn has_taken_part(members: &[raft_wire::Member], own_id: u64) -> bool {
    members.iter().any(|member| member.id == own_id && !member.client_urls.is_empty())
}

impl Inner {
    /// Writes the state to the data directory. After a loss was found, only the loss is written.
    pub(super) async fn record_bootstrap_state(
        self: &Arc<Self>,
        state: BootstrapState,
    ) -> Result<(), StartError> {
        let inner = Arc::clone(self);
        let writing = executor::blocking(move || {
            let _recording = inner.bootstrap.recording.lock();
            let is_loss = matches!(state, BootstrapState::Lost | BootstrapState::Contested);
            if *inner.bootstrap.is_lost.borrow() && !is_loss {
                return Err(StartError::LostDataDir { member: inner.identity.member });
            }
            let identity = inner.bootstrap.earlier_identity.get().unwrap_or(&inner.identity);
            Ok(inner.member_file.write_identity(identity, state)?)
        });
        writing.await.map_err(|error| StartError::Inconsistent(error.to_string()))?
    }

    /// Records, before a founder adds its first member, that other members may contact it from now on.
    pub(super) async fn expect_other_members(self: &Arc<Self>) -> Result<(), NodeError> {
        if !self.bootstrap.is_alone() {
            return Ok(());
        }

        // Recorded before the change: a founder that is still alone takes a request of another member for a data loss.
        let recorded = self.record_bootstrap_state(BootstrapState::Complete).await;
        recorded.map_err(|error| Error::NotApplied(Reason::Unavailable(error.to_string().into())))?;
        self.bootstrap.is_alone.store(false, Ordering::SeqCst);
        Ok(())
    }

    /// Waits until this member votes if it was added as a voter: an operator who sees it respond may stop another
    /// member next and rely on this one. Waits only once and for a limited time, because the other members may be
    /// unable to change the voters now.
    pub(super) async fn wait_until_voting(&self) {
        if self.bootstrap.is_voting_or_waited.load(Ordering::Relaxed) {
            return;
        }

        let own_id = self.identity.member;
        let is_joining = || {
            self.member(own_id).is_some_and(|own| own.member.joins_as_voter)
                && (self.consensus.is_learner(own_id) || self.consensus.is_in_joint_consensus())
        };

        let deadline = Instant::now() + 2 * self.timeouts.election;
        while is_joining() && Instant::now() < deadline {
            tokio::time::sleep(self.timeouts.heartbeat / 2).await;
        }

        self.bootstrap.is_voting_or_waited.store(true, Ordering::Relaxed);
    }

    /// Whether no entry can have been acknowledged yet: the log has at most the initial membership.
    pub(super) fn has_no_data(&self) -> bool {
        let progress = self.consensus.progress();
        let is_empty =
            progress.last == 0 && progress.applied == 0 && progress.snapshot == 0 && progress.purged == 0;
        is_empty && self.consensus.doubt().is_none()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reports_why_an_initial_member_does_not_count() {
        let response =
            |cluster, fresh| Ok(IntroduceResponse { cluster, fresh, ..IntroduceResponse::default() });
        let why = |response| why_missing(&response, 0xa).unwrap_or_default();

        assert_eq!(why(response(0xa, true)), "");
        assert!(why(response(0xa, false)).contains("has data"));
        let typo = why(response(0xb, true));
        assert!(typo.contains("cluster b") && typo.contains("--initial-cluster"), "{typo}");
        assert!(why(Err(PeerError::Unreachable("connection refused".to_owned()))).contains("refused"));
    }
}

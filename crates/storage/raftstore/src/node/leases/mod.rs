//! Lease expiry. Only a leader that is confirmed by a quorum reports the remaining TTL of a lease, renews it, or
//! proposes its revocation. Deadlines only decide when to propose; the replicated state decides which leases exist.

mod checkpoints;
mod deadlines;

use super::{Inner, Node, NodeError, Result};
use crate::raft::{ConsensusError, Leadership, PeerError, Rejection};
use crate::state_machine::auth::lease_ids;
use crate::state_machine::{CommandResponse, GrantedLease};
use deadlines::{LeaseDeadlines, Renewal};
use futures_util::StreamExt;
use futures_util::stream;
use parking_lot::Mutex;
use pintle_storage::{Error, Lease, Reason};
use pintle_wire::etcdserverpb::LeaseGrantRequest;
use pintle_wire::pintle::command::LeaseRevoke;
use pintle_wire::pintle::command::command::Command;
use pintle_wire::pintle::peer as wire;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;
use tokio::time::{Instant, timeout, timeout_at};

/// Minimum interval between checks, each of which examines all leases. A lease can live this much longer.
const TICK: Duration = Duration::from_millis(250);
/// Maximum number of revocations of expired leases in flight. Each is a proposal, and they must not displace those of
/// clients.
const REVOCATIONS_MAX: usize = 32;
/// How long a keep-alive waits for the revocation of an expired lease. Less than members wait for each other.
const REVOCATION_TIMEOUT: Duration = Duration::from_secs(5);
/// Timeout of a lease request to the leader.
const LEADER_TIMEOUT: Duration = Duration::from_secs(7);

/// Remaining and granted TTL of a lease in seconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RemainingTtl {
    /// Remaining TTL.
    pub ttl: i64,
    /// Granted TTL.
    pub granted: i64,
}

/// Deadlines of leases and what wakes the task that revokes them.
#[derive(Debug, Default)]
pub(super) struct LeaseExpiry {
    deadlines: Mutex<LeaseDeadlines>,
}

impl Node {
    /// Grants a lease of `ttl` seconds with this ID. 0 selects a new ID.
    ///
    /// # Errors
    /// [`NodeError`].
    pub async fn lease_grant(&self, ttl: i64, id: i64) -> Result<(i64, i64, u64)> {
        if u64::try_from(ttl).is_ok_and(|ttl| Duration::from_secs(ttl) > Lease::MAX_TTL) {
            return Err(Error::LeaseTtlTooLarge.into());
        }
        let ttl = ttl.max(self.inner.min_ttl());

        loop {
            let chosen = if id == 0 { self.new_lease_id() } else { id };
            let grant = LeaseGrantRequest { id: chosen, ttl };
            let applied = self.propose(Command::LeaseGrant(grant)).await?;
            let revision = applied.revision;

            match self.inner.command_response(applied) {
                Ok(CommandResponse::Lease { id, ttl }) => return Ok((id, ttl, revision)),
                Ok(_) => {
                    return Err(
                        Error::Unknown(Reason::Unavailable("the response has no lease".into())).into()
                    );
                }
                // A client has chosen the generated ID for a lease of its own, so generate another one.
                Err(NodeError::Storage(Error::LeaseExists)) if id == 0 => {}
                Err(error) => return Err(error),
            }
        }
    }

    fn new_lease_id(&self) -> i64 {
        let id = self.inner.ids.next();
        // The upper half tells the members apart, so it is folded into the lower one.
        let lower_half = (id ^ (id >> 32)) & i64::from(u32::MAX);
        self.with_tenant(|tenant| lease_ids(&tenant.name).start() + lower_half).unwrap_or(id)
    }

    /// Revokes a lease and deletes its keys. Returns the new revision.
    ///
    /// # Errors
    /// [`NodeError`].
    pub async fn lease_revoke(&self, id: i64) -> Result<u64> {
        let applied = self.propose(Command::LeaseRevoke(LeaseRevoke { id })).await?;
        let revision = applied.revision;
        self.inner.command_response(applied).map(|_| revision)
    }

    /// Renews a lease. Returns its TTL in seconds.
    ///
    /// # Errors
    /// [`NodeError`].
    pub async fn lease_keep_alive(&self, id: i64) -> Result<i64> {
        let _turn = self.take_turn(0).await?;
        if self.account.is_some() {
            // A follower may not know the lease yet, or all of its keys.
            self.linearize().await?;
        }
        self.check(|state, user| state.check(user, |held| held.may_use_lease(state, id)))?;

        let renewal = self.inner.run_on_leader(id, Inner::keep_alive_as_leader, |peer, id| {
            Box::pin(async move {
                peer.keep_alive(wire::KeepAliveRequest { id }).await.map(|response| response.ttl)
            })
        });
        self.unless_cut_off(renewal).await
    }

    /// Returns the remaining TTL of a lease.
    ///
    /// # Errors
    /// [`NodeError`].
    pub async fn lease_time_to_live(&self, id: i64) -> Result<RemainingTtl> {
        let _turn = self.take_turn(0).await?;
        let remaining = self.inner.run_on_leader(id, Inner::time_to_live_as_leader, |peer, id| {
            Box::pin(async move {
                let response = peer.time_to_live(wire::TimeToLiveRequest { id }).await?;
                Ok(RemainingTtl { ttl: response.ttl, granted: response.granted_ttl })
            })
        });
        self.unless_cut_off(remaining).await
    }

    /// Returns the keys attached to a lease, in order.
    ///
    /// # Errors
    /// If the client may not read one of them.
    pub fn lease_keys(&self, id: i64) -> Result<Vec<bytes::Bytes>> {
        let Some(lease) = self.inner.store.lease(id) else { return Ok(Vec::new()) };
        self.check(|state, user| state.check(user, |held| held.may_read_lease(&lease)))?;
        self.check_lease_open(id)?;
        Ok(lease.attached())
    }

    /// Returns the IDs of all leases.
    ///
    /// # Errors
    /// [`NodeError`].
    pub async fn leases(&self) -> Result<Vec<i64>> {
        let _turn = self.take_turn(0).await?;
        self.linearize().await?;
        self.check(|state, user| {
            state.check(user, |held| state.leases.all().all(|lease| held.may_read_lease(lease)))
        })?;
        Ok(self.inner.store.leases().into_iter().map(|lease| lease.id).collect())
    }
}

type LeaderResponse<T> = futures_util::future::BoxFuture<'static, std::result::Result<T, PeerError>>;

impl Inner {
    /// Processes a lease request on the leader: locally, or by forwarding it.
    async fn run_on_leader<T>(
        &self,
        id: i64,
        handle_locally: impl AsyncFn(&Inner, i64) -> std::result::Result<T, PeerError>,
        forward: impl Fn(Arc<dyn crate::raft::Peer>, i64) -> LeaderResponse<T>,
    ) -> Result<T> {
        let deadline = Instant::now() + LEADER_TIMEOUT;
        loop {
            let leadership = self.consensus.leadership();
            let response = match leadership.leader {
                Some(leader) if leader == self.identity.member => Some(handle_locally(self, id).await),
                Some(leader) => match self.peer(leader) {
                    // A frozen leader never responds, so the wait ends when another member becomes the leader.
                    Some(peer) => Some(self.consensus.while_leads(leader, forward(peer, id)).await),
                    None => None,
                },
                None => None,
            };

            match response {
                Some(Ok(response)) => return Ok(response),
                Some(Err(PeerError::Rejected(Rejection::LeaseNotFound))) => {
                    return Err(Error::LeaseNotFound.into());
                }
                // Retrying is safe: the request has no lasting effect except a renewal.
                _ if Instant::now() < deadline => tokio::time::sleep(TICK / 5).await,
                _ => return Err(Error::NotApplied(Reason::TimedOut).into()),
            }
        }
    }

    /// Renews a lease as the leader. An expired lease can't be renewed: this waits for its revocation, so that a client
    /// that is notified of the expiry finds the keys deleted.
    pub(super) async fn keep_alive_as_leader(&self, id: i64) -> std::result::Result<i64, PeerError> {
        self.prolong_until_confirmed(id);
        // A deposed leader must not acknowledge a renewal: its successor would not know of it, and revoke the lease.
        let leadership = self.confirm_leadership().await?;

        loop {
            let granted = self.granted(id)?;
            let renewal = self.lease_expiry.deadlines.lock().renew(leadership.term, granted, Instant::now());
            match renewal {
                Renewal::Renewed => {
                    self.counters.renewed_leases.fetch_add(1, Ordering::Relaxed);
                    return Ok(granted.lease.ttl);
                }
                // The loop renews it again afterwards, because it may have expired meanwhile.
                Renewal::Checkpointed(number) => self.commit_renewal(id, number).await?,
                Renewal::Ending(ended) => match timeout(REVOCATION_TIMEOUT, ended).await {
                    // It was revoked, or another member is the leader and has its own deadline.
                    Ok(_) if self.consensus.leadership() == leadership => {}
                    Ok(_) => return Err(self.not_leader()),
                    Err(_) => {
                        return Err(PeerError::Rejected(Rejection::Unavailable(
                            "the lease is being revoked".to_owned(),
                        )));
                    }
                },
                Renewal::Outdated => return Err(self.not_leader()),
            }
        }
    }

    /// Moves the deadline of a lease when its keep-alive arrives. It must not expire while a slow quorum confirms
    /// the leadership. The client learns nothing of this.
    fn prolong_until_confirmed(&self, id: i64) {
        let Some(granted) = self.store.granted(id) else { return };
        let leadership = self.consensus.leadership();

        let mut deadlines = self.lease_expiry.deadlines.lock();
        if leadership.is_leader && deadlines.are_of_term(leadership.term) {
            deadlines.renew(leadership.term, granted, Instant::now());
        }
    }

    /// Returns the remaining TTL as the leader. It is 0 until the keys of an expired lease are deleted.
    pub(super) async fn time_to_live_as_leader(
        &self,
        id: i64,
    ) -> std::result::Result<RemainingTtl, PeerError> {
        let leadership = self.confirm_leadership().await?;
        let granted = self.granted(id)?;
        let deadline = self.lease_expiry.deadlines.lock().deadline(leadership.term, granted);
        let deadline = deadline.ok_or_else(|| self.not_leader())?;
        let remaining = deadline.saturating_duration_since(Instant::now());

        Ok(RemainingTtl {
            ttl: i64::try_from(remaining.as_secs()).unwrap_or(i64::MAX),
            granted: granted.lease.ttl,
        })
    }

    fn granted(&self, id: i64) -> std::result::Result<GrantedLease, PeerError> {
        self.store.granted(id).ok_or(PeerError::Rejected(Rejection::LeaseNotFound))
    }

    fn not_leader(&self) -> PeerError {
        PeerError::Rejected(Rejection::NotLeader(self.consensus.leadership().leader))
    }

    /// Confirms with a quorum that this member is the leader.
    async fn confirm_leadership(&self) -> std::result::Result<Leadership, PeerError> {
        let leadership = self.consensus.leadership();
        if !leadership.is_leader {
            return Err(self.not_leader());
        }

        match self.reads.linearize().await {
            // A read also succeeds on a follower, so it proves the leadership only if that has not changed meanwhile.
            Ok(()) if self.consensus.leadership() == leadership => Ok(leadership),
            Ok(()) => Err(self.not_leader()),
            Err(error) => Err(PeerError::Rejected(Rejection::Unavailable(error.to_string()))),
        }
    }

    /// Minimum TTL of a lease. It is longer than an election, or leases would expire in every election.
    fn min_ttl(&self) -> i64 {
        let election = self.timeouts.election.as_secs_f64();
        // As in etcd: 1.5 election timeouts, rounded up to seconds.
        (election * 1.5).ceil() as i64
    }
}

/// Proposes the revocation of expired leases, and checkpoints of the others, while this member is the leader.
pub(super) async fn revoke_expired_leases(inner: Arc<Inner>) {
    loop {
        inner.next_tick(TICK).await;
        let applied = inner.consensus.progress().applied;
        let leadership = inner.consensus.leadership();

        if !leadership.is_leader {
            inner.lease_expiry.deadlines.lock().clear();
            if inner.consensus.wait_until_leader().await.is_err() {
                return;
            }
            continue;
        }

        // A new leader may not have applied the last checkpoints yet.
        if !inner.lease_expiry.deadlines.lock().are_of_term(leadership.term)
            && inner.confirm_leadership().await.is_err()
        {
            continue;
        }

        let leases = inner.store.all_granted();
        let expired = {
            let mut deadlines = inner.lease_expiry.deadlines.lock();
            deadlines.sync(leadership.term, &leases);
            deadlines.take_expired(Instant::now())
        };
        let revocations =
            stream::iter(expired).map(|(id, grant)| inner.revoke_expired(id, grant, leadership));
        revocations.buffer_unordered(REVOCATIONS_MAX).for_each(|()| std::future::ready(())).await;
        inner.checkpoint_leases(&leases).await;

        inner.wait_for_lease_work(applied, &leases).await;
    }
}

impl Inner {
    /// Waits for an entry after `applied`, or until a [`TICK`] before a lease expires or needs a checkpoint. Each
    /// grant and each new leader is such an entry.
    async fn wait_for_lease_work(&self, applied: u64, leases: &[GrantedLease]) {
        let interval = self.resource_limits.lease_checkpoint_interval;
        let due = self.lease_expiry.deadlines.lock().next_due(leases, interval);

        // After an error, too, the leases are checked again.
        let changed = self.consensus.wait_applied(applied + 1);
        if let Some(due) = due {
            let _ = timeout_at(due - TICK, changed).await;
        } else {
            let _ = changed.await;
        }
    }

    /// Proposes the revocation of a lease. After a failure it is proposed again later.
    async fn revoke_expired(&self, id: i64, grant: u64, leadership: Leadership) {
        let outcome = self.propose_revocation(id, grant, leadership).await;
        if let Err(error) = &outcome {
            tracing::debug!(
                %error,
                lease = format!("{id:x}"),
                "revocation of an expired lease failed; trying again"
            );
        }

        self.lease_expiry.deadlines.lock().note_revocation(id, grant, outcome.is_ok());
    }

    async fn propose_revocation(&self, id: i64, grant: u64, leadership: Leadership) -> Result<()> {
        // After losing leadership, the deadlines of this member are void, and the new leader has its own. So do not
        // forward the revocation.
        if self.consensus.leadership() != leadership {
            return Err(NodeError::from_write(ConsensusError::NotLeader(None)));
        }

        // A client may have revoked the lease and granted a new one with the same ID.
        if self.store.granted(id).is_none_or(|granted| granted.grant != grant) {
            return Ok(());
        }

        let applied = self.propose_internal(Command::LeaseRevoke(LeaseRevoke { id })).await?;
        match self.command_response(applied) {
            Ok(_) => {
                self.counters.expired_leases.fetch_add(1, Ordering::Relaxed);
                Ok(())
            }
            Err(NodeError::Storage(Error::LeaseNotFound)) => Ok(()),
            Err(error) => Err(error),
        }
    }
}

//! Writes. The leader proposes them; other members forward them to it. A write that certainly did not reach consensus
//! is retried until the timeout; one that may have is never sent twice.

use crate::node::requests::check::check_forwarded;
use crate::node::requests::cut_off::HOLD;
use crate::node::requests::spans;
use crate::node::tenants::STATE_PREFIX;
use crate::node::{Inner, NodeError, Result};
use crate::raft::{ConsensusError, Lag, Leadership, PeerError, Rejection};
use crate::state_machine::auth::{AuthError, Rights};
use crate::state_machine::{CommandError, CommandResponse};
use crate::store::ApplyResult;
use bytes::Bytes;
use pintle_storage::{Error, Reason};
use pintle_wire::etcdserverpb::TxnRequest;
use pintle_wire::etcdserverpb::request_op::Request;
use pintle_wire::pintle::command::outcome::Outcome;
use pintle_wire::pintle::command::{self as wire, Command, command};
use pintle_wire::pintle::peer::{ProposeRequest, ProposeResponse};
use prost::Message;
use std::sync::atomic::Ordering;
use std::time::Duration;
use tokio::time::{Instant, timeout, timeout_at};
use tracing::Instrument;

/// Timeout of a write, as in etcd.
pub(in crate::node) const WRITE_TIMEOUT: Duration = Duration::from_secs(7);
/// Delay before another attempt to reach the leader.
const PAUSE: Duration = Duration::from_millis(20);

/// How long to wait until reserved disk space is released.
const RELEASE_MAX: Duration = Duration::from_secs(1);

/// Result of an applied command.
#[derive(Debug)]
pub(in crate::node) struct AppliedCommand {
    pub(in crate::node) result: std::result::Result<CommandResponse, CommandError>,
    /// Revision after the command.
    pub(in crate::node) revision: u64,
}

impl Inner {
    /// Proposes a command and waits until it is applied on this member. It runs with the rights of `user`, or without
    /// a check for `None`.
    pub(in crate::node) async fn propose(
        &self,
        body: command::Command,
        user: Option<&str>,
    ) -> Result<AppliedCommand> {
        let deadline = Instant::now() + WRITE_TIMEOUT;
        let mut may_lack_user = self.store.cluster_version() < Rights::CLUSTER_VERSION;
        let mut command = self.command(body, user)?;
        loop {
            let proposed = self.propose_until(command.clone(), user, deadline);
            let applied = self.propose_counted(proposed).instrument(spans::raft_request()).await?;

            // A member that was still catching up did not know of users, and named none. The command had no effect.
            if may_lack_user
                && matches!(applied.result, Err(CommandError::Auth(AuthError::UserEmpty)))
                && let Ok(Command { command: Some(body), .. }) = Command::decode(command)
            {
                command = self.command(body, user)?;
                may_lack_user = false;
            } else {
                return Ok(applied);
            }
        }
    }

    /// Proposes a command that only the leader may decide on, like the revocation of an expired lease. It is never
    /// forwarded and does not wait for proposals of clients.
    pub(in crate::node) async fn propose_internal(&self, body: command::Command) -> Result<AppliedCommand> {
        let command = self.command(body, None)?;
        let proposed = async {
            match self.propose_locally(command, Queueing::Skip, Instant::now() + WRITE_TIMEOUT).await {
                Ok((_, applied)) => Ok(applied),
                Err(ProposeError::NotDelivered) => Err(NodeError::NO_LEADER),
                Err(ProposeError::Final(error)) => Err(error),
            }
        };
        self.propose_counted(proposed).await
    }

    /// Encodes a command if all members support it and it is not too large.
    fn command(&self, body: command::Command, user: Option<&str>) -> Result<Bytes> {
        self.check_capable(&body)?;
        self.check_writable()?;

        let mut command = Command { command: Some(body), ..Command::default() };
        if self.store.cluster_version() >= Rights::CLUSTER_VERSION {
            command.is_from_member = user.is_none();
            command.user = user.unwrap_or_default().to_owned();
        }

        let command = Bytes::from(command.encode_to_vec());
        // As in etcd, the limit includes the encoding around the request.
        if command.len() > self.limits.request_bytes {
            return Err(Error::TooLarge.into());
        }
        Ok(command)
    }

    /// Rejects every write of a frozen member.
    fn check_writable(&self) -> Result<()> {
        if !self.is_frozen() {
            return Ok(());
        }
        Err(Error::NotApplied(Reason::Unavailable(self.recovery_status().unwrap_or_default().into())).into())
    }

    async fn propose_counted(
        &self,
        proposed: impl Future<Output = Result<AppliedCommand>>,
    ) -> Result<AppliedCommand> {
        let _pending = self.counters.proposal();
        let outcome = proposed.await;
        self.counters.failed.fetch_add(u64::from(outcome.is_err()), Ordering::Relaxed);
        outcome
    }

    async fn propose_until(
        &self,
        command: Bytes,
        user: Option<&str>,
        deadline: Instant,
    ) -> Result<AppliedCommand> {
        loop {
            if self.is_lagging() {
                return Err(NodeError::NotServing);
            }
            // Only between attempts, when the write is certainly in no log.
            if user.is_some() {
                self.check_not_cut_off().await?;
            }

            let leadership = self.consensus.leadership();
            let proposed = match leadership.leader {
                Some(leader) if leader == self.identity.member => {
                    let outcome = self.propose_locally(command.clone(), Queueing::Wait, deadline).await;
                    outcome.map(|(_, applied)| applied)
                }
                // A write that this member can't apply in time would end with an unknown outcome.
                Some(leader) if self.consensus.has_leader_contact() && self.consensus.lag() == Lag::None => {
                    // Boxed, so that the future of a local write stays small.
                    Box::pin(self.forward_proposal(leader, command.clone(), deadline)).await
                }
                _ => Err(ProposeError::NotDelivered),
            };

            match proposed {
                Ok(applied) => return Ok(applied),
                Err(ProposeError::Final(error)) => return Err(error),
                Err(ProposeError::NotDelivered) => Box::pin(self.wait_to_retry(leadership, deadline)).await?,
            }
        }
    }

    /// Waits until a write that was not delivered under this leadership can be tried again.
    async fn wait_to_retry(&self, leadership: Leadership, deadline: Instant) -> Result<()> {
        if Instant::now() + PAUSE > deadline {
            return Err(NodeError::NO_LEADER);
        }
        tokio::time::sleep(PAUSE).await;

        let next_check = deadline.min(Instant::now() + HOLD);
        if leadership.leader.is_none()
            && let Ok(changed) = timeout_at(next_check, self.consensus.leadership_after(leadership)).await
        {
            changed.map_err(NodeError::from_read)?;
        }
        Ok(())
    }

    /// Proposes a command as the leader. Also returns its log index.
    async fn propose_locally(
        &self,
        command: Bytes,
        queueing: Queueing,
        deadline: Instant,
    ) -> std::result::Result<(u64, AppliedCommand), ProposeError> {
        let queued = match queueing {
            // A write would take a revision that clients may have seen before the restore. Those of the leader itself
            // follow a linearizable read, which waits, too.
            Queueing::Wait if self.store.awaits_first_revision() => return Err(ProposeError::NotDelivered),
            Queueing::Wait => self.consensus.queue(command.len(), deadline).await,
            Queueing::Skip => Ok(self.consensus.skip_queue(command.len())),
        };
        let queued = queued.map_err(|error| ProposeError::Final(NodeError::from_write(error)))?;

        // After the wait in the queue, during which the disk or the quota may have filled up.
        self.check_space(&command).await.map_err(|error| ProposeError::Final(error.into()))?;

        match timeout_at(deadline, self.consensus.propose(command, queued)).await {
            Ok(Ok((index, ApplyResult::Applied { result, revision }))) => {
                Ok((index, AppliedCommand { result, revision }))
            }
            Ok(Ok((_, ApplyResult::Nothing))) => Err(ProposeError::Final(
                Error::Unknown(Reason::Unavailable("the command has no result".into())).into(),
            )),
            // No entry was appended, so the command can be sent to the next leader.
            Ok(Err(ConsensusError::NotLeader(_))) => Err(ProposeError::NotDelivered),
            Ok(Err(error)) => Err(ProposeError::Final(NodeError::from_write(error))),
            Err(_) => Err(ProposeError::Final(NodeError::TIMED_OUT)),
        }
    }

    /// Forwards a command to the leader.
    async fn forward_proposal(
        &self,
        leader: u64,
        command: Bytes,
        deadline: Instant,
    ) -> std::result::Result<AppliedCommand, ProposeError> {
        let peer = self.peer(leader).ok_or(ProposeError::NotDelivered)?;
        // A frozen leader never responds, so the wait ends soon after another member has become the leader.
        let response = self.consensus.while_may_commit(leader, peer.propose(ProposeRequest { command }));
        let response = match timeout_at(deadline, response).await {
            Ok(Ok(response)) => response,
            Ok(Err(PeerError::Unreachable(_) | PeerError::Rejected(Rejection::NotLeader(_)))) => {
                return Err(ProposeError::NotDelivered);
            }
            Ok(Err(PeerError::Rejected(Rejection::NoSpace))) => {
                return Err(ProposeError::Final(Error::NoSpace.into()));
            }
            Ok(Err(PeerError::Rejected(rejection))) => {
                return Err(ProposeError::Final(Error::NotApplied(rejection_reason(&rejection)).into()));
            }
            // The leader may have appended the command. A second attempt could apply it twice.
            Ok(Err(PeerError::ConnectionLost(_))) => {
                let is_replaced = self.consensus.leadership().leader != Some(leader);
                let why = if is_replaced {
                    Reason::TimedOutByLeaderFailure
                } else {
                    Reason::TimedOutByConnectionLoss
                };
                return Err(ProposeError::Final(Error::Unknown(why).into()));
            }
            Ok(Err(PeerError::TimedOut)) | Err(_) => return Err(ProposeError::Final(NodeError::TIMED_OUT)),
        };

        self.consensus.links().note_response(leader);

        // The command is applied on the leader. The client may read from this member next, so wait until it is applied
        // here, too. A member without disk space can't receive it, and rejects linearizable reads until it has.
        match timeout_at(deadline, self.consensus.wait_applied(response.index)).await {
            Ok(Ok(()) | Err(ConsensusError::NoSpace)) => {}
            Ok(Err(error)) => return Err(ProposeError::Final(NodeError::from_write(error))),
            Err(_) => return Err(ProposeError::Final(NodeError::TIMED_OUT)),
        }

        let result =
            outcome_from_wire(response.outcome).map_err(|error| ProposeError::Final(error.into()))?;
        Ok(AppliedCommand { result, revision: response.revision })
    }

    /// Proposes a command that another member forwarded.
    ///
    /// # Errors
    /// [`PeerError::Rejected`] if it was certainly not proposed.
    pub(in crate::node) async fn propose_for_peer(
        &self,
        request: ProposeRequest,
    ) -> std::result::Result<ProposeResponse, PeerError> {
        let deadline = Instant::now() + WRITE_TIMEOUT;
        check_forwarded(&request.command)
            .await
            .map_err(|why| PeerError::Rejected(Rejection::Invalid(why)))?;
        // A frozen leader is about to be replaced, so the follower tries again.
        self.check_writable().map_err(|_| PeerError::Rejected(Rejection::NotLeader(None)))?;

        // Consensus would return the same error, but too late: a former leader may first reject the command for lack
        // of space, or stop while the command waits for its batch, which makes the outcome unknown.
        let leader = self.consensus.leadership().leader;
        if leader != Some(self.identity.member) {
            return Err(PeerError::Rejected(Rejection::NotLeader(leader)));
        }

        match self.propose_locally(request.command, Queueing::Wait, deadline).await {
            Ok((index, applied)) => Ok(ProposeResponse {
                index,
                revision: applied.revision,
                outcome: Some(outcome_to_wire(&applied.result)),
            }),
            Err(ProposeError::NotDelivered) => {
                Err(PeerError::Rejected(Rejection::NotLeader(self.consensus.leadership().leader)))
            }
            Err(ProposeError::Final(NodeError::Storage(Error::NoSpace))) => {
                Err(PeerError::Rejected(Rejection::NoSpace))
            }
            Err(ProposeError::Final(NodeError::Storage(Error::NotApplied(reason)))) => {
                Err(PeerError::Rejected(Rejection::Unavailable(reason.to_string())))
            }
            Err(ProposeError::Final(error)) => Err(PeerError::ConnectionLost(error.to_string())),
        }
    }

    /// Rejects a command if the members' disks or the quota have no space for it. Commands that free space are always
    /// accepted.
    async fn check_space(&self, command: &Bytes) -> std::result::Result<(), Error> {
        // Once a write has exceeded the quota, smaller ones are rejected, too, until there is space for that one.
        let bytes = self.disk_quota.over_quota().max(command.len() as u64);
        let exceeds_quota = self.exceeds_quota(bytes);
        let is_exhausted = self.disk_quota.is_exhausted();
        if !(exceeds_quota || is_exhausted || self.disk_quota.rejects_growth()) {
            return Ok(());
        }

        if grows_data(command) {
            if exceeds_quota {
                self.disk_quota.set_over_quota(bytes);
            }
            return Err(Error::NoSpace);
        }

        if is_exhausted {
            // Other programs have just filled the disk, and the reserved space is about to be released.
            Box::pin(timeout(RELEASE_MAX, self.disk_quota.available())).await.map_err(|_| Error::NoSpace)?;
        }
        Ok(())
    }

    /// Whether the data would exceed its quota with this many more bytes.
    pub(in crate::node) fn exceeds_quota(&self, bytes: u64) -> bool {
        let quota = self.resource_limits.quota_bytes;
        quota > 0 && self.store.size_in_use().saturating_add(bytes) >= quota
    }
}

/// Whether an encoded command can grow the data: as in etcd, if it grants a lease or has a put in any branch.
fn grows_data(command: &Bytes) -> bool {
    match Command::decode(command.clone()).map(|command| command.command) {
        Ok(Some(command::Command::Txn(txn))) => puts_data(&txn),
        Ok(Some(command::Command::LeaseGrant(_))) => true,
        Ok(Some(
            command::Command::Compact(_)
            | command::Command::LeaseRevoke(_)
            | command::Command::LeaseCheckpoint(_)
            | command::Command::ClusterVersion(_)
            | command::Command::FirstRevision(_)
            | command::Command::AuthChange(_)
            | command::Command::Login(_),
        )) => false,
        Ok(None) | Err(_) => true,
    }
}

fn puts_data(txn: &TxnRequest) -> bool {
    txn.success.iter().chain(&txn.failure).any(|operation| match &operation.request {
        Some(Request::RequestPut(put)) => !put.key.starts_with(STATE_PREFIX.as_bytes()),
        Some(Request::RequestTxn(nested)) => puts_data(nested),
        Some(Request::RequestRange(_) | Request::RequestDeleteRange(_)) | None => false,
    })
}

/// Converts the reason why a leader did not propose a command. The protocol between members has only its text.
fn rejection_reason(rejection: &Rejection) -> Reason {
    let message = rejection.to_string();
    [Reason::TooManyRequests, Reason::Corrupt]
        .into_iter()
        .find(|reason| reason.to_string() == message)
        .unwrap_or_else(|| Reason::Unavailable(message.into()))
}

/// Whether a command waits while too many bytes are in flight.
#[derive(Clone, Copy)]
enum Queueing {
    /// For commands of clients.
    Wait,
    /// For small commands that must not wait for those of clients.
    Skip,
}

/// Error of a proposal.
enum ProposeError {
    /// The command certainly did not reach consensus and can be retried.
    NotDelivered,
    /// The command must not be retried.
    Final(NodeError),
}

/// Converts the result of a command to a message between members.
fn outcome_to_wire(result: &std::result::Result<CommandResponse, CommandError>) -> wire::Outcome {
    let outcome = match result {
        Ok(CommandResponse::Txn(response)) => Outcome::Txn(response.clone()),
        Ok(CommandResponse::Done) => Outcome::Done(wire::Done {}),
        Ok(CommandResponse::Lease { id, ttl }) => Outcome::Lease(wire::LeaseGranted { id: *id, ttl: *ttl }),
        Err(error) => refusal(*error),
    };
    wire::Outcome { outcome: Some(outcome) }
}

/// Decodes the result from the leader.
///
/// # Errors
/// [`Error::Unknown`] if this version does not know the type of the result. The command was applied.
fn outcome_from_wire(
    outcome: Option<wire::Outcome>,
) -> std::result::Result<std::result::Result<CommandResponse, CommandError>, Error> {
    let unknown = || Error::Unknown(Reason::Unavailable("unknown type of response from the leader".into()));
    match outcome.and_then(|outcome| outcome.outcome).ok_or_else(unknown)? {
        Outcome::Txn(response) => Ok(Ok(CommandResponse::Txn(response))),
        Outcome::Done(_) => Ok(Ok(CommandResponse::Done)),
        Outcome::Lease(lease) => Ok(Ok(CommandResponse::Lease { id: lease.id, ttl: lease.ttl })),
        Outcome::AuthError(number) => {
            AuthError::try_from(number).map(|error| Err(CommandError::Auth(error))).map_err(|_| unknown())
        }
        Outcome::Refusal(number) => {
            let error = wire::Refusal::try_from(number).ok().and_then(command_error);
            error.map(Err).ok_or_else(unknown)
        }
    }
}

fn refusal(error: CommandError) -> Outcome {
    let refusal = match error {
        CommandError::Auth(error) => return Outcome::AuthError(error.into()),
        CommandError::Compacted => wire::Refusal::Compacted,
        CommandError::FutureRevision => wire::Refusal::FutureRevision,
        CommandError::LeaseNotFound => wire::Refusal::LeaseNotFound,
        CommandError::LeaseExists => wire::Refusal::LeaseExists,
        CommandError::KeyNotFound => wire::Refusal::KeyNotFound,
    };
    Outcome::Refusal(refusal.into())
}

fn command_error(refusal: wire::Refusal) -> Option<CommandError> {
    match refusal {
        wire::Refusal::Unspecified => None,
        wire::Refusal::Compacted => Some(CommandError::Compacted),
        wire::Refusal::FutureRevision => Some(CommandError::FutureRevision),
        wire::Refusal::LeaseNotFound => Some(CommandError::LeaseNotFound),
        wire::Refusal::LeaseExists => Some(CommandError::LeaseExists),
        wire::Refusal::KeyNotFound => Some(CommandError::KeyNotFound),
    }
}

//! Cluster members: listing them, and requesting changes. The leader makes the changes (`reconfigure.rs`).
//!
//! Peer URLs in `member add`, `member update` and `--initial-cluster` follow etcd's rules (client/pkg/types/urls.go).

use crate::node::directory::identity::{AddTime, member_id};
use crate::node::recovery::State;
use crate::node::{Inner, Node, NodeError, Result};
use crate::raft::{Member, MemberStatus, Peer, PeerError, Rejection, wire_member};
use pintle_storage::Error;
use pintle_storage::dial::{ConfigError, Endpoint, EndpointTarget};
use pintle_wire::pintle::peer::change_membership_request::Change;
use pintle_wire::pintle::peer::{self as wire, MemberPart};
use pintle_wire::pintle::raft as raft_wire;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;
use tokio::time::{Instant, timeout, timeout_at};

pub(in crate::node) use crate::node::membership::reconfigure::promote_new_voters;

/// Timeout of a membership change.
pub(in crate::node) const CHANGE_TIMEOUT: Duration = Duration::from_secs(15);
/// Interval between requests to the leader.
const PAUSE: Duration = Duration::from_millis(50);
/// Timeout of a leadership transfer.
const TRANSFER_TIMEOUT: Duration = Duration::from_secs(5);
/// The part of that time in which the transferee has to respond and catch up.
const TRANSFEREE_TIMEOUT: Duration = Duration::from_secs(3);

impl Node {
    /// Returns the members. With `linearizable`, the result includes all acknowledged changes.
    ///
    /// # Errors
    /// [`NodeError`].
    pub async fn members(&self, linearizable: bool) -> Result<Vec<MemberStatus>> {
        if linearizable {
            self.linearize().await?;
        }
        Ok(self.inner.known_members())
    }

    /// Rejects all future requests to add a member, with this reason. For a member that others can't reach, where a
    /// second voter would lose the quorum. Only the first call has an effect.
    pub fn forbid_new_members(&self, why: &'static str) {
        self.inner.no_new_members.get_or_init(|| why);
    }

    /// Sets whether to reject membership changes that would leave no majority of started and reachable members: etcd's
    /// `--strict-reconfig-check`, on by default. A change that could never be committed is always rejected.
    pub async fn set_strict_reconfig_check(&self, is_strict: bool) {
        self.inner.changing.lock().await.is_strict = is_strict;
    }

    /// Adds a member with these peer URLs and returns its ID. The member announces its name and client URLs when it
    /// starts. A new voter counts for the quorum only after it has started and caught up.
    ///
    /// # Errors
    /// [`NodeError`].
    pub async fn add_member(&self, peer_urls: Vec<String>, learner: bool) -> Result<u64> {
        if let Some(why) = self.inner.no_new_members.get() {
            return Err(NodeError::NewMembersForbidden(why));
        }
        check_peer_urls(&peer_urls)?;

        // Apply the removal of earlier members first, so that the ID is unique.
        self.linearize().await?;
        self.inner.expect_other_members().await?;

        let seconds = (self.inner.since_epoch)().as_secs();
        let added = AddTime { seconds, applied: self.inner.consensus.progress().applied };
        let id = member_id(&peer_urls, &self.inner.identity.token, Some(added));
        let member = raft_wire::Member { id, peer_urls, ..raft_wire::Member::default() };
        let change = if learner { Change::AddLearner(member) } else { Change::Add(member) };
        self.inner.change(change).await.map(|()| id)
    }

    /// Promotes a learner to a voter.
    ///
    /// # Errors
    /// [`NodeError`].
    pub async fn promote_member(&self, id: u64) -> Result<()> {
        self.inner.change(Change::Promote(id)).await
    }

    /// Removes a member.
    ///
    /// # Errors
    /// [`NodeError`].
    pub async fn remove_member(&self, id: u64) -> Result<()> {
        let was_leader = self.inner.consensus.leadership().leader == Some(id);
        let outcome = self.inner.change(Change::Remove(id)).await;

        // A leader that removes itself may step down before it responds. Its successor knows the outcome.
        let is_unknown = matches!(outcome, Err(NodeError::Storage(Error::Unknown(_))));
        if was_leader
            && is_unknown
            && let Ok(members) = self.members(true).await
            && members.iter().all(|member| member.id != id)
        {
            return Ok(());
        }
        outcome
    }

    /// Changes the peer URLs of a member.
    ///
    /// # Errors
    /// [`NodeError`].
    pub async fn update_member(&self, id: u64, peer_urls: Vec<String>) -> Result<()> {
        check_peer_urls(&peer_urls)?;

        let member = Member { peer_urls, ..Member::default() };
        self.inner.update(id, &member, MemberPart::PeerUrls).await
    }

    /// Waits until it is known that this member has not lost its data directory. Before that, it does not vote.
    pub async fn wait_until_bootstrapped(&self) {
        self.inner.recovery.wait_for(State::is_in_raft).await;
    }

    /// Announces this member's name, client URLs and supported cluster version to the others. Waits until it is known
    /// that the member has not lost its data directory.
    ///
    /// # Errors
    /// [`NodeError`].
    pub async fn announce(&self, name: &str, client_urls: Vec<String>) -> Result<()> {
        self.wait_until_bootstrapped().await;
        let id = self.inner.identity.member;

        let known = self.inner.member(id).ok_or(NodeError::MemberNotFound)?.member;
        let max_cluster_version = self.max_cluster_version();
        let announced =
            Member { name: name.to_owned(), client_urls, max_cluster_version, claimant: 0, ..known.clone() };
        if announced == known {
            return Ok(());
        }

        // The leader takes client URLs as the sign of a completed first start, so this member catches up first.
        self.linearize().await?;
        self.inner.update(id, &announced, MemberPart::Attributes).await
    }

    /// Transfers leadership to a voter and waits until it is the leader.
    ///
    /// # Errors
    /// [`NodeError`].
    pub async fn move_leader(&self, to: u64) -> Result<()> {
        self.inner.transfer_leadership(to).await
    }
}

impl Inner {
    /// Returns the members or, before the cluster is initialized, those of `--initial-cluster`.
    pub(in crate::node) fn known_members(&self) -> Vec<MemberStatus> {
        let members = self.consensus.members();
        if !members.is_empty() {
            return members;
        }

        let status = |(id, member): (&u64, &Member)| MemberStatus {
            id: *id,
            member: member.clone(),
            is_learner: false,
        };
        self.recovery.initial_members().iter().map(status).collect()
    }

    pub(in crate::node) fn member(&self, id: u64) -> Option<MemberStatus> {
        self.consensus.members().into_iter().find(|member| member.id == id)
    }

    /// Waits until this member votes if it was added as a voter: an operator who sees it respond may stop another
    /// member next and rely on this one. Waits only once and for a limited time, because the other members may be
    /// unable to change the voters now.
    pub(in crate::node) async fn wait_until_voting(&self) {
        if self.is_voting_or_waited.load(Ordering::Relaxed) {
            return;
        }

        let deadline = Instant::now() + 2 * self.timeouts.election;
        while self.is_joining() && Instant::now() < deadline {
            tokio::time::sleep(self.timeouts.heartbeat / 2).await;
        }

        self.is_voting_or_waited.store(true, Ordering::Relaxed);
    }

    /// Whether this member was added as a voter, and does not vote yet.
    pub(in crate::node) fn is_joining(&self) -> bool {
        let own_id = self.identity.member;
        self.member(own_id).is_some_and(|own| own.member.joins_as_voter) && self.consensus.is_learner(own_id)
    }

    /// Returns the connection to another member.
    pub(in crate::node) fn peer(&self, id: u64) -> Option<Arc<dyn Peer>> {
        let member = self.member(id)?;
        Some(self.peers.peer(id, &member.member))
    }

    /// Requests a membership change from the leader.
    pub(in crate::node) async fn change(&self, change: Change) -> Result<()> {
        let updated = MemberPart::Unspecified.into();
        self.request_change(wire::ChangeMembershipRequest { change: Some(change), updated }).await
    }

    /// Requests an update of some attributes of a member from the leader.
    async fn update(&self, id: u64, member: &Member, part: MemberPart) -> Result<()> {
        let change = Some(Change::Update(wire_member(id, member)));
        self.request_change(wire::ChangeMembershipRequest { change, updated: part.into() }).await
    }

    async fn request_change(&self, request: wire::ChangeMembershipRequest) -> Result<()> {
        let deadline = Instant::now() + CHANGE_TIMEOUT;
        loop {
            let leadership = self.consensus.leadership();
            let outcome = match leadership.leader {
                Some(leader) if leader == self.identity.member => {
                    match timeout_at(deadline, self.change_as_leader(&request)).await {
                        Ok(outcome) => outcome,
                        Err(_) => return Err(NodeError::TIMED_OUT),
                    }
                }
                Some(leader) => self.forward_change(leader, request.clone(), deadline).await,
                None => Err(NodeError::NO_LEADER),
            };

            match outcome {
                // Only a change that certainly had no effect is sent again.
                Err(NodeError::Storage(Error::NotApplied(_))) if Instant::now() + PAUSE < deadline => {
                    tokio::time::sleep(PAUSE).await;
                }
                outcome => return outcome,
            }
        }
    }

    async fn forward_change(
        &self,
        leader: u64,
        request: wire::ChangeMembershipRequest,
        deadline: Instant,
    ) -> Result<()> {
        let peer = self.peer(leader).ok_or(NodeError::NO_LEADER)?;
        match timeout_at(deadline, peer.change_membership(request)).await {
            Ok(Ok(response)) => match parse_rejection(&response.refused) {
                Some(error) => Err(error),
                None => Ok(()),
            },
            Ok(Err(PeerError::Unreachable(_) | PeerError::Rejected(_))) => Err(NodeError::NO_LEADER),
            Ok(Err(_)) | Err(_) => Err(NodeError::TIMED_OUT),
        }
    }

    /// The eligible voter that should take over from this leader: the one with the longest log, because only a
    /// candidate whose log is as up to date as that of a majority can win (Raft, section 5.4.1).
    pub(in crate::node) fn successor(&self, is_eligible: impl Fn(u64) -> bool) -> Option<u64> {
        let voters = self.consensus.members().into_iter().filter(|member| !member.is_learner);
        let candidates = voters.map(|member| member.id).filter(|id| *id != self.identity.member);
        candidates.filter(|id| is_eligible(*id)).max_by_key(|id| self.consensus.match_index(*id))
    }

    /// Transfers leadership if this member is the leader, otherwise asks the leader to do so.
    pub(in crate::node) async fn transfer_leadership(&self, to: u64) -> Result<()> {
        if self.member(to).is_none_or(|member| member.is_learner) {
            return Err(NodeError::BadLeaderTransferee);
        }

        let deadline = Instant::now() + TRANSFER_TIMEOUT;
        let leadership = self.consensus.leadership();
        match leadership.leader {
            Some(leader) if leader == to => return Ok(()),
            Some(leader) if leader == self.identity.member => self.begin_transfer(to).await?,
            Some(leader) => {
                let peer = self.peer(leader).ok_or(NodeError::NO_LEADER)?;
                match timeout_at(deadline, peer.lead(wire::LeadRequest { to })).await {
                    Ok(Ok(_)) => {}
                    Ok(Err(PeerError::Unreachable(_) | PeerError::Rejected(Rejection::NotLeader(_)))) => {
                        return Err(NodeError::NO_LEADER);
                    }
                    // The leader also reports a transfer that has begun and not ended as a rejection.
                    Ok(Err(_)) | Err(_) => return Err(NodeError::TIMED_OUT),
                }
            }
            None => return Err(NodeError::NO_LEADER),
        }

        // The transfer was only requested so far. It has succeeded when the transferee has won its election.
        let mut seen = leadership;
        while seen.leader != Some(to) {
            let changed = timeout_at(deadline, self.consensus.leadership_after(seen)).await;
            seen = changed.map_err(|_| NodeError::TIMED_OUT)?.map_err(NodeError::from_write)?;
        }
        Ok(())
    }

    /// Begins a transfer as the leader. It can't be taken back, so the transferee has to show first that it runs.
    async fn begin_transfer(&self, to: u64) -> Result<()> {
        let Ok(ready) = timeout(TRANSFEREE_TIMEOUT, self.consensus.wait_for_transferee(to)).await else {
            tracing::warn!(
                to = format!("{to:x}"),
                "leadership transfer rejected: the member does not respond, or has not caught up"
            );
            return Err(NodeError::BadLeaderTransferee);
        };

        ready.map_err(NodeError::from_write)?;
        self.consensus.transfer_leader(to).await.map_err(NodeError::from_write)
    }
}

/// Rejects invalid peer URLs.
pub(in crate::node) fn check_peer_urls(urls: &[String]) -> Result<()> {
    if urls.is_empty() {
        return Err(NodeError::BadUrls);
    }

    for url in urls {
        if let Err(error) = parse_peer_url(url) {
            tracing::warn!(%error, "invalid peer URL");
            return Err(NodeError::BadUrls);
        }
    }
    Ok(())
}

/// Returns the error that a leader sent as text.
fn parse_rejection(message: &str) -> Option<NodeError> {
    if message.is_empty() {
        return None;
    }

    Some(NodeError::from_membership_message(message).unwrap_or(NodeError::NotEnoughMembers))
}

/// Error of an invalid peer URL.
#[derive(Debug, thiserror::Error)]
pub enum PeerUrlError {
    /// The address is invalid.
    #[error(transparent)]
    Endpoint(#[from] ConfigError),
    /// The URL has a path.
    #[error("{0}: a peer URL must not contain a path")]
    Path(String),
}

/// Parses a peer URL: scheme, host and port without a path.
///
/// # Errors
/// [`PeerUrlError`].
pub fn parse_peer_url(url: &str) -> std::result::Result<Endpoint, PeerUrlError> {
    let address = Endpoint::parse(url)?;

    if matches!(address.target, EndpointTarget::Tcp { .. }) && url.ends_with('/') {
        return Err(PeerUrlError::Path(url.to_owned()));
    }
    Ok(address)
}

/// Whether two peer URLs have the same host and port, or the same socket.
pub(in crate::node) fn is_same_peer_url(one: &str, other: &str) -> bool {
    match (parse_peer_url(one), parse_peer_url(other)) {
        (Ok(one), Ok(other)) => match (&one.target, &other.target) {
            (
                EndpointTarget::Tcp { host, port, .. },
                EndpointTarget::Tcp { host: other_host, port: other_port, .. },
            ) => port == other_port && host.eq_ignore_ascii_case(other_host),
            (one, other) => one == other,
        },
        // Members created by older versions may have URLs that are invalid today.
        _ => one == other,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn requires_a_port_and_no_path() {
        for valid in
            ["http://10.0.0.1:2380", "https://[::1]:2380", "https://etcd-0.etcd:2380", "unix:///run/peer"]
        {
            assert!(parse_peer_url(valid).is_ok(), "{valid}");
        }

        for invalid in [
            "",
            "10.0.0.1:2380",
            "http://10.0.0.1",
            "http://a:2380/",
            "http://a:2380/x",
            "ftp://a:2380",
            "http://:1",
        ] {
            assert!(parse_peer_url(invalid).is_err(), "{invalid}");
        }
    }

    #[test]
    fn compares_host_and_port() {
        assert!(is_same_peer_url("http://Host-A:2380", "https://host-a:2380"));
        assert!(!is_same_peer_url("http://host-a:2380", "http://host-a:2381"));
        assert!(is_same_peer_url("http://no-port", "http://no-port"));
    }
}

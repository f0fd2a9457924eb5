//! Membership changes on the leader. A change is checked before it enters the log, so that the cluster is able to
//! complete it. A new voter starts as a learner, and the leader promotes it when it has caught up. So a member that
//! never starts, for example because of a typo in its URL, does not affect the quorum.
//!
//! Before a change enters the log, the leader checks without communication whether the cluster keeps its quorum. This
//! is etcd's `--strict-reconfig-check` (server/etcdserver/server.go: mayAddMember, mayRemoveMember, mayPromoteMember).

use crate::crash_point::CrashPoint;
use crate::node::membership::members::{CHANGE_TIMEOUT, check_peer_urls, is_same_peer_url};
use crate::node::{Inner, NodeError, Result};
use crate::raft::{Member, MemberStatus, PeerError, Rejection, read_member};
use pintle_storage::Error;
use pintle_wire::pintle::peer::change_membership_request::Change;
use pintle_wire::pintle::peer::{self as wire, MemberPart};
use pintle_wire::pintle::raft as raft_wire;
use std::sync::Arc;
use tokio::time::{Instant, timeout};

/// Maximum number of learners, as in etcd. New voters do not count.
const LEARNERS_MAX: usize = 1;
/// Number of log entries by which a new voter may lag when it is promoted.
const JOINING_LAG_MAX: u64 = 5000;
/// Number of rounds in which a member must be silent before it is replaced. They take at least half an election timeout.
const SILENT_ROUNDS: u32 = 5;

/// Options of membership changes.
#[derive(Debug)]
pub(in crate::node) struct ReconfigureOptions {
    /// etcd's `--strict-reconfig-check`.
    pub(in crate::node) is_strict: bool,
}

impl Default for ReconfigureOptions {
    fn default() -> ReconfigureOptions {
        ReconfigureOptions { is_strict: true }
    }
}

impl Inner {
    /// Makes a membership change as the leader.
    pub(in crate::node) async fn change_as_leader(
        &self,
        request: &wire::ChangeMembershipRequest,
    ) -> Result<()> {
        // Held until the change is committed, so that the next one is checked against the resulting membership.
        let options = self.changing.lock().await;
        let members = self.consensus.members();
        let find = |id: u64| members.iter().find(|member| member.id == id).ok_or(NodeError::MemberNotFound);

        match &request.change {
            Some(Change::Add(member)) => self.add(&members, member, Role::JoiningVoter, &options).await,
            Some(Change::AddLearner(member)) => self.add(&members, member, Role::Learner, &options).await,
            Some(Change::Promote(id)) => {
                if role(find(*id)?) != Role::Learner {
                    return Err(NodeError::MemberNotLearner);
                }
                if !self.is_ready(*id) {
                    return Err(NodeError::LearnerNotReady);
                }
                self.promote(&members, *id).await
            }
            Some(Change::Remove(id)) => {
                find(*id)?;
                self.remove(&members, *id, &options).await
            }
            Some(Change::Replace(replacement)) => {
                self.replace(&members, find(replacement.old)?, replacement.new).await
            }
            Some(Change::Update(member)) => {
                self.update_as_leader(&members, &find(member.id)?.member, member, request.updated()).await
            }
            Some(Change::Alarm(alarm)) => {
                let known = &find(alarm.member)?.member;
                let updated = Member { corrupt: alarm.raised, ..known.clone() };
                self.write_member(alarm.member, known, updated).await
            }
            None => Err(NodeError::NotEnoughMembers),
        }
    }

    async fn add(
        &self,
        members: &[MemberStatus],
        member: &raft_wire::Member,
        role: Role,
        options: &ReconfigureOptions,
    ) -> Result<()> {
        check_peer_urls(&member.peer_urls)?;
        if members.iter().any(|known| known.id == member.id) || is_taken(members, member) {
            return Err(NodeError::PeerUrlExists);
        }

        let learners = members.iter().filter(|member| self::role(member) == Role::Learner).count();
        if role == Role::Learner && learners >= LEARNERS_MAX {
            return Err(NodeError::TooManyLearners);
        }

        if options.is_strict {
            self.check_health(members, |health| check_add(health, role)).await?;
        }

        let joins_as_voter = role == Role::JoiningVoter;
        let added = Member { joins_as_voter, ..read_member(member.clone()) };
        self.consensus.add_learner(member.id, added).await.map_err(NodeError::from_write)?;
        CrashPoint::MemberAdded.reach();
        Ok(())
    }

    async fn remove(&self, members: &[MemberStatus], id: u64, options: &ReconfigureOptions) -> Result<()> {
        let is_voter = members.iter().any(|member| member.id == id && role(member) == Role::Voter);
        if is_voter {
            let remains_voter = |member: &MemberHealth| member.role == Role::Voter && member.id != id;
            self.check_health(members, |health| {
                if options.is_strict {
                    check_remove(health, id)?;
                }
                check_voters(health, remains_voter)
            })
            .await?;
        }

        self.consensus.remove(id).await.map_err(NodeError::from_write)?;
        CrashPoint::MemberRemoved.reach();
        Ok(())
    }

    /// Replaces a member that has lost its directory by a learner, which gets the old role when it has caught up.
    async fn replace(&self, members: &[MemberStatus], old: &MemberStatus, new: u64) -> Result<()> {
        if members.iter().any(|member| {
            member.id != old.id && (member.id == new || member.member.peer_urls == old.member.peer_urls)
        }) {
            return Err(NodeError::PeerUrlExists);
        }

        // A process with copied flags must not evict a member that runs.
        self.check_silence(members, old.id).await?;

        let joins_as_voter = role(old) != Role::Learner;
        let learner = Member { peer_urls: old.member.peer_urls.clone(), joins_as_voter, ..Member::default() };
        self.consensus.replace(old.id, new, learner).await.map_err(NodeError::from_write)?;
        tracing::warn!(
            old = format!("{:x}", old.id),
            new = format!("{new:x}"),
            "replaced a member that has lost its data directory"
        );
        Ok(())
    }

    /// Fails unless a member stays silent in several rounds, in each of which a quorum of the other voters responds.
    /// Time alone shows nothing, because this leader may be paused or cut off. That can spoil only one round.
    async fn check_silence(&self, members: &[MemberStatus], id: u64) -> Result<()> {
        let asked = Instant::now();
        let remains_voter = |member: &MemberHealth| member.role == Role::Voter && member.id != id;

        for _ in 0..SILENT_ROUNDS {
            let (others_respond, ()) = tokio::join!(
                self.check_health(members, |health| check_voters(health, remains_voter)),
                tokio::time::sleep(self.timeouts.election / 2 / SILENT_ROUNDS),
            );
            if id == self.identity.member
                || self.consensus.last_ack_age(id).is_some_and(|age| age <= asked.elapsed())
            {
                return Err(NodeError::PeerUrlExists);
            }
            others_respond?;
        }
        Ok(())
    }

    /// Promotes a learner that has caught up.
    async fn promote(&self, members: &[MemberStatus], id: u64) -> Result<()> {
        let will_vote = |member: &MemberHealth| member.role == Role::Voter || member.id == id;
        self.check_health(members, |health| check_voters(health, will_vote)).await?;
        self.consensus.promote(id).await.map_err(NodeError::from_write)
    }

    /// Updates only those attributes of a member that the request is about.
    async fn update_as_leader(
        &self,
        members: &[MemberStatus],
        known: &Member,
        request: &raft_wire::Member,
        part: MemberPart,
    ) -> Result<()> {
        let update = read_member(request.clone());

        // An ID is claimed once. Only the same directory may repeat its claim, until its member has started.
        if update.claimant != 0 && known.is_used() && update.claimant != known.claimant {
            return Err(NodeError::PeerUrlExists);
        }

        let updated = match part {
            MemberPart::Attributes => Member {
                name: update.name,
                client_urls: update.client_urls,
                max_cluster_version: update.max_cluster_version,
                claimant: update.claimant,
                ..known.clone()
            },
            MemberPart::PeerUrls => {
                if update.peer_urls != known.peer_urls {
                    check_peer_urls(&update.peer_urls)?;
                    if is_taken(members, request) {
                        return Err(NodeError::PeerUrlExists);
                    }
                }
                Member { peer_urls: update.peer_urls, ..known.clone() }
            }
            MemberPart::Unspecified => unreachable!("`change_for_peer` rejects an update without a part"),
        };

        self.write_member(request.id, known, updated).await
    }

    async fn write_member(&self, id: u64, known: &Member, updated: Member) -> Result<()> {
        if *known == updated {
            return Ok(());
        }
        self.consensus.update(id, updated).await.map_err(NodeError::from_write)
    }

    /// Whether a learner has caught up. As in etcd, it needs 90 % of the leader's log.
    fn is_ready(&self, id: u64) -> bool {
        let last = self.consensus.progress().last;
        self.consensus.match_index(id).is_some_and(|matched| matched >= last - last / 10)
    }

    /// Whether a new voter has caught up and is reachable.
    fn has_caught_up(&self, id: u64) -> bool {
        let last = self.consensus.progress().last;
        self.consensus.last_ack_age(id).is_some_and(|age| age < self.timeouts.election)
            && self.consensus.match_index(id).is_some_and(|matched| matched + JOINING_LAG_MAX >= last)
    }

    /// Calls `check` with all members. Those count as reachable that have responded since the request. Waits for
    /// responses while they could change the result.
    async fn check_health(
        &self,
        members: &[MemberStatus],
        check: impl Fn(&[MemberHealth]) -> Result<()>,
    ) -> Result<()> {
        let started = Instant::now();
        let timeout = 2 * self.timeouts.election;
        let ack_age = |id: u64| self.consensus.last_ack_age(id);

        let health = |is_reachable: &dyn Fn(u64) -> bool| {
            let health = members.iter().map(|member| MemberHealth {
                id: member.id,
                role: role(member),
                is_started: !member.member.name.is_empty() || ack_age(member.id).is_some(),
                is_reachable: member.id == self.identity.member || is_reachable(member.id),
            });
            check(&health.collect::<Vec<_>>())
        };

        loop {
            let checked = health(&|id| ack_age(id).is_some_and(|age| age <= started.elapsed()));
            if checked.is_ok() || started.elapsed() >= timeout {
                return checked;
            }

            // Waiting is useless if the check fails even when only members that have long been silent count as lost.
            health(&|id| ack_age(id).is_none_or(|age| age < timeout))?;
            tokio::time::sleep(self.timeouts.heartbeat / 4).await;
        }
    }

    /// Makes a membership change for another member.
    pub(in crate::node) async fn change_for_peer(
        &self,
        request: wire::ChangeMembershipRequest,
    ) -> std::result::Result<wire::ChangeMembershipResponse, PeerError> {
        if request.change.is_none() {
            return Err(PeerError::Rejected(Rejection::Invalid("the request has no change".to_owned())));
        }

        if matches!(request.change, Some(Change::Update(_))) && request.updated() == MemberPart::Unspecified {
            return Err(PeerError::Rejected(Rejection::Invalid(
                "the update names no part of the member".to_owned(),
            )));
        }

        // The requesting member may be gone without closing the connection.
        let changed = timeout(CHANGE_TIMEOUT, self.change_as_leader(&request))
            .await
            .unwrap_or(Err(NodeError::TIMED_OUT));

        match changed {
            Ok(()) => Ok(wire::ChangeMembershipResponse { refused: String::new() }),
            Err(NodeError::Storage(Error::NotApplied(_))) => {
                Err(PeerError::Rejected(Rejection::NotLeader(self.consensus.leadership().leader)))
            }
            Err(error @ NodeError::Storage(_)) => Err(PeerError::ConnectionLost(error.to_string())),
            Err(error) => Ok(wire::ChangeMembershipResponse { refused: error.to_string() }),
        }
    }

    /// Promotes new voters that have caught up.
    async fn promote_joined(&self) {
        let _options = self.changing.lock().await;
        let members = self.consensus.members();
        let is_ready =
            |member: &&MemberStatus| role(member) == Role::JoiningVoter && self.has_caught_up(member.id);

        // One at a time: `members` is outdated after a promotion.
        if let Some(joined) = members.iter().find(is_ready) {
            let member = format!("{:x}", joined.id);
            match timeout(CHANGE_TIMEOUT, self.promote(&members, joined.id)).await {
                Ok(Ok(())) => tracing::info!(member, "new member has caught up and votes from now on"),
                Ok(Err(error)) => {
                    tracing::debug!(member, %error, "can't promote the new member yet; trying again")
                }
                Err(_) => tracing::debug!(member, "can't promote the new member yet; trying again"),
            }
        }
    }

    fn has_joining_voter(&self) -> bool {
        let members = self.consensus.members();
        members.iter().any(|member| role(member) == Role::JoiningVoter && self.has_caught_up(member.id))
    }
}

/// Promotes new voters that have caught up, whenever this member is the leader.
pub(in crate::node) async fn promote_new_voters(inner: Arc<Inner>) {
    while inner.consensus.wait_for_joining_voter().await.is_ok() {
        tokio::time::sleep(inner.timeouts.heartbeat).await;
        if inner.consensus.leadership().is_leader && inner.has_joining_voter() {
            inner.promote_joined().await;
        }
    }
}

fn role(member: &MemberStatus) -> Role {
    match (member.is_learner, member.member.joins_as_voter) {
        (false, _) => Role::Voter,
        (true, true) => Role::JoiningVoter,
        (true, false) => Role::Learner,
    }
}

/// Whether another member has one of the URLs.
fn is_taken(members: &[MemberStatus], member: &raft_wire::Member) -> bool {
    let others = members.iter().filter(|other| other.id != member.id);
    let mut urls = others.flat_map(|other| &other.member.peer_urls);
    urls.any(|taken| member.peer_urls.iter().any(|url| is_same_peer_url(taken, url)))
}

/// A member as the leader knows it when a change is requested.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct MemberHealth {
    id: u64,
    role: Role,
    /// Whether it has started at least once.
    is_started: bool,
    /// Whether it responds to the leader now.
    is_reachable: bool,
}

/// Role of a member in the quorum.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Role {
    Voter,
    /// Added as a voter. It votes after it has started and caught up.
    JoiningVoter,
    Learner,
}

/// Rejects a new member if the existing members would not have a quorum without it. For a new voter, only started
/// members count. A second member can always be added to a single one.
fn check_add(members: &[MemberHealth], role: Role) -> Result<()> {
    let members = voters_and_joining(members);
    if members.len() == 1 {
        return Ok(());
    }

    let size = members.len() + 1;
    let quorum = size / 2 + 1;
    if role != Role::Learner {
        check_started(&members, quorum)?;
    }
    check_reachable(&members, quorum)
}

/// Rejects the removal of a member if no majority of started and reachable members would be left.
fn check_remove(members: &[MemberHealth], id: u64) -> Result<()> {
    // Only voters count for the quorum.
    if members.iter().any(|member| member.id == id && member.role != Role::Voter) {
        return Ok(());
    }

    let mut remaining = voters_and_joining(members);
    remaining.retain(|member| member.id != id);
    check_majority(&remaining)
}

/// Rejects a set of voters that has no quorum and so could not even commit its own change. This is checked even without
/// the strict check, because the cluster could never recover.
fn check_voters(members: &[MemberHealth], voters: impl Fn(&MemberHealth) -> bool) -> Result<()> {
    let voters: Vec<MemberHealth> = members.iter().copied().filter(voters).collect();
    check_majority(&voters)
}

fn voters_and_joining(members: &[MemberHealth]) -> Vec<MemberHealth> {
    members.iter().copied().filter(|member| member.role != Role::Learner).collect()
}

fn check_majority(members: &[MemberHealth]) -> Result<()> {
    let quorum = members.len() / 2 + 1;
    check_started(members, quorum)?;
    check_reachable(members, quorum)
}

fn check_started(members: &[MemberHealth], quorum: usize) -> Result<()> {
    let started = members.iter().filter(|member| member.is_started).count();
    if started < quorum { Err(NodeError::NotEnoughMembers) } else { Ok(()) }
}

fn check_reachable(members: &[MemberHealth], quorum: usize) -> Result<()> {
    let reachable = members.iter().filter(|member| member.is_reachable).count();
    if reachable < quorum { Err(NodeError::Unhealthy) } else { Ok(()) }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Creates members 1, 2, ...: `+` reachable, `-` unreachable, `n` joining and never started, `l` learner.
    fn members(text: &str) -> Vec<MemberHealth> {
        let member = |(id, state): (u64, char)| MemberHealth {
            id,
            role: match state {
                'n' => Role::JoiningVoter,
                'l' => Role::Learner,
                _ => Role::Voter,
            },
            is_started: state != 'n',
            is_reachable: matches!(state, '+' | 'l'),
        };
        (1..).zip(text.chars()).map(member).collect()
    }

    #[test]
    fn a_voter_is_added_only_if_the_others_have_a_quorum_without_it() {
        for accepted in ["+", "+l", "++", "+++", "+++-", "++++-", "+++n"] {
            assert_eq!(check_add(&members(accepted), Role::Voter), Ok(()), "{accepted}");
        }
        for rejected in ["++-", "+++--"] {
            assert_eq!(check_add(&members(rejected), Role::Voter), Err(NodeError::Unhealthy), "{rejected}");
        }
        for rejected in ["+n", "++n", "+++nn"] {
            assert_eq!(
                check_add(&members(rejected), Role::Voter),
                Err(NodeError::NotEnoughMembers),
                "{rejected}"
            );
        }

        assert_eq!(check_add(&members("+++l"), Role::Learner), Ok(()));
        assert_eq!(check_add(&members("++-"), Role::Learner), Err(NodeError::Unhealthy), "as etcd");
    }

    #[test]
    fn a_voter_is_removed_only_if_the_others_have_a_quorum_without_it() {
        for (accepted, id) in
            [("+++", 1), ("++-", 3), ("++", 2), ("++++-", 1), ("+++-", 2), ("++n", 3), ("+l", 2)]
        {
            assert_eq!(check_remove(&members(accepted), id), Ok(()), "{accepted} {id}");
        }

        assert_eq!(check_remove(&members("++-"), 2), Err(NodeError::Unhealthy));
        assert_eq!(check_remove(&members("+++--"), 1), Err(NodeError::Unhealthy));
        assert_eq!(check_remove(&members("++n"), 2), Err(NodeError::NotEnoughMembers));
        assert_eq!(check_remove(&members("+"), 1), Err(NodeError::NotEnoughMembers));
        assert_eq!(check_remove(&members("+l"), 1), Err(NodeError::NotEnoughMembers));
    }

    #[test]
    fn rejects_voters_without_a_quorum() {
        let voters = |text: &str| check_voters(&members(text), |member| member.role == Role::Voter);
        assert_eq!(voters("++-n"), Ok(()));
        assert_eq!(voters("+-"), Err(NodeError::Unhealthy));
        assert_eq!(voters("l"), Err(NodeError::NotEnoughMembers));
    }
}

//! Asks the other members what they have in their logs. A member that has lost a part of its own log learns from that
//! how much it has to get back, and in which terms it may have voted.

use super::identity::Identity;
use crate::log::EntryId;
use crate::raft::{Member, Peer, PeerError, Peers, read_member};
use futures_util::future::join_all;
use pintle_wire::pintle::peer::{IntroduceResponse, LogStatus, VoteRequest};
use pintle_wire::pintle::raft::{LogId, Vote};
use std::collections::{BTreeMap, BTreeSet};

/// The responses of the members.
#[derive(Debug)]
pub(super) struct Survey {
    own_id: u64,
    /// All members that anybody has named.
    pub(super) members: BTreeMap<u64, Member>,
    /// The status of those that have responded.
    pub(super) logs: BTreeMap<u64, LogStatus>,
    /// Why the others have not.
    failures: BTreeMap<u64, String>,
    /// The members as each responding member knows them.
    memberships: BTreeMap<u64, BTreeSet<u64>>,
}

impl Survey {
    /// Asks the `known` members, and then those that they name.
    pub(super) async fn take(peers: &dyn Peers, own: &Identity, known: BTreeMap<u64, Member>) -> Survey {
        let mut survey = Survey {
            own_id: own.member,
            members: known,
            logs: BTreeMap::new(),
            failures: BTreeMap::new(),
            memberships: BTreeMap::new(),
        };
        survey.ask_remaining(peers, own.cluster).await;
        survey.ask_remaining(peers, own.cluster).await;
        survey
    }

    /// Asks the members that have not responded, unless that was tried at their current URLs.
    async fn ask_remaining(&mut self, peers: &dyn Peers, cluster: u64) {
        let is_asked =
            |id: &u64| *id == self.own_id || self.logs.contains_key(id) || self.failures.contains_key(id);
        let own_id = self.own_id;
        let remaining = self.members.iter().filter(|(id, _)| !is_asked(id));
        let requests = remaining.map(|(id, member)| {
            let (id, peer) = (*id, peers.peer(*id, member));
            async move { (id, introduce(&*peer, id, own_id).await) }
        });

        let mut named = Vec::new();
        for (id, response) in join_all(requests.collect::<Vec<_>>()).await {
            let failure = match response {
                Err(error) => error.to_string(),
                Ok(response) if response.cluster != cluster => "it belongs to another cluster".to_owned(),
                Ok(response) => match response.log {
                    None => "it does not vote".to_owned(),
                    Some(log) if log.member != id => "another member has its URL".to_owned(),
                    Some(log) => {
                        self.logs.insert(id, log);
                        self.memberships
                            .insert(id, response.members.iter().map(|member| member.id).collect());
                        named.extend(response.members);
                        continue;
                    }
                },
            };
            self.failures.insert(id, failure);
        }

        for member in named {
            let (id, member) = (member.id, read_member(member));
            if self.members.get(&id).is_none_or(|known| known.peer_urls != member.peer_urls) {
                self.failures.remove(&id);
            }
            self.members.insert(id, member);
        }
    }

    /// The status with the latest entry. That member knows the membership best.
    fn latest(&self) -> Option<&LogStatus> {
        // A release before 0.3.0 has no hash of its token, and does not say which members are voters.
        self.logs.values().max_by_key(|log| (entry_id(log.last), log.token_hash != 0))
    }

    /// The voters. As long as nobody has a membership, all members count.
    pub(super) fn voters(&self) -> BTreeSet<u64> {
        match self.latest().filter(|latest| !latest.voters.is_empty()) {
            Some(latest) => latest.voters.iter().copied().collect(),
            None => self.members.keys().copied().collect(),
        }
    }

    /// Whether the member with the latest entry no longer lists this one.
    pub(super) fn is_removed(&self) -> bool {
        let membership = self.latest().and_then(|latest| self.memberships.get(&latest.member));
        membership.is_some_and(|ids| !ids.is_empty() && !ids.contains(&self.own_id))
    }

    /// The latest entry that a voter has.
    pub(super) fn last_entry(&self) -> EntryId {
        self.voter_logs().map(|log| entry_id(log.last)).max().unwrap_or_default()
    }

    /// Number of voters on which damage has destroyed entries that no voter has.
    pub(super) fn damaged_voters(&self) -> usize {
        let last = self.last_entry();
        let damaged = self.voter_logs().filter(|log| entry_id(log.damaged_through) > last).count();

        // A member with an empty data directory may have had them, too, and not know it yet.
        let is_empty = |log: &&LogStatus| log.is_unproven && entry_id(log.last) == EntryId::default();
        if damaged == 0 { 0 } else { damaged + self.voter_logs().filter(is_empty).count() }
    }

    /// Describes each of these other members that has not responded, with the reason.
    pub(super) fn missing(&self, ids: &BTreeSet<u64>) -> Vec<String> {
        let missing = ids.iter().filter(|id| **id != self.own_id && !self.logs.contains_key(id));
        missing.map(|id| self.describe(*id)).collect()
    }

    /// Treats the members that began with an empty data directory as if they had not responded. They may have forgotten
    /// their terms, too.
    pub(super) fn ignore_unproven(&mut self) {
        for (id, _) in self.logs.extract_if(.., |_, log| log.is_unproven) {
            self.failures.insert(id, "its data directory is new, too".to_owned());
        }
    }

    fn voter_logs(&self) -> impl Iterator<Item = &LogStatus> {
        let voters = self.voters();
        self.logs.values().filter(move |log| voters.contains(&log.member))
    }

    fn describe(&self, id: u64) -> String {
        let urls = self.members.get(&id).map(|member| member.peer_urls.join(", ")).unwrap_or_default();
        let why = self.failures.get(&id).map_or("it was not asked yet", String::as_str);
        format!("member {id:x} at {urls} ({why})")
    }
}

/// Asks the member `id` for its status. A release before 0.3.0 has none, but its response to a pre-vote says the same.
async fn introduce(peer: &dyn Peer, id: u64, own_id: u64) -> Result<IntroduceResponse, PeerError> {
    let mut response = peer.introduce().await?;
    if response.log.is_some() {
        return Ok(response);
    }

    // Nobody changes its state for term 0.
    let vote = Some(Vote { term: 0, node: own_id, committed: false });
    match peer.vote(VoteRequest { vote, pre_vote: true, ..VoteRequest::default() }).await {
        Ok(voted) => {
            let term = voted.vote.map_or(0, |vote| vote.term);
            let voters = response.members.iter().map(|member| member.id).collect();
            response.log =
                Some(LogStatus { member: id, term, last: voted.last, voters, ..LogStatus::default() });
        }
        Err(PeerError::Rejected(_)) => {}
        Err(error) => return Err(error),
    }
    Ok(response)
}

fn entry_id(id: Option<LogId>) -> EntryId {
    id.map_or_else(EntryId::default, |id| EntryId { term: id.term, index: id.index })
}

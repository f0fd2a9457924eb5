//! The requests that recovery sends to other members: the survey, and the changes that give a directory its ID.

use super::survey::{Address, Listing, Report, Survey};
use super::{Facts, MemberKey, Recovery};
use crate::node::directory::identity::{AddTime, member_id, token_hash};
use crate::raft::{Member, Peer, PeerError, Rejection, read_member};
use futures_util::StreamExt;
use futures_util::future::join_all;
use futures_util::stream::FuturesUnordered;
use pintle_wire::pintle::peer::change_membership_request::Change;
use pintle_wire::pintle::peer::{self as wire, IntroduceResponse, MemberPart};
use pintle_wire::pintle::raft as raft_wire;
use std::sync::Arc;
use tokio::time::timeout;

/// Election timeouts for which a confirmation may wait. The others may have to elect a leader first.
const CONFIRMATION_ELECTIONS: u32 = 3;

/// When a survey asks the members to confirm their reports with a quorum. That is slow while there is no quorum.
#[derive(Clone, Copy, Debug)]
pub(super) enum Confirm {
    /// For a directory that looks for an ID.
    Always,
    /// For a member that may have been removed.
    IfIdIsMissing,
}

impl Address {
    pub(super) fn of(peer_urls: &[String]) -> Address {
        Address(member_id(peer_urls, "", None))
    }
}

impl Recovery {
    /// Asks the members in the flags, in `member.json` and in `known`, and then the members that those name.
    pub(super) async fn survey(&self, known: Vec<Vec<String>>, confirm: Confirm) -> Survey {
        let facts = self.facts();
        let recorded = self.member_file.contents().peers.unwrap_or_default().urls.into_values();
        let known = known.into_iter().chain(recorded).chain(self.options.members.values().cloned()).collect();

        let mut survey = Survey::default();
        let named = self.ask(known, &facts, &mut survey).await;
        self.ask(named, &facts, &mut survey).await;

        let is_wanted = |report: &Report| match confirm {
            Confirm::Always => report.is_of_meant_cluster(&facts),
            Confirm::IfIdIsMissing => report.cluster == facts.cluster && !report.has_member(facts.member),
        };
        let wanted = survey
            .reports
            .iter_mut()
            .filter(|report| report.is_in_raft && !report.is_fresh && is_wanted(report));
        let requests: Vec<_> =
            wanted.map(|report| self.confirm(&survey.urls[&report.address], report)).collect();
        join_all(requests).await;
        survey
    }

    /// Adds the reports of those members that were not asked yet. Returns the URLs of the members that they name.
    async fn ask(
        &self,
        mut members: Vec<Vec<String>>,
        facts: &Facts,
        survey: &mut Survey,
    ) -> Vec<Vec<String>> {
        members.retain(|urls| Address::of(urls) != facts.address);
        members.retain(|urls| survey.urls.insert(Address::of(urls), urls.clone()).is_none());
        let requests: Vec<_> = members.iter().map(|urls| self.transport.introduce(urls)).collect();

        let mut named = Vec::new();
        for (urls, response) in members.iter().zip(join_all(requests).await) {
            match response {
                Ok(response) => {
                    survey.reports.push(self.report(Address::of(urls), &response));
                    named.extend(response.members.into_iter().map(|member| member.peer_urls));
                }
                Err(error) => {
                    survey.silent.insert(Address::of(urls), error.to_string());
                }
            }
        }
        named
    }

    fn report(&self, address: Address, response: &IntroduceResponse) -> Report {
        let log = response.log.clone().unwrap_or_default();
        Report {
            address,
            cluster: response.cluster,
            member: log.member,
            has_same_token: log.token_hash == token_hash(&self.identity().token),
            is_fresh: response.fresh,
            is_in_raft: !log.is_unproven,
            members: response.members.iter().map(listing).collect(),
            is_confirmed: false,
        }
    }

    /// A report stays unconfirmed after any error, because the usual cause is that there is no quorum.
    async fn confirm(&self, urls: &[String], report: &mut Report) {
        let sender = MemberKey { cluster: report.cluster, member: self.identity().member };
        let peer = self.connect(sender, report.member, urls);
        if let Ok(Ok(confirmed)) =
            timeout(CONFIRMATION_ELECTIONS * self.options.timeouts.election, peer.members()).await
        {
            report.members = confirmed.members.iter().map(listing).collect();
            report.is_confirmed = true;
        }
    }

    /// Records this directory as the owner of an unused ID. The next survey shows whether that has happened.
    pub(super) async fn claim(&self, key: MemberKey, survey: &Survey) -> Result<(), PeerError> {
        let claimant =
            self.member_file.contents().claimant.expect("a directory stores its number before it claims");
        let member = raft_wire::Member {
            id: key.member,
            name: self.options.name.clone(),
            peer_urls: self.peer_urls().to_vec(),
            understands: self.options.resource_limits.supported_cluster_version(),
            claimant,
            ..raft_wire::Member::default()
        };
        let leader = self.find_leader(key, survey).await?;
        self.change(key, leader, survey, Change::Update(member)).await
    }

    /// Replaces a member by a learner with an unused ID. The next survey shows whether that has happened.
    pub(super) async fn replace(&self, old: MemberKey, survey: &Survey) -> Result<(), PeerError> {
        // An ID is replaced only once, so it makes the new one unique.
        let added = AddTime { seconds: (self.options.since_epoch)().as_secs(), applied: old.member };
        let new = member_id(self.peer_urls(), &self.options.token, Some(added));
        let leader = self.find_leader(old, survey).await?;

        self.change(old, leader, survey, Change::Replace(wire::Replacement { old: old.member, new })).await
    }

    /// Only the leader returns a read index.
    async fn find_leader<'a>(&self, sender: MemberKey, survey: &'a Survey) -> Result<&'a Report, PeerError> {
        let mut requests = FuturesUnordered::new();
        for report in survey.reports.iter().filter(|report| report.is_confirmed) {
            let peer = self.connect(sender, report.member, &survey.urls[&report.address]);
            requests.push(
                async move { peer.read_index(wire::ReadIndexRequest::default()).await.map(|_| report) },
            );
        }

        while let Some(response) = requests.next().await {
            if response.is_ok() {
                return response;
            }
        }
        Err(PeerError::Unreachable("the leader does not respond".to_owned()))
    }

    async fn change(
        &self,
        sender: MemberKey,
        leader: &Report,
        survey: &Survey,
        change: Change,
    ) -> Result<(), PeerError> {
        let request =
            wire::ChangeMembershipRequest { change: Some(change), updated: MemberPart::Attributes.into() };
        let peer = self.connect(sender, leader.member, &survey.urls[&leader.address]);
        let refused = peer.change_membership(request).await?.refused;
        if refused.is_empty() { Ok(()) } else { Err(PeerError::Rejected(Rejection::Unavailable(refused))) }
    }

    fn connect(&self, sender: MemberKey, to: u64, urls: &[String]) -> Arc<dyn Peer> {
        let member = Member { peer_urls: urls.to_vec(), ..Member::default() };
        self.transport.peers(sender.cluster, sender.member).peer(to, &member)
    }
}

fn listing(member: &raft_wire::Member) -> Listing {
    Listing {
        id: member.id,
        address: Address::of(&member.peer_urls),
        is_used: read_member(member.clone()).is_used(),
        was_added: member.name.is_empty(),
        claimant: Some(member.claimant).filter(|claimant| *claimant != 0),
    }
}

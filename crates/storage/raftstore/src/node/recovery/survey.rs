//! What the members say about themselves, and what follows from that. `inquiry` collects these reports.

use super::decision::{Facts, Reason};
use crate::log::EntryId;
use std::collections::BTreeMap;

/// The peer URLs of a member, as a hash. A machine keeps its address when it gets a new directory and a new member ID.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Address(pub u64);

/// The responses to one round of questions. A member that misses entries adds its own report.
#[derive(Clone, Debug, Default)]
pub struct Survey {
    /// One report for each address that has responded.
    pub reports: Vec<Report>,
    /// The addresses that have not responded, with the error.
    pub silent: BTreeMap<Address, String>,
    /// The URLs of all those addresses.
    pub urls: BTreeMap<Address, Vec<String>>,
}

/// What one member says.
#[derive(Clone, Debug, Default)]
pub struct Report {
    /// Where it runs.
    pub address: Address,
    /// Its cluster ID.
    pub cluster: u64,
    /// Its member ID.
    pub member: u64,
    /// Whether it has the `--initial-cluster-token` of the member that asks.
    pub has_same_token: bool,
    /// Whether it has no data, and knows of no cluster with data.
    pub is_fresh: bool,
    /// See [`State::is_in_raft`](super::State::is_in_raft).
    pub is_in_raft: bool,
    /// Whether it has not started, because its log may return. It reports what it would have without that log.
    pub awaits_log: bool,
    /// Its last entry.
    pub last: EntryId,
    /// The last entry that damage may have destroyed in its log.
    pub damaged_through: Option<EntryId>,
    /// The members that it knows.
    pub members: Vec<Listing>,
    /// The voters that it knows: one set, or two during a joint consensus.
    pub voter_sets: Vec<Vec<u64>>,
    /// Whether a quorum has just confirmed that it has every committed entry, and its files are in place. Otherwise
    /// its members may be those of long ago.
    pub is_confirmed: bool,
}

/// A member in a membership.
#[derive(Clone, Copy, Debug)]
pub struct Listing {
    /// Member ID.
    pub id: u64,
    /// Its peer URLs.
    pub address: Address,
    /// Whether a directory has claimed the ID, or has started with it.
    pub is_used: bool,
    /// Whether it was added to a running cluster. This is known only until the ID is used.
    pub was_added: bool,
}

impl Report {
    pub(super) fn listing(&self, id: u64) -> Option<&Listing> {
        self.members.iter().find(|listing| listing.id == id)
    }

    /// Whether the voters that pass `test` are a majority of every set.
    fn is_quorum(&self, test: impl Fn(u64) -> bool) -> bool {
        !self.voter_sets.is_empty() && self.voter_sets.iter().all(|voters| is_majority(voters, &test))
    }
}

impl Survey {
    pub(super) fn of_cluster(&self, facts: &Facts) -> impl Iterator<Item = &Report> {
        self.reports.iter().filter(move |report| report.cluster == facts.cluster)
    }

    /// The report of the member that takes part in Raft with this ID.
    pub(super) fn report_of<'a>(&'a self, facts: &'a Facts, id: u64) -> Option<&'a Report> {
        self.of_cluster(facts).find(|report| report.member == id && report.is_in_raft)
    }

    /// Whether another process has started with the ID of this member. One that waits for its log may be this process,
    /// under a second name.
    pub(super) fn runs_elsewhere(&self, facts: &Facts) -> bool {
        self.report_of(facts, facts.member).is_some_and(|report| !report.awaits_log)
    }

    /// The report with the latest entry. That member knows the membership best.
    pub(super) fn latest<'a>(&'a self, facts: &'a Facts) -> Option<&'a Report> {
        // A release before 0.3.0 has no token in its report, and does not say which members are voters.
        self.of_cluster(facts).max_by_key(|report| (report.last, report.has_same_token))
    }

    /// Whether a quorum confirms a membership without this member. IDs are never used again, so that is final.
    pub(super) fn is_removed(&self, facts: &Facts) -> bool {
        self.of_cluster(facts).any(|report| report.is_confirmed && report.listing(facts.member).is_none())
    }

    /// The other ID that the latest report lists at the address of this member.
    pub(super) fn successor(&self, facts: &Facts) -> Option<u64> {
        let latest = self.latest(facts).filter(|latest| latest.listing(facts.member).is_none())?;
        latest.members.iter().find(|listing| listing.address == facts.address).map(|listing| listing.id)
    }

    /// Whether a majority without this member has every committed entry on disk.
    pub(super) fn has_healthy_majority(&self, facts: &Facts) -> bool {
        let is_healthy =
            |id| id != facts.member && self.report_of(facts, id).is_some_and(|report| report.is_confirmed);
        self.of_cluster(facts).any(|report| report.is_confirmed && report.is_quorum(is_healthy))
    }

    /// The latest entry that a voter has. A learner does not count, because it can't become the leader.
    pub(super) fn last_entry(&self, facts: &Facts) -> EntryId {
        let voters = self.latest(facts).map(|latest| latest.voter_sets.concat()).unwrap_or_default();
        let reports = self.of_cluster(facts).filter(|report| voters.contains(&report.member));
        reports.map(|report| report.last).max().unwrap_or_default()
    }

    /// Checks that no entry after [`last_entry`](Self::last_entry) was committed. A majority has written each committed
    /// entry. So if all voters respond, one of them still has it, unless a whole majority has lost it.
    pub(super) fn check_no_commit_is_lost(&self, facts: &Facts) -> Result<(), Reason> {
        let latest = self.latest(facts).ok_or(Reason::SilentMajority)?;
        let last = self.last_entry(facts);
        let responds = |id| self.report_of(facts, id).is_some() || self.lacks_directory(latest, id);

        // A log that was cut short may end with a membership of long ago, for example with the founder as the only voter.
        let is_membership_lost = latest.last.index < facts.recorded_index;
        let are_peers_silent = is_membership_lost && !facts.recorded_peers.iter().copied().all(responds);
        if are_peers_silent || !latest.is_quorum(responds) {
            return Err(Reason::SilentMajority);
        }
        if !latest.voter_sets.iter().flatten().copied().all(responds) {
            return Err(Reason::SilentVoter);
        }

        let has_lost_entries = |id| match self.report_of(facts, id) {
            Some(report) => report.damaged_through > Some(last),
            None => latest.listing(id).is_some_and(|listing| listing.is_used),
        };
        if is_membership_lost || latest.voter_sets.iter().any(|voters| is_majority(voters, has_lost_entries))
        {
            return Err(Reason::LostAfter(last));
        }
        Ok(())
    }

    /// Whether a process responds at the address of a member, but does not have that member's directory.
    fn lacks_directory(&self, latest: &Report, id: u64) -> bool {
        let address = latest.listing(id).map(|listing| listing.address);
        self.reports.iter().any(|report| Some(report.address) == address && !report.is_in_raft)
    }
}

fn is_majority(voters: &[u64], test: impl Fn(u64) -> bool) -> bool {
    2 * voters.iter().filter(|id| test(**id)).count() > voters.len()
}

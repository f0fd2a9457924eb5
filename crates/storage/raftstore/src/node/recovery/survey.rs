//! What the other members say about their cluster, and what follows from that. `inquiry` collects these reports.

use super::decision::Facts;
use std::collections::BTreeMap;

/// The peer URLs of a member, as a hash. A machine keeps its address when it gets a new directory and a new member ID.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Address(pub u64);

/// The responses to one round of questions.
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
    /// Whether it accepts entries, and responds to requests for its vote.
    pub is_in_raft: bool,
    /// The members that it knows.
    pub members: Vec<Listing>,
    /// Whether a quorum has just confirmed that it has every committed entry. Otherwise its members may be those of long
    /// ago.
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
    /// The random number of the directory that has claimed the ID, until its member has started with it.
    pub claimant: Option<u64>,
}

impl Report {
    pub(super) fn has_member(&self, id: u64) -> bool {
        self.members.iter().any(|listing| listing.id == id)
    }

    fn lists(&self, address: Address) -> bool {
        self.members.iter().any(|listing| listing.address == address)
    }

    /// Whether this is the cluster that the operator means. The flags give another cluster ID than the real one if the
    /// cluster has grown or was restored. Data never moves to another cluster.
    pub(super) fn is_of_meant_cluster(&self, facts: &Facts) -> bool {
        let is_meant = |listing: &Listing| {
            listing.address == facts.address
                && (facts.is_added || self.has_same_token || listing.id == facts.member)
        };
        self.cluster == facts.cluster || (!facts.has_data && self.members.iter().any(is_meant))
    }
}

impl Survey {
    pub(super) fn of_cluster(&self, facts: &Facts) -> impl Iterator<Item = &Report> {
        self.reports.iter().filter(move |report| report.cluster == facts.cluster)
    }

    /// The report of a member with data that this one may join; a confirmed one if there is any.
    pub(super) fn cluster_report(&self, facts: &Facts) -> Option<&Report> {
        let with_data =
            self.reports.iter().filter(|report| !report.is_fresh && report.is_of_meant_cluster(facts));
        with_data.max_by_key(|report| (report.is_confirmed, report.is_in_raft))
    }

    /// Whether any member lists a member at this address.
    pub(super) fn lists(&self, address: Address) -> bool {
        self.reports.iter().any(|report| report.lists(address))
    }

    /// Whether another process has started with the ID of this member.
    pub(super) fn runs_elsewhere(&self, facts: &Facts) -> bool {
        self.of_cluster(facts).any(|report| report.member == facts.member && report.is_in_raft)
    }

    /// Whether a quorum confirms a membership without this member. IDs are never used again, so that is final.
    pub(super) fn is_removed(&self, facts: &Facts) -> bool {
        self.removals(facts).next().is_some()
    }

    /// Whether a quorum confirms a membership that has another ID at the address of this member.
    pub(super) fn is_replaced(&self, facts: &Facts) -> bool {
        self.removals(facts).any(|report| report.lists(facts.address))
    }

    fn removals(&self, facts: &Facts) -> impl Iterator<Item = &Report> {
        let member = facts.member;
        self.of_cluster(facts).filter(move |report| report.is_confirmed && !report.has_member(member))
    }
}

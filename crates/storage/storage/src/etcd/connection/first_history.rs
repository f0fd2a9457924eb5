//! Which history a new client starts with, if its endpoints have different ones.
//!
//! The cluster ID does not tell them apart: a member that has lost its disk can found an empty cluster with
//! the old ID. But linearizable reads of one history never go back. So members that are read repeatedly have
//! overlapping ranges of revisions if they share their history.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use tokio::time::Instant;

use crate::Revision;

/// How long a client waits for a majority of its endpoints. It is below the timeout of a connection attempt.
pub(super) const MAJORITY_TIMEOUT: Duration = Duration::from_secs(3);

/// Revision of storage before its first write.
const EMPTY_REVISION: u64 = 1;

/// Whether a member at this revision needs a majority, however long that takes. It may have lost its disk and founded a new
/// cluster, and kubelets would then stop all Pods.
pub(super) fn needs_majority(revision: Revision) -> bool {
    revision.get() <= EMPTY_REVISION
}

/// A member that has not responded for this long no longer counts, so that it can't hold up the others.
const REPORT_TTL: Duration = Duration::from_secs(2);

/// What the members have responded while none of them is used yet.
#[derive(Debug)]
pub(super) struct Candidates {
    endpoints: usize,
    by_member: BTreeMap<usize, Candidate>,
    first_report: Option<Instant>,
}

#[derive(Clone, Copy, Debug)]
struct Candidate {
    cluster: u64,
    /// The member ID, which is the same if two endpoints lead to one member.
    id: u64,
    first: Revision,
    last: Revision,
    reported: Instant,
}

/// Why the history of a member is chosen.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Choice {
    /// Most endpoints have it.
    Majority,
    /// No majority has agreed in time. No history has more endpoints, or as many and a higher revision.
    BestAvailable,
}

impl Candidates {
    pub(super) fn new(endpoints: usize) -> Candidates {
        Candidates { endpoints, by_member: BTreeMap::new(), first_report: None }
    }

    /// Records a linearizable read of a member with these IDs. `None` if its history can't be chosen now.
    pub(super) fn report(
        &mut self,
        member: usize,
        (cluster, id): (u64, u64),
        revision: Revision,
    ) -> Option<Choice> {
        let now = Instant::now();
        self.by_member.retain(|_, candidate| now - candidate.reported < REPORT_TTL);

        let first = self.by_member.get(&member).map_or(revision, |known| known.first.min(revision));
        let candidate = Candidate { cluster, id, first, last: revision, reported: now };
        self.by_member.insert(member, candidate);

        // A member does not confirm itself under a second name.
        let aliases = self.agreeing(&candidate).count() - self.support(&candidate);
        if 2 * self.support(&candidate) > self.endpoints - aliases {
            return Some(Choice::Majority);
        }

        let first_report = *self.first_report.get_or_insert(now);
        if now - first_report < MAJORITY_TIMEOUT || needs_majority(revision) {
            return None;
        }

        let rank = |candidate: &Candidate| (self.support(candidate), candidate.last);
        if self.by_member.values().any(|other| rank(other) > rank(&candidate)) {
            return None;
        }
        Some(Choice::BestAvailable)
    }

    /// Number of different members with the history of this one.
    fn support(&self, candidate: &Candidate) -> usize {
        BTreeSet::from_iter(self.agreeing(candidate).map(|other| other.id)).len()
    }

    /// The reports of all endpoints with the history of this one.
    fn agreeing(&self, candidate: &Candidate) -> impl Iterator<Item = &Candidate> {
        self.by_member.values().filter(|other| {
            other.cluster == candidate.cluster
                && other.first <= candidate.last
                && candidate.first <= other.last
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::time::advance;

    #[tokio::test(start_paused = true)]
    async fn majority_wins_while_it_is_written_to() {
        for (cluster, revision) in [(7, 1), (7, 9000), (8, 100)] {
            let mut candidates = Candidates::new(3);
            assert_eq!(candidates.report(0, (cluster, 0), Revision::new(revision)), None);
            assert_eq!(candidates.report(1, (7, 1), Revision::new(100)), None);
            assert_eq!(candidates.report(2, (7, 2), Revision::new(101)), None);
            assert_eq!(candidates.report(1, (7, 1), Revision::new(102)), Some(Choice::Majority));
        }
    }

    #[tokio::test(start_paused = true)]
    async fn without_a_majority_the_highest_revision_that_responds_wins() {
        let mut candidates = Candidates::new(3);
        assert_eq!(candidates.report(0, (7, 0), Revision::new(2)), None);

        advance(MAJORITY_TIMEOUT).await;
        assert_eq!(candidates.report(1, (7, 1), Revision::new(100)), Some(Choice::BestAvailable));
        assert_eq!(candidates.report(0, (7, 0), Revision::new(2)), None);

        advance(REPORT_TTL).await;
        assert_eq!(candidates.report(0, (7, 0), Revision::new(2)), Some(Choice::BestAvailable));
    }

    #[tokio::test(start_paused = true)]
    async fn empty_member_is_chosen_only_by_a_majority() {
        let empty = Revision::new(EMPTY_REVISION);
        for endpoints in [2, 3] {
            let mut candidates = Candidates::new(endpoints);
            assert_eq!(candidates.report(0, (7, 0), empty), None);

            advance(Duration::from_secs(3600)).await;
            assert_eq!(candidates.report(0, (7, 0), empty), None);
            assert_eq!(candidates.report(1, (7, 1), empty), Some(Choice::Majority));
        }
    }

    #[tokio::test(start_paused = true)]
    async fn member_under_two_names_counts_once() {
        for revision in [EMPTY_REVISION, 100].map(Revision::new) {
            for (endpoints, expected) in [(3, None), (2, Some(Choice::Majority))] {
                let mut candidates = Candidates::new(endpoints);
                assert_eq!(candidates.report(0, (7, 1), revision), None);
                assert_eq!(candidates.report(1, (7, 1), revision), expected);
            }
        }
    }
}

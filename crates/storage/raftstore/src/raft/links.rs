//! Which members this one reaches, and which followers can't reach their leader.
//!
//! Heartbeats use connections that the leader opens, and forwarded requests those that the followers open. So Raft
//! does not notice a leader that accepts no connections. Followers report that in their responses to the leader.

use parking_lot::Mutex;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use tokio::time::Instant;

/// Least time for which a follower must repeat its report. It probes the leader again within that time, so a report
/// that stems from a restart or a pause of the leader ends earlier.
const REPORTED_MIN: Duration = Duration::from_secs(3);

/// Outcome of the last requests to a member.
#[derive(Clone, Copy, Debug)]
enum Link {
    Responded(Instant),
    Failed,
}

/// An uninterrupted series of reports of one follower.
#[derive(Clone, Copy, Debug)]
struct Reports {
    first: Instant,
    last: Instant,
}

/// The state of the connections between this member and the others.
#[derive(Debug)]
pub(crate) struct Links {
    election_timeout: Duration,
    outgoing: Mutex<BTreeMap<u64, Link>>,
    reports: Mutex<BTreeMap<u64, Reports>>,
}

impl Links {
    pub(super) fn new(election_timeout: Duration) -> Links {
        Links { election_timeout, outgoing: Mutex::default(), reports: Mutex::default() }
    }

    /// Records that a member has responded to a request of this one.
    pub(crate) fn note_response(&self, member: u64) {
        self.outgoing.lock().insert(member, Link::Responded(Instant::now()));
    }

    /// Records that a probe has failed. A member that has responded to another request since it was `sent` is only busy.
    pub(crate) fn note_failed_probe(&self, member: u64, sent: Instant) {
        let mut outgoing = self.outgoing.lock();
        let is_busy = matches!(outgoing.get(&member), Some(Link::Responded(at)) if *at > sent);
        if !is_busy {
            outgoing.insert(member, Link::Failed);
        }
    }

    /// Whether requests of this member reach another one.
    pub(crate) fn reaches(&self, member: u64) -> bool {
        matches!(self.outgoing.lock().get(&member), Some(Link::Responded(_)))
    }

    /// Whether the last probe of a member has failed, and no request has reached it since.
    pub(crate) fn has_failed(&self, member: u64) -> bool {
        matches!(self.outgoing.lock().get(&member), Some(Link::Failed))
    }

    /// Records what a follower has said in its response to a heartbeat or to entries.
    pub(super) fn note_report(&self, follower: u64, cannot_reach_leader: bool) {
        let mut reports = self.reports.lock();
        let earlier = reports.remove(&follower);
        if cannot_reach_leader {
            let now = Instant::now();
            let continued = earlier.filter(|earlier| self.is_recent(*earlier));
            let first = continued.map_or(now, |earlier| earlier.first);
            reports.insert(follower, Reports { first, last: now });
        }
    }

    /// The followers that respond in time, and have long reported that they can't reach this leader.
    pub(super) fn cut_off_followers(&self) -> BTreeSet<u64> {
        let required = REPORTED_MIN.max(2 * self.election_timeout);
        let is_lasting = |series: Reports| self.is_recent(series) && series.last - series.first >= required;
        let reports = self.reports.lock();
        reports.iter().filter(|(_, series)| is_lasting(**series)).map(|(follower, _)| *follower).collect()
    }

    /// Forgets the reports on which this leader has acted.
    pub(super) fn forget_reports(&self) {
        self.reports.lock().clear();
    }

    fn is_recent(&self, series: Reports) -> bool {
        series.last.elapsed() < self.election_timeout
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::time::advance;

    const ELECTION: Duration = Duration::from_secs(1);

    #[tokio::test(start_paused = true)]
    async fn a_member_that_responds_to_other_requests_is_reached() {
        let links = Links::new(ELECTION);
        let sent = Instant::now();
        advance(ELECTION).await;
        links.note_response(2);
        links.note_failed_probe(2, sent);
        assert!(links.reaches(2));

        links.note_failed_probe(2, Instant::now());
        assert!(!links.reaches(2));
    }

    #[tokio::test(start_paused = true)]
    async fn only_uninterrupted_reports_count() {
        let links = Links::new(ELECTION);
        for heartbeat in 0..8 {
            links.note_report(2, true);
            links.note_report(3, heartbeat != 4);
            advance(ELECTION / 2).await;
        }
        assert_eq!(links.cut_off_followers(), BTreeSet::from([2]));

        advance(ELECTION).await;
        assert!(links.cut_off_followers().is_empty());
        links.note_report(2, true);
        assert!(links.cut_off_followers().is_empty(), "the leader was paused or overloaded");
    }
}

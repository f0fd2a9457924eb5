//! Which followers have confirmed this member's leadership since a read began.
//!
//! openraft also counts responses of the replication stream, which it matches with requests by their last log ID. A
//! late response to entries then also answers a later request that only carries the commit index, and a deposed leader
//! would serve a stale read. Heartbeats are sent one at a time, so their responses can't be confused.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicU64, Ordering};
use tokio::sync::watch;

/// Position in the order in which reads begin and heartbeats are sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Ticket(u64);

/// The last heartbeat that each follower has accepted.
#[derive(Debug, Default)]
pub(super) struct Confirmations {
    tickets: AtomicU64,
    accepted: watch::Sender<Accepted>,
}

/// Only the last term that this member has led is kept.
#[derive(Debug, Default)]
struct Accepted {
    term: u64,
    followers: BTreeMap<u64, Ticket>,
}

impl Confirmations {
    /// Call this when a read begins, and before a heartbeat is sent.
    pub(super) fn ticket(&self) -> Ticket {
        Ticket(self.tickets.fetch_add(1, Ordering::SeqCst))
    }

    /// Records that a follower has accepted this member as the leader of `term`.
    pub(super) fn note(&self, follower: u64, term: u64, heartbeat: Ticket) {
        self.accepted.send_modify(|accepted| {
            if term > accepted.term {
                *accepted = Accepted { term, followers: BTreeMap::new() };
            }

            // A late response from an earlier term confirms nothing: another member may have led in between.
            if term == accepted.term {
                let last = accepted.followers.entry(follower).or_insert(heartbeat);
                *last = heartbeat.max(*last);
            }
        });
    }

    /// Waits until a majority of each set of voters has accepted a heartbeat of `term` that was sent after `read`
    /// began.
    pub(super) async fn wait_for_quorum(
        &self,
        leader: u64,
        term: u64,
        read: Ticket,
        configs: &[BTreeSet<u64>],
    ) {
        let is_confirmed = |accepted: &Accepted| {
            let has_accepted = |voter: u64| {
                accepted.term == term && accepted.followers.get(&voter).is_some_and(|sent| *sent > read)
            };
            is_quorum(configs, |voter| voter == leader || has_accepted(voter))
        };

        self.accepted.subscribe().wait_for(is_confirmed).await.map(drop).expect("`self` has the sender");
    }
}

/// Whether a majority of each set of voters has confirmed a leader. Any two majorities of a set overlap, so no other
/// leader can have been elected before they did. In a joint consensus an election needs both sets, and so does this.
pub(super) fn is_quorum(configs: &[BTreeSet<u64>], has_confirmed: impl Fn(u64) -> bool) -> bool {
    configs.iter().all(|voters| {
        let count = voters.iter().filter(|voter| has_confirmed(**voter)).count();
        count > voters.len() / 2
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures_util::FutureExt;

    #[test]
    fn only_later_heartbeats_of_the_same_term_confirm_a_read() {
        let confirmations = Confirmations::default();
        let earlier = confirmations.ticket();
        let read = confirmations.ticket();
        let is_confirmed = |configs: &[BTreeSet<u64>]| {
            confirmations.wait_for_quorum(1, 7, read, configs).now_or_never().is_some()
        };
        let three = [BTreeSet::from([1, 2, 3])];

        assert!(is_confirmed(&[BTreeSet::from([1])]));

        confirmations.note(3, 6, confirmations.ticket());
        assert!(!is_confirmed(&three), "it was of another term");

        confirmations.note(2, 7, earlier);
        assert!(!is_confirmed(&three), "it was sent before the read");

        confirmations.note(2, 7, confirmations.ticket());
        assert!(is_confirmed(&three));

        let joint = [BTreeSet::from([1, 2, 3]), BTreeSet::from([2, 4, 5])];
        assert!(!is_confirmed(&joint));
        confirmations.note(4, 7, confirmations.ticket());
        assert!(is_confirmed(&joint));
    }
}

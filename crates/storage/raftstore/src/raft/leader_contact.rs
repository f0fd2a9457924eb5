//! What a follower learns from the messages of its leader: whether it is still in contact, and how far it is
//! behind. Raft still regards the last leader as such when the connection to it is lost.

use crate::log::EntryId;
use parking_lot::Mutex;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// Time within which a member that has caught up must apply a committed entry. Requests time out soon after.
const APPLY_DELAY_MAX: Duration = Duration::from_secs(5);

/// How far a follower is behind the entries that its leader has committed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Lag {
    /// It applies entries in time for requests.
    None,
    /// It has just started or regained contact, and may catch up in a moment.
    Returning,
    /// Requests would time out.
    Behind,
}

/// The messages from leaders.
#[derive(Clone, Debug)]
pub(super) struct LeaderContact {
    election_timeout: Duration,
    /// `None` until the first message.
    contact: Arc<Mutex<Option<Contact>>>,
}

#[derive(Clone, Copy, Debug)]
struct Contact {
    last_message: Instant,
    /// A commit of a leader. It is replaced when it is applied here. `None` until a leader has announced one.
    target: Option<EntryId>,
    target_set: Instant,
    /// When contact was regained; `None` once a target was reached within an election timeout.
    returned: Option<Instant>,
}

impl Contact {
    fn is_reached(&self, applied: u64) -> bool {
        self.target.is_none_or(|target| applied >= target.index)
    }
}

impl LeaderContact {
    pub(super) fn new(election_timeout: Duration) -> LeaderContact {
        LeaderContact { election_timeout, contact: Arc::default() }
    }

    /// Time without messages after which contact is lost.
    pub(super) fn timeout(&self) -> Duration {
        2 * self.election_timeout
    }

    /// Records a message with the leader's commit index, which arrives when this member is at `applied`. A new leader has
    /// none yet, which says nothing about the lag.
    pub(super) fn note(&self, committed: Option<EntryId>, applied: u64) {
        let now = Instant::now();
        let mut slot = self.contact.lock();
        let Some(contact) = slot.as_mut().filter(|contact| now - contact.last_message < self.timeout())
        else {
            // This is the first message, or the first one after contact was lost.
            *slot =
                Some(Contact { last_message: now, target: committed, target_set: now, returned: Some(now) });
            return;
        };

        contact.last_message = now;
        let Some(committed) = committed else { return };
        // A later leader commits beyond the target, unless a majority has lost that entry.
        contact.target.take_if(|target| committed.term > target.term && committed.index <= target.index);

        // The target stays until it is applied, so its age is the delay of this member.
        if contact.is_reached(applied) {
            if contact.target.is_some() && now - contact.target_set < self.election_timeout {
                contact.returned = None;
            }
            contact.target = Some(committed);
            contact.target_set = now;
        }
    }

    /// Whether a message has arrived within the [`timeout`](Self::timeout).
    pub(super) fn is_recent(&self) -> bool {
        self.is_within(self.timeout())
    }

    /// Whether a message has arrived within this time.
    pub(super) fn is_within(&self, time: Duration) -> bool {
        self.contact.lock().is_some_and(|contact| contact.last_message.elapsed() < time)
    }

    /// Lag of this member at `applied`.
    pub(super) fn lag(&self, applied: u64) -> Lag {
        let Some(contact) = *self.contact.lock() else { return Lag::None };
        if contact.is_reached(applied) {
            return Lag::None;
        }

        match contact.returned {
            Some(returned) if returned.elapsed() < self.election_timeout => Lag::Returning,
            None if contact.target_set.elapsed() < APPLY_DELAY_MAX => Lag::None,
            _ => Lag::Behind,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::time::advance;

    const ELECTION: Duration = Duration::from_secs(1);

    fn entry(index: u64) -> EntryId {
        EntryId { term: 1, index }
    }

    #[tokio::test(start_paused = true)]
    async fn a_returning_member_is_behind_until_it_keeps_up_with_the_leader() {
        let contact = LeaderContact::new(ELECTION);
        assert!(!contact.is_recent());
        contact.note(Some(entry(1000)), 10);
        assert_eq!(contact.lag(10), Lag::Returning);

        advance(ELECTION).await;
        contact.note(Some(entry(1500)), 500);
        assert_eq!(contact.lag(500), Lag::Behind);

        advance(ELECTION).await;
        contact.note(Some(entry(2000)), 1000);
        assert_eq!(contact.lag(1000), Lag::Behind, "the leader has moved on");

        contact.note(Some(entry(2010)), 2000);
        assert_eq!(contact.lag(2000), Lag::None);
    }

    #[tokio::test(start_paused = true)]
    async fn a_leader_without_a_commit_does_not_show_that_a_member_keeps_up() {
        let contact = LeaderContact::new(ELECTION);
        contact.note(None, 10);
        contact.note(None, 10);
        contact.note(Some(entry(1000)), 10);

        advance(ELECTION).await;
        assert_eq!(contact.lag(500), Lag::Behind);
    }

    #[tokio::test(start_paused = true)]
    async fn a_member_that_stops_applying_falls_behind() {
        let contact = LeaderContact::new(ELECTION);
        contact.note(Some(entry(10)), 10);

        for _ in 0..APPLY_DELAY_MAX.as_secs() {
            contact.note(Some(entry(20)), 10);
            assert_eq!(contact.lag(10), Lag::None);
            advance(ELECTION).await;
        }

        assert_eq!(contact.lag(10), Lag::Behind);
        assert_eq!(contact.lag(20), Lag::None);
    }
}

//! Deadlines of leases during one term of the leader. A new leader continues from the last checkpoint of a lease, or
//! renews it if it has none.

use crate::key_index::LeaseRecord;
use crate::state_machine::GrantedLease;
use pintle_wire::pintle::command::CheckpointedLease;
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::sync::oneshot;
use tokio::time::Instant;

/// Deadlines of all leases.
#[derive(Debug, Default)]
pub(super) struct LeaseDeadlines {
    /// Latest term in which this member was the leader.
    term: u64,
    by_lease: BTreeMap<i64, Deadline>,
}

#[derive(Debug)]
struct Deadline {
    /// Distinguishes grants of the same lease ID.
    grant: u64,
    at: Instant,
    /// Whether a revocation was proposed and may still be applied. The lease can't be renewed any more.
    is_ending: bool,
    /// Whether the outcome of that proposal is pending.
    is_proposed: bool,
    /// Requests waiting for the revocation. Dropping the senders wakes them.
    waiting: Vec<oneshot::Sender<()>>,
    /// Number of the last proposed or committed checkpoint, if that has less than the granted TTL. Before a renewal is
    /// acknowledged, another one has to replace it.
    checkpoint: Option<u64>,
}

/// Result of a keep-alive.
#[derive(Debug)]
pub(super) enum Renewal {
    /// The lease was renewed.
    Renewed,
    /// The lease was renewed, but the next leader would continue from the checkpoint with this number.
    Checkpointed(u64),
    /// The lease has expired. The receiver is closed when it is revoked or this member's deadlines become void.
    Ending(oneshot::Receiver<()>),
    /// This member has been the leader in a later term.
    Outdated,
}

impl Deadline {
    fn new(granted: GrantedLease) -> Deadline {
        let checkpoint = granted.lease.checkpoint.filter(|checkpoint| checkpoint.remaining_millis > 0);
        Deadline {
            grant: granted.grant,
            at: Instant::now() + granted.lease.remaining(),
            is_ending: false,
            is_proposed: false,
            waiting: Vec::new(),
            checkpoint: checkpoint.map(|checkpoint| checkpoint.number),
        }
    }
}

impl LeaseDeadlines {
    /// Forgets all deadlines when this member is no longer the leader.
    pub(super) fn clear(&mut self) {
        self.by_lease.clear();
    }

    /// Whether the deadlines belong to this term.
    pub(super) fn are_of_term(&self, term: u64) -> bool {
        self.term == term
    }

    /// Enters `term` if it is later than the current one. Returns whether `term` is current.
    fn enter(&mut self, term: u64) -> bool {
        if self.term < term {
            self.term = term;
            self.by_lease.clear();
        }
        self.term == term
    }

    /// Renews a lease unless it has expired.
    pub(super) fn renew(&mut self, term: u64, granted: GrantedLease, now: Instant) -> Renewal {
        if !self.enter(term) {
            return Renewal::Outdated;
        }

        let deadline = self.get_or_insert(granted);
        if deadline.is_ending || deadline.at <= now {
            let (waiting, ended) = oneshot::channel();
            deadline.waiting.retain(|waiting| !waiting.is_closed());
            deadline.waiting.push(waiting);
            return Renewal::Ending(ended);
        }

        // Before the checkpoint is replaced, so that a later one contains the renewal.
        deadline.at = now + Duration::from_secs(u64::try_from(granted.lease.ttl).unwrap_or_default());
        deadline.checkpoint.map_or(Renewal::Renewed, Renewal::Checkpointed)
    }

    /// Records that the checkpoint with this number was replaced by one with the granted TTL.
    pub(super) fn note_checkpoint_replaced(&mut self, id: i64, checkpoint: u64) {
        if let Some(deadline) = self.by_lease.get_mut(&id)
            && deadline.checkpoint == Some(checkpoint)
        {
            deadline.checkpoint = None;
        }
    }

    /// Returns the deadline of a lease. `None` if this member has been the leader in a later term.
    pub(super) fn deadline(&mut self, term: u64, granted: GrantedLease) -> Option<Instant> {
        if !self.enter(term) {
            return None;
        }
        Some(self.get_or_insert(granted).at)
    }

    /// Returns the deadline of an existing lease. A new grant of the same ID starts with its full TTL.
    fn get_or_insert(&mut self, granted: GrantedLease) -> &mut Deadline {
        let deadline = self.by_lease.entry(granted.lease.id).or_insert_with(|| Deadline::new(granted));
        if deadline.grant < granted.grant {
            *deadline = Deadline::new(granted);
        }
        deadline
    }

    /// Adds and removes deadlines to match the existing leases, which are ordered by ID.
    pub(super) fn sync(&mut self, term: u64, leases: &[GrantedLease]) {
        if !self.enter(term) {
            return;
        }

        for granted in leases {
            self.get_or_insert(*granted);
        }

        // Each lease has a deadline now, so there are obsolete ones only if there are more deadlines than leases.
        if self.by_lease.len() > leases.len() {
            let exists = |id: &i64| leases.binary_search_by_key(id, |granted| granted.lease.id).is_ok();
            self.by_lease.retain(|id, _| exists(id));
        }
    }

    /// Returns the IDs and grants of expired leases, longest expired first. They can't be renewed any more.
    pub(super) fn take_expired(&mut self, now: Instant) -> Vec<(i64, u64)> {
        let mut expired = Vec::new();
        for (id, deadline) in &mut self.by_lease {
            if !deadline.is_proposed && deadline.at <= now {
                deadline.is_ending = true;
                deadline.is_proposed = true;
                expired.push((deadline.at, *id, deadline.grant));
            }
        }

        expired.sort_unstable();
        expired.into_iter().map(|(_, id, grant)| (id, grant)).collect()
    }

    /// Returns the checkpoints to propose with this number, at most `count`: of the leases to which a new leader would
    /// give the most time beyond what they have left, if that is at least `interval`. `leases` are the applied ones.
    pub(super) fn take_checkpoints(
        &mut self,
        leases: &[GrantedLease],
        number: u64,
        interval: Duration,
        count: usize,
        now: Instant,
    ) -> Vec<CheckpointedLease> {
        let excess = |GrantedLease { lease, grant }: &GrantedLease| {
            let deadline = self.by_lease.get(&lease.id);
            let deadline = deadline.filter(|known| known.grant == *grant && !known.is_ending)?;
            let excess = lease.remaining().saturating_sub(deadline.at.saturating_duration_since(now));
            (excess >= interval).then_some((Reverse(excess), *lease))
        };

        let mut due: Vec<_> = leases.iter().filter_map(excess).collect();
        if due.len() > count {
            due.select_nth_unstable_by_key(count, |(excess, lease)| (*excess, lease.id));
            due.truncate(count);
        }

        due.into_iter().map(|(_, lease)| self.checkpoint(&lease, number, now)).collect()
    }

    /// Earliest time at which one of the applied `leases` expires, or needs a checkpoint after `interval`.
    pub(super) fn next_due(&self, leases: &[GrantedLease], interval: Duration) -> Option<Instant> {
        let due = |granted: &GrantedLease| {
            let deadline = self.by_lease.get(&granted.lease.id)?;
            let left_at_checkpoint = granted.lease.remaining().saturating_sub(interval);
            Some(deadline.at.checked_sub(left_at_checkpoint).unwrap_or_else(Instant::now))
        };
        leases.iter().filter_map(due).min()
    }

    fn checkpoint(&mut self, lease: &LeaseRecord, number: u64, now: Instant) -> CheckpointedLease {
        let mut remaining_millis = 0;
        let mut previous = 0;

        // The first checkpoint has the granted TTL. It only gives the lease a number, which the next one names.
        if let (Some(last), Some(deadline)) = (lease.checkpoint, self.by_lease.get_mut(&lease.id)) {
            deadline.checkpoint = Some(number);
            let left = deadline.at.saturating_duration_since(now);
            // At least 1, because 0 stands for the granted TTL.
            remaining_millis = u64::try_from(left.as_millis()).unwrap_or(u64::MAX).max(1);
            previous = last.number;
        }
        CheckpointedLease { id: lease.id, remaining_millis, previous }
    }

    /// Records the outcome of a proposed revocation. Without an outcome it may still be applied, so the lease can't be
    /// renewed, and the revocation is proposed again.
    pub(super) fn note_revocation(&mut self, id: i64, grant: u64, is_revoked: bool) {
        let Some(deadline) = self.by_lease.get_mut(&id).filter(|deadline| deadline.grant == grant) else {
            return;
        };

        if is_revoked {
            self.by_lease.remove(&id);
        } else {
            deadline.is_proposed = false;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::key_index::Checkpoint;

    const LEASE: GrantedLease =
        GrantedLease { lease: LeaseRecord { id: 7, ttl: 10, checkpoint: None }, grant: 1 };
    const REGRANTED: GrantedLease = GrantedLease { grant: 2, ..LEASE };

    fn after(seconds: u64) -> Instant {
        Instant::now() + Duration::from_secs(seconds)
    }

    fn with_checkpoint(number: u64, remaining_millis: u64) -> GrantedLease {
        let checkpoint = Some(Checkpoint { number, remaining_millis });
        GrantedLease { lease: LeaseRecord { checkpoint, ..LEASE.lease }, ..LEASE }
    }

    #[tokio::test(start_paused = true)]
    async fn a_new_grant_starts_with_the_full_ttl() {
        let mut deadlines = LeaseDeadlines::default();
        deadlines.sync(1, &[LEASE]);
        tokio::time::advance(Duration::from_secs(8)).await;
        deadlines.sync(1, &[REGRANTED]);

        assert_eq!(deadlines.take_expired(after(5)), []);
        assert_eq!(deadlines.take_expired(after(10)), [(7, 2)]);

        // The revocation of the earlier grant does not affect it.
        deadlines.note_revocation(7, 1, true);
        assert!(matches!(deadlines.renew(1, REGRANTED, after(10)), Renewal::Ending(_)));

        let granted = GrantedLease { grant: 3, ..LEASE };
        assert!(matches!(deadlines.renew(1, granted, after(0)), Renewal::Renewed));
    }

    #[tokio::test(start_paused = true)]
    async fn a_lease_is_due_at_its_next_checkpoint_or_when_it_expires() {
        let mut deadlines = LeaseDeadlines::default();
        assert_eq!(deadlines.next_due(&[], Duration::from_secs(3)), None);

        deadlines.sync(1, &[LEASE]);
        assert_eq!(deadlines.next_due(&[LEASE], Duration::from_secs(30)), Some(after(10)));
        assert_eq!(deadlines.next_due(&[LEASE], Duration::from_secs(3)), Some(after(3)));
        assert_eq!(deadlines.next_due(&[with_checkpoint(1, 7000)], Duration::from_secs(3)), Some(after(6)));
    }

    #[tokio::test(start_paused = true)]
    async fn an_expired_lease_is_not_renewed() {
        let mut deadlines = LeaseDeadlines::default();
        let other = GrantedLease { lease: LeaseRecord::new(8, 10), grant: 1 };
        deadlines.sync(1, &[LEASE, other]);

        let Renewal::Ending(mut ended) = deadlines.renew(1, LEASE, after(10)) else {
            panic!("it was renewed")
        };
        assert_eq!(deadlines.take_expired(after(10)), [(7, 1), (8, 1)]);
        assert_eq!(deadlines.take_expired(after(10)), []);

        deadlines.note_revocation(7, 1, false);
        assert!(
            matches!(deadlines.renew(1, LEASE, after(0)), Renewal::Ending(_)),
            "it may be revoked at any time"
        );
        assert_eq!(deadlines.take_expired(after(10)), [(7, 1)]);
        assert_eq!(ended.try_recv(), Err(oneshot::error::TryRecvError::Empty));

        deadlines.note_revocation(7, 1, true);
        assert_eq!(ended.try_recv(), Err(oneshot::error::TryRecvError::Closed));
    }

    #[tokio::test(start_paused = true)]
    async fn a_new_term_renews_leases_without_checkpoint_and_forgets_old_deadlines() {
        let mut deadlines = LeaseDeadlines::default();
        deadlines.sync(1, &[LEASE]);
        assert_eq!(deadlines.take_expired(after(10)), [(7, 1)]);

        deadlines.sync(2, &[LEASE]);
        assert_eq!(deadlines.take_expired(after(9)), []);
        assert!(matches!(deadlines.renew(1, LEASE, after(0)), Renewal::Outdated));
        assert_eq!(deadlines.take_expired(after(10)), [(7, 1)]);
    }

    #[tokio::test(start_paused = true)]
    async fn a_new_term_continues_from_the_last_checkpoint() {
        let mut deadlines = LeaseDeadlines::default();
        deadlines.sync(1, &[with_checkpoint(5, 3000)]);
        assert_eq!(deadlines.take_expired(after(2)), []);
        assert_eq!(deadlines.take_expired(after(3)), [(7, 1)]);

        deadlines.sync(2, &[with_checkpoint(6, 0)]);
        assert_eq!(deadlines.take_expired(after(9)), [], "it was renewed");
    }

    #[tokio::test(start_paused = true)]
    async fn a_checkpoint_is_due_when_a_new_leader_would_give_too_much_time() {
        let mut deadlines = LeaseDeadlines::default();
        deadlines.sync(1, &[LEASE]);
        let mut due = |lease, number, at| {
            let due = deadlines.take_checkpoints(&[lease], number, Duration::from_secs(3), 9, after(at));
            due.first().map(|due| (due.remaining_millis, due.previous))
        };

        assert_eq!(due(LEASE, 1, 2), None);
        assert_eq!(due(LEASE, 1, 3), Some((0, 0)), "the first one has the whole TTL");
        assert_eq!(due(with_checkpoint(1, 0), 2, 4), Some((6000, 1)));
        assert_eq!(due(with_checkpoint(2, 6000), 3, 6), None);
        assert_eq!(due(with_checkpoint(2, 6000), 3, 7), Some((3000, 2)));
        assert_eq!(due(REGRANTED, 4, 9), None, "its deadline is not known yet");
    }

    #[tokio::test(start_paused = true)]
    async fn a_renewal_replaces_the_checkpoint_first() {
        let mut deadlines = LeaseDeadlines::default();
        let mut lease = with_checkpoint(1, 0);
        deadlines.sync(1, &[lease]);
        assert!(matches!(deadlines.renew(1, lease, after(0)), Renewal::Renewed), "it has the whole TTL");

        // The checkpoint is proposed, but not yet applied.
        assert_eq!(deadlines.take_checkpoints(&[lease], 2, Duration::from_secs(3), 9, after(5)).len(), 1);
        assert!(matches!(deadlines.renew(1, lease, after(5)), Renewal::Checkpointed(2)));

        // Another one, from the renewed deadline, is proposed before the first one is replaced.
        lease = with_checkpoint(2, 10_000);
        assert_eq!(deadlines.take_checkpoints(&[lease], 3, Duration::from_secs(3), 9, after(8)).len(), 1);
        deadlines.note_checkpoint_replaced(7, 2);
        assert!(matches!(deadlines.renew(1, lease, after(8)), Renewal::Checkpointed(3)));

        deadlines.note_checkpoint_replaced(7, 3);
        assert!(matches!(deadlines.renew(1, lease, after(8)), Renewal::Renewed));
    }

    #[tokio::test(start_paused = true)]
    async fn the_number_of_checkpoints_is_limited() {
        let mut deadlines = LeaseDeadlines::default();
        let leases: Vec<GrantedLease> =
            (1..=5).map(|id| GrantedLease { lease: LeaseRecord::new(id, 10 * id), grant: 1 }).collect();
        deadlines.sync(1, &leases);

        // 35 s later, those with the longest TTL have the most to lose.
        let due = deadlines.take_checkpoints(&leases, 1, Duration::from_secs(3), 2, after(35));
        assert_eq!(due.iter().map(|due| due.id).collect::<std::collections::BTreeSet<_>>(), [4, 5].into());
    }
}

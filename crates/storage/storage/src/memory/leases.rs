//! Lease table: deadlines and attached keys. `write` deletes the keys of removed leases.

use super::state::Shared;
use crate::{Error, Lease, LeaseId, LeaseTimeToLive, Result};
use bytes::Bytes;
use parking_lot::Mutex;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Notify;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep_until};

/// Shortest TTL, so that no lease expires at once.
const MIN_TTL: Duration = Duration::from_secs(1);

#[derive(Debug, Default)]
pub(super) struct Leases {
    entries: BTreeMap<LeaseId, Entry>,
    /// One per lease, soonest first.
    deadlines: BTreeSet<(Instant, LeaseId)>,
    /// Last generated ID.
    last: i64,
}

#[derive(Debug)]
struct Entry {
    ttl: Duration,
    deadline: Instant,
    keys: BTreeSet<Bytes>,
}

impl Leases {
    pub(super) fn grant(&mut self, ttl: Duration, id: Option<LeaseId>, now: Instant) -> Result<Lease> {
        if ttl > Lease::MAX_TTL {
            return Err(Error::LeaseTtlTooLarge);
        }

        let id = match id {
            Some(id) if self.exists(id) => return Err(Error::LeaseExists),
            Some(id) => id,
            None => self.unused_id(),
        };

        let ttl = Duration::from_secs(ttl.as_secs() + u64::from(ttl.subsec_nanos() > 0)).max(MIN_TTL);
        let deadline = now + ttl;
        self.entries.insert(id, Entry { ttl, deadline, keys: BTreeSet::new() });
        self.deadlines.insert((deadline, id));
        Ok(Lease { id, ttl })
    }

    pub(super) fn keep_alive(&mut self, id: LeaseId, now: Instant) -> Result<Lease> {
        let entry = self.entries.get_mut(&id).ok_or(Error::LeaseNotFound)?;
        self.deadlines.remove(&(entry.deadline, id));
        entry.deadline = now + entry.ttl;
        self.deadlines.insert((entry.deadline, id));
        Ok(Lease { id, ttl: entry.ttl })
    }

    pub(super) fn time_to_live(&self, id: LeaseId, keys: bool, now: Instant) -> Result<LeaseTimeToLive> {
        let entry = self.entries.get(&id).ok_or(Error::LeaseNotFound)?;
        Ok(LeaseTimeToLive {
            id,
            granted: entry.ttl,
            remaining: entry.deadline.saturating_duration_since(now),
            keys: if keys { entry.keys.iter().cloned().collect() } else { Vec::new() },
        })
    }

    /// Removes a lease. Returns its keys in sorted order.
    pub(super) fn remove(&mut self, id: LeaseId) -> Option<BTreeSet<Bytes>> {
        let entry = self.entries.remove(&id)?;
        self.deadlines.remove(&(entry.deadline, id));
        Some(entry.keys)
    }

    pub(super) fn exists(&self, id: LeaseId) -> bool {
        self.entries.contains_key(&id)
    }

    /// Lease that expired first.
    pub(super) fn overdue(&self, now: Instant) -> Option<LeaseId> {
        self.deadlines.first().filter(|(deadline, _)| *deadline <= now).map(|(_, id)| *id)
    }

    /// Time at which the next lease expires.
    fn next_deadline(&self) -> Option<Instant> {
        self.deadlines.first().map(|(deadline, _)| *deadline)
    }

    /// Updates the lists of attached keys after a write.
    pub(super) fn moved(&mut self, key: &Bytes, from: Option<LeaseId>, to: Option<LeaseId>) {
        if from == to {
            return;
        }

        if let Some(entry) = from.and_then(|id| self.entries.get_mut(&id)) {
            entry.keys.remove(key);
        }
        if let Some(entry) = to.and_then(|id| self.entries.get_mut(&id)) {
            entry.keys.insert(key.clone());
        }
    }

    fn unused_id(&mut self) -> LeaseId {
        loop {
            self.last = self.last.checked_add(1).unwrap_or(1);
            match LeaseId::new(self.last) {
                Some(id) if !self.exists(id) => return id,
                _ => {}
            }
        }
    }
}

/// Background task that revokes expired leases. Writes revoke them too; the task is needed when there are none.
#[derive(Debug, Default)]
pub(super) struct LeaseExpiry {
    /// At most one task, aborted when it is dropped.
    task: Mutex<JoinSet<()>>,
    granted: Arc<Notify>,
}

impl LeaseExpiry {
    /// Wakes or starts the task, because the new lease may be the next to expire.
    pub(super) fn lease_granted(&self, shared: &Arc<Shared>) {
        self.granted.notify_one();

        let mut task = self.task.lock();
        // A task ends with its runtime.
        while task.try_join_next().is_some() {}
        if task.is_empty() {
            task.spawn(revoke_when_due(Arc::clone(shared), Arc::clone(&self.granted)));
        }
    }
}

async fn revoke_when_due(shared: Arc<Shared>, granted: Arc<Notify>) {
    loop {
        let next = shared.state.read().leases.next_deadline();
        match next {
            None => granted.notified().await,
            Some(deadline) => tokio::select! {
                // Each write revokes the expired leases first, so an empty one suffices.
                () = sleep_until(deadline) => shared.write(|_, _| ()),
                () = granted.notified() => {}
            },
        }
    }
}

//! Alarms of etcd's API. CORRUPT: the state of a member differs from that of the others. It is stored in the membership
//! and ends when the member is removed. NOSPACE: a member has no disk space for more data, or the data has reached its
//! quota. Members ask each other for it, and it ends by itself.

use crate::node::{Inner, Node, NodeError, Result};
use crate::raft::MemberStatus;
use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use pintle_storage::Error;
use pintle_wire::pintle::peer::CorruptAlarm;
use pintle_wire::pintle::peer::change_membership_request::Change;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, timeout};

/// Maximum delay until a member learns that another one raised or disarmed NOSPACE.
const TICK: Duration = Duration::from_millis(500);
/// The same while nothing is written, and no member lacks space. Reports stay valid for longer than this.
const IDLE_TICK: Duration = Duration::from_secs(2);
/// Maximum time to wait for the end of a disarmed alarm.
const DISARM_TIMEOUT: Duration = Duration::from_secs(3);
/// Interval between attempts to transfer leadership because of low disk space.
const TRANSFER_RETRY: Duration = Duration::from_secs(5);

/// Type of an alarm.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AlarmKind {
    /// The member has no space for more data.
    NoSpace,
    /// The state of the member differs from that of the others.
    Corrupt,
}

/// An active alarm.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Alarm {
    /// Member ID.
    pub member: u64,
    /// Type of the alarm.
    pub kind: AlarmKind,
}

impl Node {
    /// Maximum size of the data in bytes: the quota, or what the disk has space for. May block on the disk.
    pub fn quota_bytes(&self) -> u64 {
        self.inner.size_limit()
    }

    /// Returns the active alarms, including those acknowledged by any member before this call.
    ///
    /// # Errors
    /// [`NodeError`].
    pub async fn current_alarms(&self) -> Result<Vec<Alarm>> {
        match self.linearize().await {
            // Without disk space, a member may not receive the last entries, but that is an alarm itself.
            Ok(()) | Err(NodeError::Storage(Error::NoSpace) | NodeError::NotServing) => Ok(self.alarms()),
            Err(error) => Err(error),
        }
    }

    /// Returns the active alarms that this member knows of.
    pub fn alarms(&self) -> Vec<Alarm> {
        let own_id = self.inner.identity.member;
        let members = self.inner.consensus.members();
        let mut alarms = Vec::new();

        for member in members.iter().filter(|member| member.member.corrupt) {
            alarms.push(Alarm { member: member.id, kind: AlarmKind::Corrupt });
        }

        for member in &members {
            if member.id != own_id && self.inner.disk_quota.lacks_space(member.id) {
                alarms.push(Alarm { member: member.id, kind: AlarmKind::NoSpace });
            }
        }
        if self.is_full() {
            alarms.push(Alarm { member: own_id, kind: AlarmKind::NoSpace });
        }
        alarms
    }

    /// Raises an alarm. CORRUPT stops all writes.
    ///
    /// # Errors
    /// [`NodeError`], also for NOSPACE, which only a full disk raises.
    pub async fn raise_alarm(&self, alarm: Alarm) -> Result<()> {
        match alarm.kind {
            AlarmKind::NoSpace => Err(NodeError::AlarmNotForClients),
            AlarmKind::Corrupt => self.inner.set_corrupt(alarm.member, true).await,
        }
    }

    /// Disarms an alarm. Returns whether it was active and has ended. NOSPACE ends only when there is space; this waits
    /// up to 3 seconds for it.
    ///
    /// # Errors
    /// [`NodeError`].
    pub async fn disarm(&self, alarm: Alarm) -> Result<bool> {
        if !self.current_alarms().await?.contains(&alarm) {
            return Ok(false);
        }

        match alarm.kind {
            AlarmKind::Corrupt => self.inner.set_corrupt(alarm.member, false).await.map(|()| true),
            AlarmKind::NoSpace => Ok(timeout(DISARM_TIMEOUT, self.space_alarm_ended(alarm)).await.is_ok()),
        }
    }

    /// Waits until a NOSPACE alarm has ended and the other members know it.
    async fn space_alarm_ended(&self, alarm: Alarm) {
        if alarm.member == self.inner.identity.member {
            // The next write that exceeds the quota raises the alarm again.
            self.inner.disk_quota.set_over_quota(0);
        }

        while self.alarms().contains(&alarm) {
            tokio::time::sleep(TICK / 5).await;
        }

        if self.inner.consensus.members().len() > 1 {
            // After this time all members have asked again.
            tokio::time::sleep(TICK).await;
        }
    }
}

impl Inner {
    pub(in crate::node) async fn set_corrupt(&self, member: u64, raised: bool) -> Result<()> {
        self.change(Change::Alarm(CorruptAlarm { member, raised })).await
    }

    /// Asks another member whether it has space for more data, and decides whether to accept writes that grow it.
    async fn request_space_report(&self, member: MemberStatus) {
        // The last report of a member that does not respond stays valid until it is too old.
        if let Some(response) = self.probe(&member).await {
            self.disk_quota.note_report(member.id, response.no_space);
            self.decide_growth();
        }
    }

    /// Waits until the `others` have to be asked again. They were last asked at the entry `applied`.
    async fn wait_for_next_round(&self, applied: u64, others: &[MemberStatus]) {
        let quota = &self.disk_quota;
        if quota.is_full() || others.iter().any(|member| quota.lacks_space(member.id)) {
            self.next_tick(TICK).await;
            return;
        }

        tokio::select! {
            biased;
            // Puts are rejected until new reports show that a majority has space.
            () = quota.low() => {}
            () = self.next_tick_or_entry(applied, TICK, IDLE_TICK) => {}
        }
    }

    /// Decides whether writes that grow the data are rejected.
    pub(in crate::node) fn decide_growth(&self) {
        let voters = self.consensus.members().into_iter().filter(|member| !member.is_learner);
        let voters: Vec<u64> = voters.map(|member| member.id).collect();
        self.disk_quota.decide_growth(self.identity.member, &voters);
    }

    /// Transfers leadership to a member with disk space if this one has none: the leader has to store every entry, but
    /// only a majority of the followers has to. Returns whether it tried.
    async fn transfer_leadership_for_space(&self) -> bool {
        if !self.disk_quota.is_low() || !self.consensus.leadership().is_leader {
            return false;
        }

        let purged = self.consensus.progress().purged;
        // One that needs a snapshot can't win, and each attempt interrupts the deletes that free space.
        let needs_no_snapshot = |id| self.consensus.match_index(id) >= Some(purged);
        let successor =
            self.successor(|id| self.disk_quota.has_space(id) == Some(true) && needs_no_snapshot(id));
        let Some(successor) = successor else { return false };

        tracing::info!(to = format!("{successor:x}"), "disk space is low; transferring leadership");
        if let Err(error) = self.consensus.transfer_leader(successor).await {
            tracing::debug!(%error, "leadership transfer failed; this member stays the leader and tries again later");
        }
        true
    }
}

/// Monitors the disk space of the other members. Its requests also show which of them this member reaches.
pub(in crate::node) async fn monitor(inner: Arc<Inner>) {
    let mut last_transfer = None::<Instant>;
    let mut requests = FuturesUnordered::new();
    loop {
        let applied = inner.consensus.progress().applied;

        let mut others = inner.consensus.members();
        others.retain(|member| member.id != inner.identity.member);
        requests.extend(others.iter().map(|member| inner.request_space_report(member.clone())));

        // A slow member does not delay the next round. Its request stays pending until that times out by itself.
        let responses = async { while requests.next().await.is_some() {} };
        let have_responded = timeout(TICK, responses).await.is_ok();
        inner.decide_growth();

        if last_transfer.is_none_or(|at| at.elapsed() > TRANSFER_RETRY)
            && inner.transfer_leadership_for_space().await
        {
            last_transfer = Some(Instant::now());
        }

        if have_responded {
            inner.wait_for_next_round(applied, &others).await;
        }
    }
}

//! One watch of all keys, whose changes become segments.
//!
//! Of two archivers, the one that creates the next segment wins. The other reads that segment, drops the changes in
//! it, and writes only when the winner has stopped.
//!
//! Changes of users, roles and tenants take no revision, so no watch delivers them, and they are polled.

use super::marks::{JUMP_MIN, Offset};
use super::snapshot::Proposal;
use super::{Archiver, leases, measure};
use crate::error::{Error, Result};
use crate::format::{BATCH_BYTES, Head, Record};
use crate::manifest::{Manifest, Span, Users};
use crate::tip::Tip;
use futures_util::StreamExt;
use pintle_retry::{Backoff, Outage};
use pintle_storage::{Error as StorageError, KeyRange, Revision, WatchRequest, WatchStream, WatchUpdate};
use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{MissedTickBehavior, interval, sleep, timeout};

/// Longest wait for storage before a segment. Received changes must reach the bucket, above all if storage is lost.
const STORAGE_TIMEOUT: Duration = Duration::from_secs(1);
/// Number of intervals after which a segment without changes records that there were none.
pub(super) const IDLE_INTERVALS: u32 = 5;
/// Attempts to create a segment while another archiver takes its number.
const ATTEMPTS_MAX: usize = 5;

/// Number of intervals between two incomplete reads. etcd appends an entry to its log for each user that is read.
const SLOW_INTERVALS: u32 = 30;

pub(super) struct Session<'a> {
    archiver: &'a Archiver,
    watch: WatchStream,
    /// The newest known segment.
    head: Head,
    /// Last revision of the watch.
    received: u64,
    /// Whole revisions after the head, with the steady times of their receipt.
    pending: Vec<Record>,
    pending_bytes: usize,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Urgency {
    /// The interval has passed.
    Regular,
    /// The segment is full, or the session ends.
    Now,
}

impl<'a> Session<'a> {
    pub(super) async fn open(archiver: &'a Archiver, head: Head) -> Result<Session<'a>> {
        let received = head.last().revision;
        let request = WatchRequest::new(KeyRange::all()).from(Revision::new(received).next());
        let watch = archiver.storage.watch(request).await?;
        Ok(Session { archiver, watch, head, received, pending: Vec::new(), pending_bytes: 0 })
    }

    /// Succeeds only when the archiver is stopped.
    pub(super) async fn run(mut self, backoff: &mut Backoff) -> Result<()> {
        let archiver = self.archiver;
        let mut ticks = interval(archiver.settings.interval);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);

        loop {
            let received = tokio::select! {
                received = self.receive_until(u64::MAX) => received.map(|()| Urgency::Now),
                _ = ticks.tick() => Ok(Urgency::Regular),
                () = archiver.stop.cancelled() => break,
            };

            let before = self.head.last().sequence;
            self.write(received.as_ref().copied().unwrap_or(Urgency::Now)).await?;
            if self.head.last().sequence > before {
                backoff.reset();
            }
            received?;
        }

        if !matches!(timeout(STORAGE_TIMEOUT, archiver.read_users()).await, Ok(Ok(_))) {
            tracing::warn!("reading the users for the last segment failed; keeping the former ones");
        }
        let caught_up = timeout(STORAGE_TIMEOUT, self.receive_current()).await;
        self.write(Urgency::Now).await?;
        caught_up.unwrap_or(Ok(()))
    }

    /// The users that were last read, unless the archive has them.
    fn changed_users(&self) -> Option<Users> {
        let archived = self.head.manifest.span().users.clone().unwrap_or_default();
        let mut handover = self.archiver.handover.lock();
        handover.users.take_if(|users| *users == archived);
        handover.users.clone()
    }

    async fn receive_current(&mut self) -> Result<()> {
        let current = self.archiver.mark().await?;
        self.receive_until(current.revision).await
    }

    /// Receives changes up to a revision, or until the segment is full. Nothing is lost if it is dropped.
    async fn receive_until(&mut self, revision: u64) -> Result<()> {
        while self.received < revision && self.pending_bytes < BATCH_BYTES {
            let update = self.watch.next().await.unwrap_or(Err(StorageError::LeaderLost))?;
            let WatchUpdate::Events(events) = update else { continue };
            let now = self.archiver.clock.steady();

            for event in events {
                let record = Record::of_event(event, now)?;
                // Each revision changes a key.
                if record.revision > self.received + 1 {
                    return Err(Error::Skipped(self.received));
                }

                self.received = record.revision;
                if record.revision > self.head.last().revision {
                    self.pending_bytes += record.size();
                    self.pending.push(record);
                }
            }
        }
        Ok(())
    }

    /// Creates a segment, if there is news that no other archiver takes care of.
    async fn write(&mut self, urgency: Urgency) -> Result<()> {
        for _ in 0..ATTEMPTS_MAX {
            let is_standby = self.follow_others().await?;
            let proposal = self.proposal();
            let offset = self.archiver.clock.offset();
            let is_due = match urgency {
                Urgency::Regular => !is_standby && self.has_news(offset, IDLE_INTERVALS),
                Urgency::Now => self.has_news(offset, 0),
            };
            if !is_due && proposal.is_none() {
                return Ok(());
            }

            self.add_ttls().await;
            let has_jumped = self.has_clock_jumped(offset);
            let (manifest, records) = self.next_segment(offset, proposal.as_deref());
            if let Some(head) = self.archiver.commit(manifest, records).await? {
                if has_jumped && let Some(jump) = head.manifest.span().clock_jumps.last() {
                    tracing::warn!("{jump}; a restore to a time near that needs a revision instead");
                }
                self.archiver.handover.lock().offset = offset;
                self.advance(head);
                return Ok(());
            }
        }
        Err(Error::Conflict)
    }

    /// Reads the segments of other archivers. Returns whether there were any.
    async fn follow_others(&mut self) -> Result<bool> {
        let archive = &self.archiver.archive;
        let known = self.head.last().sequence;

        while let Some(segment) = archive.segment_if_exists(self.head.last().sequence + 1).await? {
            // A new span has to be compared with storage.
            if segment.head.manifest.span().began != self.head.manifest.span().began {
                return Err(Error::Conflict);
            }
            // What this archiver has read may be older.
            if segment.head.manifest.span().users != self.head.manifest.span().users {
                self.archiver.handover.lock().users = None;
            }
            measure::observe(&segment.head.manifest);
            self.advance(segment.head);

            // The clock of the other archiver has labelled it, so an earlier jump of this one does not matter.
            let mut handover = self.archiver.handover.lock();
            handover.offset = self.archiver.clock.offset();
            handover.newest = self.head.last().sequence;
        }
        Ok(self.head.last().sequence > known)
    }

    fn advance(&mut self, head: Head) {
        let archived = head.last().revision;
        self.pending.retain(|record| record.revision > archived);
        self.pending_bytes = self.pending.iter().map(Record::size).sum();
        self.head = head;
    }

    /// The snapshot that waits for a segment. It is dropped once the archive has a newer one, or this one.
    fn proposal(&self) -> Option<Arc<Proposal>> {
        let mut handover = self.archiver.handover.lock();
        handover.proposal.take_if(|proposal| !proposal.follows(&self.head.manifest));
        handover.proposal.clone()
    }

    fn has_news(&self, offset: Offset, idle_intervals: u32) -> bool {
        let span = self.head.manifest.span();
        let complete_until = self.archiver.marks.lock().complete_until(span.last.revision);
        let idle = complete_until.map(|time| offset.label(time).since(span.complete_until));

        let is_idle_for_long = idle > Some(self.archiver.settings.interval * idle_intervals);
        !self.pending.is_empty()
            || is_idle_for_long
            || self.changed_users().is_some()
            || self.has_clock_jumped(offset)
    }

    /// Whether this clock has jumped since the last segment, or is behind the clock that has labelled it.
    fn has_clock_jumped(&self, offset: Offset) -> bool {
        let now = offset.label(self.archiver.clock.steady());
        let is_behind = self.head.manifest.span().end().since(now) > JUMP_MIN;
        is_behind || offset.has_jumped_from(self.archiver.handover.lock().offset)
    }

    async fn add_ttls(&mut self) {
        let storage = &*self.archiver.storage;
        let added = timeout(STORAGE_TIMEOUT, leases::add_ttls(storage, &mut self.pending)).await;
        if !matches!(added, Ok(Ok(()))) {
            tracing::warn!("reading TTLs for the archive failed; a restore gives these leases a short one");
        }
    }

    /// The pending records with wall clock times, which the marks narrow. It moves the end of `span` behind them.
    fn labelled_records(&self, span: &mut Span, offset: Offset) -> Vec<Record> {
        let marks = self.archiver.marks.lock();
        let committed = |record: &Record| {
            let marked = marks.committed(record.revision).unwrap_or(record.time);
            offset.label(record.time.min(marked))
        };
        let complete_until = |revision: u64| marks.complete_until(revision).map(|time| offset.label(time));

        if self.has_clock_jumped(offset) {
            let now = offset.label(self.archiver.clock.steady());
            span.note_clock_jump(self.pending.first().map_or(now, committed));
        }

        let mut records = self.pending.clone();
        for record in &mut records {
            record.time = committed(record);
            record.earliest = complete_until(record.revision - 1).unwrap_or_default();
            span.append(record);
        }

        span.last.sequence += 1;
        span.complete_until = span.complete_until.max(complete_until(span.last.revision).unwrap_or_default());
        records
    }

    fn next_segment(&self, offset: Offset, proposal: Option<&Proposal>) -> (Manifest, Vec<Record>) {
        let mut manifest = self.head.successor();
        let records = self.labelled_records(manifest.span_mut(), offset);
        manifest.note_changes(&records);

        if let Some(users) = self.changed_users() {
            manifest.span_mut().users = Some(users);
        }
        if let Some(proposal) = proposal {
            proposal.apply(&mut manifest);
        }
        (manifest, records)
    }
}

impl Archiver {
    pub(super) async fn poll_users(&self) -> Infallible {
        let mut outage = Outage::default();
        loop {
            sleep(self.settings.interval).await;
            match self.read_users().await {
                Ok(is_complete) => {
                    outage.end();
                    if !is_complete {
                        sleep(self.settings.interval * (SLOW_INTERVALS - 1)).await;
                    }
                }
                Err(error) if outage.begin() => {
                    measure::failure();
                    tracing::warn!(%error, "reading the users for the archive failed; keeping the former ones");
                }
                Err(_) => {}
            }
        }
    }

    /// An archiver without a user loses its watch when authentication is enabled, and can't begin another session. It
    /// still writes one segment, so that a restore knows that storage was closed.
    pub(super) async fn record_denial(&self, tip: &mut Tip) -> Result<()> {
        let mut manifest = tip.head.successor();
        let span = manifest.span_mut();
        let is_known = span.users.as_ref().and_then(Users::decode).is_some_and(|state| state.enabled);
        {
            let handover = self.handover.lock();
            if is_known || !handover.is_denied_users || handover.own_segment != tip.head.id {
                return Ok(());
            }
            span.users.clone_from(&handover.users);
        }

        span.last.sequence += 1;
        tip.head = self.commit(manifest, Vec::new()).await?.ok_or(Error::Conflict)?;
        tip.next += 1;
        Ok(())
    }

    /// Hands the current users over for the next segment. Returns whether storage has returned all of their data.
    pub(super) async fn read_users(&self) -> Result<bool> {
        let report = self.storage.auth().await?;
        let is_denied = report.state.enabled && report.state.users.is_empty();

        let mut handover = self.handover.lock();
        handover.users = Some(Users::encode(&report.state));
        if !std::mem::replace(&mut handover.is_denied_users, is_denied) && is_denied {
            tracing::warn!(
                "the archive will lack the users and roles; grant the role root to the archiver's user"
            );
        }
        Ok(report.is_complete)
    }
}

//! The state at a moment. Segments are read backwards down to a snapshot, so the first record of a key is its last
//! version, and no value has to be kept.
//!
//! A verification finds damaged and missing files, and what can be restored in spite of them.

use super::search::{Order, Search};
use super::{Progress, Reader};
use crate::error::{Damage, Error, Result};
use crate::files::{Archive, records, segment_name};
use crate::format::{Head, Record};
use crate::manifest::{Moment, Position, Snapshot, Span};
use crate::summary::Selection;
use aws_lc_rs::digest::{SHA256, digest};
use futures_util::TryStreamExt;
use pintle_wire::pintle::tenants::AuthState;
use std::collections::HashSet;
use std::io;

/// Number of segments that a restore takes from its search at once. It reads all, so nothing is fetched in vain.
const ALL_AT_ONCE: usize = 4096;

/// One pass from a moment back to a snapshot.
struct Merge<'a> {
    selection: Selection<'a>,
    revision: u64,
    visit: &'a mut (dyn FnMut(Record) -> io::Result<()> + Send),
    /// Hashes of the keys whose last version is known.
    seen: HashSet<[u8; 16]>,
    progress: Progress<'a>,
    files_read: u64,
    files: u64,
}

impl Merge<'_> {
    fn add(&mut self, records: Vec<Record>) -> io::Result<()> {
        for record in records.into_iter().rev() {
            if record.revision > self.revision || !self.selection.contains(&record.key) {
                continue;
            }

            let mut hash = [0; 16];
            hash.copy_from_slice(&digest(&SHA256, &record.key).as_ref()[..16]);
            if self.seen.insert(hash) && !record.is_deletion() {
                (self.visit)(record)?;
            }
        }

        self.files_read += 1;
        (self.progress)(self.files_read, self.files);
        Ok(())
    }

    /// Whether no older file can add anything.
    fn is_complete(&self) -> bool {
        matches!(self.selection, Selection::Keys(keys) if keys.len() == self.seen.len())
    }
}

impl Reader {
    /// Passes each selected key that existed at a moment of this reader to `visit`, once and in no
    /// order. Keep a record only [detached](Record::detached). Memory grows by a hash for each matching key that
    /// exists, or was changed since the snapshot before the moment.
    ///
    /// Returns the damage of snapshots in whose place an earlier one was used.
    ///
    /// # Errors
    /// [`Error::Unrestorable`] or [`Error::Damaged`], an error of the bucket, or that of `visit`. The visited keys are incomplete then.
    pub async fn state(
        &self,
        moment: &Moment,
        selection: Selection<'_>,
        visit: &mut (dyn FnMut(Record) -> io::Result<()> + Send),
        progress: Progress<'_>,
    ) -> Result<Vec<Damage>> {
        let Position { revision, sequence, .. } = moment.position;
        let seen = HashSet::new();
        let mut merge = Merge { selection, revision, visit, seen, progress, files_read: 0, files: 0 };

        match self.merge(&mut merge, moment.position).await {
            // Finding the last intact moment reads a whole snapshot, which only a restore can afford.
            Err(Error::Damaged(damage)) if matches!(selection, Selection::All) => {
                Err(self.unrestorable(damage, sequence).await)
            }
            other => other,
        }
    }

    /// The users, roles and tenants for a restore of a moment. They are the newest of its timeline, so that a revoked
    /// right stays revoked. If those leave storage open, the users of a later timeline or of the moment may close it.
    ///
    /// # Errors
    /// [`Error::Damaged`], or an error of the bucket.
    pub async fn users(&self, moment: &Moment) -> Result<AuthState> {
        let decode = |span: &Span| {
            let state = span.users.clone().unwrap_or_default().decode();
            state.ok_or_else(|| Damage::new(&segment_name(span.last.sequence), "has malformed users"))
        };
        let spans = self.spans();
        let own = spans.iter().rposition(|span| span.timeline == moment.timeline).ok_or(Error::Empty)?;

        for span in std::iter::once(&spans[own]).chain(spans[own + 1..].iter().rev()) {
            let state = decode(span)?;
            if state.enabled {
                return Ok(state);
            }
        }
        if spans.iter().any(|span| span.users.is_some()) {
            let state = decode(self.segment(moment.position.sequence).await?.head.manifest.span())?;
            if state.enabled {
                return Ok(state);
            }
        }
        Ok(decode(&spans[own])?)
    }

    async fn merge(&self, merge: &mut Merge<'_>, position: Position) -> Result<Vec<Damage>> {
        let mut newest = position.sequence;
        let mut skipped = Vec::new();

        for snapshot in self.snapshots_before(position).into_iter().rev() {
            merge.files = merge.files_read + (newest - snapshot.at.sequence) + snapshot.parts;
            self.merge_segments(merge, snapshot.at.sequence + 1, newest).await?;
            newest = snapshot.at.sequence;

            match self.merge_snapshot(merge, snapshot).await {
                Ok(()) => return Ok(skipped),
                // What its intact parts had is right, and the way to an earlier snapshot yields the rest.
                Err(Error::Damaged(damage)) => skipped.push(damage),
                Err(error) => return Err(error),
            }
        }

        // Without a snapshot, the moment is that of another reader.
        Err(skipped.pop().map_or(Error::Empty, Error::Damaged))
    }

    /// Snapshots of the position's span that are not after it.
    fn snapshots_before(&self, position: Position) -> Vec<&Snapshot> {
        let span = self.spans().iter().find(|span| position.sequence <= span.last.sequence);
        let snapshots = span.into_iter().flat_map(|span| &span.snapshots);
        let is_before = |at: Position| at.sequence <= position.sequence && at.revision <= position.revision;
        snapshots.filter(|snapshot| is_before(snapshot.at)).collect()
    }

    async fn merge_segments(&self, merge: &mut Merge<'_>, oldest: u64, newest: u64) -> Result<()> {
        let mut search = Search::new(self, merge.selection, oldest..=newest, Order::NewestFirst);
        let count =
            if matches!(merge.selection, Selection::All) { ALL_AT_ONCE } else { self.archive.read_ahead };
        let mut later: Option<Head> = None;

        while let Some(candidates) = search.next(count).await? {
            let mut segments = self.segments(candidates.into_iter());
            while let Some(segment) = segments.try_next().await? {
                if let Some(later) = &later
                    && later.last().sequence == segment.head.last().sequence + 1
                {
                    check_link(&segment.head, later)?;
                }

                merge.add(records(segment.records).await?)?;
                if merge.is_complete() {
                    return Ok(());
                }
                later = Some(segment.head);
            }
        }
        Ok(())
    }

    async fn merge_snapshot(&self, merge: &mut Merge<'_>, snapshot: &Snapshot) -> Result<()> {
        if merge.is_complete() {
            return Ok(());
        }

        let candidates = self.parts_with(snapshot, merge.selection).await?;
        let mut parts = self.archive.parts(&snapshot.name, candidates.into_iter());
        while let Some(part) = parts.try_next().await? {
            merge.add(records(part).await?)?;
        }
        Ok(())
    }

    /// Reads all snapshots and segments, and returns what is damaged or missing; for a snapshot, its first such part.
    ///
    /// # Errors
    /// An error of the bucket, or a file with another key or format.
    pub async fn verify(&self, progress: Progress<'_>) -> Result<Vec<Damage>> {
        let snapshots = self.manifest.snapshots();
        let parts: u64 = snapshots.iter().map(|snapshot| snapshot.parts).sum();
        let segments: u64 = self.spans().iter().map(|span| span.last.sequence - span.first().sequence).sum();
        let mut done = 0;
        let mut found = Vec::new();

        for snapshot in snapshots {
            found.extend(self.archive.check_snapshot(snapshot).await?);
            done += snapshot.parts;
            progress(done, parts + segments);
        }

        let mut on_segment = || {
            done += 1;
            progress(done, parts + segments);
        };
        for span in self.spans() {
            let mut next = span.first().sequence + 1;
            while next <= span.last.sequence {
                let chain = self.check_segments(next, span.last.sequence, &mut on_segment).await?;
                found.extend(chain.damage);
                // The one after the last intact segment is damaged, or beyond the span.
                next = chain.last.map_or(next, |last| last.sequence + 1) + 1;
            }
        }

        found.extend(self.damaged_end.clone());
        Ok(found)
    }

    /// The error for damage that prevents a restore, with the last intact moment up to the segment `sequence`.
    pub(super) async fn unrestorable(&self, damage: Damage, sequence: u64) -> Error {
        match self.last_intact(sequence).await {
            Ok(last) => Error::Unrestorable { damage, last },
            Err(error) => error,
        }
    }

    async fn last_intact(&self, sequence: u64) -> Result<Option<Moment>> {
        for span in self.spans().iter().rev() {
            for snapshot in span.snapshots.iter().rev() {
                if snapshot.at.sequence > sequence || self.archive.check_snapshot(snapshot).await?.is_some() {
                    continue;
                }

                let newest = sequence.min(span.last.sequence);
                let chain = self.check_segments(snapshot.at.sequence + 1, newest, &mut || {}).await?;
                return Ok(Some(span.moment(chain.last.unwrap_or(snapshot.at))));
            }
        }
        Ok(None)
    }

    async fn check_segments(
        &self,
        oldest: u64,
        newest: u64,
        on_segment: &mut (dyn FnMut() + Send),
    ) -> Result<Chain> {
        let mut segments = self.segments(oldest..=newest);
        let mut intact: Option<Head> = None;

        let reading = async {
            while let Some(segment) = segments.try_next().await? {
                on_segment();
                if let Some(earlier) = &intact {
                    check_link(earlier, &segment.head)?;
                }
                records(segment.records).await?;
                intact = Some(segment.head);
            }
            Ok::<(), Error>(())
        };

        let damage = damage_of(reading.await)?;
        Ok(Chain { last: intact.as_ref().map(Head::last), damage })
    }
}

/// Outcome of reading segments up to the first damage.
struct Chain {
    /// End of the last intact segment.
    last: Option<Position>,
    damage: Option<Damage>,
}

impl Archive {
    /// Reads all parts of a snapshot, up to the first damage.
    pub(crate) async fn check_snapshot(&self, snapshot: &Snapshot) -> Result<Option<Damage>> {
        let mut parts = self.parts(&snapshot.name, 0..snapshot.parts);
        let reading = async {
            while let Some(part) = parts.try_next().await? {
                records(part).await?;
            }
            Ok::<(), Error>(())
        };
        damage_of(reading.await)
    }
}

/// Fails if a bucket has let a segment be replaced.
fn check_link(earlier: &Head, later: &Head) -> Result<()> {
    if later.manifest.previous == earlier.id {
        return Ok(());
    }
    Err(Damage::new(&segment_name(later.last().sequence), "does not continue the segment before it").into())
}

fn damage_of(outcome: Result<()>) -> Result<Option<Damage>> {
    match outcome {
        Ok(()) => Ok(None),
        Err(Error::Damaged(damage)) => Ok(Some(damage)),
        Err(error) => Err(error),
    }
}

//! The state at a moment. Segments are read backwards down to a snapshot, so the first record of a key is its last
//! version, and no value has to be kept.

use super::verify::check_link;
use super::{Progress, Reader, has_prefix};
use crate::error::{Damage, Error, Result};
use crate::files::records;
use crate::format::{Head, Record};
use crate::manifest::{Moment, Position, Snapshot};
use aws_lc_rs::digest::{SHA256, digest};
use futures_util::TryStreamExt;
use std::collections::HashSet;
use std::io;

/// One pass from a moment back to a snapshot.
struct Merge<'a> {
    prefixes: &'a [&'a [u8]],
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
            if record.revision > self.revision || !has_prefix(&record.key, self.prefixes) {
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
}

impl Reader {
    /// Passes each key below one of the prefixes that existed at a moment of this reader to `visit`, once and in no
    /// order. Keep a record only [detached](Record::detached). Memory grows by a hash for each matching key that
    /// exists, or was changed since the snapshot before the moment.
    ///
    /// Returns the damage of snapshots in whose place an earlier one was used.
    ///
    /// # Errors
    /// [`Error::Unrestorable`], an error of the bucket, or that of `visit`. The visited keys are incomplete then.
    pub async fn state(
        &self,
        moment: &Moment,
        prefixes: &[&[u8]],
        visit: &mut (dyn FnMut(Record) -> io::Result<()> + Send),
        progress: Progress<'_>,
    ) -> Result<Vec<Damage>> {
        let Position { revision, sequence, .. } = moment.position;
        let seen = HashSet::new();
        let mut merge = Merge { prefixes, revision, visit, seen, progress, files_read: 0, files: 0 };

        match self.merge(&mut merge, moment.position).await {
            Err(Error::Damaged(damage)) => Err(self.unrestorable(damage, sequence).await),
            other => other,
        }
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
        let mut segments = self.segments((oldest..=newest).rev());
        let mut later: Option<Head> = None;

        while let Some(segment) = segments.try_next().await? {
            if let Some(later) = &later {
                check_link(&segment.head, later)?;
            }
            merge.add(records(segment.records).await?)?;
            later = Some(segment.head);
        }
        Ok(())
    }

    async fn merge_snapshot(&self, merge: &mut Merge<'_>, snapshot: &Snapshot) -> Result<()> {
        let mut parts = self.archive.parts(&snapshot.name, 0..snapshot.parts);
        while let Some(part) = parts.try_next().await? {
            merge.add(records(part).await?)?;
        }
        Ok(())
    }
}

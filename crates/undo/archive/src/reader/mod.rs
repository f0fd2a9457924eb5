//! Reads an archive as it was when [`Archive::reader`] was called.
//!
//! Nothing here bridges a gap: a moment is in one span, and history is read span by span. Memory holds a few files
//! at a time.

mod history;
mod locate;
mod old_values;
mod search;
mod state;

pub use history::{Scan, ScanEnd, is_at_limit};
pub use locate::Target;
pub use old_values::{OldValues, OldValuesReport, Protection};

use crate::error::{Damage, Error, Result};
use crate::files::{Archive, Location, records};
use crate::format::{Record, Segment};
use crate::manifest::{KeyUse, Manifest, Moment, Position, Span};
use crate::summary::Selection;
use crate::tip::Evidence;
use futures_util::StreamExt;
use futures_util::stream::BoxStream;
use parking_lot::Mutex;
use search::SummaryCache;
use std::fmt;

/// Called with the finished and the total number of files.
pub type Progress<'a> = &'a mut (dyn FnMut(u64, u64) + Send);

/// Content of an archive at one time. Retention may delete its oldest files meanwhile, which then count as missing.
pub struct Reader {
    archive: Archive,
    pub(crate) manifest: Manifest,
    damaged_end: Option<Damage>,
    summaries: Mutex<SummaryCache>,
}

impl fmt::Debug for Reader {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Reader").field("manifest", &self.manifest).finish_non_exhaustive()
    }
}

/// A key that is in the file of keys, or that the archive needs.
#[derive(Clone, Debug)]
pub struct ArchiveKey {
    /// Its position in the file of keys, from 1; `None` if the file lacks it.
    pub line: Option<usize>,
    /// End of the newest segment that it has encrypted; `None` if no file needs it.
    pub needed_until: Option<Position>,
}

impl Archive {
    /// Reads the newest manifest.
    ///
    /// # Errors
    /// [`Error::Empty`], [`Error::WrongKey`], or an error of the bucket.
    pub async fn reader(&self) -> Result<Reader> {
        self.reader_with(Evidence::All).await
    }

    /// Like [`reader`](Self::reader), with a number of requests that does not grow with the archive. It may overlook
    /// that the newest segments are lost.
    ///
    /// # Errors
    /// Those of [`reader`](Self::reader).
    pub async fn quick_reader(&self) -> Result<Reader> {
        self.reader_with(Evidence::Nearby).await
    }

    async fn reader_with(&self, evidence: Evidence) -> Result<Reader> {
        let tip = self.tip(evidence).await?.ok_or(Error::Empty)?;
        let last = tip.head.last();
        let mut manifest = tip.head.manifest;
        manifest.note_file_key(&tip.head.key_id, last);
        if !self.forget_deleted(&mut manifest).await? {
            return Err(Error::Empty);
        }

        Ok(Reader { archive: self.clone(), manifest, damaged_end: tip.damage, summaries: Mutex::default() })
    }
}

impl Reader {
    /// Bounds of the archive, oldest first and at least one. Nothing is known of the time between two spans.
    pub fn spans(&self) -> &[Span] {
        &self.manifest.spans
    }

    /// The random ID of the archive.
    pub fn id(&self) -> &str {
        &self.manifest.archive
    }

    /// The archive up to one of its moments, as the past of `cluster`, which began as a copy of that moment. The original has
    /// used the later revisions for other changes than the copy.
    #[must_use]
    pub fn into_past_of(mut self, cluster: u64, moment: &Moment) -> Reader {
        let last = moment.position;
        self.manifest.spans.retain(|span| span.first().sequence <= last.sequence);

        let span = self.manifest.spans.last_mut().expect("the moment is in a span of this reader");
        span.snapshots.retain(|snapshot| {
            snapshot.at.sequence <= last.sequence && snapshot.at.revision <= last.revision
        });
        span.clock_jumps.retain(|jump| jump.resumed.sequence < last.sequence);
        span.late.retain(|late| *late.start() <= last.revision);
        span.last = last;
        span.complete_until = last.time;
        span.cluster = cluster;
        Reader { damaged_end: None, ..self }
    }

    /// The ID of the storage member that keeps it, if one does.
    pub fn member(&self) -> Option<&str> {
        match &*self.archive.location {
            Location::Member(files) => Some(&files.member),
            Location::Bucket(_) | Location::OwnHistory(_) | Location::History(_) => None,
        }
    }

    /// Set if the newest segments are damaged or missing. The last span then ends before them.
    pub fn damaged_end(&self) -> Option<&Damage> {
        self.damaged_end.as_ref()
    }

    /// Keys of encryption at rest that archived values need.
    pub fn encryption_keys(&self) -> &[KeyUse] {
        &self.manifest.keys
    }

    /// The keys in the file of keys, and then those that the archive needs and the file lacks. It is `None` while
    /// the archive has files of release 0.2.0, which did not record its keys.
    pub fn archive_keys(&self) -> Option<Vec<ArchiveKey>> {
        let oldest = &self.spans()[0].snapshots[0];
        if !oldest.has_recorded_keys {
            return None;
        }

        let ids = self.archive.keys().ids();
        let used = &self.manifest.file_keys;
        let present = ids.iter().zip(1..).map(|(id, line)| ArchiveKey {
            line: Some(line),
            needed_until: used.iter().find(|key| key.id == *id).map(|key| key.last),
        });

        let lacking = used.iter().filter(|key| !ids.contains(&key.id));
        Some(
            present
                .chain(lacking.map(|key| ArchiveKey { line: None, needed_until: Some(key.last) }))
                .collect(),
        )
    }

    /// The highest revision of all timelines.
    pub fn highest_revision(&self) -> u64 {
        self.manifest.highest_revision
    }

    /// Approximate size in bytes.
    pub fn size(&self) -> u64 {
        self.manifest.size_with(&self.manifest.snapshots())
    }

    async fn segment(&self, sequence: u64) -> Result<Segment> {
        check_archive(self.archive.segment(sequence).await?, &self.manifest.archive)
    }

    fn segments(
        &self,
        sequences: impl Iterator<Item = u64> + Send + 'static,
    ) -> BoxStream<'static, Result<Segment>> {
        let archive = self.manifest.archive.clone();
        let checked = move |segment: Result<Segment>| check_archive(segment?, &archive);
        self.archive.segments(sequences).map(checked).boxed()
    }
}

/// Segments of another archive continue each other, so their links don't show that they were copied here.
fn check_archive(segment: Segment, archive: &str) -> Result<Segment> {
    if segment.head.manifest.archive != archive {
        return Err(Damage::new(&segment.records.file, "belongs to another archive").into());
    }
    Ok(segment)
}

/// The selected records of a segment, oldest first.
async fn selected_records(segment: Segment, selection: Selection<'_>) -> Result<Vec<Record>> {
    if let Selection::Keys(keys) = selection
        && !keys.iter().any(|key| segment.hashes.may_have(key))
    {
        return Ok(Vec::new());
    }

    let mut records = records(segment.records).await?;
    records.retain(|record| selection.contains(&record.key));
    Ok(records)
}

//! Reads an archive as it was when [`Archive::reader`] was called.
//!
//! Nothing here bridges a gap: a moment is in one span, and history is read span by span. Memory holds a few files
//! at a time.

mod history;
mod locate;
mod state;
mod values;
mod verify;

pub use history::is_at_limit;
pub use locate::Target;

use crate::error::{Damage, Error, Result};
use crate::files::Archive;
use crate::format::Segment;
use crate::manifest::{KeyUse, Manifest, Span};
use futures_util::StreamExt;
use futures_util::stream::BoxStream;

/// Called with the finished and the total number of files.
pub type Progress<'a> = &'a mut (dyn FnMut(u64, u64) + Send);

/// Content of an archive at one time. Retention may delete its oldest files meanwhile, which then count as missing.
#[derive(Debug)]
pub struct Reader {
    archive: Archive,
    manifest: Manifest,
    damaged_end: Option<Damage>,
}

impl Archive {
    /// Reads the newest manifest.
    ///
    /// # Errors
    /// [`Error::Empty`], [`Error::WrongKey`], or an error of the bucket.
    pub async fn reader(&self) -> Result<Reader> {
        let tip = self.tip().await?.ok_or(Error::Empty)?;
        Ok(Reader { archive: self.clone(), manifest: tip.head.manifest, damaged_end: tip.damage })
    }
}

impl Reader {
    /// Bounds of the archive, oldest first and at least one. Nothing is known of the time between two spans.
    pub fn spans(&self) -> &[Span] {
        &self.manifest.spans
    }

    /// Set if the newest segments are damaged. The last span then ends before them.
    pub fn damaged_end(&self) -> Option<&Damage> {
        self.damaged_end.as_ref()
    }

    /// Keys of encryption at rest that archived values need.
    pub fn encryption_keys(&self) -> &[KeyUse] {
        &self.manifest.keys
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

/// An empty prefix matches all keys.
fn has_prefix(key: &[u8], prefixes: &[&[u8]]) -> bool {
    prefixes.iter().any(|prefix| key.starts_with(prefix))
}

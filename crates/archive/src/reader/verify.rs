//! Finds damaged and missing files, and what can be restored in spite of them.

use super::{Progress, Reader};
use crate::error::{Damage, Error, Result};
use crate::files::{Archive, records, segment_name};
use crate::format::Head;
use crate::manifest::{Moment, Position, Snapshot};
use futures_util::TryStreamExt;

/// Outcome of reading segments up to the first damage.
struct Chain {
    /// End of the last intact segment.
    last: Option<Position>,
    damage: Option<Damage>,
}

impl Reader {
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
pub(super) fn check_link(earlier: &Head, later: &Head) -> Result<()> {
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

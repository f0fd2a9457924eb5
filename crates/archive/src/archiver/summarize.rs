//! Writes the summaries of complete groups of segments. That reads each segment back once, and so finds lost ones.

use super::{Archiver, measure};
use crate::error::{Error, Result};
use crate::files::{records, summary_directory, summary_name};
use crate::manifest::Manifest;
use crate::summary::{FAN_OUT, LEVELS, Node, SummaryBuilder};
use futures_util::StreamExt;

/// Most groups in one round. An archive of an earlier release has no summaries, and its snapshots must not wait
/// until all are written.
const GROUPS_MAX: usize = 64;

/// Progress of the summaries.
#[derive(Default)]
pub(super) struct Summarized {
    /// All groups of segments below this number have a summary.
    groups: u64,
    /// The newest segment that was found damaged or missing.
    pub(super) lost: u64,
}

impl Archiver {
    pub(super) async fn summarize(&self, manifest: &Manifest, done: &mut Summarized) -> Result<()> {
        let complete = (manifest.span().last.sequence + 1) / FAN_OUT;
        done.groups = done.groups.max(manifest.first_sequence() / FAN_OUT);

        // An earlier process or another archiver may have written them. The parents of the last one may be missing.
        if done.groups + 1 < complete {
            let existing = self.archive.numbers(&summary_directory(1)).await?;
            done.groups = done.groups.max(existing.last().copied().unwrap_or_default());
        }

        for number in (done.groups..complete).take(GROUPS_MAX) {
            let group = Node { level: 1, number };
            let builder = self.read_segments(manifest, group, done).await?;
            self.archive.create(summary_name(group), move || builder.encode()).await?;

            let end = *group.sequences().end();
            let parents = (2..=LEVELS).map(|level| Node::covering(level, end));
            for parent in parents.filter(|parent| *parent.sequences().end() == end) {
                let builder = self.read_summaries(parent).await?;
                self.archive.create(summary_name(parent), move || builder.encode()).await?;
            }
            done.groups = number + 1;
        }
        Ok(())
    }

    async fn read_segments(
        &self,
        manifest: &Manifest,
        group: Node,
        done: &mut Summarized,
    ) -> Result<SummaryBuilder> {
        let sequences: Vec<u64> = group.sequences().filter(|sequence| manifest.needs(*sequence)).collect();
        let mut segments = self.archive.segments(sequences.clone().into_iter());
        let mut builder = SummaryBuilder::default();

        for sequence in sequences {
            let adding = async {
                let segment = segments.next().await.expect("the stream has an item for each number")?;
                builder.set_end(segment.head.last());
                builder.add_records(sequence, &records(segment.records).await?);
                Ok(())
            };

            match adding.await {
                Err(error @ (Error::Damaged(_) | Error::WrongKey(_))) => {
                    measure::failure();
                    tracing::error!(%error, "a segment of the archive is lost; taking a new snapshot");
                    builder.add_unknown(sequence);
                    done.lost = sequence;
                }
                other => other?,
            }
        }
        Ok(builder)
    }

    async fn read_summaries(&self, parent: Node) -> Result<SummaryBuilder> {
        let mut builder = SummaryBuilder::default();
        for child in parent.children() {
            match self.archive.summary(summary_name(child)).await? {
                Some(summary) => builder.add_summary(child, &summary),
                None => builder.add_unknown(child.number),
            }
        }
        Ok(builder)
    }
}

//! Copies the revisions that storage has compacted from the members' history, so that an outage leaves no gap.
//!
//! ```text
//! mod    finds the histories that lead from the end of the archive to storage as it is now
//! plan   chooses the member for each revision
//! copy   turns the changes into ordinary segments
//! ```
//! Nothing is copied unless a history has the archive's last value, and the histories together have each revision up to
//! one that storage still has.

mod copy;
mod plan;

use super::Archiver;
use super::resume::Continuity;
use crate::error::{Error, Result};
use crate::manifest::{Manifest, Witness};
use crate::reader::Reader;
use crate::time::Timestamp;
use crate::tip::Tip;
use plan::History;
use std::collections::HashMap;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// Longest wait for a history that is behind or can't be read. A member writes its history every two seconds. A gap stays
/// for good, but during the wait the archive gets no snapshot either.
const WAIT_MAX: Duration = Duration::from_secs(10);
/// The revision of storage that was never written to.
const FIRST_REVISION: u64 = 1;

/// Why a gap stays.
#[derive(Debug, thiserror::Error)]
pub(super) enum Unfilled {
    #[error("no member keeps a history")]
    NoHistory,
    #[error("storage serves the members' history only to a user with the role root")]
    Denied,
    #[error("the members' history lacks the revisions after {0}")]
    Lacking(u64),
    #[error("the members' history does not show that this storage continues the archive")]
    Unproven,
    #[error("the history of member {0} does not reach the revisions that storage has")]
    Behind(String),
    #[error("the history of a member can't be read: {0}")]
    Unreadable(Box<Error>),
}

/// The outer error is one of the bucket or of storage, after which the archiver begins again.
type Outcome = Result<std::result::Result<(), Unfilled>>;

/// How often the reads of each member's history have failed. The others come first in the next round.
type Failures = HashMap<String, u32>;

impl Archiver {
    /// Continues an intact archive up to a revision that storage has. `tip` follows the new segments, also if the gap stays.
    pub(super) async fn fill_gap(&self, tip: &mut Tip, cluster: u64) -> Outcome {
        let mut failures = Failures::new();
        let mut deadline = Instant::now() + WAIT_MAX;

        loop {
            let before = tip.next;
            let outcome = self.copy_from_members(tip, cluster, &mut failures).await?;
            if tip.next > before {
                deadline = Instant::now() + WAIT_MAX;
            }

            match outcome {
                // A long copy may have been overtaken by the next compaction.
                Ok(()) => match self.compare_with(None, tip.head.manifest.span()).await? {
                    Continuity::Continues => return Ok(Ok(())),
                    Continuity::Compacted | Continuity::Diverged => {}
                },
                Err(Unfilled::Behind(_) | Unfilled::Unreadable(_)) if Instant::now() < deadline => {
                    sleep(self.settings.interval.min(WAIT_MAX / 10)).await;
                }
                Err(reason) => return Ok(Err(reason)),
            }
        }
    }

    /// One round, with the histories as they are now.
    async fn copy_from_members(&self, tip: &mut Tip, cluster: u64, failures: &mut Failures) -> Outcome {
        let began = Timestamp::now();
        let readers = match Reader::of_members(&self.storage).await {
            Err(error) if error.is_denied() => return Ok(Err(Unfilled::Denied)),
            readers => readers?,
        };
        let (readers, obstacle) = self.of_current_storage(readers, cluster).await?;

        let now = Timestamp::now();
        let mut histories = Vec::new();
        for reader in &readers {
            let failures = failures.get(&name_of(reader)).copied().unwrap_or_default();
            histories.push(History::new(&reader.manifest, failures, began..=now));
        }
        let pieces = match plan::pieces(&histories, tip.head.last().revision) {
            Ok(pieces) => pieces,
            Err(_) if readers.is_empty() => return Ok(Err(obstacle.unwrap_or(Unfilled::NoHistory))),
            Err(after) => return Ok(Err(obstacle.unwrap_or(Unfilled::Lacking(after)))),
        };
        if let Err(reason) = prove_origin(&readers, &tip.head.manifest).await {
            return Ok(Err(obstacle.unwrap_or(reason)));
        }

        for piece in pieces {
            let reader = &readers[piece.member];
            if let Err(error) = self.copy(tip, reader, &piece, now).await? {
                *failures.entry(name_of(reader)).or_default() += 1;
                return Ok(Err(Unfilled::Unreadable(Box::new(error))));
            }
        }
        Ok(Ok(()))
    }

    /// The histories whose end storage still has, and why another one is left out. Just after a restore, the history of a
    /// member still ends in the former storage.
    async fn of_current_storage(
        &self,
        readers: Vec<Result<Reader>>,
        cluster: u64,
    ) -> Result<(Vec<Reader>, Option<Unfilled>)> {
        let mut current = Vec::new();
        let mut obstacle = None;
        for reader in readers {
            match reader {
                Ok(reader) => match self.compare_history(&reader.manifest, cluster).await? {
                    Continuity::Continues => current.push(reader),
                    Continuity::Compacted | Continuity::Diverged => {
                        obstacle = Some(Unfilled::Behind(name_of(&reader)))
                    }
                },
                Err(error) => obstacle = Some(Unfilled::Unreadable(Box::new(error))),
            }
        }
        Ok((current, obstacle))
    }
}

fn name_of(reader: &Reader) -> String {
    reader.member().expect("the reader is one of `Reader::of_members`").to_owned()
}

/// Looks for the archive's witness in the histories. A restored cluster may have the same ID and the same revisions.
async fn prove_origin(readers: &[Reader], archive: &Manifest) -> std::result::Result<(), Unfilled> {
    let Some(witness) = &archive.witness else {
        return if archive.span().last.revision <= FIRST_REVISION { Ok(()) } else { Err(Unfilled::Unproven) };
    };

    let mut reason = Unfilled::Unproven;
    for reader in readers {
        match has_witness(reader, witness).await {
            Ok(true) => return Ok(()),
            Ok(false) => {}
            Err(error) => reason = Unfilled::Unreadable(Box::new(error)),
        }
    }
    Err(reason)
}

async fn has_witness(reader: &Reader, witness: &Witness) -> Result<bool> {
    let Some(span) = plan::span_with(&reader.manifest, witness.at) else { return Ok(false) };
    let versions = reader.versions(span, &witness.key, witness.at..=witness.at, 1).await?;

    Ok(versions.first().is_some_and(|found| {
        let checksum = crc32c::crc32c(&found.value);
        !found.is_deletion() && (found.revision, checksum) == (witness.mod_revision, witness.checksum)
    }))
}

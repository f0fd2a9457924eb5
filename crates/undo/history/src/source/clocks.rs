//! Each member labels its history with its own clock. One wrong clock must not decide what an undo selects.

use super::{Source, archive_failure, spans_of};
use crate::describe::EXACT_WITHIN;
use crate::marks::Marks;
use pintle_archive::{Reader, Record, Scan, Selection, Timestamp};
use pintle_meta::Status;
use std::ops::ControlFlow;

/// What an API server knows of the clock of a member, from the best to the worst.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Clock {
    Agrees,
    /// It agrees now, so its times from before the jump were wrong.
    HasJumped,
    Differs,
}

impl Clock {
    /// Compares the time of the newest archived revision with the times between which this server saw it.
    pub(super) fn of(reader: &Reader, marks: &Marks) -> Clock {
        let spans = spans_of(reader);
        let differs = spans.last().is_some_and(|span| {
            let (earliest, _) = marks.times_of(span.last.revision);
            earliest.since(span.last.time) > EXACT_WITHIN || span.end().since(Timestamp::now()) > EXACT_WITHIN
        });

        if differs {
            Clock::Differs
        } else if spans.iter().any(|span| !span.clock_jumps.is_empty()) {
            Clock::HasJumped
        } else {
            Clock::Agrees
        }
    }
}

impl Source<'_> {
    /// Says so if the clock of a member differs now.
    pub(super) fn clock_difference(&self, reader: &Reader) -> Option<String> {
        let (recent, _) = self.recent.as_ref()?;
        let member = reader.member()?;
        if Clock::of(reader, recent.marks) != Clock::Differs {
            return None;
        }
        Some(format!("the clock of member {member} differs from that of this API server"))
    }

    /// Whether only one of several archives has a compacted revision, so that no other can confirm its time.
    pub(crate) fn has_only_one_clock_for(&self, revision: u64) -> bool {
        let is_compacted = self.recent.as_ref().is_some_and(|(_, oldest)| revision < oldest.revision);
        let has_revision = |reader: &Reader| {
            spans_of(reader)
                .iter()
                .any(|span| (span.first().revision..=span.last.revision).contains(&revision))
        };
        let copies = self.readers.iter().filter(|reader| has_revision(reader)).count();
        is_compacted && copies == 1 && self.readers.len() + self.problems.len() > 1
    }

    /// Why the times of a revision and of the next one can't be trusted. A clock that was corrected during a restart leaves no
    /// trace in its own archive, so this also compares the archives with each other.
    pub(crate) async fn doubt_about_times(&self, revision: u64) -> Result<Option<String>, Status> {
        let revision = revision.max(self.pieces.first().map_or(0, |piece| piece.after));
        let mut deciding = self.pieces.iter().filter(|piece| piece.has_state(revision));
        let difference = deciding.find_map(|piece| self.clock_difference(&piece.reader));
        if difference.is_some() || self.readers.len() < 2 {
            return Ok(difference);
        }

        for revision in [revision, revision + 1] {
            let mut times = Vec::new();
            for reader in self.readers.iter().filter(|reader| self.clock_difference(reader).is_none()) {
                times.extend(times_in(reader, revision).await?);
            }

            let not_before = times.iter().map(|(earliest, _)| *earliest).max().unwrap_or_default();
            if times.iter().any(|(_, latest)| not_before.since(*latest) > EXACT_WITHIN) {
                return Ok(Some("the clocks of the members differed then".to_owned()));
            }
        }
        Ok(None)
    }
}

/// The times between which a change was committed, by the clock of one archive. `None` if that lacks the change.
pub(super) async fn times_in(
    reader: &Reader,
    revision: u64,
) -> Result<Option<(Timestamp, Timestamp)>, Status> {
    let span = spans_of(reader)
        .iter()
        .find(|span| span.first().revision < revision && revision <= span.last.revision);
    let Some(span) = span else { return Ok(None) };

    let mut times = None;
    let mut visit = |change: Record| {
        times = Some((change.earliest, change.time));
        ControlFlow::Break(())
    };
    let scan = Scan {
        selection: Selection::All,
        after: revision - 1,
        last: revision,
        read_ahead: 1,
        pauses: &|_| false,
    };
    reader.changes(span, scan, &mut visit).await.map_err(archive_failure)?;
    Ok(times)
}

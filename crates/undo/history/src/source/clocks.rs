//! Each member labels its history with its own clock. One wrong clock must not decide what an undo selects.

use super::{Ambiguity, Source, UNREADABLE, archive_failure, spans_of};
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

    /// Checks that `revision` was the current one at `time`. A clock that was corrected during a restart leaves no trace in its
    /// own archive, so the archives vote.
    pub(super) async fn confirm(
        &self,
        revision: u64,
        time: Timestamp,
        ambiguity: Ambiguity,
    ) -> Result<(), Status> {
        let revision = revision.max(self.pieces.first().map_or(0, |piece| piece.after));
        let mut deciding = self.pieces.iter().filter(|piece| piece.has_state(revision));
        let mut doubt = deciding.find_map(|piece| self.clock_difference(&piece.reader));

        if self.readers.len() > 1 {
            let mut votes = Vec::new();
            for reader in self.readers.iter().filter(|reader| self.clock_difference(reader).is_none()) {
                votes.push(vote(reader, revision, time).await?);
            }

            let count = |wanted: Vote| votes.iter().filter(|vote| **vote == wanted).count();
            if count(Vote::No) > count(Vote::Yes).max(1) {
                // The server then tries again without the archive.
                return Err(Status::service_unavailable(format!(
                    "{UNREADABLE}: its times differ from those of the others"
                )));
            }
            if count(Vote::No) > 0 && count(Vote::No) >= count(Vote::Yes) {
                doubt = Some("the clocks of the members differed then".to_owned());
            }
        }

        match doubt {
            Some(why) if ambiguity == Ambiguity::Refuse => Err(Status::bad_request(format!(
                "the time is ambiguous, because {why}; choose a revision with `pintle history`, and name it as revision=N"
            ))),
            _ => Ok(()),
        }
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Vote {
    Yes,
    No,
    Unsure,
}

/// Whether an archive has `revision` before `time`, and the next one after it.
async fn vote(reader: &Reader, revision: u64, time: Timestamp) -> Result<Vote, Status> {
    let own = times_in(reader, revision).await?;
    let next = times_in(reader, revision + 1).await?;

    let is_too_new = own.is_some_and(|(earliest, _)| earliest.since(time) > EXACT_WITHIN);
    let is_too_old = next.is_some_and(|(_, latest)| time.since(latest) > EXACT_WITHIN);
    if is_too_new || is_too_old {
        return Ok(Vote::No);
    }

    let is_exact = next.or(own).is_some_and(|(earliest, latest)| latest.since(earliest) <= EXACT_WITHIN);
    Ok(if is_exact { Vote::Yes } else { Vote::Unsure })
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

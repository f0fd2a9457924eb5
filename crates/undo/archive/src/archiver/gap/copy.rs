//! Turns changes from a member's history into segments of the archive. They keep the member's times, unless its clock is
//! in doubt. Then they get the time of the copy, as changes do that a watch delivers late.

use super::plan::{Piece, Times};
use crate::archiver::marks::JUMP_MIN;
use crate::archiver::{Archiver, READ_AHEAD};
use crate::error::{Error, Result};
use crate::format::{BATCH_BYTES, Record};
use crate::manifest::Span;
use crate::reader::{Reader, Scan, ScanEnd};
use crate::summary::Selection;
use crate::time::Timestamp;
use crate::tip::Tip;
use std::ops::ControlFlow;
use std::sync::atomic::{AtomicUsize, Ordering};

impl Archiver {
    /// Appends a piece, all of whose changes were committed before `now`. The inner error is that of the member's history.
    pub(super) async fn copy(
        &self,
        tip: &mut Tip,
        reader: &Reader,
        piece: &Piece<'_>,
        now: Timestamp,
    ) -> Result<Result<()>> {
        assert_eq!(tip.head.last().revision, piece.after, "each piece continues the archive");

        while tip.head.last().revision < piece.last {
            let mut records = match read_batch(reader, piece, tip.head.last().revision).await {
                Ok(records) => records,
                Err(error) => return Ok(Err(error)),
            };

            let mut manifest = tip.head.successor();
            label(manifest.span_mut(), &mut records, piece.times, now);
            manifest.note_changes(&records);
            tip.head = self.commit(manifest, records).await?.ok_or(Error::Conflict)?;
            tip.next += 1;

            // The maintenance would try a snapshot of a compacted revision.
            self.handover.lock().written = None;
        }
        Ok(Ok(()))
    }
}

/// The next whole revisions of a piece: at least one, and about as many as fill a segment.
async fn read_batch(reader: &Reader, piece: &Piece<'_>, after: u64) -> Result<Vec<Record>> {
    let bytes = AtomicUsize::new(0);
    let pauses = |_| bytes.load(Ordering::Relaxed) >= BATCH_BYTES;
    let scan =
        Scan { selection: Selection::All, after, last: piece.last, read_ahead: READ_AHEAD, pauses: &pauses };

    let mut records = Vec::new();
    let mut visit = |record: Record| {
        bytes.fetch_add(record.size(), Ordering::Relaxed);
        records.push(record);
        ControlFlow::Continue(())
    };
    let end = match reader.changes(piece.span, scan, &mut visit).await? {
        ScanEnd::Paused(revision) => revision,
        ScanEnd::Complete | ScanEnd::Stopped => piece.last,
    };

    // Each revision changes a key.
    let mut last = after;
    for record in &records {
        if !(last..=last + 1).contains(&record.revision) {
            return Err(Error::Skipped(last));
        }
        last = record.revision;
    }
    if last == end { Ok(records) } else { Err(Error::Skipped(last)) }
}

/// Gives the records times that go on from those of the span, and moves its end behind them.
fn label(span: &mut Span, records: &mut [Record], times: Times, now: Timestamp) {
    // The archive knows that these changes came after its end.
    let is_behind = records.first().is_some_and(|first| span.complete_until.since(first.time) > JUMP_MIN);

    for record in records {
        if times == Times::Unreliable || is_behind {
            (record.earliest, record.time) = (span.complete_until, now);
        }
        record.time = record.time.max(span.complete_until);
        span.append(record);
        span.complete_until = record.earliest;
    }
    span.last.sequence += 1;
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::archiver::gap::plan::tests::span;

    #[test]
    fn times_of_a_clock_in_doubt_are_replaced_by_what_the_archiver_knows() {
        let [end, now] = [10_000, 90_000];
        for (times, of_member, expected) in [
            (Times::Exact, (19_000, 20_000), (19_000, 20_000)),
            // Two clocks always differ a little.
            (Times::Exact, (9_000, 9_500), (end, end)),
            (Times::Exact, (4_000, 5_000), (end, now)),
            (Times::Unreliable, (19_000, 20_000), (end, now)),
        ] {
            let mut span = Span { complete_until: Timestamp(end), ..span(1, 2) };
            let (earliest, time) = (Timestamp(of_member.0), Timestamp(of_member.1));
            let mut records = [Record { revision: 3, earliest, time, ..Record::default() }];
            label(&mut span, &mut records, times, Timestamp(now));

            assert_eq!((records[0].earliest.0, records[0].time.0), expected);
            assert_eq!((span.complete_until.0, span.last.time.0), expected);
            assert_eq!(span.late.is_empty(), expected.1 != now);
        }
    }
}

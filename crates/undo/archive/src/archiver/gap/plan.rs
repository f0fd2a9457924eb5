//! Chooses the member from which each revision of a gap is copied. Each member may have been down, too.

use crate::archiver::marks::JUMP_MIN;
use crate::manifest::{Manifest, Span};
use crate::time::Timestamp;
use std::ops::RangeInclusive;
use std::time::Duration;

/// Largest age of the end of a running history. Without changes, a member still writes a segment every twelve seconds.
const END_AGE_MAX: Duration = Duration::from_secs(20);

/// The history of one member, whose end storage still has.
pub(super) struct History<'a> {
    manifest: &'a Manifest,
    /// Number of its failed reads.
    failures: u32,
    /// Whether its end is about now, by the clock of the archiver.
    is_clock_right: bool,
}

/// The changes after the revision `after`, up to `last`.
pub(super) struct Piece<'a> {
    /// Position of the history.
    pub(super) member: usize,
    pub(super) span: &'a Span,
    pub(super) after: u64,
    pub(super) last: u64,
    pub(super) times: Times,
}

/// What the times in a history are worth, from the best to the worst.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Times {
    Exact,
    /// The member saw the changes late.
    Vague,
    /// Its clock differs from the archiver's, or has jumped since.
    Unreliable,
}

impl<'a> History<'a> {
    /// The manifest was read in the period `read`.
    pub(super) fn new(manifest: &'a Manifest, failures: u32, read: RangeInclusive<Timestamp>) -> History<'a> {
        let end = manifest.span().end();
        let is_clock_right = end.since(*read.end()) <= JUMP_MIN && read.start().since(end) <= END_AGE_MAX;
        History { manifest, failures, is_clock_right }
    }

    /// Its changes after a revision, as far as their times are worth the same.
    fn piece(&self, member: usize, after: u64) -> Option<Piece<'a>> {
        let span = span_with(self.manifest, after).filter(|span| span.last.revision > after)?;
        let (last, mut times) = match span.late.iter().find(|late| *late.end() > after) {
            Some(late) if *late.start() <= after + 1 => (*late.end(), Times::Vague),
            Some(late) => (late.start() - 1, Times::Exact),
            None => (span.last.revision, Times::Exact),
        };

        let mut jumps = spans_of(self.manifest).flat_map(|span| &span.clock_jumps);
        if !self.is_clock_right || jumps.any(|jump| jump.resumed.revision > after) {
            times = Times::Unreliable;
        }
        Some(Piece { member, span, after, last, times })
    }
}

/// Pieces with each change after a revision, at least up to the end of one history. Storage has the rest.
///
/// # Errors
/// The revision after which no history goes on.
pub(super) fn pieces<'a>(histories: &[History<'a>], mut after: u64) -> Result<Vec<Piece<'a>>, u64> {
    // The shortest of equal pieces comes first, because another member may have better times after it.
    let rank = |piece: &Piece<'_>| (histories[piece.member].failures, piece.times, piece.last);
    let is_reached = |revision: u64| histories.iter().any(|it| it.manifest.span().last.revision <= revision);

    let mut pieces = Vec::new();
    while !is_reached(after) {
        let candidates = histories.iter().enumerate().filter_map(|(member, it)| it.piece(member, after));
        let best = candidates.min_by_key(rank).ok_or(after)?;
        after = best.last;
        pieces.push(best);
    }
    Ok(pieces)
}

/// The span of the last timeline that has the state at a revision.
pub(super) fn span_with(manifest: &Manifest, revision: u64) -> Option<&Span> {
    spans_of(manifest).rfind(|span| (span.first().revision..=span.last.revision).contains(&revision))
}

/// Earlier timelines have used the same revisions for other changes.
fn spans_of(manifest: &Manifest) -> impl DoubleEndedIterator<Item = &Span> {
    manifest.spans.iter().filter(|span| span.timeline == manifest.span().timeline)
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;
    use crate::manifest::{Position, Snapshot};

    /// A span of timeline 1, with the time 0 everywhere.
    pub(in crate::archiver::gap) fn span(first: u64, last: u64) -> Span {
        let at = |revision| Position { revision, time: Timestamp(0), sequence: revision };
        let snapshot = Snapshot {
            name: String::new(),
            at: at(first),
            taken: Timestamp(0),
            parts: 1,
            bytes: 0,
            segment_bytes: 0,
            uptime: Duration::ZERO,
            has_recorded_keys: true,
        };
        Span {
            timeline: 1,
            last: at(last),
            complete_until: Timestamp(0),
            cluster: 1,
            clock_jumps: Vec::new(),
            late: Vec::new(),
            began: first,
            snapshots: vec![snapshot],
            users: None,
        }
    }

    /// The member, the last revision and the times of each piece after revision 10.
    fn plan(members: Vec<Vec<Span>>, now: i64) -> Result<Vec<(usize, u64, Times)>, u64> {
        let manifests =
            Vec::from_iter(members.into_iter().map(|spans| Manifest { spans, ..Manifest::default() }));
        let histories =
            Vec::from_iter(manifests.iter().map(|it| History::new(it, 0, Timestamp(now)..=Timestamp(now))));
        Ok(pieces(&histories, 10)?.iter().map(|piece| (piece.member, piece.last, piece.times)).collect())
    }

    #[test]
    fn each_revision_comes_from_a_member_that_saw_it_happen() {
        let late = |late| vec![Span { late: vec![late], ..span(1, 50) }];
        assert_eq!(
            plan(vec![late(21..=35), late(31..=40)], 0),
            Ok(vec![
                (0, 20, Times::Exact),
                (1, 30, Times::Exact),
                (0, 35, Times::Vague),
                (0, 50, Times::Exact)
            ])
        );
    }

    #[test]
    fn earlier_timeline_covers_nothing() {
        assert_eq!(plan(vec![vec![span(1, 30), Span { timeline: 2, ..span(20, 50) }]], 0), Err(10));
        assert_eq!(plan(Vec::new(), 0), Err(10));
    }

    #[test]
    fn clock_that_differs_or_has_jumped_is_unreliable() {
        let mut jumped = span(1, 50);
        jumped.note_clock_jump(Timestamp(0));
        for (span, now) in [(span(1, 50), 60_000), (span(1, 50), -5_000), (jumped, 0)] {
            assert_eq!(plan(vec![vec![span]], now), Ok(vec![(0, 50, Times::Unreliable)]));
        }
    }
}

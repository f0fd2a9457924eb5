//! Chooses the archive from which each revision is read. Each archiver has its own clock, so the time of a revision must
//! always come from the same one. It is the first archive that saw the revision when it happened, or else the first that has it.

use super::spans_of;
use pintle_archive::{Reader, Span};
use std::collections::BTreeSet;
use std::sync::Arc;

/// The state at `after`, and the changes from there up to `last`.
pub(super) struct Piece {
    pub(super) reader: Arc<Reader>,
    /// Its position among the spans of the last timeline.
    span: usize,
    pub(super) after: u64,
    pub(super) last: u64,
}

impl Piece {
    pub(super) fn span(&self) -> &Span {
        &spans_of(&self.reader)[self.span]
    }

    pub(super) fn has_state(&self, revision: u64) -> bool {
        (self.after..=self.last).contains(&revision)
    }

    pub(super) fn has_change(&self, revision: u64) -> bool {
        self.after < revision && revision <= self.last
    }

    fn is_late(&self, revision: u64) -> bool {
        self.span().late.iter().any(|late| late.contains(&revision))
    }

    fn part(&self, after: u64, last: u64) -> Piece {
        Piece { reader: Arc::clone(&self.reader), span: self.span, after, last }
    }

    fn has_same_span(&self, other: &Piece) -> bool {
        std::ptr::eq(self.span(), other.span())
    }
}

/// Pieces with each archived change up to `end` once, oldest first.
pub(super) fn choose(readers: &[Arc<Reader>], end: u64) -> Vec<Piece> {
    let mut spans = Vec::new();
    // Between two of these revisions, the choice stays the same.
    let mut borders = BTreeSet::new();
    for reader in readers {
        for (index, span) in spans_of(reader).iter().enumerate() {
            let whole = Piece {
                reader: Arc::clone(reader),
                span: index,
                after: span.first().revision,
                last: span.last.revision,
            };
            borders.extend([whole.after, whole.last]);
            borders.extend(span.late.iter().flat_map(|late| [late.start().saturating_sub(1), *late.end()]));
            spans.push(whole);
        }
    }

    let mut pieces: Vec<Piece> = Vec::new();
    let mut after = 0;
    for &last in borders.range(..=end) {
        if let Some(best) =
            spans.iter().filter(|span| span.has_change(last)).min_by_key(|span| span.is_late(last))
        {
            match pieces.last_mut() {
                Some(previous) if previous.has_same_span(best) => previous.last = last,
                _ => pieces.push(best.part(after, last)),
            }
        } else if let Some(beginning) = spans.iter().find(|span| span.has_state(last)) {
            pieces.push(beginning.part(last, last));
        }
        after = last;
    }
    pieces
}

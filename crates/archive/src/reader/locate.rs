//! Finds the revision of a time, or the time of a revision.

use super::Reader;
use crate::error::{Error, Result};
use crate::files::records;
use crate::format::Record;
use crate::manifest::{Moment, Position, Span};
use crate::time::Timestamp;

/// A state that is asked for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Target {
    /// The last archived revision.
    Latest,
    /// The last revision that was certainly committed at this time.
    Time(Timestamp),
    /// This revision.
    Revision(u64),
}

impl Target {
    fn includes(self, position: Position) -> bool {
        match self {
            Target::Latest => true,
            Target::Time(time) => position.time <= time,
            Target::Revision(revision) => position.revision <= revision,
        }
    }

    fn is_exactly(self, position: Position) -> bool {
        self == Target::Time(position.time) || self == Target::Revision(position.revision)
    }

    fn is_after(self, span: &Span) -> bool {
        match self {
            Target::Latest => false,
            Target::Time(time) => time > span.end(),
            Target::Revision(revision) => revision > span.last.revision,
        }
    }

    /// The moment at `position`, whose next revision was committed after `next_after`.
    fn moment(self, span: &Span, position: Position, next_after: Timestamp) -> Moment {
        let is_uncertain = matches!(self, Target::Time(time) if next_after < time);
        Moment { uncertain_since: is_uncertain.then_some(next_after), ..span.moment(position) }
    }
}

impl Reader {
    /// Finds a target in one timeline, or in all.
    ///
    /// # Errors
    /// [`Error::NotArchived`] in a gap or outside of the archive, [`Error::Ambiguous`], [`Error::Unrestorable`].
    pub async fn locate(&self, target: Target, timeline: Option<u32>) -> Result<Moment> {
        let newest = self.manifest.span();
        if let Some(damage) = &self.damaged_end
            && timeline.is_none_or(|timeline| timeline >= newest.timeline)
            && (target == Target::Latest || target.is_after(newest))
        {
            return Err(self.unrestorable(damage.clone(), newest.last.sequence).await);
        }

        let span = self.span_of(target, timeline)?;
        if target.includes(span.last) {
            return Ok(target.moment(span, span.last, span.complete_until));
        }

        let mut position = self.last_segment_within(span, target).await?;
        let sequence = position.sequence + 1;
        let changes = match self.changes_in(sequence).await {
            Ok(changes) => changes,
            Err(Error::Damaged(_)) if target.is_exactly(position) => return Ok(span.moment(position)),
            Err(Error::Damaged(damage)) => return Err(self.unrestorable(damage, position.sequence).await),
            Err(error) => return Err(error),
        };

        for change in changes {
            let next = Position { revision: change.revision, time: change.time, sequence };
            if !target.includes(next) {
                return Ok(target.moment(span, position, change.earliest));
            }
            position = next;
        }
        Ok(span.moment(position))
    }

    fn span_of(&self, target: Target, timeline: Option<u32>) -> Result<&Span> {
        let has_target = |span: &&Span| {
            timeline.is_none_or(|timeline| timeline == span.timeline)
                && target.includes(span.first())
                && !target.is_after(span)
        };
        let spans: Vec<&Span> = self.spans().iter().filter(has_target).collect();

        let Some(&last) = spans.last() else { return Err(Error::NotArchived(lines(self.spans()))) };
        if matches!(target, Target::Revision(_)) && spans[0].timeline != last.timeline {
            return Err(Error::Ambiguous(lines(spans)));
        }
        Ok(last)
    }

    /// End of the last segment that the target includes whole, or else the start of the span.
    pub(super) async fn last_segment_within(&self, span: &Span, target: Target) -> Result<Position> {
        let mut within = span.first();
        let mut beyond = span.last.sequence + 1;
        for snapshot in &span.snapshots {
            if !target.includes(snapshot.at) {
                beyond = snapshot.at.sequence;
                break;
            }
            within = snapshot.at;
        }

        while within.sequence + 1 < beyond {
            let middle = within.sequence.midpoint(beyond);
            match self.segment(middle).await {
                Ok(segment) if target.includes(segment.head.last()) => within = segment.head.last(),
                // Damage after the target does not matter. If it is before, the search ends in front of it.
                Ok(_) | Err(Error::Damaged(_)) => beyond = middle,
                Err(error) => return Err(error),
            }
        }
        Ok(within)
    }

    async fn changes_in(&self, sequence: u64) -> Result<Vec<Record>> {
        let segment = self.segment(sequence).await?;
        records(segment.records).await
    }
}

fn lines<'a>(spans: impl IntoIterator<Item = &'a Span>) -> String {
    spans.into_iter().map(|span| format!("  {span}")).collect::<Vec<_>>().join("\n")
}

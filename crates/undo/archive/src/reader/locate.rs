//! Finds the revision of a time, or the time of a revision.
//!
//! Revisions give the order, and a clock only labels them. So a time is looked up in each [`Era`], within which the
//! labels rise. If the time is in several eras, or in one that the clock has skipped, the caller must name a revision.

use super::Reader;
use crate::error::{Error, Result};
use crate::files::records;
use crate::format::Record;
use crate::manifest::{Era, Moment, Position, Span};
use crate::summary::{FAN_OUT, LEVELS, Node};
use crate::time::Timestamp;
use std::ops::Range;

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

    fn is_after(self, era: Era) -> bool {
        match self {
            Target::Latest => false,
            Target::Time(time) => time > era.end(),
            Target::Revision(revision) => revision > era.last.revision,
        }
    }

    fn is_in(self, era: Era) -> bool {
        self.includes(era.first) && !self.is_after(era)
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
    /// [`Error::NotArchived`] in a gap or outside of the archive, [`Error::Ambiguous`], [`Error::AmbiguousTime`],
    /// [`Error::Unrestorable`].
    pub async fn locate(&self, target: Target, timeline: Option<u32>) -> Result<Moment> {
        let newest = self.manifest.span();
        if let Some(damage) = &self.damaged_end
            && timeline.is_none_or(|timeline| timeline >= newest.timeline)
            && (target == Target::Latest || target.is_after(newest.whole()))
        {
            return Err(self.unrestorable(damage.clone(), newest.last.sequence).await);
        }

        let is_chosen = |span: &&Span| timeline.is_none_or(|timeline| timeline == span.timeline);
        let mut spans: Vec<&Span> = self.spans().iter().filter(is_chosen).collect();
        if let Target::Time(time) = target {
            return self.locate_time(&spans, time).await;
        }

        spans.retain(|span| target.is_in(span.whole()));
        let Some(&last) = spans.last() else { return Err(Error::NotArchived(lines(self.spans()))) };
        if target != Target::Latest && spans[0].timeline != last.timeline {
            return Err(Error::Ambiguous(lines(spans)));
        }
        self.locate_in(last, last.whole(), target).await
    }

    async fn locate_time(&self, spans: &[&Span], time: Timestamp) -> Result<Moment> {
        let target = Target::Time(time);
        let mut found = Vec::new();
        for span in spans {
            for era in span.eras().into_iter().filter(|era| target.is_in(*era)) {
                found.push(self.locate_in(span, era, target).await?);
            }
        }

        found.dedup_by_key(|moment| (moment.timeline, moment.position.revision));
        if let [only] = found[..] {
            return Ok(only);
        }

        if found.is_empty() {
            for span in spans {
                // The time lies between the jump over it and the jump back, if there was one.
                let mut jumps = span.clock_jumps.iter().skip_while(|jump| !jump.skips(time));
                let ends = jumps.next().into_iter().chain(jumps.find(|jump| jump.goes_back()));
                found.extend(ends.map(|jump| span.moment(jump.last)));
            }
        }
        if found.is_empty() {
            return Err(Error::NotArchived(lines(self.spans())));
        }
        Err(Error::AmbiguousTime(found))
    }

    async fn locate_in(&self, span: &Span, era: Era, target: Target) -> Result<Moment> {
        if target.includes(era.last) {
            return Ok(target.moment(span, era.last, era.complete_until));
        }

        let mut position = self.last_segment_within(span, era, target).await?;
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

    /// End of the last segment of an era that the target includes whole, or else the start of the era.
    pub(super) async fn last_segment_within(
        &self,
        span: &Span,
        era: Era,
        target: Target,
    ) -> Result<Position> {
        let mut bounds = Bounds { within: era.first, beyond: era.last.sequence + 1 };
        bounds.narrow(span.snapshots.iter().map(|snapshot| snapshot.at), target);

        while !bounds.undecided().is_empty() {
            let middle = bounds.within.sequence.midpoint(bounds.beyond);
            let ends = self.summarized_ends(middle, bounds.undecided()).await?;
            if !ends.is_empty() {
                bounds.narrow(ends, target);
                continue;
            }

            match self.segment(middle).await {
                Ok(segment) if target.includes(segment.head.last()) => bounds.within = segment.head.last(),
                // Damage after the target does not matter. If it is before, the search ends in front of it.
                Ok(_) | Err(Error::Damaged(_)) => bounds.beyond = middle,
                Err(error) => return Err(error),
            }
        }
        Ok(bounds.within)
    }

    /// Ends of segments in a range, from the highest summary around `middle` that has some.
    async fn summarized_ends(&self, middle: u64, range: Range<u64>) -> Result<Vec<Position>> {
        for level in (1..=LEVELS).rev() {
            let node = Node::covering(level, middle);
            let has_two_children = 2 * FAN_OUT.pow(level - 1) <= range.end - range.start;
            if has_two_children && let Some(summary) = self.summary(node).await? {
                let ends: Vec<Position> =
                    summary.ends(node).filter(|end| range.contains(&end.sequence)).collect();
                if !ends.is_empty() {
                    return Ok(ends);
                }
            }
        }
        Ok(Vec::new())
    }

    async fn changes_in(&self, sequence: u64) -> Result<Vec<Record>> {
        let segment = self.segment(sequence).await?;
        records(segment.records).await
    }
}

/// State of the search for a target among segments.
struct Bounds {
    /// The target includes this end of a segment.
    within: Position,
    /// The target does not include the end of the segment with this number.
    beyond: u64,
}

impl Bounds {
    fn undecided(&self) -> Range<u64> {
        self.within.sequence + 1..self.beyond
    }

    fn narrow(&mut self, ends: impl IntoIterator<Item = Position>, target: Target) {
        for end in ends {
            if !self.undecided().contains(&end.sequence) {
                continue;
            }
            if target.includes(end) {
                self.within = end;
            } else {
                self.beyond = end.sequence;
            }
        }
    }
}

fn lines<'a>(spans: impl IntoIterator<Item = &'a Span>) -> String {
    spans.into_iter().map(|span| format!("  {span}")).collect::<Vec<_>>().join("\n")
}

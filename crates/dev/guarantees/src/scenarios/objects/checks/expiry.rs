//! A 410 needs a reason: a compaction, the limit of the watch cache, a restart of the server, or a change of the
//! CRD.
//!
//! `Options::watch_history` rules out the first two for a resourceVersion at or after a recent change. That is
//! enough for a list, which storage can serve. For a watch, the same server must have delivered that change, on
//! a stream that was still open at the 410: so the server was not far behind, and has not restarted.

use crate::history::{CallId, Moment};
use crate::scenarios::objects::kind::Kind;
use crate::scenarios::objects::object::Object;
use crate::scenarios::objects::operations::{Event, PastRead, Watch};
use crate::scenarios::objects::timeline::Timeline;
use crate::violation::Guarantee::NoNeedlessExpiry;
use crate::violation::Violation;
use std::time::Duration;

pub(super) fn check(timeline: &Timeline<'_>, history: Duration) -> Vec<Violation> {
    let recent = Recent { timeline, history };
    let operations = timeline.operations;
    let mut violations = Vec::new();

    for read in operations.past_reads.iter().filter(|read| read.call.code() == Some(410)) {
        if let Some(proof) = recent.proof_for_list(read) {
            let message = format!(
                "A list at resourceVersion {} got a 410, although that was less than {history:?} old.",
                read.version
            );
            violations.push(Violation::new(NoNeedlessExpiry, message, [proof, read.call.id]));
        }
    }

    for watch in &operations.watches {
        if let Some(proof) = watch.expired.and_then(|at| recent.proof_for_watch(watch, at)) {
            let message = format!(
                "A watch at resourceVersion {} got a 410, although that was less than {history:?} old, and its \
                 server had not restarted.",
                watch.position()
            );
            violations.push(Violation::new(NoNeedlessExpiry, message, [proof, watch.call.id]));
        }
    }
    violations
}

/// Number of lists and watches for which a 410 was or would have been a violation.
pub(in crate::scenarios::objects) fn recent_reads(timeline: &Timeline<'_>, history: Duration) -> usize {
    let recent = Recent { timeline, history };
    let operations = timeline.operations;

    let lists = operations.past_reads.iter().filter_map(|read| recent.proof_for_list(read));
    let watches = operations.watches.iter().filter_map(|watch| {
        let last_event = watch.events.last().map(|event| event.received);
        recent.proof_for_watch(watch, watch.expired.or(last_event)?)
    });
    lists.count() + watches.count()
}

/// Finds the call which proves that a resourceVersion must still be available.
struct Recent<'a> {
    timeline: &'a Timeline<'a>,
    history: Duration,
}

impl Recent<'_> {
    fn proof_for_list(&self, read: &PastRead<'_>) -> Option<CallId> {
        let (_, change) = self.timeline.changes.range(..=read.version).next_back()?;

        if self.is_recent(change.object, read.call.ended) { Some(change.seen.call) } else { None }
    }

    /// `at` is the time of the 410.
    fn proof_for_watch(&self, watch: &Watch<'_>, at: Moment) -> Option<CallId> {
        if watch.events.iter().rev().filter_map(object_of).any(|object| self.is_recent(object, at)) {
            return Some(watch.call.id);
        }

        // After a change of the CRD, new watches expire a moment before the open ones end.
        if self.timeline.operations.kind == Kind::Custom {
            return None;
        }

        let mut others = self.timeline.operations.watches.iter();
        let other =
            others.find(|other| other.call.server == watch.call.server && self.spans(other, watch, at))?;
        Some(other.call.id)
    }

    /// Whether `other` had a recent change up to the position of `watch` before that began, and went on after `at`.
    fn spans(&self, other: &Watch<'_>, watch: &Watch<'_>, at: Moment) -> bool {
        // An event may wait in buffers for longer than its server lives, so only the time of its write counts.
        let last = other.events.iter().rev().find_map(object_of);
        if last.and_then(|object| self.written_after(object)).is_none_or(|written| written < at) {
            return false;
        }

        let is_earlier =
            |event: &&Event| event.received < watch.call.begun && event.version <= watch.position();
        other
            .events
            .iter()
            .take_while(is_earlier)
            .filter_map(object_of)
            .any(|object| self.is_recent(object, at))
    }

    fn is_recent(&self, object: &Object, at: Moment) -> bool {
        self.written_after(object).is_some_and(|written| at.elapsed < written.elapsed + self.history)
    }

    /// A moment before this version was stored.
    fn written_after(&self, object: &Object) -> Option<Moment> {
        Some(self.timeline.operations.writes.get(&object.write)?.call.begun)
    }
}

fn object_of(event: &Event) -> Option<&Object> {
    event.change.as_ref().map(|(_, object)| &**object)
}

//! Each member labels its history with its own clock. One wrong clock must not decide what an undo selects.

use super::spans_of;
use crate::describe::EXACT_WITHIN;
use crate::marks::Marks;
use pintle_archive::{Reader, Timestamp};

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

/// Says so if the clock of a member differs.
pub(super) fn difference(reader: &Reader, marks: &Marks) -> Option<String> {
    let member = reader.member()?;
    if Clock::of(reader, marks) != Clock::Differs {
        return None;
    }
    Some(format!("the clock of member {member} differs from that of this API server"))
}

//! The checks of the scenario. Each reports only what no change that is missing from the timeline can
//! explain.

mod bindings;
mod contents;
mod deletes;
mod expiry;
mod lists;
mod reads;
pub(super) mod storage;
mod watches;
mod writes;

use super::timeline::{Ends, Timeline};
use crate::options::Options;
use crate::violation::Violation;

pub(super) use expiry::recent_reads;

pub(super) fn all(timeline: &Timeline<'_>, options: &Options) -> Vec<Violation> {
    let mut ends = Ends::of(timeline);
    let mut violations = writes::check(timeline);
    violations.extend(bindings::check(timeline));
    violations.extend(contents::check(timeline));

    // These two add the ends of objects that were missing from a response. The others need all ends.
    violations.extend(lists::check(timeline, &mut ends));
    violations.extend(reads::check(timeline, &mut ends));

    violations.extend(deletes::check(timeline, &ends));
    violations.extend(watches::check(timeline, &ends));

    if let Some(history) = options.watch_history {
        violations.extend(expiry::check(timeline, history));
    }
    violations
}

//! The reasons for which a command writes nothing. Its plan is still printed, and volumes are still retained. There are few
//! of them, because an undo must work during an incident.

use super::Work;
use crate::history_client::Notes;
use pintle_command::failure::Failure;
use pintle_command::terminal::printable;
use pintle_reports::history::{Gap, When};

/// The last gap that begins before the end of the selected period. The state after it may be from within the incident,
/// and the state before it may be outdated.
pub(super) fn last_gap(notes: &Notes, until: Option<When>) -> Option<&Gap> {
    let is_within = |gap: &&Gap| match until {
        Some(When::Revision(until)) => gap.after_revision < until,
        Some(When::Time(until)) => gap.after_time < until,
        None => true,
    };
    notes.gaps.iter().filter(is_within).max_by_key(|gap| gap.after_revision)
}

pub(super) fn for_gap(gap: &Gap, help: &str) -> Failure {
    Failure::with_help(
        format!("history has a gap, so the right state is unknown. {}", printable(&gap.text)),
        help,
    )
}

/// Without one of its objects, the others of an application may do harm. For example, an operator makes a new key.
pub(super) fn for_unreadable(work: &Work) -> Option<Failure> {
    let first = work.unreadable.first()?;
    Some(Failure::with_help(
        format!(
            "{} of the selected objects can't be read, such as {}",
            work.unreadable.len(),
            printable(first)
        ),
        "for a missing key, correct --encryption-provider-config; --keep-going writes the other objects anyway",
    ))
}

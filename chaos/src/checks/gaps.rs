//! Checks of slow watches: their events must be a prefix of all events, except for gaps that compaction explains.

use crate::watch_history::KeyEvent;
use pintle_storage::Revision;

/// Response of a slow watch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Step {
    /// Event at this revision.
    Event(Revision),
    /// The watch was canceled because its next revision is compacted, and restarted at the oldest revision.
    Overtaken {
        /// Next revision that the watch needed.
        next: Revision,
        /// Oldest available revision.
        oldest: Revision,
    },
}

/// Finds gaps and repetitions. `events` contains all events of a complete watch.
pub fn check_gaps(steps: &[Step], events: &[KeyEvent], violations: &mut Vec<String>) {
    let mut next = 0;
    for step in steps {
        let expected = events.get(next).map(|event| event.revision);

        match *step {
            Step::Event(revision) => {
                if expected != Some(revision) {
                    violations.push(format!("a slow watch received {revision:?} instead of {expected:?}"));
                }
                next = events.partition_point(|event| event.revision <= revision);
            }
            Step::Overtaken { next: from, oldest } => {
                if from >= oldest {
                    violations.push(format!(
                        "a slow watch was canceled at {from:?} although {oldest:?} was still available"
                    ));
                }
                if let Some(expected) = expected
                    && expected < from
                {
                    violations.push(format!(
                        "a slow watch received progress up to {from:?}, but no event for {expected:?}"
                    ));
                }

                next = events.partition_point(|event| event.revision < oldest).max(next);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::keys::name;

    #[test]
    fn gaps_and_repetitions_are_detected_except_after_compaction() {
        let event = |revision| KeyEvent { revision: Revision::new(revision), key: name(0), value: Some(1) };
        let all: Vec<_> = [2, 3, 5, 8].map(event).into();
        let delivered = |revision| Step::Event(Revision::new(revision));
        let overtaken =
            |next, oldest| Step::Overtaken { next: Revision::new(next), oldest: Revision::new(oldest) };
        let count_violations = |steps: &[Step]| {
            let mut violations = Vec::new();
            check_gaps(steps, &all, &mut violations);
            violations.len()
        };

        assert_eq!(count_violations(&[delivered(2), delivered(3), delivered(5)]), 0);
        assert_eq!(count_violations(&[delivered(2), delivered(5), delivered(8)]), 1, "3 is missing");
        assert_eq!(count_violations(&[delivered(2), delivered(2), delivered(3)]), 1, "repeated");
        assert_eq!(count_violations(&[delivered(2), delivered(4), delivered(5)]), 1, "4 does not exist");
        assert_eq!(count_violations(&[delivered(2), overtaken(3, 5), delivered(5)]), 0);
        assert_eq!(
            count_violations(&[delivered(2), delivered(3), delivered(5), overtaken(6, 7), delivered(8)]),
            0,
            "no event was lost"
        );
        assert_eq!(
            count_violations(&[delivered(2), overtaken(3, 3), delivered(3)]),
            1,
            "its revision was not compacted"
        );
        assert_eq!(count_violations(&[delivered(2), overtaken(3, 4), delivered(8)]), 1, "5 is missing");
        assert_eq!(
            count_violations(&[delivered(2), overtaken(4, 5), delivered(5)]),
            1,
            "progress was reported without the event at 3"
        );
    }
}

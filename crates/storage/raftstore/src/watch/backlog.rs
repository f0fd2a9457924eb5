//! The part of the history that a watch has to read. The index knows when its keys have changed, so a watch that resumes
//! does not pay for what others have written meanwhile.

use super::WatchSource;
use crate::key_index::Span;
use std::collections::BTreeMap;

/// Keys that are visited under one lock.
const KEYS_AT_ONCE: usize = 1024;
/// Visiting this many keys costs about as much as reading one revision.
const KEYS_PER_REVISION: u64 = 16;
/// Changes that are at most this many revisions apart are read together.
const DISTANCE_MIN: u64 = 16;
/// Bounds the memory of a watch.
const RUNS_MAX: u64 = 1024;

/// Revisions from `first` up to and including `last`.
#[derive(Clone, Copy, Debug)]
pub(super) struct Run {
    pub(super) first: u64,
    pub(super) last: u64,
}

/// Up to `through`, no revision outside of its runs has changed a watched key.
#[derive(Debug)]
pub(super) struct Backlog {
    runs: Vec<Run>,
    pub(super) through: u64,
}

impl Backlog {
    /// The result holds only if `all.first` is still not compacted afterwards.
    pub(super) fn find(source: &dyn WatchSource, span: &Span, all: Run) -> Backlog {
        let length = (all.last + 1).saturating_sub(all.first);
        let distance = DISTANCE_MIN.max(length / RUNS_MAX);
        let mut sections = BTreeMap::new();
        let mut add = |revision: u64| {
            if (all.first..=all.last).contains(&revision) {
                let run =
                    sections.entry(revision / distance).or_insert(Run { first: revision, last: revision });
                *run = Run { first: run.first.min(revision), last: run.last.max(revision) };
            }
        };

        let mut visited = 0;
        let mut rest = Some(span.clone());
        while let Some(span) = rest {
            if visited > length.saturating_mul(KEYS_PER_REVISION) {
                return Backlog { runs: vec![all], through: all.last };
            }
            rest = source.visit_revisions(&span, KEYS_AT_ONCE, &mut add);
            visited += KEYS_AT_ONCE as u64;
        }
        // No read needs a deletion at the compact revision, but a watch does.
        add(source.compacted());

        let mut runs: Vec<Run> = Vec::new();
        for next in sections.into_values() {
            match runs.last_mut() {
                Some(run) if next.first - run.last <= distance => run.last = next.last,
                _ => runs.push(next),
            }
        }
        Backlog { runs, through: all.last }
    }

    /// The next revisions to read, from `position` on.
    pub(super) fn next_run(&self, position: u64) -> Option<Run> {
        let run = self.runs.get(self.runs.partition_point(|run| run.last < position))?;
        Some(Run { first: run.first.max(position), last: run.last })
    }
}

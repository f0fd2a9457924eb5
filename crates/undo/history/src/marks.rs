//! The times of recent revisions. Storage records no times, and the archive lacks the last seconds or does not exist.

use parking_lot::Mutex;
use pintle_archive::Timestamp;
use pintle_storage::Revision;
use std::collections::VecDeque;

/// Most marks of a cluster: more than an hour, far more than storage keeps by default.
const MARKS_MAX: usize = 4096;

/// When an API server has seen the revisions of one storage cluster.
#[derive(Debug, Default)]
pub struct Marks(Mutex<Seen>);

#[derive(Debug, Default)]
struct Seen {
    ascending: VecDeque<Mark>,
    /// When the revision was last looked at. That pauses while the server has no connection to storage.
    checked: Timestamp,
}

/// When the server first saw a revision.
#[derive(Clone, Copy, Debug)]
struct Mark {
    revision: u64,
    /// When it last saw the one before.
    earliest: Timestamp,
    time: Timestamp,
}

impl Marks {
    /// Records that the cluster has reached this revision. Call it about once a second.
    pub fn add(&self, revision: Revision) {
        self.0.lock().add(revision.get(), Timestamp::now());
    }

    /// The times between which a revision was committed. The first is 0 if it is unknown.
    pub(crate) fn times_of(&self, revision: u64) -> (Timestamp, Timestamp) {
        self.0.lock().times_of(revision)
    }

    /// The last revision that was certainly committed at this time; 0 if none is known.
    pub(crate) fn revision_at(&self, time: Timestamp) -> u64 {
        self.0.lock().ascending.iter().rfind(|mark| mark.time <= time).map_or(0, |mark| mark.revision)
    }
}

impl Seen {
    fn add(&mut self, revision: u64, time: Timestamp) {
        let earliest = std::mem::replace(&mut self.checked, time);
        match self.ascending.back().copied() {
            Some(last) if last.revision == revision => return,
            // The cluster was restored.
            Some(last) if last.revision > revision => self.ascending.clear(),
            _ => {}
        }

        self.ascending.push_back(Mark { revision, earliest, time });
        if self.ascending.len() > MARKS_MAX {
            self.ascending.pop_front();
        }
    }

    fn times_of(&self, revision: u64) -> (Timestamp, Timestamp) {
        let earlier = self.ascending.partition_point(|mark| mark.revision < revision);
        match self.ascending.get(earlier) {
            Some(mark) if earlier == 0 => (Timestamp(0), mark.time),
            Some(mark) => (mark.earliest, mark.time),
            None => (self.checked, Timestamp::now()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn revisions_of_an_outage_have_its_whole_duration() {
        let mut marks = Seen::default();
        for (revision, time) in [(5, 1000), (5, 2000), (6, 3000), (9, 60_000)] {
            marks.add(revision, Timestamp(time));
        }

        assert_eq!(marks.times_of(5), (Timestamp(0), Timestamp(1000)));
        assert_eq!(marks.times_of(6), (Timestamp(2000), Timestamp(3000)));
        assert_eq!(marks.times_of(7), (Timestamp(3000), Timestamp(60_000)));
        assert_eq!(marks.times_of(10).0, Timestamp(60_000));
    }
}

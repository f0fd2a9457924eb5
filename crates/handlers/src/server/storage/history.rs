//! What the requests to `/debug/history` share: their number, and the times of recent revisions. Storage records
//! no times, and the archive lacks the last seconds or does not exist.

use parking_lot::Mutex;
use pintle_archive::{Archive, Keys, Timestamp};
use pintle_config::ArchiveConfig;
use pintle_storage::{ClusterIndex, Revision, StorageClusters};
use std::collections::VecDeque;
use std::io;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Semaphore;

/// Most requests at once. So a bucket that hangs blocks no more seats of flow control than these.
const REQUESTS_MAX: usize = 4;
/// Most marks of a cluster: more than an hour, far more than storage keeps by default.
const MARKS_MAX: usize = 4096;

/// State of the requests for history.
pub struct History {
    pub(crate) requests: Semaphore,
    /// Threads that open the archive. On a file system that hangs, they outlast their requests.
    openers: Arc<Semaphore>,
    /// In the order of the clusters.
    marks: Vec<Mutex<Marks>>,
}

/// The marks of one cluster.
#[derive(Default)]
struct Marks {
    ascending: VecDeque<Mark>,
    /// When the revision was last looked at. That pauses while the server has no connection to storage.
    checked: Timestamp,
}

/// When the server first saw a revision.
#[derive(Clone, Copy)]
struct Mark {
    revision: u64,
    /// When it last saw the one before.
    earliest: Timestamp,
    time: Timestamp,
}

impl History {
    /// Time between two calls of [`mark`](Self::mark) for a cluster.
    pub const MARK_INTERVAL: Duration = Duration::from_secs(1);

    pub(super) fn new(clusters: &StorageClusters) -> History {
        let marks = clusters.indexes().map(|_| Mutex::default()).collect();
        History {
            requests: Semaphore::new(REQUESTS_MAX),
            openers: Arc::new(Semaphore::new(REQUESTS_MAX)),
            marks,
        }
    }

    /// Reads the keys of an archive, and opens it without a request. Each request for history does that again, so
    /// a new key needs no restart.
    ///
    /// # Errors
    /// If the keys, the URL or the credentials can't be used.
    pub async fn open_archive(&self, config: &ArchiveConfig) -> pintle_archive::Result<Archive> {
        let permit = Arc::clone(&self.openers).acquire_owned().await.expect("the semaphore is never closed");
        let config = config.clone();

        let open = move || {
            let _permit = permit;
            Archive::open(&config.url, Keys::read(&config.key_file)?)
        };
        tokio::task::spawn_blocking(open).await.map_err(io::Error::other)?
    }

    /// Records that a cluster has reached this revision.
    pub fn mark(&self, cluster: ClusterIndex, revision: Revision) {
        self.marks[cluster.get()].lock().add(revision.get(), Timestamp::now());
    }

    /// The times between which a revision was committed. The first is 0 if it is unknown.
    pub(crate) fn times_of(&self, cluster: ClusterIndex, revision: u64) -> (Timestamp, Timestamp) {
        self.marks[cluster.get()].lock().times_of(revision)
    }

    /// The last revision that was certainly committed at this time; 0 if none is known.
    pub(crate) fn revision_at(&self, cluster: ClusterIndex, time: Timestamp) -> u64 {
        let marks = self.marks[cluster.get()].lock();
        marks.ascending.iter().rfind(|mark| mark.time <= time).map_or(0, |mark| mark.revision)
    }
}

impl Marks {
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
        let mut marks = Marks::default();
        for (revision, time) in [(5, 1000), (5, 2000), (6, 3000), (9, 60_000)] {
            marks.add(revision, Timestamp(time));
        }

        assert_eq!(marks.times_of(5), (Timestamp(0), Timestamp(1000)));
        assert_eq!(marks.times_of(6), (Timestamp(2000), Timestamp(3000)));
        assert_eq!(marks.times_of(7), (Timestamp(3000), Timestamp(60_000)));
        assert_eq!(marks.times_of(10).0, Timestamp(60_000));
    }
}

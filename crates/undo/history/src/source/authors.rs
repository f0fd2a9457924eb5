//! Finds the users of changes. The key of [authors](crate::authors) changes all the time, so only its versions shortly
//! after each change are read.

use super::{Source, archive_failure};
use crate::authors::{authors_key, decode, is_by_controller};
use futures_util::{StreamExt, TryStreamExt, stream};
use pintle_archive::{Record, Scan, ScanEnd, Selection, Timestamp};
use pintle_meta::Status;
use pintle_reports::history::{Author, ObjectChange};
use pintle_storage::KeyRange;
use std::collections::{BTreeSet, HashMap};
use std::ops::ControlFlow;
use std::time::Duration;

/// Time after a change from which its user is no longer looked for. A server stores it within a second, unless
/// storage fails.
const HORIZON: Duration = Duration::from_secs(30);
/// Changes within this time share a search. One for a longer time would read all segments in between.
const SEARCH_SPAN: Duration = Duration::from_secs(4);
/// Number of searches in the archive that run at once.
const SEARCHES_AT_ONCE: usize = 8;
/// The user is nearly always in the segment of the change, or in the next one.
const READ_AHEAD: usize = 2;

/// One search for the users of some revisions.
#[derive(Default)]
struct Search {
    missing: BTreeSet<u64>,
    found: HashMap<u64, Author>,
    /// Time of its last change.
    last_time: Timestamp,
}

impl Search {
    fn add(&mut self, batch: &Record) -> ControlFlow<()> {
        let wanted =
            decode(&batch.value, batch.revision).filter(|(revision, _)| self.missing.remove(revision));
        self.found.extend(wanted);
        if self.missing.is_empty() { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
    }
}

impl Source<'_> {
    /// Sets the users of changes, which are in the order of their revisions.
    pub(crate) async fn add_authors(&self, changes: &mut [ObjectChange]) -> Result<(), Status> {
        let mut searches: Vec<Search> = Vec::new();
        // A deletion in a gap has the first revision after the gap, which is that of another write.
        let is_stored = |change: &&ObjectChange| {
            !self.pending_authors.contains_key(&change.revision) && !self.coverage.is_first(change.revision)
        };
        let mut first_time = None;
        for change in changes.iter().filter(is_stored) {
            if first_time.is_none_or(|first| change.time.since(first) > SEARCH_SPAN) {
                first_time = Some(change.time);
                searches.push(Search::default());
            }
            let search = searches.last_mut().expect("one was just added");
            search.missing.insert(change.revision);
            search.last_time = change.time;
        }

        let running: Vec<_> = searches.into_iter().map(|search| self.search_archive(search)).collect();
        let searches: Vec<Search> = stream::iter(running).buffered(SEARCHES_AT_ONCE).try_collect().await?;
        let mut all = Search::default();
        for search in searches {
            all.missing.extend(search.missing);
            all.found.extend(search.found);
        }
        self.search_storage(&mut all).await?;

        for change in changes.iter_mut().filter(|change| !self.coverage.is_first(change.revision)) {
            let author =
                all.found.get(&change.revision).or_else(|| self.pending_authors.get(&change.revision));
            change.author = author.cloned();
            change.is_by_controller = is_by_controller(change);
        }
        Ok(())
    }

    /// Afterwards only those revisions are still missing whose users storage may have.
    async fn search_archive(&self, mut search: Search) -> Result<Search, Status> {
        let keys = BTreeSet::from([authors_key(self.storage_prefix)]);
        let last_time = search.last_time;
        let mut searched_until = 0_u64;

        // The changes may lie on both sides of a gap, and the user of a change may be in the next piece.
        while let Some((after, piece)) = search.missing.iter().find_map(|missing| {
            let after = searched_until.max(*missing);
            Some((after, self.piece_after(after)?))
        }) {
            let scan = Scan {
                selection: Selection::Keys(&keys),
                after,
                last: piece.last,
                read_ahead: READ_AHEAD,
                pauses: &|end| end.time.since(last_time) > HORIZON,
            };
            let ended = piece.reader.changes(piece.span(), scan, &mut |batch| search.add(&batch)).await;
            if let ScanEnd::Paused(revision) = ended.map_err(archive_failure)? {
                search.missing.retain(|missing| !(after..=revision).contains(missing));
            }
            searched_until = piece.last;
        }
        Ok(search)
    }

    async fn search_storage(&self, search: &mut Search) -> Result<(), Status> {
        let (Some((recent, first)), Some(&oldest)) = (&self.recent, search.missing.first()) else {
            return Ok(());
        };

        let range = KeyRange::key(authors_key(self.storage_prefix));
        let after = oldest.max(first.revision);
        let _ = recent.replay(range, after, self.current(), &mut |batch| search.add(&batch)).await?;
        Ok(())
    }
}

//! Get of one object.

use std::sync::Arc;

use pintle_storage::Revision;

use super::view::ResourceView;
use crate::entry::Entry;
use crate::error::Result;
use crate::freshness::Freshness;
use crate::resource::{undecryptable, undo};

/// Result of a get.
#[derive(Clone, Debug)]
pub struct GetResponse {
    /// Revision of the result.
    pub revision: Revision,
    /// The object, or `None` if it does not exist.
    pub entry: Option<Arc<Entry>>,
}

impl ResourceView {
    /// Gets the object with this key, which must belong to the resource.
    ///
    /// # Errors
    /// [`TooLargeRevision`](crate::Error::TooLargeRevision) or [`NotReady`](crate::Error::NotReady) after
    /// [`Timing::read_timeout`](crate::Timing::read_timeout), [`Expired`](crate::Error::Expired) if an exact revision
    /// is compacted, [`Undecryptable`](crate::Error::Undecryptable), and [`Storage`](crate::Error::Storage).
    pub async fn get(&self, key: &[u8], freshness: Freshness) -> Result<GetResponse> {
        self.check_reachable()?;

        // The rare paths are boxed, because this future is a part of every request.
        let response = if self.is_fresh_enough(freshness) {
            self.get_cached(key)
        } else if !self.reflector.cached {
            Box::pin(self.get_from_storage(key, freshness)).await?
        } else {
            match freshness {
                Freshness::Latest => self.get_latest(key).await?,
                Freshness::Any => Box::pin(self.get_once_loaded(key)).await?,
                Freshness::NotOlderThan(revision) => {
                    self.wait_for_revision(revision).await?;
                    self.get_cached(key)
                }
                Freshness::Exact(revision) => Box::pin(self.get_at(key, revision)).await?,
            }
        };

        match response.entry.as_ref().and_then(|entry| undecryptable(entry)) {
            Some(error) => Err(error),
            None => Ok(response),
        }
    }

    /// Reads storage if the cache does not catch up in time.
    async fn get_latest(&self, key: &[u8]) -> Result<GetResponse> {
        let revision = self.current_revision().await?;
        if self.wait_until_consistent(revision, self.context.timing.get_timeout).await {
            return Ok(self.get_cached(key));
        }
        Box::pin(self.get_from_storage(key, Freshness::Latest)).await
    }

    async fn get_once_loaded(&self, key: &[u8]) -> Result<GetResponse> {
        self.wait_until_loaded(self.deadline()).await?;
        Ok(self.get_cached(key))
    }

    /// Gets the object as the cache has it right now. It never waits, so it finds nothing before the cache is loaded.
    pub fn get_cached(&self, key: &[u8]) -> GetResponse {
        // Read before the lock is taken: then the map contains every change up to this revision.
        let synced = self.reflector.synced.get();
        self.resource.read(|state| GetResponse {
            revision: synced.max(state.applied),
            entry: state.map.get(key).cloned(),
        })
    }

    async fn get_at(&self, key: &[u8], revision: Revision) -> Result<GetResponse> {
        self.wait_for_revision(revision).await?;
        match self.resource.read(|state| state.at(revision)) {
            Some((mut map, changes)) => {
                undo(&mut map, &changes);
                Ok(GetResponse { revision, entry: map.get(key).cloned() })
            }
            None => self.get_from_storage(key, Freshness::Exact(revision)).await,
        }
    }
}

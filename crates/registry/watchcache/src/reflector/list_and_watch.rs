//! List-and-watch loop of a reflector, as client-go's `ListAndWatch`: loads the range, watches it, and reopens the
//! watch when it breaks. It lists again when storage has compacted or cannot deliver changes in between.

use std::convert::Infallible;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use futures_util::StreamExt;
use pintle_retry::Backoff;
use pintle_storage::{Error, KeyRange, Revision, WatchRequest, WatchStream};
use tokio::time::{Instant, sleep, sleep_until, timeout};

use super::backfill::Backfill;
use super::{Reflector, ReflectorStatus, initial_list};
use crate::context::CacheContext;
use crate::event::EndReason;
use crate::observer::StorageList;

/// Keeps the reflector's resources up to date until the future is dropped.
pub(crate) async fn run(reflector: Arc<Reflector>, context: Arc<CacheContext>) {
    let mut watch_loop = WatchLoop {
        reflector: &reflector,
        context: &context,
        disconnected_since: None,
        backoff: context.timing.backoff,
    };
    let mut may_backfill = true;
    loop {
        let started = Instant::now();
        match initial_list::read(&reflector, &context).await {
            Ok((revision, entries)) => {
                let mut backfill = Backfill::new(&reflector, revision);
                if may_backfill {
                    backfill.read(&reflector, &context, &entries).await;
                }

                reflector.replace(entries, revision, backfill);
                watch_loop.observe(StorageList::Loaded(started.elapsed()));
                context.budget.enforce();
                watch_loop.mark_connected();
                may_backfill = watch_loop.watch_changes(revision).await;
            }
            // Compacted while pages were read. List again at once, at a newer revision.
            Err(Error::Compacted { .. }) => {}
            Err(error) => {
                watch_loop.observe(StorageList::LoadFailed);
                watch_loop.back_off(error).await;
            }
        }
    }
}

/// Why a storage watch ended.
#[derive(Debug)]
enum WatchError {
    Failed(Error),
    /// No updates for too long, though the current revision advanced.
    Stalled,
}

impl From<Error> for WatchError {
    fn from(error: Error) -> WatchError {
        WatchError::Failed(error)
    }
}

struct StorageWatch {
    changes: WatchStream,
    /// Whether events or progress notifications show in time which revision the watch has reached.
    reports_progress: bool,
}

struct WatchLoop<'a> {
    reflector: &'a Reflector,
    context: &'a CacheContext,
    /// Start of the disconnection.
    disconnected_since: Option<Instant>,
    backoff: Backoff,
}

impl WatchLoop<'_> {
    /// Applies every change after `reached`, until some cannot be read. Returns whether the history before the next
    /// list may be backfilled.
    async fn watch_changes(&mut self, mut reached: Revision) -> bool {
        let mut stuck_at = None;
        loop {
            let ended = match self.open(reached.next()).await {
                Ok(stream) => {
                    self.reflector.sees_all_revisions.store(stream.reports_progress, Ordering::Relaxed);
                    let Err(error) = self.apply_updates(stream, &mut reached).await;
                    error
                }
                Err(error) => error.into(),
            };

            match ended {
                WatchError::Failed(Error::Compacted { .. }) => return true,
                // A backfill could run into the same revision.
                WatchError::Failed(Error::TooLarge) => return false,
                WatchError::Failed(error) => self.back_off(error).await,
                // The member may hang, so try another watch first. If that delivers nothing either, storage cannot
                // deliver the next revision, for example because it deletes too many keys.
                WatchError::Stalled if stuck_at == Some(reached) => return false,
                WatchError::Stalled => {
                    stuck_at = Some(reached);
                    self.back_off(Error::LeaderLost).await;
                }
            }
        }
    }

    /// Opens a watch of the reflector's range. Without progress notifications it watches all keys, because then every
    /// write shows how far the watch is. If that is not allowed, the writes of API servers must suffice.
    async fn open(&self, from: Revision) -> Result<StorageWatch, Error> {
        let range = if self.context.storage.reports_progress() {
            self.reflector.range.clone()
        } else if let Ok(changes) = self.watch(KeyRange::all(), from).await {
            return Ok(StorageWatch { changes, reports_progress: true });
        } else {
            self.reflector.storage_range()
        };

        let changes = self.watch(range, from).await?;
        Ok(StorageWatch { changes, reports_progress: self.context.storage.reports_progress() })
    }

    async fn watch(&self, range: KeyRange, from: Revision) -> Result<WatchStream, Error> {
        let mut request = WatchRequest::new(range).from(from);
        // A cached resource has the previous value in its map.
        request.prev = !self.reflector.cached;
        match timeout(self.context.timing.stall_timeout, self.context.storage.watch(request)).await {
            Ok(result) => result,
            Err(_) => Err(Error::LeaderLost),
        }
    }

    /// Applies the updates of a watch until it ends or stalls.
    ///
    /// A silent watch is up to date while the current revision does not change: etcd 3.6 ignores progress requests
    /// between the opening of a watch and the next write.
    ///
    /// # Errors
    /// The reason for the end.
    async fn apply_updates(
        &mut self,
        mut stream: StorageWatch,
        reached: &mut Revision,
    ) -> Result<Infallible, WatchError> {
        // Last time at which no change was known to be missing.
        let mut up_to_date = Instant::now();
        // After a disconnection, the watch counts as connected when it has delivered something or is known to be up to
        // date.
        let mut next_check = up_to_date + self.check_after();

        loop {
            let revision = tokio::select! {
                // An update that has arrived is applied before the watch is checked for a stall.
                biased;
                update = stream.changes.next() => {
                    let update = update.unwrap_or(Err(Error::LeaderLost))?;
                    if update.revision() > *reached {
                        *reached = update.revision();
                        up_to_date = Instant::now();
                    }

                    self.reflector.apply(update);
                    self.context.budget.enforce();
                    self.mark_connected();
                    next_check = next_check.max(up_to_date + self.check_after());
                    continue;
                }
                revision = self.revision_at(next_check) => revision,
            };

            let is_behind = match revision {
                Ok(revision) if stream.reports_progress => revision > *reached,
                // Without progress notifications only events show how far the watch is, and there may be none.
                Ok(_) => self.reflector.awaits_progress_marker(),
                Err(error) if up_to_date.elapsed() > self.context.timing.stall_timeout => {
                    return Err(error.into());
                }
                Err(_) => true,
            };
            if !is_behind {
                up_to_date = Instant::now();
                self.mark_connected();
                next_check = up_to_date + self.check_after();
                continue;
            }

            if up_to_date.elapsed() > self.context.timing.stall_timeout {
                return Err(WatchError::Stalled);
            }

            if self.disconnected_since.is_some() {
                self.check_outage();
            }
            self.context.storage.request_progress().await?;
            next_check = Instant::now() + self.context.timing.progress_interval;
        }
    }

    /// How long a watch may be silent before the current revision is compared.
    fn check_after(&self) -> Duration {
        match self.disconnected_since {
            Some(_) => self.context.timing.progress_interval,
            None => self.context.timing.stall_timeout / 2,
        }
    }

    async fn revision_at(&self, moment: Instant) -> Result<Revision, Error> {
        sleep_until(moment).await;
        self.context.storage.revision().await
    }

    /// Reports an initial list for each resource whose objects it loads.
    fn observe(&self, list: StorageList) {
        if self.reflector.cached {
            for resource in self.reflector.resources.read().each() {
                self.context.observe(&resource.prefix, list);
            }
        }
    }

    fn mark_connected(&mut self) {
        if self.disconnected_since.take().is_some() {
            self.context.outage.end();
            self.reflector.reconnect();
        }
        self.backoff.reset();
    }

    /// Waits before the next attempt, with exponential backoff.
    async fn back_off(&mut self, error: Error) {
        tracing::debug!(%error, range = ?self.reflector.range, "storage watch disconnected; retrying");
        if self.disconnected_since.is_none() {
            self.context.outage.begin(&error);
        }
        self.check_outage();
        sleep(self.backoff.next_delay()).await;
        self.check_outage();
    }

    fn check_outage(&mut self) {
        let since = *self.disconnected_since.get_or_insert_with(Instant::now);
        let status = *self.reflector.status().borrow();
        if status == ReflectorStatus::Live && since.elapsed() >= self.context.timing.outage_timeout {
            self.reflector.disconnect(EndReason::StorageLost);
        }
    }
}

//! Watch of all keys from the first revision on, which is restarted whenever it ends.

use crate::failure::Failure;
use futures_util::StreamExt;
use pintle_chaos::history::History;
use pintle_chaos::keys::PREFIX;
use pintle_chaos::watch_history::{KeyEvent, WatchHistory};
use pintle_storage::etcd::Etcd;
use pintle_storage::{Error, KeyRange, Revision, Storage, WatchRequest, WatchUpdate};
use rand::rngs::StdRng;
use rand::{Rng, SeedableRng};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{Instant, timeout_at};

/// Timeout for the watch to deliver the last event.
const DELIVERY_TIMEOUT: Duration = Duration::from_secs(60);

/// Interval of progress requests.
const PROGRESS_INTERVAL: Duration = Duration::from_millis(100);

/// Events with the times of their delivery.
#[derive(Clone, Debug, Default)]
pub(crate) struct Watched {
    pub(crate) history: WatchHistory,
    /// Logical time of each event.
    pub(crate) at: Vec<i64>,
    /// Real time of each event.
    pub(crate) when: Vec<Instant>,
}

/// Running watch.
#[derive(Debug)]
pub(crate) struct Watcher {
    state: watch::Receiver<Watched>,
    watching: JoinSet<Result<(), Error>>,
}

/// State of the watch task.
struct Watching {
    storage: Arc<Etcd>,
    history: Arc<History>,
    state: watch::Sender<Watched>,
    /// Random duration of each watch; `None` to stay connected.
    lifetimes: Option<StdRng>,
}

impl Watcher {
    /// Starts a watch. With a `reconnect_seed`, it reconnects at random times.
    pub(crate) fn start(storage: Arc<Etcd>, history: &Arc<History>, reconnect_seed: Option<u64>) -> Watcher {
        let (sender, state) = watch::channel(Watched::default());
        let history = Arc::clone(history);
        let lifetimes = reconnect_seed.map(StdRng::seed_from_u64);

        let mut watching = JoinSet::new();
        watching.spawn(Watching { storage, history, state: sender, lifetimes }.run());
        Watcher { state, watching }
    }

    /// Revision of the last event.
    pub(crate) fn revision(&self) -> Revision {
        self.state.borrow().history.events.last().map_or(Revision::ZERO, |event| event.revision)
    }

    /// Waits until all events up to `revision` were delivered, and stops the watch.
    pub(crate) async fn until(mut self, revision: Revision) -> Result<Watched, Failure> {
        let is_delivered =
            |watched: &Watched| watched.history.events.last().is_some_and(|last| last.revision >= revision);
        tokio::select! {
            // Missing events are detected by the checks.
            _ = tokio::time::timeout(DELIVERY_TIMEOUT, self.state.wait_for(is_delivered)) => {}
            Some(Ok(Err(error))) = self.watching.join_next() => return Err(Failure::Ended(error)),
        }

        self.watching.shutdown().await;
        Ok(self.state.borrow().clone())
    }
}

impl Watching {
    async fn run(mut self) -> Result<(), Error> {
        let mut next = Revision::FIRST;
        loop {
            self.state.send_modify(|watched| watched.history.begun += 1);
            match self.watch(&mut next).await {
                Ok(()) | Err(Error::LeaderLost) => {}
                Err(error) if error.may_retry() => {}
                Err(error) => return Err(error),
            }
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    }

    /// Watches once, starting at `next`.
    async fn watch(&mut self, next: &mut Revision) -> Result<(), Error> {
        let lifetime_millis =
            self.lifetimes.as_mut().map_or(u64::from(u32::MAX), |random| random.random_range(500..8000));
        let deadline = Instant::now() + Duration::from_millis(lifetime_millis);
        let request = WatchRequest::new(KeyRange::prefix(PREFIX)).from(*next);
        let mut updates = self.storage.watch(request).await?;

        let mut requests = JoinSet::new();
        requests.spawn(request_progress(Arc::clone(&self.storage)));

        while let Ok(Some(update)) = timeout_at(deadline, updates.next()).await {
            let update = update?;
            *next = update.revision().next().max(*next);
            if let WatchUpdate::Events(events) = update {
                let at = self.history.now();
                let when = Instant::now();
                self.state.send_modify(|watched| {
                    watched.at.extend(events.iter().map(|_| at));
                    watched.when.extend(events.iter().map(|_| when));
                    watched.history.events.extend(events.iter().map(KeyEvent::from));
                });
            }
        }
        Ok(())
    }
}

/// Requests progress periodically, so that a restarted watch resumes after the last notification.
async fn request_progress(storage: Arc<Etcd>) {
    loop {
        tokio::time::sleep(PROGRESS_INTERVAL).await;
        // Without a leader there is no progress.
        let _ = storage.request_progress().await;
    }
}

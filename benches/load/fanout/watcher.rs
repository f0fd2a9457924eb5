//! The measured watchers: what they do with their events, and how thousands of them are opened.

use super::args::WATCHES_PER_CONNECTION;
use super::position::{Ledger, Position};
use crate::client::Pool;
use crate::encoding::Encoding;
use crate::failure::Failure;
use crate::frames::Stamp;
use crate::measure::Meter;
use crate::progress::for_each;
use crate::reflector::{End, INFORMER_SECONDS, Reflector, Subscriber};
use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use parking_lot::Mutex;
use pintle_transport::ApiEndpoint;
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use tokio::task::JoinSet;
use tokio::time::Instant;

/// Number of watches that are opened in parallel.
const CONCURRENT_OPENS: usize = 64;

/// What the writers and all watchers of a run share.
#[derive(Debug)]
pub(super) struct Shared {
    pub(super) ledger: Ledger,
    /// The delays of events, and all failures.
    pub(super) meter: Meter,
    /// Number of watches that have ended before their time.
    pub(super) broken_watches: AtomicU64,
}

#[derive(Clone, Debug)]
pub(super) struct Watcher {
    /// With selectors.
    path: String,
    pub(super) position: Arc<Mutex<Position>>,
    shared: Arc<Shared>,
}

impl Shared {
    pub(super) fn new(objects: usize) -> Arc<Shared> {
        Arc::new(Shared {
            ledger: Ledger::new(objects),
            meter: Meter::new(),
            broken_watches: AtomicU64::new(0),
        })
    }
}

impl Watcher {
    pub(super) fn new(path: String, objects: Range<usize>, shared: &Arc<Shared>) -> Watcher {
        Watcher { path, position: Arc::new(Mutex::new(Position::new(objects))), shared: Arc::clone(shared) }
    }

    fn parse_version(&self, version: &str) -> Option<u64> {
        version.parse().inspect_err(|_| self.shared.meter.failed("a resourceVersion is not a number")).ok()
    }
}

impl Subscriber for Watcher {
    fn changed(&mut self, event: &[u8], version: &str, arrived: Instant) {
        let Some(stamp) = Stamp::find(event) else { return };
        let Some(version) = self.parse_version(version) else { return };
        let Shared { ledger, meter, .. } = &*self.shared;

        // Under the lock, so that a task that sees the new position also finds the event counted.
        let mut position = self.position.lock();
        if position.advance(stamp, version, ledger) {
            meter.took(
                (arrived - meter.started).saturating_sub(Duration::from_nanos(stamp.sent)),
                event.len(),
            );
        }
    }

    fn listed(&mut self, list: &[u8], version: &str) {
        let Some(version) = self.parse_version(version) else { return };
        self.position.lock().replace(Stamp::find_all(list), version, &self.shared.ledger);
    }

    fn ended(&mut self, end: End<'_>) {
        let meter = &self.shared.meter;
        // A watch that resumes loses nothing, and its pause is part of the delay of its events. A list hides that delay.
        match end {
            End::Timeout => return,
            End::Early => {}
            End::LostConnection(server) => meter.lost(server),
            End::Expired => meter.failed("a watch has ended with 410, and has to list again"),
            End::ErrorEvent => meter.failed("a watch has ended with an error event, and has to list again"),
        }
        self.shared.broken_watches.fetch_add(1, Ordering::Relaxed);
    }

    fn failed(&mut self, failure: Failure) {
        self.shared.meter.note(&failure);
    }

    fn resumed(&mut self, _closed_for: Duration) {}
}

/// Opens the watches on new connections, from the resourceVersion `since`. The returned tasks read them.
pub(super) async fn open_all(
    watchers: &[Watcher],
    endpoints: &[ApiEndpoint],
    connections: usize,
    since: &str,
    encoding: Encoding,
) -> Result<JoinSet<()>, Failure> {
    let pool = Pool::spread(endpoints, connections).await?;
    let open = async |number: usize| {
        let watcher = watchers[number].clone();
        let mut reflector = Reflector {
            client: pool.client(number),
            path: watcher.path.clone(),
            encoding,
            version: since.to_owned(),
            timeout_seconds: INFORMER_SECONDS,
        };
        match reflector.open(reflector.random_timeout()).await {
            Ok(stream) => Ok(reflector.run(stream, watcher)),
            Err(Failure::Timeout(limit)) => Err(Failure::Wrong(format!(
                "watch {} on its connection was not opened within {limit:?}\n\
                 help: raise --connections; kube-apiserver allows {WATCHES_PER_CONNECTION} watches on each",
                number / connections + 1
            ))),
            Err(failure) => Err(failure),
        }
    };
    let readers = for_each(watchers.len(), CONCURRENT_OPENS, "watches opened", open).await?;

    // The streams of a connection share a lock, so one task reads them all, and the threads don't wait for each other.
    let by_connection: Vec<_> = (0..connections).map(|_| FuturesUnordered::new()).collect();
    for (number, reader) in readers.into_iter().enumerate() {
        by_connection[number % connections].push(reader);
    }
    Ok(by_connection.into_iter().map(StreamExt::collect::<()>).collect())
}

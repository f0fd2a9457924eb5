//! Watchers that count the events of each object.

use crate::client::Client;
use crate::encoding::Encoding;
use crate::failure::Failure;
use crate::frames::{Frames, Stamp};
use crate::measure::Meter;
use http_body_util::BodyExt;
use hyper::body::Incoming;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use tokio::time::sleep;

/// Counters of all watchers.
#[derive(Debug, Default)]
pub(crate) struct Tally {
    /// Events that were repeated or out of order.
    pub(crate) repeated: AtomicU64,
    /// Missing events.
    pub(crate) skipped: AtomicU64,
    /// Watches that ended too early.
    pub(crate) ended: AtomicU64,
}

/// Watched collection.
#[derive(Clone, Debug)]
pub(crate) struct WatchTarget {
    /// Path with selectors.
    pub(crate) path: String,
    /// Number of objects that match.
    pub(crate) objects: usize,
}

/// Opens a watch that starts after a resourceVersion.
///
/// # Errors
/// The response of the server.
pub(crate) async fn open(
    client: &mut Client,
    path: &str,
    since: &str,
    encoding: Encoding,
) -> Result<Incoming, Failure> {
    let separator = if path.contains('?') { '&' } else { '?' };
    let path = format!("{path}{separator}watch=true&timeoutSeconds=86400&resourceVersion={since}");
    client.must_open(&encoding.get(path)).await
}

/// Reads events until the watch ends, which is a failure.
pub(crate) async fn read(
    mut body: Incoming,
    encoding: Encoding,
    objects: usize,
    meter: Arc<Meter>,
    tally: Arc<Tally>,
) {
    let mut frames = Frames::new(encoding);
    let mut seen = LastChanges::of(objects);

    while let Some(Ok(frame)) = body.frame().await {
        let Ok(data) = frame.into_data() else { continue };
        let now = meter.now();
        frames.push(&data, |event| {
            let Some(stamp) = Stamp::find(event) else { return };
            meter.took(Duration::from_nanos(now.saturating_sub(stamp.sent)), event.len());
            seen.note(stamp, &tally);
        });
    }

    tally.ended.fetch_add(1, Ordering::Relaxed);
}

/// Reads a limited number of bytes per second.
pub(crate) async fn read_slowly(mut body: Incoming, bytes_per_second: u64) {
    while let Some(Ok(frame)) = body.frame().await {
        let length = frame.data_ref().map_or(0, bytes::Bytes::len);
        sleep(Duration::from_secs_f64(length as f64 / bytes_per_second.max(1) as f64)).await;
    }
}

/// Number of the last change of each object.
enum LastChanges {
    One(u32),
    Each(Vec<u32>),
}

impl LastChanges {
    fn of(objects: usize) -> LastChanges {
        if objects == 1 { LastChanges::One(0) } else { LastChanges::Each(vec![0; objects]) }
    }

    fn note(&mut self, stamp: Stamp, tally: &Tally) {
        let last = match self {
            LastChanges::One(last) => last,
            LastChanges::Each(each) => match each.get_mut(stamp.object as usize) {
                Some(last) => last,
                None => return,
            },
        };

        if stamp.change <= *last {
            tally.repeated.fetch_add(1, Ordering::Relaxed);
            return;
        }
        tally.skipped.fetch_add(u64::from(stamp.change - *last - 1), Ordering::Relaxed);
        *last = stamp.change;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn missing_and_repeated_events_are_counted() {
        let tally = Tally::default();
        let mut seen = LastChanges::of(2);
        for (object, change) in [(0, 1), (1, 1), (0, 2), (0, 2), (1, 4), (1, 3), (0, 3)] {
            seen.note(Stamp { object, change, sent: 0 }, &tally);
        }

        let counts = [&tally.repeated, &tally.skipped].map(|count| count.load(Ordering::Relaxed));
        assert_eq!(counts, [2, 2]);
    }
}

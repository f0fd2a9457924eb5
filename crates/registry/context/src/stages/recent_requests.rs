//! The last requests with the times of their stages, for the page `/ui`. Nothing is recorded while nobody
//! looks at it.

use super::Stages;
use parking_lot::Mutex;
use percent_encoding::percent_decode_str;
use pintle_meta::Value;
use pintle_storage::trace::shorten;
use std::collections::VecDeque;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::time::Instant;

/// Path of the page.
pub const UI_PATH: &str = "/ui";
/// Path of the traces. The verb `get` on it is the right to read them.
pub const TRACE_PATH: &str = "/debug/trace";
const REQUESTS_MAX: usize = 100;
/// Time after the last read for which requests are recorded. Browsers run the timers of hidden tabs once a
/// minute.
const RECORDED_FOR: Duration = Duration::from_secs(120);

/// Whether the page itself sends requests to this path. They are not recorded.
pub fn is_polled_by_page(path: &str) -> bool {
    [UI_PATH, TRACE_PATH, "/debug/top"].iter().any(|polled| path.starts_with(polled))
}

/// The last requests that were not long-running, as documents for the page.
#[derive(Debug, Default)]
pub struct RecentRequests {
    /// Lets requests skip the lock.
    is_recording: AtomicBool,
    /// `None` while nobody looks.
    recording: Mutex<Option<Recording>>,
}

#[derive(Debug)]
struct Recording {
    last_read: Instant,
    /// The newest first.
    requests: VecDeque<Value>,
}

impl RecentRequests {
    /// Returns the requests, and records the next ones.
    pub fn read(&self) -> Value {
        let mut recording = self.recording.lock();
        let requests = recording.take().map(|recording| recording.requests).unwrap_or_default();
        let renewed = recording.insert(Recording { last_read: Instant::now(), requests });
        self.is_recording.store(true, Ordering::Relaxed);

        renewed.requests.iter().cloned().collect()
    }

    /// The query is left out: it may have secrets. So may the path behind a proxy, but such requests are
    /// long-running.
    pub(super) fn record(
        &self,
        head: &http::request::Parts,
        audit_id: &str,
        status: http::StatusCode,
        arrived: Instant,
        stages: &Stages,
    ) {
        if !self.is_recording.load(Ordering::Relaxed) || is_polled_by_page(head.uri.path()) {
            return;
        }

        let micros = |time: Duration| Value::from(i64::try_from(time.as_micros()).unwrap_or(i64::MAX));
        let stage = |(name, runs, time): (&str, u32, Duration)| {
            Value::from([("name", name.into()), ("runs", i64::from(runs).into()), ("micros", micros(time))])
        };
        let path = percent_decode_str(head.uri.path()).decode_utf8_lossy();
        let request = Value::from([
            ("id", shorten(audit_id).into()),
            ("method", shorten(head.method.as_str()).into()),
            ("path", shorten(&path).into()),
            ("code", i64::from(status.as_u16()).into()),
            ("micros", micros(arrived.elapsed())),
            ("stages", stages.times().into_iter().map(stage).collect()),
        ]);

        let mut recording = self.recording.lock();
        recording.take_if(|recording| recording.last_read.elapsed() > RECORDED_FOR);
        self.is_recording.store(recording.is_some(), Ordering::Relaxed);

        if let Some(recording) = recording.as_mut() {
            recording.requests.push_front(request);
            recording.requests.truncate(REQUESTS_MAX);
        }
    }
}

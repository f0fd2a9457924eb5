//! Progress of a run: a bar on a terminal, and otherwise a line from time to time.

use super::terminal::{self, clock};
use bytes::Bytes;
use futures_util::future::BoxFuture;
use http::{Request, Response, StatusCode};
use indicatif::{ProgressBar, ProgressFinish, ProgressStyle};
use pintle_guarantees::{Body, Connection, History, SendError};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;
use tokio::time::{Instant, sleep};

const REDRAW_INTERVAL: Duration = Duration::from_millis(200);
/// Interval of the lines that replace the bar in a log.
const LINE_INTERVAL: Duration = Duration::from_secs(10);
/// Time without an acknowledged write that is shown as an outage, besides the pauses of the clients.
const OUTAGE_MIN: Duration = Duration::from_secs(2);

/// Progress of the load.
#[derive(Debug, Default)]
pub(super) struct Progress {
    /// Number of requests that got 429, a 5xx or no response.
    errors: Arc<AtomicUsize>,
}

impl Progress {
    /// The same connection, whose errors are counted.
    pub(super) fn observe(&self, connection: Arc<dyn Connection>) -> Arc<dyn Connection> {
        Arc::new(Observed { connection, errors: Arc::clone(&self.errors) })
    }

    /// Shows the progress until `duration` has passed. `pause` is that of the clients.
    pub(super) async fn show(&self, history: &History, duration: Duration, pause: Duration) {
        let style = ProgressStyle::with_template("{bar:24} {wide_msg}").expect("the template is valid");
        let bar =
            ProgressBar::new(duration.as_secs()).with_style(style).with_finish(ProgressFinish::AndClear);
        let start = Instant::now();
        let mut next_line = LINE_INTERVAL;

        while let Some(remaining) = duration.checked_sub(start.elapsed()) {
            let elapsed = duration - remaining;
            let status =
                format!("{} of {}, {}", clock(elapsed), clock(duration), self.status(history, pause));
            if bar.is_hidden() && elapsed >= next_line {
                terminal::note(&status);
                next_line += LINE_INTERVAL;
            }

            bar.set_position(elapsed.as_secs());
            bar.set_message(status);
            sleep(REDRAW_INTERVAL.min(remaining)).await;
        }
    }

    fn status(&self, history: &History, pause: Duration) -> String {
        let counts =
            format!("{} requests, {} errors", history.requests(), self.errors.load(Ordering::Relaxed));
        let last_write = history.last_acknowledged_write().unwrap_or_default();
        let since_last_write = history.now().elapsed.saturating_sub(last_write);

        if since_last_write < OUTAGE_MIN + 2 * pause {
            return counts;
        }
        format!("{counts}, OUTAGE: no write for {} s", since_last_write.as_secs())
    }
}

/// Says what the run waits for. On a terminal, it shows the time so far until the result is dropped.
pub(super) fn step(message: String) -> ProgressBar {
    let style = ProgressStyle::with_template("{spinner} {msg} ({elapsed})").expect("the template is valid");
    let spinner = ProgressBar::new_spinner().with_style(style);
    if spinner.is_hidden() {
        terminal::note(&message);
    }
    spinner.set_message(message);

    spinner.enable_steady_tick(REDRAW_INTERVAL);
    spinner.with_finish(ProgressFinish::AndClear)
}

#[derive(Debug)]
struct Observed {
    connection: Arc<dyn Connection>,
    errors: Arc<AtomicUsize>,
}

/// Counts an error when it is dropped, so also when the client gives up the request.
struct Attempt<'a> {
    errors: &'a AtomicUsize,
    is_served: bool,
}

impl Connection for Observed {
    fn send(&self, request: Request<Bytes>) -> BoxFuture<'_, Result<Response<Body>, SendError>> {
        Box::pin(async move {
            let mut attempt = Attempt { errors: &self.errors, is_served: false };
            let response = self.connection.send(request).await?;

            attempt.finish(response.status());
            Ok(response)
        })
    }
}

impl Attempt<'_> {
    fn finish(&mut self, status: StatusCode) {
        self.is_served = !status.is_server_error() && status != StatusCode::TOO_MANY_REQUESTS;
    }
}

impl Drop for Attempt<'_> {
    fn drop(&mut self) {
        if !self.is_served {
            self.errors.fetch_add(1, Ordering::Relaxed);
        }
    }
}

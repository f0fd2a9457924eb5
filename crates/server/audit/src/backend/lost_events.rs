//! Counter of events that a backend did not store. Every loss is in a log line, at once or with a later one.

use parking_lot::Mutex;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// Minimum interval between two log lines about lost events, except at shutdown.
const INTERVAL: Duration = Duration::from_secs(10);

/// Lost events of one backend.
#[derive(Debug)]
pub(super) struct LostEvents {
    backend: &'static str,
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    count: u64,
    /// Reason of the last loss, until it is logged.
    unlogged: Option<String>,
    last_line: Option<Instant>,
}

impl LostEvents {
    pub(super) fn new(backend: &'static str) -> LostEvents {
        LostEvents { backend, state: Mutex::default() }
    }

    /// Number of events since the start.
    pub(super) fn count(&self) -> u64 {
        self.state.lock().count
    }

    /// Counts lost events, and logs them, but not too often.
    pub(super) fn add(&self, events: usize, reason: &str) {
        if events == 0 {
            return;
        }

        let mut state = self.state.lock();
        state.count += events as u64;
        state.unlogged = Some(reason.to_owned());
        drop(state);

        self.log_after(INTERVAL);
    }

    /// Logs the losses that came too soon after a log line. Never returns.
    pub(super) async fn log_periodically(&self) {
        loop {
            sleep(INTERVAL).await;
            self.log_after(INTERVAL);
        }
    }

    /// Logs the losses that no line has reported yet.
    pub(super) fn flush(&self) {
        self.log_after(Duration::ZERO);
    }

    fn log_after(&self, interval: Duration) {
        let mut state = self.state.lock();
        if state.last_line.is_some_and(|last| last.elapsed() < interval) {
            return;
        }

        let Some(reason) = state.unlogged.take() else { return };
        state.last_line = Some(Instant::now());
        let lost_since_start = state.count;
        drop(state);

        tracing::error!(backend = self.backend, %reason, lost_since_start, "audit events are lost");
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::time::timeout;

    #[tokio::test(start_paused = true)]
    async fn log_lines_are_rare_but_cover_every_loss() {
        let lost = LostEvents::new("log");
        let is_logged = || lost.state.lock().unlogged.is_none();

        lost.add(3, "why");
        assert!(is_logged());
        lost.add(1, "why");
        assert!(!is_logged());

        timeout(INTERVAL + Duration::from_secs(1), lost.log_periodically()).await.unwrap_err();
        assert!(is_logged());

        lost.add(1, "why");
        assert!(!is_logged());
        lost.flush();
        assert!(is_logged());
        assert_eq!(lost.count(), 5);
    }
}

//! Time that one request spends in calls of one kind.

use parking_lot::Mutex;
use std::time::Duration;
use tokio::time::Instant;

/// Time during which at least one call was open. Calls in parallel count once.
#[derive(Debug, Default)]
pub struct CallTime(Mutex<State>);

#[derive(Debug, Default)]
struct State {
    ended: Duration,
    /// Number of open calls, and the time since when there has been one.
    open: Option<(u32, Instant)>,
}

/// A call in progress.
#[derive(Debug)]
#[must_use = "the call ends when this is dropped"]
pub struct OpenCall<'a>(&'a CallTime);

impl CallTime {
    /// Starts a call, which ends when the result is dropped.
    pub fn begin(&self) -> OpenCall<'_> {
        self.0.lock().open.get_or_insert_with(|| (0, Instant::now())).0 += 1;
        OpenCall(self)
    }

    /// The time so far. It includes open calls: a request that is given up is recorded before its thread has
    /// dropped them.
    pub fn total(&self) -> Duration {
        let state = self.0.lock();
        state.ended + state.open.map_or(Duration::ZERO, |(_, since)| since.elapsed())
    }
}

impl Drop for OpenCall<'_> {
    fn drop(&mut self) {
        let mut state = self.0.0.lock();
        let closed = state.open.take_if(|(count, _)| {
            *count -= 1;
            *count == 0
        });
        if let Some((_, since)) = closed {
            state.ended += since.elapsed();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::time::advance;

    #[tokio::test(start_paused = true)]
    async fn parallel_calls_count_once_and_open_ones_count_too() {
        let time = CallTime::default();
        let second = Duration::from_secs(1);

        let first = time.begin();
        advance(second).await;
        let parallel = time.begin();
        drop(first);
        advance(second).await;
        drop(parallel);
        advance(second).await;
        assert_eq!(time.total(), 2 * second);

        let _open = time.begin();
        advance(second).await;
        assert_eq!(time.total(), 3 * second);
    }
}

//! Whether a backend stores events at present. In the mode `blocking-strict`, no request runs while it does not.

use parking_lot::Mutex;
use std::time::Duration;
use tokio::time::Instant;

/// Time without a result after which a backend counts as failing, like a disk or a webhook that hangs.
const SILENCE_MAX: Duration = Duration::from_secs(5);

/// Result of the last attempt of a backend to store a batch.
#[derive(Debug, Default)]
pub(super) struct Health(Mutex<State>);

#[derive(Clone, Copy, Debug, Default)]
enum State {
    #[default]
    Working,
    /// An attempt has begun at this time, and none has ended since.
    Waiting(Instant),
    Failed,
}

impl Health {
    /// Runs one attempt, and keeps its result.
    pub(super) async fn observe<E>(&self, attempt: impl Future<Output = Result<(), E>>) -> Result<(), E> {
        self.begin();
        let result = attempt.await;
        *self.0.lock() = if result.is_ok() { State::Working } else { State::Failed };
        result
    }

    fn begin(&self) {
        let mut state = self.0.lock();
        if matches!(*state, State::Working) {
            *state = State::Waiting(Instant::now());
        }
    }

    pub(super) fn is_failing(&self) -> bool {
        match *self.0.lock() {
            State::Working => false,
            State::Waiting(since) => since.elapsed() >= SILENCE_MAX,
            State::Failed => true,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::future::{pending, ready};
    use tokio::time::timeout;

    #[tokio::test(start_paused = true)]
    async fn backend_fails_from_an_error_or_a_long_silence_until_it_stores_a_batch() {
        let health = Health::default();
        let hang = || timeout(SILENCE_MAX / 2, health.observe(pending::<Result<(), ()>>()));

        hang().await.unwrap_err();
        assert!(!health.is_failing());
        hang().await.unwrap_err();
        assert!(health.is_failing());

        health.observe(ready(Ok::<(), ()>(()))).await.unwrap();
        assert!(!health.is_failing());

        health.observe(ready(Err(()))).await.unwrap_err();
        hang().await.unwrap_err();
        assert!(health.is_failing());
    }
}

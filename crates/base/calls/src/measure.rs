//! Measures work that may be cancelled. Code after an `await` never runs if the client of the request has
//! gone, so a metric that is recorded there lacks the slowest calls.

use futures_util::FutureExt;
use std::marker::PhantomData;
use std::time::Duration;
use tokio::time::Instant;

/// Runs `work`, and calls `record` exactly once: with its output, or with `None` if it is dropped before its
/// end. The duration begins with this call.
///
/// It is no `async fn`, whose future would have room for `work` twice.
pub fn measure<T>(
    work: impl Future<Output = T>,
    record: impl FnOnce(Option<&T>, Duration),
) -> impl Future<Output = T> {
    let mut running = Running { record: Some(record), started: Instant::now(), output: PhantomData };
    work.map(move |output| {
        running.end(Some(&output));
        output
    })
}

struct Running<T, R: FnOnce(Option<&T>, Duration)> {
    /// `None` after the end.
    record: Option<R>,
    started: Instant,
    output: PhantomData<fn(&T)>,
}

impl<T, R: FnOnce(Option<&T>, Duration)> Running<T, R> {
    fn end(&mut self, output: Option<&T>) {
        if let Some(record) = self.record.take() {
            record(output, self.started.elapsed());
        }
    }
}

impl<T, R: FnOnce(Option<&T>, Duration)> Drop for Running<T, R> {
    fn drop(&mut self) {
        self.end(None);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::time::{sleep, timeout};

    #[tokio::test(start_paused = true)]
    async fn work_is_recorded_once_also_if_it_is_cancelled() {
        for (limit, expected) in [(3, (Some(()), 2)), (1, (None, 1))] {
            let mut recorded = Vec::new();
            let work = measure(sleep(Duration::from_secs(2)), |output, duration| {
                recorded.push((output.copied(), duration.as_secs()));
            });

            assert_eq!(timeout(Duration::from_secs(limit), work).await.ok(), expected.0);
            assert_eq!(recorded, [expected]);
        }
    }
}

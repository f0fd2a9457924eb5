//! Timer of a watch: bookmarks and the timeout. One timer serves both, because there are thousands of
//! watches.

use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;
use tokio::time::{Instant, Sleep, sleep_until};

/// Time between two bookmarks. It is half of a common idle timeout of proxies, and the watch history has to outlast it.
const BOOKMARK_INTERVAL: Duration = Duration::from_secs(25);
/// Time between the last bookmark and the end of the watch.
const LAST_BOOKMARK_BEFORE: Duration = Duration::from_secs(2);

/// Bookmark and timeout timer of one watch.
#[derive(Debug)]
pub(super) struct WatchTimer {
    next: Pin<Box<Sleep>>,
    end: Instant,
    bookmarks: bool,
}

/// Why the timer fired.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Due {
    Bookmark,
    /// The watch has timed out. Every later poll returns this, too.
    End,
}

impl WatchTimer {
    /// Starts the timer of a watch that ends after `timeout`.
    pub(super) fn start(timeout: Duration, bookmarks: bool) -> WatchTimer {
        let now = Instant::now();
        let end = now + timeout;
        let mut timer = WatchTimer { next: Box::pin(sleep_until(end)), end, bookmarks };
        timer.schedule_next(now);
        timer
    }

    /// Sets an earlier end.
    pub(super) fn end_at(&mut self, end: Instant) {
        self.end = self.end.min(end);
        self.schedule_next(Instant::now());
    }

    /// Waits for the next bookmark or the end.
    pub(super) fn poll_next(&mut self, cx: &mut Context<'_>) -> Poll<Due> {
        ready!(self.next.as_mut().poll(cx));

        let now = Instant::now();
        if now >= self.end {
            return Poll::Ready(Due::End);
        }

        self.schedule_next(now);
        Poll::Ready(Due::Bookmark)
    }

    /// Sets the timer to the first bookmark after `now`, or to the end.
    fn schedule_next(&mut self, now: Instant) {
        let next = match self.end.checked_sub(LAST_BOOKMARK_BEFORE) {
            Some(last_bookmark) if self.bookmarks && last_bookmark > now => {
                last_bookmark.min(now + BOOKMARK_INTERVAL)
            }
            _ => self.end,
        };
        self.next.as_mut().reset(next);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::future::poll_fn;

    async fn moments(timeout: u64, bookmarks: bool) -> Vec<(u64, Due)> {
        let started = Instant::now();
        let mut clock = WatchTimer::start(Duration::from_secs(timeout), bookmarks);

        let mut moments = Vec::new();
        loop {
            let due = poll_fn(|cx| clock.poll_next(cx)).await;
            moments.push((started.elapsed().as_secs(), due));
            if due == Due::End {
                assert_eq!(poll_fn(|cx| clock.poll_next(cx)).await, Due::End);
                return moments;
            }
        }
    }

    #[tokio::test(start_paused = true)]
    async fn earlier_end_replaces_the_timeout() {
        let started = Instant::now();
        let mut clock = WatchTimer::start(Duration::from_secs(150), false);
        clock.end_at(started + Duration::from_secs(3));
        clock.end_at(started + Duration::from_secs(30));
        assert_eq!(poll_fn(|cx| clock.poll_next(cx)).await, Due::End);
        assert_eq!(started.elapsed().as_secs(), 3);
    }

    #[tokio::test(start_paused = true)]
    async fn bookmarks_are_due_at_the_interval_and_before_the_timeout() {
        let bookmark = Due::Bookmark;
        let end = Due::End;

        assert_eq!(moments(70, true).await, [(25, bookmark), (50, bookmark), (68, bookmark), (70, end)]);
        assert_eq!(moments(10, true).await, [(8, bookmark), (10, end)]);
        assert_eq!(moments(1, true).await, [(1, end)]);
        assert_eq!(moments(150, false).await, [(150, end)]);
    }
}

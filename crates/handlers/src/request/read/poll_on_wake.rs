//! Wrapper that polls a future only after its own wake-up. Otherwise each wake-up of a task polls all of its
//! futures, such as the timer of a watch at each event.

use futures_util::task::AtomicWaker;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll, Wake, Waker};

/// Future, timer or stream with its own waker.
#[derive(Debug)]
pub(super) struct OnWake<T> {
    inner: T,
    waker: Arc<InnerWaker>,
}

/// Waker of the inner future. Remembers the wake-up, and wakes the task.
#[derive(Debug)]
struct InnerWaker {
    woken: AtomicBool,
    task: AtomicWaker,
}

impl<T> OnWake<T> {
    pub(super) fn new(inner: T) -> OnWake<T> {
        let waker = InnerWaker { woken: AtomicBool::new(true), task: AtomicWaker::new() };
        OnWake { inner, waker: Arc::new(waker) }
    }

    /// Polls the inner future if it was woken since it returned `Pending`.
    pub(super) fn poll_with<R>(
        &mut self,
        cx: &mut Context<'_>,
        poll: impl FnOnce(&mut T, &mut Context<'_>) -> Poll<R>,
    ) -> Poll<R> {
        // Before the check, so that no wake-up after it is lost.
        self.waker.task.register(cx.waker());
        if !self.waker.woken.swap(false, Ordering::AcqRel) {
            return Poll::Pending;
        }

        let waker = Waker::from(Arc::clone(&self.waker));
        let polled = poll(&mut self.inner, &mut Context::from_waker(&waker));
        if polled.is_ready() {
            // The inner future does not hold the waker now, so the next call has to poll it.
            self.waker.woken.store(true, Ordering::Release);
        }
        polled
    }
}

impl Wake for InnerWaker {
    fn wake(self: Arc<Self>) {
        self.wake_by_ref();
    }

    fn wake_by_ref(self: &Arc<Self>) {
        self.woken.store(true, Ordering::Release);
        self.task.wake();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::future::poll_fn;
    use std::time::Duration;
    use tokio::time::{Instant, sleep};

    #[tokio::test(start_paused = true)]
    async fn inner_future_is_polled_only_after_its_own_wake_up() {
        let started = Instant::now();
        let polls = std::cell::Cell::new(0);
        let mut slow = OnWake::new(Box::pin(sleep(Duration::from_secs(10))));
        let mut often = tokio::time::interval(Duration::from_secs(1));

        poll_fn(|cx| {
            while often.poll_tick(cx).is_ready() {}
            slow.poll_with(cx, |sleep, cx| {
                polls.set(polls.get() + 1);
                sleep.as_mut().poll(cx)
            })
        })
        .await;

        assert_eq!((started.elapsed().as_secs(), polls.get()), (10, 2));
    }

    #[tokio::test(start_paused = true)]
    async fn inner_future_is_polled_again_after_it_was_ready() {
        let mut ticks = OnWake::new(tokio::time::interval(Duration::from_secs(5)));
        let started = Instant::now();
        for tick in 0..4 {
            poll_fn(|cx| ticks.poll_with(cx, |ticks, cx| ticks.poll_tick(cx))).await;
            assert_eq!(started.elapsed().as_secs(), 5 * tick);
        }
    }
}

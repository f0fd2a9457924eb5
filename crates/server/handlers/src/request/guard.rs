//! Ends the work on a request at its deadline, and keeps a panic in it from other requests.

use futures_util::FutureExt;
use futures_util::future::{Either, select};
use std::any::Any;
use std::future::pending;
use std::panic::AssertUnwindSafe;
use std::pin::pin;
use tokio::task::coop::unconstrained;
use tokio::time::{Instant, sleep_until};

/// Outcome of the work on a request.
#[derive(Debug, PartialEq)]
pub(super) enum Outcome<T> {
    /// It returned this.
    Completed(T),
    /// It panicked with this message. Other requests are not affected.
    Panicked(String),
    /// It was dropped at the deadline.
    TimedOut,
}

/// Runs the work on a request until `deadline`, and catches a panic.
pub(super) async fn guard<T>(deadline: Option<Instant>, work: impl Future<Output = T>) -> Outcome<T> {
    let work = pin!(AssertUnwindSafe(work).catch_unwind());
    // The timer is only made if the work has to wait, because it writes counters that all threads share.
    let timer = pin!(async move {
        match deadline {
            // Work that uses up the budget of its task in each poll must still end.
            Some(deadline) => unconstrained(sleep_until(deadline)).await,
            None => pending::<()>().await,
        }
    });

    match select(work, timer).await {
        Either::Left((Ok(output), _)) => Outcome::Completed(output),
        Either::Left((Err(panic), _)) => Outcome::Panicked(panic_message(&*panic)),
        Either::Right(_) => Outcome::TimedOut,
    }
}

/// "" if the payload is not text.
fn panic_message(panic: &(dyn Any + Send)) -> String {
    if let Some(text) = panic.downcast_ref::<&str>() {
        return (*text).to_owned();
    }
    panic.downcast_ref::<String>().cloned().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Duration;

    #[tokio::test(start_paused = true)]
    async fn guard_catches_panics_and_stops_at_the_deadline() {
        let soon = Some(Instant::now() + Duration::from_secs(1));
        assert_eq!(guard(soon, async { 7 }).await, Outcome::Completed(7));
        assert_eq!(
            guard(None, async { panic!("on purpose") }).await,
            Outcome::<()>::Panicked("on purpose".to_owned())
        );
        assert_eq!(guard(soon, pending::<()>()).await, Outcome::TimedOut);
    }

    #[tokio::test(start_paused = true)]
    async fn work_that_uses_up_the_budget_of_its_task_times_out() {
        let past = Instant::now();
        tokio::time::sleep(Duration::from_secs(1)).await;

        let busy = async {
            for _ in 0..10_000 {
                tokio::task::coop::consume_budget().await;
            }
        };
        assert_eq!(guard(Some(past), busy).await, Outcome::TimedOut);
    }
}

//! Ends the work on a request at its deadline, and keeps a panic in it from other requests.

use futures_util::FutureExt;
use std::any::Any;
use std::panic::AssertUnwindSafe;
use tokio::time::Instant;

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
    let work = AssertUnwindSafe(work).catch_unwind();
    let done = match deadline {
        Some(deadline) => match tokio::time::timeout_at(deadline, work).await {
            Ok(done) => done,
            Err(_elapsed) => return Outcome::TimedOut,
        },
        None => work.await,
    };

    match done {
        Ok(output) => Outcome::Completed(output),
        Err(panic) => Outcome::Panicked(panic_message(&*panic)),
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
        assert_eq!(guard(soon, std::future::pending::<()>()).await, Outcome::TimedOut);
    }
}

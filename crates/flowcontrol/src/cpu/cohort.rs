//! Cohorts: short requests of one flow that get their turns together. Each spreads its slice over several polls,
//! so that all run the same stage in a row. docs/decisions/cohorts.md has the reason.

use super::{SLICE, slice};
use std::cell::Cell;
use std::future::poll_fn;
use std::task::Poll;
use tokio::task::yield_now;
use tokio::time::Instant;

thread_local! {
    /// When a dispatcher last ran on this thread. tokio has polled the sockets just before.
    static ROUND_BEGAN: Cell<Option<Instant>> = const { Cell::new(None) };
    /// Whether a request has left its next stage for the next round.
    static IS_UNFINISHED: Cell<bool> = const { Cell::new(false) };
}

/// Call this between two stages of a request. If it has a cohort, the others run the first stage before it begins
/// the second. Otherwise this returns at once.
pub async fn yield_to_cohort() {
    let has_cohort = slice::end_stage();
    if !has_cohort {
        return;
    }

    let round_has_time = ROUND_BEGAN.get().is_some_and(|began| began.elapsed() < SLICE);
    if round_has_time {
        yield_to_ready_tasks().await;
    } else {
        // Requests of other flows may wait in sockets.
        IS_UNFINISHED.set(true);
        yield_now().await;
    }
}

/// Begins a round of a dispatcher. Returns whether a cohort of the last one goes on in it.
pub(super) fn begin_cohort_round() -> bool {
    ROUND_BEGAN.set(Some(Instant::now()));
    IS_UNFINISHED.take()
}

/// Unlike [`yield_now`], this does not make tokio poll the sockets.
async fn yield_to_ready_tasks() {
    let mut has_yielded = false;
    poll_fn(|context| {
        if has_yielded {
            return Poll::Ready(());
        }

        has_yielded = true;
        context.waker().wake_by_ref();
        Poll::Pending
    })
    .await;
}

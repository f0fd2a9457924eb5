//! Progress bars, and notes about a run.

use crate::failure::Failure;
use futures_util::{StreamExt, TryStreamExt, stream};
use indicatif::{ProgressBar, ProgressFinish, ProgressStyle};
use std::fmt::Display;
use std::io::{self, Write};
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// Prints a line to standard error. `eprintln!` would panic after the terminal or the pipe is closed, and skip the cleanup.
pub(crate) fn note(line: impl Display) {
    let _closed = writeln!(io::stderr(), "{line}");
}

/// Progress bar with this length and message.
pub(crate) fn bar(length: u64, message: &'static str) -> ProgressBar {
    let style = ProgressStyle::with_template("{msg} {wide_bar} {human_pos} of {human_len}, {eta} left");
    ProgressBar::new(length)
        .with_finish(ProgressFinish::AndClear)
        .with_message(message)
        .with_style(style.expect("the template is valid"))
}

/// Runs a step for each number below `count`, several at once, with a progress bar. Returns the results in order.
pub(crate) async fn for_each<T>(
    count: usize,
    concurrency: usize,
    message: &'static str,
    step: impl AsyncFn(usize) -> Result<T, Failure>,
) -> Result<Vec<T>, Failure> {
    let progress = bar(count as u64, message);
    let steps = stream::iter(0..count).map(|number| step(number)).buffered(concurrency);

    let results = steps.inspect(|_| progress.inc(1)).try_collect().await;
    progress.finish_and_clear();
    results
}

/// Calls `count` at each `interval` until it returns `total`. Fails if the count has not risen for `stall_max`.
pub(crate) async fn wait_for_count(
    total: u64,
    what: &'static str,
    interval: Duration,
    stall_max: Duration,
    mut count: impl AsyncFnMut() -> Result<u64, Failure>,
) -> Result<(), Failure> {
    let progress = bar(total, what);
    let mut last_rise = Instant::now();
    loop {
        let done = count().await?;
        if done == total {
            progress.finish_and_clear();
            return Ok(());
        }

        if done > progress.position() {
            progress.set_position(done);
            last_rise = Instant::now();
        } else if last_rise.elapsed() > stall_max {
            return Err(Failure::Wrong(format!("the {what} have stopped at {done} of {total}")));
        }
        sleep(interval).await;
    }
}

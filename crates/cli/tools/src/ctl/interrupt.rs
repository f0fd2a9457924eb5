//! Blocking work on files that cleans up when a signal ends the process.

use pintle_command::failure::{Failure, failed};
use pintle_command::runtime;
use std::io;
use std::task::Poll;
use tokio::signal::unix::{Signal, SignalKind, signal};

/// Runs the blocking function `work`. On a signal, calls `clean` with the exit status of that signal, and exits with it.
///
/// # Errors
/// If threads or signal handlers can't be created, or `work` panics.
pub(super) fn run<T: Send + 'static>(
    clean: impl FnOnce(u8),
    work: impl FnOnce() -> T + Send + 'static,
) -> Result<T, Failure> {
    let mut outcome = None;
    runtime::block_on_multi_thread(async {
        let mut signals = Signals::new().map_err(Failure::no_signals)?;
        let working = tokio::task::spawn_blocking(work);
        tokio::select! {
            done = working => {
                outcome = Some(done.map_err(failed)?);
                Ok(())
            }
            number = signals.next() => {
                let status = u8::try_from(128 + number).expect("the numbers of these signals are small");
                clean(status);
                std::process::exit(status.into());
            }
        }
    })?;
    outcome.ok_or_else(|| failed("the operation ended without a result"))
}

/// Signals that end a process by default and can be handled.
struct Signals(Vec<(i32, Signal)>);

impl Signals {
    fn new() -> io::Result<Signals> {
        let kinds =
            [SignalKind::interrupt(), SignalKind::terminate(), SignalKind::hangup(), SignalKind::quit()];
        let signals = kinds.into_iter().map(|kind| Ok((kind.as_raw_value(), signal(kind)?)));
        signals.collect::<io::Result<_>>().map(Signals)
    }

    /// Waits for the next signal, and returns its number.
    async fn next(&mut self) -> i32 {
        std::future::poll_fn(|context| {
            for (number, signal) in &mut self.0 {
                if signal.poll_recv(context).is_ready() {
                    return Poll::Ready(*number);
                }
            }
            Poll::Pending
        })
        .await
    }
}

//! Ctrl-C and SIGTERM. The first ends the load, the second skips the checks, and the third the cleanup.

use std::io;
use tokio::signal::unix::{Signal, SignalKind, signal};

/// Counter of signals. While it exists, they don't end the process.
#[derive(Debug)]
pub(super) struct Signals {
    interrupt: Signal,
    terminate: Signal,
    count: usize,
}

impl Signals {
    pub(super) fn new() -> io::Result<Signals> {
        let interrupt = signal(SignalKind::interrupt())?;
        let terminate = signal(SignalKind::terminate())?;

        Ok(Signals { interrupt, terminate, count: 0 })
    }

    /// Waits for another signal.
    pub(super) async fn next(&mut self) {
        tokio::select! {
            _ = self.interrupt.recv() => {}
            _ = self.terminate.recv() => {}
        }
        self.count += 1;
    }

    /// Waits for another signal that is not the first one.
    pub(super) async fn repeated(&mut self) {
        if self.count == 0 {
            self.next().await;
            super::terminal::note("the load has ended; press Ctrl-C again to skip this step");
        }
        self.next().await;
    }
}

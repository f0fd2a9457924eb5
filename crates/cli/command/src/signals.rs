//! Signals that ask the process to end.

use crate::failure::Failure;
use std::sync::atomic::{AtomicBool, Ordering};
use tokio::signal::unix::{Signal, SignalKind, signal};

static IS_INSTALLED: AtomicBool = AtomicBool::new(false);

/// Shutdown signals of the process: SIGINT and SIGTERM.
pub struct Signals {
    interrupt: Signal,
    terminate: Signal,
}

impl Signals {
    /// Installs the signal handlers.
    ///
    /// # Errors
    /// Error of the system.
    pub fn new() -> Result<Signals, Failure> {
        let signals = Signals {
            interrupt: signal(SignalKind::interrupt()).map_err(Failure::no_signals)?,
            terminate: signal(SignalKind::terminate()).map_err(Failure::no_signals)?,
        };
        IS_INSTALLED.store(true, Ordering::SeqCst);
        Ok(signals)
    }

    /// Whether this process shuts down gracefully on a signal. The handlers stay for the life of the process.
    pub fn handles(kind: SignalKind) -> bool {
        IS_INSTALLED.load(Ordering::SeqCst)
            && [SignalKind::interrupt(), SignalKind::terminate()].contains(&kind)
    }

    /// Waits for the next signal.
    pub async fn next(&mut self) {
        tokio::select! {
            _ = self.interrupt.recv() => {}
            _ = self.terminate.recv() => {}
        }
    }
}

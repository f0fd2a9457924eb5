//! Signals that ask the process to end.

use crate::failure::Failure;
use tokio::signal::unix::{Signal, SignalKind, signal};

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
        Ok(Signals {
            interrupt: signal(SignalKind::interrupt()).map_err(Failure::no_signals)?,
            terminate: signal(SignalKind::terminate()).map_err(Failure::no_signals)?,
        })
    }

    /// Waits for the next signal.
    pub async fn next(&mut self) {
        tokio::select! {
            _ = self.interrupt.recv() => {}
            _ = self.terminate.recv() => {}
        }
    }
}

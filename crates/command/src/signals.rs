//! Signals that ask the process to end.

use std::io;
use tokio::signal;

/// Shutdown signals of the process: SIGINT and SIGTERM.
#[cfg(unix)]
pub struct Signals {
    interrupt: signal::unix::Signal,
    terminate: signal::unix::Signal,
}

#[cfg(unix)]
impl Signals {
    /// Installs the signal handlers.
    ///
    /// # Errors
    /// Error of the system.
    pub fn new() -> io::Result<Signals> {
        use signal::unix::{SignalKind, signal};
        Ok(Signals {
            interrupt: signal(SignalKind::interrupt())?,
            terminate: signal(SignalKind::terminate())?,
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

/// Shutdown signals of the process: Ctrl-C.
#[cfg(not(unix))]
pub struct Signals;

#[cfg(not(unix))]
impl Signals {
    /// Does nothing; `next` installs the handler.
    ///
    /// # Errors
    /// Never fails.
    pub fn new() -> io::Result<Signals> {
        Ok(Signals)
    }

    /// Waits for the next signal.
    pub async fn next(&mut self) {
        // If no handler can be installed, the process can only be killed.
        if signal::ctrl_c().await.is_err() {
            std::future::pending::<()>().await;
        }
    }
}

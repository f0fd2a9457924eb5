//! Graceful shutdown on SIGINT, SIGTERM, or when the parent process ends. A second signal ends the process at once.

use crate::child;
use crate::failure::Failure;
use crate::systemd;
use pintle_config::ShutdownSignals;
use std::io;
use std::time::Duration;
use tokio::signal;
use tokio::task::JoinSet;

/// Listens for shutdown signals until it is dropped.
#[derive(Debug)]
pub(crate) struct ShutdownListener {
    stopping: ShutdownSignals,
    _listening: JoinSet<()>,
}

/// Exit status after a second signal, same as kube-apiserver.
const SECOND_SIGNAL_STATUS: i32 = 1;

impl ShutdownListener {
    /// Starts to listen for signals. Requests are served for `delay` after the first one.
    ///
    /// # Errors
    /// If signal handlers can't be installed.
    pub(crate) fn listen(delay: Duration) -> Result<ShutdownListener, Failure> {
        let system = |source| Failure::System { what: "can't wait for signals", source };
        let mut signals = Signals::new().map_err(system)?;
        let stopping = ShutdownSignals::default();
        let tokens = stopping.clone();
        let mut listening = JoinSet::new();
        listening.spawn(async move {
            tokio::select! {
                () = signals.next() => tracing::info!("shutdown started; a second signal ends the process at once"),
                () = child::parent_gone() => tracing::info!("shutdown started: the parent process has ended or closed its pipe"),
            }
            systemd::stopping();
            tokens.announced.cancel();
            tokio::select! {
                () = tokio::time::sleep(delay) => tokens.begun.cancel(),
                () = signals.next() => std::process::exit(SECOND_SIGNAL_STATUS),
            }
            signals.next().await;
            std::process::exit(SECOND_SIGNAL_STATUS);
        });
        Ok(ShutdownListener { stopping, _listening: listening })
    }

    /// Tokens that are cancelled at the first signal, and after the shutdown delay.
    pub(crate) fn signals(&self) -> ShutdownSignals {
        self.stopping.clone()
    }
}

/// Shutdown signals of the process: SIGINT and SIGTERM.
#[cfg(unix)]
pub(crate) struct Signals {
    interrupt: signal::unix::Signal,
    terminate: signal::unix::Signal,
}

#[cfg(unix)]
impl Signals {
    /// Installs the signal handlers.
    ///
    /// # Errors
    /// Error of the system.
    pub(crate) fn new() -> io::Result<Signals> {
        use signal::unix::{SignalKind, signal};
        Ok(Signals {
            interrupt: signal(SignalKind::interrupt())?,
            terminate: signal(SignalKind::terminate())?,
        })
    }

    /// Waits for the next signal.
    pub(crate) async fn next(&mut self) {
        tokio::select! {
            _ = self.interrupt.recv() => {}
            _ = self.terminate.recv() => {}
        }
    }
}

/// Shutdown signals of the process: Ctrl-C.
#[cfg(not(unix))]
pub(crate) struct Signals;

#[cfg(not(unix))]
impl Signals {
    /// Does nothing; `next` installs the handler.
    ///
    /// # Errors
    /// Never fails.
    pub(crate) fn new() -> io::Result<Signals> {
        Ok(Signals)
    }

    /// Waits for the next signal.
    pub(crate) async fn next(&mut self) {
        // If no handler can be installed, the process can only be killed.
        if signal::ctrl_c().await.is_err() {
            std::future::pending::<()>().await;
        }
    }
}

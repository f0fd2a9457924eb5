//! Graceful shutdown on SIGINT, SIGTERM, or when the parent process ends. A second signal ends the process at once.

use crate::child;
use crate::systemd;
use pintle_apiserver::ShutdownSignals;
use pintle_command::failure::Failure;
use pintle_command::signals::Signals;
use pintle_tools::ctl::exit_at_once;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::task::JoinSet;

/// Listens for shutdown signals until it is dropped.
#[derive(Debug)]
pub(crate) struct ShutdownListener {
    stopping: ShutdownSignals,
    _listening: JoinSet<()>,
}

/// Exit status after a second signal, same as kube-apiserver.
const SECOND_SIGNAL_STATUS: u8 = 1;

static WAS_REQUESTED: AtomicBool = AtomicBool::new(false);

/// Whether a signal or the parent process has asked this process to end.
pub(crate) fn was_requested() -> bool {
    WAS_REQUESTED.load(Ordering::SeqCst)
}

impl ShutdownListener {
    /// Starts to listen for signals. Requests are served for `delay` after the first one.
    ///
    /// # Errors
    /// If signal handlers can't be installed.
    pub(crate) fn listen(delay: Duration) -> Result<ShutdownListener, Failure> {
        let mut signals = Signals::new()?;
        let stopping = ShutdownSignals::default();
        let tokens = stopping.clone();

        let mut listening = JoinSet::new();
        listening.spawn(async move {
            tokio::select! {
                () = signals.next() => tracing::info!("shutdown started; a second signal ends the process at once"),
                () = child::parent_gone() => tracing::info!("shutdown started: the parent process has ended or closed its pipe"),
            }
            WAS_REQUESTED.store(true, Ordering::SeqCst);
            systemd::stopping();
            tokens.announced.cancel();

            tokio::select! {
                () = tokio::time::sleep(delay) => tokens.begun.cancel(),
                () = signals.next() => exit_at_once(SECOND_SIGNAL_STATUS),
            }

            signals.next().await;
            exit_at_once(SECOND_SIGNAL_STATUS);
        });
        Ok(ShutdownListener { stopping, _listening: listening })
    }

    /// Tokens that are cancelled at the first signal, and after the shutdown delay.
    pub(crate) fn signals(&self) -> ShutdownSignals {
        self.stopping.clone()
    }
}

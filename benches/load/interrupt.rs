//! Ctrl-C, SIGTERM and SIGHUP. They end a measurement and not the process, which still has to report and to clean up.

use crate::failure::Failure;
use pintle_launcher::Interrupts;
use std::pin::pin;
use std::sync::LazyLock;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::timeout;

/// Time in which interrupted work can return its results. A measurement does so at once.
const GRACE_PERIOD: Duration = Duration::from_millis(500);

static IS_INTERRUPTED: LazyLock<watch::Sender<bool>> = LazyLock::new(|| watch::Sender::new(false));

pub(crate) struct Signals(Interrupts);

impl Signals {
    pub(crate) fn listen() -> Result<Signals, Failure> {
        Ok(Signals(Interrupts::listen()?))
    }

    pub(crate) async fn next(&mut self) {
        self.0.next().await;
    }

    /// Runs work until a signal. Then [`interrupted`] returns, and work that does not end by itself is dropped.
    pub(crate) async fn guard<T>(
        &mut self,
        work: impl Future<Output = Result<T, Failure>>,
    ) -> Result<T, Failure> {
        let mut work = pin!(work);
        tokio::select! {
            result = &mut work => return result,
            () = self.next() => IS_INTERRUPTED.send_replace(true),
        };
        timeout(GRACE_PERIOD, work).await.unwrap_or(Err(Failure::Interrupted))
    }
}

/// Returns once guarded work has got a signal.
pub(crate) async fn interrupted() {
    let mut receiver = IS_INTERRUPTED.subscribe();
    receiver.wait_for(|is_interrupted| *is_interrupted).await.expect("the sender is static");
}

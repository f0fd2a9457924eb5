//! The signals after which a tool reports what it has, and cleans up.

use std::io;
use std::task::Poll;
use tokio::signal::unix::{Signal, SignalKind, signal};

/// Ctrl-C, SIGTERM and the SIGHUP of a closed terminal. While this exists, they don't end the process.
#[derive(Debug)]
pub struct Interrupts(Vec<Signal>);

impl Interrupts {
    /// Installs the signal handlers.
    ///
    /// # Errors
    /// Error of the system.
    pub fn listen() -> io::Result<Interrupts> {
        let mut kinds = vec![SignalKind::interrupt(), SignalKind::terminate()];
        // A handler would undo `nohup`.
        if is_ignored(SignalKind::hangup()) == Some(false) {
            kinds.push(SignalKind::hangup());
        }
        kinds.into_iter().map(signal).collect::<io::Result<_>>().map(Interrupts)
    }

    /// Waits for the next signal.
    pub async fn next(&mut self) {
        std::future::poll_fn(|context| {
            let has_arrived = self.0.iter_mut().any(|signal| signal.poll_recv(context).is_ready());
            if has_arrived { Poll::Ready(()) } else { Poll::Pending }
        })
        .await;
    }
}

/// Only Linux tells.
fn is_ignored(kind: SignalKind) -> Option<bool> {
    let status = std::fs::read_to_string("/proc/self/status").ok()?;
    let mask = status.lines().find_map(|line| line.strip_prefix("SigIgn:"))?;
    Some(u128::from_str_radix(mask.trim(), 16).ok()? & (1 << (kind.as_raw_value() - 1)) != 0)
}

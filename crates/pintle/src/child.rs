//! Child processes of `pintle dev`, which runs each server of a cluster in its own process.
//!
//! Standard input of a child is a pipe from its parent. The child shuts down when the pipe is closed, either by the
//! parent or by the system when the parent is killed. When it is ready, it prints a line to standard output.

use pintle_command::errln;
use std::io::{self, Write};
use std::sync::OnceLock;
use std::time::Duration;
use tokio_util::sync::CancellationToken;

/// First argument of a child process.
pub(crate) const FLAG: &str = "--child";
/// Line that a child process prints when it is ready.
pub(crate) const READY_LINE: &str = "serves";

/// Maximum duration of the shutdown after the parent has closed the pipe.
const END_MAX: Duration = Duration::from_secs(25);

/// Cancelled when the pipe is closed; only set in a child process.
static PARENT_GONE: OnceLock<CancellationToken> = OnceLock::new();

/// Marks this process as a child process, and watches the pipe.
pub(crate) fn watch_parent() {
    let parent_gone = CancellationToken::new();
    if PARENT_GONE.set(parent_gone.clone()).is_err() {
        return;
    }

    std::thread::spawn(move || {
        // An error of the pipe counts as its end.
        let _ = io::copy(&mut io::stdin(), &mut io::sink());
        parent_gone.cancel();

        std::thread::sleep(END_MAX);
        errln!("error: shutdown took longer than {END_MAX:?}");
        std::process::exit(1);
    });
}

/// Reports to the parent process, if any, that this server is ready.
pub(crate) fn report_ready() {
    if PARENT_GONE.get().is_some() {
        // The end of the parent is detected by the pipe.
        let _ = writeln!(io::stdout(), "{READY_LINE}");
    }
}

/// Waits until the parent process closes the pipe or ends; for ever if this is no child process.
pub(crate) async fn parent_gone() {
    match PARENT_GONE.get() {
        Some(parent_gone) => parent_gone.cancelled().await,
        None => std::future::pending().await,
    }
}

/// Whether the parent process has closed the pipe or ended, in which case all processes of the cluster end.
pub(crate) fn is_parent_gone() -> bool {
    PARENT_GONE.get().is_some_and(CancellationToken::is_cancelled)
}

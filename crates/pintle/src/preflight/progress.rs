//! Progress bars on standard error, if that is a terminal.

use indicatif::ProgressBar;
use pintle_command::terminal::progress_bar;
use std::time::Duration;

/// Bar that counts keys.
pub(super) fn keys(message: &'static str, total: u64) -> ProgressBar {
    progress_bar("{msg:10} [{bar:40}] {human_pos}/{human_len} keys {eta}", message, total)
}

/// Bar that counts bytes.
pub(super) fn bytes(message: &'static str) -> ProgressBar {
    progress_bar("{msg:10} [{bar:40}] {bytes}/{total_bytes} {eta}", message, 0)
}

/// Spinner for a step of unknown length.
pub(super) fn waiting(message: &'static str) -> ProgressBar {
    let spinner = progress_bar("{msg:10} {spinner}", message, 0);
    spinner.enable_steady_tick(Duration::from_millis(200));
    spinner
}

//! Progress bars on standard error, if that is a terminal.

use indicatif::{ProgressBar, ProgressFinish, ProgressStyle};
use std::time::Duration;

/// Bar that counts keys.
pub(super) fn keys(message: &'static str, total: u64) -> ProgressBar {
    bar("{msg:10} [{bar:40}] {human_pos}/{human_len} keys {eta}", message, total)
}

/// Bar that counts bytes.
pub(super) fn bytes(message: &'static str) -> ProgressBar {
    bar("{msg:10} [{bar:40}] {bytes}/{total_bytes} {eta}", message, 0)
}

/// Spinner for a step of unknown length.
pub(super) fn waiting(message: &'static str) -> ProgressBar {
    let spinner = bar("{msg:10} {spinner}", message, 0);
    spinner.enable_steady_tick(Duration::from_millis(200));
    spinner
}

/// The bar is removed when it is dropped.
fn bar(template: &str, message: &'static str, total: u64) -> ProgressBar {
    let style = ProgressStyle::with_template(template).expect("the templates above are valid");
    ProgressBar::new(total)
        .with_style(style.progress_chars("=> "))
        .with_message(message)
        .with_finish(ProgressFinish::AndClear)
}

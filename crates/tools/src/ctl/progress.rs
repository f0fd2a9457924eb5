//! Progress bar on standard error, if that is a terminal.

use indicatif::{ProgressBar, ProgressStyle};
use pintle_raftstore::backup::Stage;

/// Progress bar that is removed when dropped.
pub(super) struct Progress {
    bar: ProgressBar,
    stage: &'static str,
}

impl Progress {
    /// Creates a hidden bar, which appears with the first progress.
    pub(super) fn new() -> Progress {
        let bar = ProgressBar::new(0);
        if let Ok(style) =
            ProgressStyle::with_template("{msg:10} [{bar:40}] {bytes}/{total_bytes} {bytes_per_sec} {eta}")
        {
            bar.set_style(style.progress_chars("=> "));
        }
        Progress { bar, stage: "" }
    }

    /// Shows the number of processed bytes out of `total`.
    pub(super) fn show(&mut self, stage: &'static str, done: u64, total: u64) {
        if self.stage != stage {
            self.stage = stage;
            self.bar.reset();
            self.bar.set_message(stage);
        }
        self.bar.set_length(total);
        self.bar.set_position(done);
    }

    /// Same as [`Bar::show`], for operations on backups.
    pub(super) fn show_stage(&mut self, stage: Stage, done: u64, total: u64) {
        let name = match stage {
            Stage::Hashing => "hashing",
            Stage::Reading => "verifying",
            Stage::Writing => "writing",
            Stage::Copying => "copying",
        };
        self.show(name, done, total);
    }
}

impl Drop for Progress {
    fn drop(&mut self) {
        self.bar.finish_and_clear();
    }
}

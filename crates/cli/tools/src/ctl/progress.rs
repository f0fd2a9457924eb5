//! Progress bar on standard error, if that is a terminal.

use indicatif::ProgressBar;
use pintle_command::terminal::progress_bar;
use pintle_raftstore::backup::Stage;

/// Progress bar that is removed when dropped.
pub(super) struct Progress {
    bar: ProgressBar,
    stage: &'static str,
}

impl Progress {
    /// Creates a hidden bar, which appears with the first progress.
    pub(super) fn new() -> Progress {
        let template = "{msg:10} [{bar:40}] {bytes}/{total_bytes} {bytes_per_sec} {eta}";
        Progress { bar: progress_bar(template, "", 0), stage: "" }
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

    /// Same as [`Progress::show`], for operations on backups.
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

/// Callback for an operation on a backup, with a bar of its own.
pub(crate) fn of_stages() -> impl FnMut(Stage, u64, u64) {
    let mut progress = Progress::new();
    move |stage, done, total| progress.show_stage(stage, done, total)
}

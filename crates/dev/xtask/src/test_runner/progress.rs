//! Shows how many tests have ended: with a bar on a terminal, and otherwise with a line for every twentieth of them.

use super::summary::parse_time;
use indicatif::{ProgressBar, ProgressStyle};
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

const LINES_MAX: u64 = 20;

pub(super) struct Progress {
    bar: ProgressBar,
    ended: AtomicU64,
    total: u64,
}

impl Progress {
    pub(super) fn start(total: u64) -> Progress {
        let style = ProgressStyle::with_template("{spinner} {elapsed_precise} {wide_bar} {pos}/{len} tests");
        let bar = ProgressBar::new(total).with_style(style.expect("the template is valid"));
        bar.enable_steady_tick(Duration::from_millis(200));
        bar.suspend(|| println!("Running {total} tests"));
        Progress { bar, ended: AtomicU64::new(0), total }
    }

    /// Reads a line that a test program has just printed. A failure shows at once, and its message comes later.
    pub(super) fn read_line(&self, line: &str) {
        if parse_time(line).is_none() {
            return;
        }
        if line.contains(" ... FAILED") {
            self.print(line);
        }

        self.bar.inc(1);
        let ended = self.ended.fetch_add(1, Ordering::Relaxed) + 1;
        if self.bar.is_hidden() && ended.is_multiple_of(self.total.div_ceil(LINES_MAX)) {
            self.print(&format!("{ended}/{} tests after {} s", self.total, self.bar.elapsed().as_secs()));
        }
    }

    pub(super) fn print(&self, text: &str) {
        self.bar.suspend(|| println!("{text}"));
    }
}

impl Drop for Progress {
    fn drop(&mut self) {
        self.bar.finish_and_clear();
    }
}

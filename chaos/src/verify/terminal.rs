//! Output for people. A closed pipe is no error here: Ctrl-C also ends a `tee`, and the cleanup must still run.

use std::io::{self, Write};
use std::time::Duration;

/// Prints a line about the run to standard error.
pub(super) fn note(text: &str) {
    let _closed = writeln!(io::stderr(), "{}", printable(text));
}

/// Prints results to standard output.
pub(super) fn print(text: &str) {
    let _closed = writeln!(io::stdout(), "{}", printable(text));
}

/// Minutes and seconds, such as `2:05`, after the hours if there are any.
pub(super) fn clock(time: Duration) -> String {
    let seconds = time.as_secs();
    match seconds / 3600 {
        0 => format!("{}:{:02}", seconds / 60, seconds % 60),
        hours => format!("{hours}:{:02}:{:02}", seconds / 60 % 60, seconds % 60),
    }
}

/// A latency or the length of a gap, such as `12 ms` or `3.4 s`.
pub(super) fn span(duration: Duration) -> String {
    if duration < Duration::from_secs(1) {
        return format!("{:.0} ms", duration.as_secs_f64() * 1000.0);
    }
    format!("{:.1} s", duration.as_secs_f64())
}

/// Text of a server must not control the terminal.
fn printable(text: &str) -> String {
    text.replace(|c: char| c.is_control() && c != '\n', "\u{fffd}")
}

//! Logs of running processes.
//!
//! A process writes to its file itself, and waits for each line, so a test sees what was logged before a response.
//! With a pipe, the reader could be behind, and the server would drop lines while it is.

use std::fs::File;
use std::path::Path;

/// Opens a log for the standard error of a process. Lines of earlier processes stay.
pub(crate) fn open(path: &Path) -> File {
    File::options().create(true).append(true).open(path).unwrap()
}

/// Complete lines of a log. The process may be in the middle of the next one.
pub(crate) fn read(path: &Path) -> String {
    let bytes = std::fs::read(path).unwrap();
    let end = bytes.iter().rposition(|byte| *byte == b'\n').map_or(0, |last| last + 1);
    String::from_utf8_lossy(&bytes[..end]).into_owned()
}

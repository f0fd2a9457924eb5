//! File mode creation mask of the process.

use rustix::fs::Mode;
use rustix::process::umask;

/// Makes new files accessible to their owner only: storage holds every Secret, and some libraries create files without
/// an explicit mode.
pub(crate) fn restrict() {
    umask(Mode::RWXG | Mode::RWXO);
}

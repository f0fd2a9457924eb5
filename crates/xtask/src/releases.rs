//! Compatibility with earlier releases.

use crate::Outcome;
use crate::failure::Failure;
use crate::program;
use std::path::Path;
use std::process::Command;

const CHECK: &str = "../shared/released/check.py";

/// Checks that a program has the commands and flags of earlier releases, and reads their data directories. Skipped if that
/// data is not available beside the repository.
///
/// # Errors
/// If a check fails.
pub(crate) fn test(program: &Path) -> Outcome {
    if !Path::new(CHECK).exists() {
        return Err(Failure::Missing(CHECK.to_owned()));
    }
    program::run(Command::new("python3").arg(CHECK).arg(program))
}

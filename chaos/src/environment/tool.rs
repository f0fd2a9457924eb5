//! Execution of system programs.

use crate::failure::Failure;
use std::path::Path;
use std::process::{Command, Stdio};

/// Runs a program, and returns its output.
///
/// # Errors
/// [`Failure::Tool`] with its standard error.
pub(crate) fn run(argv: &[&str]) -> Result<String, Failure> {
    let failed = |reason: String| Failure::Tool { command: argv.join(" "), reason };
    let (program, arguments) = argv.split_first().ok_or_else(|| failed("empty command".to_owned()))?;

    let output = Command::new(program).args(arguments).stdin(Stdio::null()).output();
    let output = output.map_err(|error| failed(error.to_string()))?;
    if output.status.success() {
        return Ok(String::from_utf8_lossy(&output.stdout).into_owned());
    }

    let message = String::from_utf8_lossy(&output.stderr).trim().to_owned();
    Err(failed(if message.is_empty() { output.status.to_string() } else { message }))
}

/// Copies a directory with its attributes. Sparse files stay sparse.
pub(crate) fn copy_directory(from: &Path, to: &Path) -> Result<(), Failure> {
    run(&["cp", "-a", "--sparse=always", &from.to_string_lossy(), &to.to_string_lossy()]).map(drop)
}

/// Whether a program is installed.
pub(crate) fn exists(program: &str) -> bool {
    let path = std::env::var_os("PATH").unwrap_or_default();
    std::env::split_paths(&path)
        .chain(["/usr/sbin".into(), "/sbin".into()])
        .any(|directory| directory.join(program).is_file())
}

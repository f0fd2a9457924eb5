//! Execution of other programs: cargo, openssl, python3.

use crate::Outcome;
use crate::failure::Failure;
use pintle_meta::Value;
use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};

/// The cargo that started this command.
pub(crate) fn cargo(words: &[&str]) -> Command {
    let mut command = Command::new(std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into()));
    command.args(words);
    command
}

/// Path of the server under test, in the same directory as this program.
///
/// # Errors
/// If the path of this program is unknown.
pub(crate) fn server() -> Result<PathBuf, Failure> {
    built("pintle")
}

/// Path of a program of the workspace, in the same directory as this program.
///
/// # Errors
/// If the path of this program is unknown.
pub(crate) fn built(name: &str) -> Result<PathBuf, Failure> {
    let own = std::env::current_exe().map_err(|error| Failure::file(Path::new("cargo xtask"), error))?;
    Ok(own.with_file_name(name))
}

/// Runs a command with its output on the terminal.
///
/// # Errors
/// If it can't be started, or its exit status is not 0.
pub(crate) fn run(command: &mut Command) -> Outcome {
    let status = command.stdin(Stdio::null()).status().map_err(|error| failure(command, error))?;
    if status.success() { Ok(()) } else { Err(failure(command, format!("failed: {status}"))) }
}

/// Runs a command and captures its output. The exit status is not checked.
///
/// # Errors
/// If it can't be started.
pub(crate) fn output(command: &mut Command) -> Result<Output, Failure> {
    command.stdin(Stdio::null()).output().map_err(|error| failure(command, error))
}

/// Runs a command, and returns its standard output.
///
/// # Errors
/// Same as [`run`]. The error has what the program has printed to the standard error.
pub(crate) fn stdout(command: &mut Command) -> Result<Vec<u8>, Failure> {
    let output = output(command)?;
    if !output.status.success() {
        let message = String::from_utf8_lossy(&output.stderr);
        return Err(failure(command, format!("failed: {}\n{}", output.status, message.trim_end())));
    }
    Ok(output.stdout)
}

/// Like [`stdout`], as text without the last line break.
pub(crate) fn printed(command: &mut Command) -> Result<String, Failure> {
    Ok(String::from_utf8_lossy(&stdout(command)?).trim_end().to_owned())
}

/// Runs `cargo metadata` with further arguments.
///
/// # Errors
/// Same as [`stdout`], or if it prints no JSON.
pub(crate) fn cargo_metadata(arguments: &[&str]) -> Result<Value, Failure> {
    let mut command = cargo(&["metadata", "--format-version=1"]);
    let printed = stdout(command.args(arguments))?;
    pintle_meta::value::parse(&printed)
        .map_err(|error| failure(&command, format!("printed no JSON: {error}")))
}

/// Whether a program is installed. `question` is a harmless argument, such as `--version`.
pub(crate) fn exists(program: &str, question: &str) -> bool {
    let mut command = Command::new(program);
    command.arg(question).stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
    command.status().is_ok_and(|status| status.success())
}

/// Error of a command.
pub(crate) fn failure(command: &Command, reason: impl ToString) -> Failure {
    let words = std::iter::once(command.get_program()).chain(command.get_args());
    let words: Vec<_> = words.map(|word| word.to_string_lossy()).collect();
    Failure::Program { program: words.join(" "), reason: reason.to_string() }
}

//! Arguments that name a file or directory which a command writes.

use std::path::PathBuf;

/// Parses such an argument.
///
/// # Errors
/// For `-`, which means standard output to other programs. As a file name, it would leave a pipe empty without an error.
pub fn parse(text: &str) -> Result<PathBuf, &'static str> {
    if text == "-" {
        return Err("this command does not write to standard output; name a path, or `./-` for that name");
    }
    Ok(text.into())
}

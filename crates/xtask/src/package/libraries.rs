//! Shared libraries of a program.

use crate::failure::Failure;
use crate::program;
use std::path::{Path, PathBuf};
use std::process::Command;

/// Paths of the libraries and of the dynamic linker, as `ldd` prints them; none if the program is static.
///
/// # Errors
/// If `ldd` can't be started, or a library is missing.
pub(super) fn libraries(program: &Path) -> Result<Vec<PathBuf>, Failure> {
    let printed = program::output(Command::new("ldd").arg(program))?;
    parse(&String::from_utf8_lossy(&printed.stdout))
}

/// Parses lines such as `libc.so.6 => /lib/x86_64-linux-gnu/libc.so.6 (0x00007f00)`.
fn parse(printed: &str) -> Result<Vec<PathBuf>, Failure> {
    let mut paths = Vec::new();
    for line in printed.lines() {
        if line.contains("not found") {
            let reason = format!("the program needs a library that is missing: {}", line.trim());
            return Err(Failure::Found(reason));
        }
        if let Some(path) = line.split_whitespace().find(|word| word.starts_with('/')) {
            paths.push(PathBuf::from(path));
        }
    }
    Ok(paths)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn output_of_ldd_is_parsed() {
        let printed = "\tlinux-vdso.so.1 (0x00007ffe)\n\tlibc.so.6 => /lib/x86_64-linux-gnu/libc.so.6 (0x00007f00)\n\
                       \t/lib64/ld-linux-x86-64.so.2 (0x00007f01)\n";
        let expected = ["/lib/x86_64-linux-gnu/libc.so.6", "/lib64/ld-linux-x86-64.so.2"].map(PathBuf::from);
        assert_eq!(parse(printed).unwrap(), expected);

        assert!(parse("\tstatically linked\n").unwrap().is_empty());
        let missing = parse("\tlibz.so.1 => not found\n").unwrap_err().to_string();
        assert!(missing.ends_with("libz.so.1 => not found"), "{missing}");
    }
}

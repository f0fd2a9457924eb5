//! The packaged program, and facts that all packages contain.

use super::read;
use crate::failure::Failure;
use crate::program::{self, cargo};
use std::path::{Path, PathBuf};
use std::process::Command;

/// The program and its origin.
pub(super) struct Release {
    /// Path of the program.
    pub(super) binary: PathBuf,
    /// Content of the program.
    pub(super) program: Vec<u8>,
    /// Version of the workspace.
    pub(super) version: &'static str,
    /// Processor architecture, with the name that Go and Debian use.
    pub(super) architecture: &'static str,
    /// Time of all files in seconds since 1970.
    pub(super) time: u64,
}

impl Release {
    /// Reads a program, or builds it.
    ///
    /// # Errors
    /// If the build fails, the file can't be read, or the time is invalid.
    pub(super) fn load(binary: Option<&Path>) -> Result<Release, Failure> {
        let binary = match binary {
            Some(binary) => binary.to_owned(),
            None => build()?,
        };
        Ok(Release {
            program: read(&binary)?,
            binary,
            version: env!("CARGO_PKG_VERSION"),
            architecture: match std::env::consts::ARCH {
                "x86_64" => "amd64",
                "aarch64" => "arm64",
                other => other,
            },
            time: time()?,
        })
    }
}

/// Builds the program with the profile `release`.
fn build() -> Result<PathBuf, Failure> {
    program::run(&mut cargo(&["build", "--release", "--locked", "--package", "pintle"]))?;
    // This program is in `target/debug`, or in the directory of another profile.
    Ok(program::built("pintle")?.with_file_name("../release/pintle"))
}

/// `SOURCE_DATE_EPOCH` (reproducible-builds.org), or the time of the last commit.
fn time() -> Result<u64, Failure> {
    let text = match std::env::var("SOURCE_DATE_EPOCH") {
        Ok(text) => text,
        Err(_) => {
            let commit = program::output(Command::new("git").args(["log", "-1", "--format=%ct"]))?;
            String::from_utf8_lossy(&commit.stdout).trim().to_owned()
        }
    };
    text.parse().map_err(|_| {
        Failure::Found(
            "this is no git repository: set SOURCE_DATE_EPOCH to the time of the release in seconds since 1970"
                .to_owned(),
        )
    })
}

//! Test of `cargo install`, which uses neither the settings in `.cargo/config.toml` nor, by default, `Cargo.lock`.
//!
//! It builds all dependencies again. Therefore, successful installations are recorded, and `cargo verify` only runs the
//! test if a manifest has changed since.

use crate::Outcome;
use crate::failure::Failure;
use crate::file::{entries, read, sha256, write};
use crate::program::{self, cargo, linting};
use std::fs;
use std::path::{Path, PathBuf, absolute};
use std::process::Command;

/// Hashes of the files that decided the last recorded installation.
const RECORD: &str = ".ci/installed";
/// Directory of the installed program and of its build.
const DIRECTORY: &str = "target/install";

/// Flags of `cargo xtask install`.
#[derive(clap::Args, Default)]
pub(crate) struct Args {
    /// Install an optimized program, as users do; this takes about four times as long
    #[arg(long)]
    release: bool,
}

/// Tests the installation, and records it.
///
/// # Errors
/// If the installation fails, or the program does not work.
pub(crate) fn run(args: &Args) -> Outcome {
    test(args)?;
    write(Path::new(RECORD), inputs()?)
}

/// Tests the installation unless it is recorded.
///
/// # Errors
/// If the installation fails, or the program does not work.
pub(crate) fn run_if_changed() -> Outcome {
    let inputs = inputs()?;
    if fs::read(RECORD).is_ok_and(|recorded| recorded == inputs) {
        println!("up to date: no input has changed since the installation recorded in {RECORD}");
        return Ok(());
    }

    test(&Args::default())?;
    println!("`cargo xtask install` records this installation, which is skipped until the next change");
    Ok(())
}

/// Installs `pintle` from this work tree, and tests the program.
fn test(args: &Args) -> Outcome {
    let directory = absolute(DIRECTORY).map_err(|error| Failure::file(Path::new(DIRECTORY), error))?;

    let mut command = cargo(&["install", "--quiet", "--force", "--path", "crates/pintle"]);
    command.arg("--root").arg(&directory).arg("--target-dir").arg(directory.join("build"));
    // An empty value overrides the flags of the workspace.
    command.env("RUSTFLAGS", "");
    if !args.release {
        command.arg("--debug");
    }
    program::run(&mut command)?;

    let program = directory.join("bin/pintle");
    program::run(Command::new(&program).arg("version"))?;

    let mut tests = cargo(&["tests", "--quiet", "--test", "operations", "releases::"]);
    program::run(linting(&mut tests).env("PINTLE_TEST_BINARY", program))
}

/// Hashes of the manifests, which select dependencies, features and compiler flags, and of the code that depends on the
/// feature `jemalloc`. All other files are compiled by other stages in the same way.
fn inputs() -> Result<Vec<u8>, Failure> {
    let own = ["Cargo.toml", "crates/pintle/src/main.rs", "crates/profiling/src/heap/jemalloc.rs"];
    let mut files = Vec::from(own.map(PathBuf::from));
    let packages = entries(Path::new("crates"))?.into_iter().filter(|path| !path.ends_with("xtask"));
    files.extend(packages.map(|package| package.join("Cargo.toml")));
    files.retain(|file| file.is_file());

    let mut lines = String::new();
    for file in files {
        lines += &format!("{} *{}\n", sha256(read(&file)?), file.display());
    }
    Ok(lines.into_bytes())
}

//! Builds the programs under test, so that tests never run stale ones.

use pintle_skip::path_in_variable;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::OnceLock;

/// Arguments for cargo. With `--test`, cargo chooses the same dependency features as for the whole workspace
/// and its tests, so that it reuses the built dependencies.
const BUILD: [&str; 6] = ["build", "--quiet", "--workspace", "--test", "command", "--bin"];

/// Path of the `pintle` binary: that in `PINTLE_TEST_BINARY`, or one that is built when it is missing or out of date.
pub fn pintle() -> &'static Path {
    static PINTLE: OnceLock<PathBuf> = OnceLock::new();
    PINTLE.get_or_init(|| path_in_variable("PINTLE_TEST_BINARY").unwrap_or_else(|| build("pintle")))
}

/// Path of the developer commands, which are built in the same way.
pub fn xtask() -> &'static Path {
    static XTASK: OnceLock<PathBuf> = OnceLock::new();
    XTASK.get_or_init(|| build("pintle-xtask"))
}

/// Path of `pintle-chaos`, which is built in the same way.
pub fn pintle_chaos() -> &'static Path {
    static CHAOS: OnceLock<PathBuf> = OnceLock::new();
    CHAOS.get_or_init(|| build("pintle-chaos"))
}

/// Path of `pintle-load`, which is built in the same way.
pub fn pintle_load() -> &'static Path {
    static LOAD: OnceLock<PathBuf> = OnceLock::new();
    LOAD.get_or_init(|| build("pintle-load"))
}

fn build(program: &str) -> PathBuf {
    let target = target();
    let mut command = cargo();
    command.args(BUILD).arg(program).arg("--target-dir").arg(&target);
    if !cfg!(feature = "jemalloc") {
        command.arg("--no-default-features");
    }

    command.current_dir(env!("CARGO_MANIFEST_DIR"));
    assert!(command.status().unwrap().success(), "`cargo build` failed");
    target.join("debug").join(program)
}

/// The cargo that runs the tests.
pub(crate) fn cargo() -> Command {
    let mut command = Command::new(std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into()));
    // `cargo tests` sets it for the test harness. With it, cargo would compile many dependencies again.
    command.env_remove("RUSTC_BOOTSTRAP");
    command
}

/// Cargo's target directory. A test lies in `<target>/<profile>/deps`, a program in `<target>/<profile>`.
pub fn target() -> PathBuf {
    let mut path = std::env::current_exe().unwrap();
    path.pop();
    if path.ends_with("deps") {
        path.pop();
    }
    path.pop();
    path
}

/// Creates a directory below the target directory that outlives the test, for downloads.
pub(crate) fn kept(name: &str) -> PathBuf {
    let directory = target().join("clients").join(name);
    std::fs::create_dir_all(&directory).unwrap();
    directory
}

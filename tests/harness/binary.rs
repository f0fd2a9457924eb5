//! The programs under test. They lie beside the test programs, and the command that starts the tests builds them.

use pintle_skip::path_in_variable;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::LazyLock;

/// The variable that names a `pintle` to test in place of the debug build.
const TEST_BINARY: &str = "PINTLE_TEST_BINARY";

/// Path of the `pintle` under test: that in `PINTLE_TEST_BINARY`, or the debug build.
pub fn pintle() -> &'static Path {
    static PINTLE: LazyLock<PathBuf> =
        LazyLock::new(|| path_in_variable(TEST_BINARY).unwrap_or_else(|| built("pintle")));
    &PINTLE
}

/// Path of the developer commands.
pub fn xtask() -> PathBuf {
    built("pintle-xtask")
}

/// Path of `pintle-chaos`.
pub fn pintle_chaos() -> PathBuf {
    built("pintle-chaos")
}

/// Path of `pintle-load`.
pub fn pintle_load() -> PathBuf {
    built("pintle-load")
}

fn built(program: &str) -> PathBuf {
    let path = target().join("debug").join(program);
    assert!(path.exists(), "{} is missing; `cargo verify` builds it", path.display());
    path
}

/// Builds programs of the workspace, unless `PINTLE_TEST_BINARY` names a program. This is the first step of
/// commands such as `cargo conform`, for which cargo builds only the command itself. Tests never call it.
pub fn build_programs(programs: &[&str]) {
    if path_in_variable(TEST_BINARY).is_some() {
        return;
    }

    let mut cargo = Command::new(std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into()));
    cargo.args(["build", "--quiet", "--no-default-features"]);
    cargo.args(programs.iter().map(|program| format!("--bin={program}")));
    cargo.arg("--target-dir").arg(target()).current_dir(pintle_skip::repository());
    assert!(cargo.status().unwrap().success(), "`cargo build` failed");
}

/// Like [`pintle`], after [`build_programs`].
pub fn newly_built_pintle() -> &'static Path {
    build_programs(&["pintle"]);
    pintle()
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

//! Reports tests that can't run on this machine, and selects the long form of tests. Only tests and developer
//! commands use this crate.

use std::fmt::Display;
use std::io::Write;
use std::path::{Path, PathBuf};

/// Environment variable that turns a skip into a failure.
const FAIL_ON_SKIP: &str = "PINTLE_FAIL_ON_SKIP";

/// Environment variable that selects the long form of tests.
const LONG_TESTS: &str = "PINTLE_LONG_TESTS";

/// Whether randomized and soak tests run all their iterations: `PINTLE_LONG_TESTS=1`, as `cargo xtask long`
/// sets it. The short form must cross the same limits, only less often.
pub fn is_long_run() -> bool {
    std::env::var_os(LONG_TESTS).is_some_and(|value| value == "1")
}

/// Reports that the current test, or the rest of it, does not run. `reason` says what to install.
///
/// # Panics
/// If `PINTLE_FAIL_ON_SKIP` is set, as in CI.
#[track_caller]
pub fn skip(reason: impl Display) {
    notify(&reason);
    assert!(std::env::var_os(FAIL_ON_SKIP).is_none(), "skipped while {FAIL_ON_SKIP} is set: {reason}");
}

/// Path of reference data in `../shared`, beside the repository, or in `$PINTLE_SHARED`. If it is missing, reports a
/// skip and returns `None`.
///
/// # Panics
/// Like [`skip`].
#[track_caller]
pub fn shared(relative: &str) -> Option<PathBuf> {
    let directory = match std::env::var_os("PINTLE_SHARED") {
        Some(directory) => PathBuf::from(directory),
        None => Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../shared"),
    };
    let Ok(path) = directory.join(relative).canonicalize() else {
        skip(format_args!("put the reference data ({relative}) into ../shared, or set PINTLE_SHARED"));
        return None;
    };
    Some(path)
}

/// Writes to the real stderr: the test harness captures `eprintln!`, and shows it only for failed tests.
fn notify(reason: &dyn Display) {
    // The harness names each thread after its test.
    let line = match std::thread::current().name() {
        None | Some("main") => format!("SKIPPED: {reason}\n"),
        Some(test) => format!("SKIPPED {test}: {reason}\n"),
    };
    std::io::stderr().write_all(line.as_bytes()).expect("stderr is open");
}

//! Reports tests that can't run on this machine, finds files outside the repository, and selects the long form of
//! tests. Only tests and developer commands use this crate.

pub mod releases;

use std::fmt::Display;
use std::io::Write;
use std::path::{Path, PathBuf};

/// Environment variable that turns a skip into a failure.
const FAIL_ON_SKIP: &str = "PINTLE_FAIL_ON_SKIP";

/// Environment variable that selects the long form of tests.
const LONG_TESTS: &str = "PINTLE_LONG_TESTS";

/// Environment variable with the seed of all random choices of tests.
pub const SEED: &str = "PINTLE_SEED";

/// Environment variable that names the directory with the files of other projects.
const EXTERNAL_DATA: &str = "PINTLE_EXTERNAL_DATA";
/// Page that says where those files are published.
const EXTERNAL_DATA_PAGE: &str = "tests/external-data/README.md";

/// Directory with the programs that `.ci/tools` installs, from the top of the repository.
pub const TOOLS: &str = "target/tools";

/// Whether randomized and soak tests run all their iterations: `PINTLE_LONG_TESTS=1`, as `cargo xtask long`
/// sets it. The short form must cross the same limits, only less often.
pub fn is_long_run() -> bool {
    std::env::var_os(LONG_TESTS).is_some_and(|value| value == "1")
}

/// Seed for the random choices of a test: `PINTLE_SEED`, or else 1. `cargo verify` derives it from the commit.
///
/// # Panics
/// If the variable is no number.
pub fn seed() -> u64 {
    let Ok(text) = std::env::var(SEED) else { return 1 };
    text.parse().unwrap_or_else(|error| panic!("{SEED} is {text:?}: {error}"))
}

/// Reports that the current test, or the rest of it, does not run. `reason` says what to install.
///
/// # Panics
/// If `PINTLE_FAIL_ON_SKIP` is set, as in CI.
#[track_caller]
pub fn skip(reason: impl Display) {
    skip_optional(&reason);
    assert!(std::env::var_os(FAIL_ON_SKIP).is_none(), "skipped while {FAIL_ON_SKIP} is set: {reason}");
}

/// Like [`skip`], for what CI need not have either: it never fails the test.
pub fn skip_optional(reason: impl Display) {
    // The harness names each thread after its test.
    let line = match std::thread::current().name() {
        None | Some("main") => format!("SKIPPED: {reason}\n"),
        Some(test) => format!("SKIPPED {test}: {reason}\n"),
    };
    // The harness captures `eprintln!`, and shows it only for failed tests.
    std::io::stderr().write_all(line.as_bytes()).expect("stderr is open");
}

/// Path of a file that `.ci/tools` installs below `target/tools`. If it is missing, reports a skip and returns `None`.
///
/// # Panics
/// Like [`skip`].
#[track_caller]
pub fn tool(file: &str) -> Option<PathBuf> {
    let path = repository().join(TOOLS).join(file);
    if !path.exists() {
        skip(format_args!("run .ci/tools, which installs {TOOLS}/{file}"));
        return None;
    }
    Some(path)
}

/// Path of a set of files that another project publishes, in `$PINTLE_EXTERNAL_DATA`. If it is missing, reports a
/// skip and returns `None`.
///
/// # Panics
/// Like [`skip`], but only if the variable is set.
#[track_caller]
pub fn external_data(set: &str) -> Option<PathBuf> {
    find_external_data(set, skip)
}

/// Like [`external_data`], for a set that CI need not have: it never fails the test.
pub fn optional_external_data(set: &str) -> Option<PathBuf> {
    find_external_data(set, skip_optional)
}

fn find_external_data(set: &str, report_missing: fn(String)) -> Option<PathBuf> {
    let Some(directory) = path_in_variable(EXTERNAL_DATA) else {
        skip_optional(format_args!(
            "set {EXTERNAL_DATA} to a directory with {set}; see {EXTERNAL_DATA_PAGE}"
        ));
        return None;
    };

    let path = directory.join(set);
    if !path.exists() {
        let directory = directory.display();
        report_missing(format!(
            "{EXTERNAL_DATA} is {directory}, which lacks {set}; see {EXTERNAL_DATA_PAGE}"
        ));
        return None;
    }
    Some(path)
}

/// Path in an environment variable, unless that is unset or empty. A relative one starts at the top of the repository,
/// because each test runs in the directory of its package.
pub fn path_in_variable(variable: &str) -> Option<PathBuf> {
    let path = std::env::var_os(variable).filter(|path| !path.is_empty())?;
    Some(repository().join(path))
}

/// Top directory of the repository.
pub fn repository() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR")).ancestors().nth(3).expect("this crate is in crates/dev/skip")
}

//! Runs tests with cargo-nextest. `.config/nextest.toml` has its settings.

use super::Gate;
use super::results::Results;
use super::tiers::Tier;
use crate::Outcome;
use crate::failure::Failure;
use crate::file::read_text;
use crate::program;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

/// Where nextest writes the results of a run.
const REPORT: &str = "target/nextest/default/junit.xml";

/// Like [`run`], for a filter that must match a test. Otherwise a renamed module would leave its suite empty.
///
/// # Errors
/// Also if no test matches.
pub(super) fn run_some(gate: &Gate, filter: &str, repeat: Option<u16>, results: &mut Results) -> Outcome {
    let before = results.len();
    run(gate, Tier::Processes, filter, repeat, results)?;
    if results.len() == before {
        return Err(Failure::Found(format!("no test matches {filter}")));
    }
    Ok(())
}

/// Runs the tests that match a filter, as many at a time as suits `tier`, and adds them to `results`.
///
/// # Errors
/// If a test fails, or nextest is not installed.
pub(super) fn run(
    gate: &Gate,
    tier: Tier,
    filter: &str,
    repeat: Option<u16>,
    results: &mut Results,
) -> Outcome {
    let report = Path::new(REPORT);
    // If nextest fails before the first test, the report of an earlier run must not be read.
    if let Err(error) = std::fs::remove_file(report)
        && error.kind() != ErrorKind::NotFound
    {
        return Err(Failure::file(report, error));
    }

    let mut nextest = gate.command(installed()?);
    nextest.args(["nextest", "run", "--no-default-features", "--workspace", "--cargo-quiet"]);
    // These flags override what a user's environment says.
    nextest.args(["--profile=default", "--retries=0", "--no-fail-fast", "--no-tests=pass"]);
    nextest.arg(format!("--test-threads={}", tier.threads())).args(["--filterset", filter]);
    nextest.args(repeat.map(|count| format!("--stress-count={count}")));
    // The tests of packages run `cargo metadata`.
    nextest.env("CARGO_NET_OFFLINE", "true");

    let status = nextest.status().map_err(|error| program::failure(&nextest, error))?;
    let failed = if report.exists() { results.add(&read_text(report)?) } else { 0 };
    match (status.success(), failed) {
        (true, 0) => Ok(()),
        (false, 0) => Err(Failure::Found(format!("nextest failed before its tests had ended: {status}"))),
        (_, failed) => Err(Failure::Found(format!("{failed} tests failed"))),
    }
}

/// The nextest of `.ci/tools`, or else the one in `PATH`.
fn installed() -> Result<PathBuf, Failure> {
    let of_tools = pintle_skip::repository().join(pintle_skip::TOOLS).join("nextest/bin/cargo-nextest");
    if of_tools.exists() {
        return Ok(of_tools);
    }
    if program::exists("cargo-nextest", "--version") {
        return Ok("cargo-nextest".into());
    }
    Err(Failure::Found(
        "cargo-nextest is missing; run .ci/tools, or `cargo install --locked cargo-nextest`".into(),
    ))
}

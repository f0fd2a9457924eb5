//! The one build that all tests use, and the tests that cargo runs without nextest.

use super::Gate;
use crate::Outcome;
use crate::failure::Failure;
use crate::program;
use std::collections::BTreeSet;
use std::fmt::Display;
use std::io::{BufRead, BufReader};
use std::process::Stdio;

/// The packages with examples in doc comments. All others turn those off in their manifests, which `--doc` ignores. With
/// `pintle-features`, cargo reuses the build of the workspace.
pub(super) const WITH_DOC_TESTS: &str =
    "--package=pintle-testing --package=pintle-testkit --package=pintle-features";

/// The filter of nextest for the tests of `cargo tests`, which CI does not run a second time.
pub(super) const README_TESTS: &str =
    "binary(=command) | binary(=scripted) | binary(=cache) | binary(=pintle-conform)";

/// Builds all programs and tests with clippy as the compiler, and returns the number of its warnings.
///
/// Warnings are not denied, so that the tests can still run. Cargo repeats them for crates that it does not compile again.
///
/// # Errors
/// If a crate does not compile.
pub(super) fn all_targets(gate: &Gate) -> Result<usize, Failure> {
    let mut cargo = gate.cargo(
        "build --locked --keep-going --no-default-features --workspace --all-targets --message-format=json",
    );
    let mut child = cargo.stdout(Stdio::piped()).spawn().map_err(|error| program::failure(&cargo, error))?;
    let printed = print_diagnostics(BufReader::new(child.stdout.take().expect("it is a pipe")));

    let status = child.wait().map_err(|error| program::failure(&cargo, error))?;
    if !status.success() {
        return Err(program::failure(&cargo, format!("failed: {status}")));
    }
    printed
}

/// Prints the messages of the compiler as cargo reports them, and returns their number. A library and its tests have the
/// same ones, which count once.
fn print_diagnostics(output: impl BufRead) -> Result<usize, Failure> {
    let unreadable = |error: &dyn Display| Failure::Found(format!("can't read the output of cargo: {error}"));

    let mut printed = BTreeSet::new();
    for line in output.lines() {
        let line = line.map_err(|error| unreadable(&error))?;
        let message = pintle_meta::value::parse(line.as_bytes()).map_err(|error| unreadable(&error))?;

        let text = message.text_at(&["message", "rendered"]);
        if message.text_at(&["reason"]) == "compiler-message" && printed.insert(text.to_owned()) {
            eprint!("{text}");
        }
    }
    Ok(printed.len())
}

/// Runs `cargo tests`. Its tests find no program but `pintle`, and no data outside of the repository. So a test that
/// needs more fails on every machine, and not only on that of a new user.
pub(super) fn readme_tests(gate: &Gate) -> Outcome {
    let hidden = ["PATH", "KUBECTL", "KUBERNETES_SERVER_BIN", "PINTLE_EXTERNAL_DATA", "PINTLE_RELEASES"];
    let words = hidden.map(|variable| format!(", '{variable}=/nonexistent'")).concat();
    let runner = format!("target.'cfg(unix)'.runner = ['env', 'PINTLE_FAIL_ON_SKIP=1'{words}]");

    program::run(gate.cargo("tests --quiet --no-fail-fast --config").arg(runner))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn filter_names_the_programs_of_the_alias() {
        let config = include_str!("../../../../../.cargo/config.toml");
        let alias = config.lines().find_map(|line| line.strip_prefix("tests = ")).unwrap().trim_matches('"');
        let programs = alias.split(' ').filter_map(|word| word.split_once('='));

        let filters = Vec::from_iter(programs.map(|(_, name)| format!("binary(={name})")));
        assert_eq!(filters.join(" | "), README_TESTS);
    }

    #[test]
    fn warning_of_a_library_and_of_its_tests_counts_once() {
        let output = br#"{"reason":"compiler-message","message":{"rendered":"warning: unused\n"}}
{"reason":"compiler-artifact","fresh":true}
{"reason":"compiler-message","message":{"rendered":"warning: unused\n"}}
"#;
        assert_eq!(print_diagnostics(&output[..]).unwrap(), 1);
    }
}

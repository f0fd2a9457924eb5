//! The one build that all tests use, and the tests that cargo runs without nextest.

use super::Gate;
use crate::Outcome;
use crate::failure::Failure;
use crate::program;
use std::collections::BTreeSet;
use std::process::Stdio;

/// Arguments of cargo for the examples in doc comments. Only these packages have any.
pub(super) const DOC_TESTS: &str = "test --quiet --no-default-features --workspace --doc";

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
    let output = program::output(cargo.stderr(Stdio::inherit()))?;

    let diagnostics = diagnostics(&output.stdout)?;
    diagnostics.iter().for_each(|diagnostic| eprint!("{diagnostic}"));
    if !output.status.success() {
        return Err(program::failure(&cargo, format!("failed: {}", output.status)));
    }
    Ok(diagnostics.len())
}

/// The messages of the compiler in cargo's output. A library and its tests have the same ones, which count once.
fn diagnostics(output: &[u8]) -> Result<BTreeSet<String>, Failure> {
    let mut diagnostics = BTreeSet::new();
    for line in output.split(|byte| *byte == b'\n').filter(|line| !line.is_empty()) {
        let message = pintle_meta::value::parse(line)
            .map_err(|error| Failure::Found(format!("cargo has printed a line that is no JSON: {error}")))?;
        if message.text_at(&["reason"]) == "compiler-message" {
            diagnostics.insert(message.text_at(&["message", "rendered"]).to_owned());
        }
    }
    Ok(diagnostics)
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
    fn warning_of_a_library_and_of_its_tests_counts_once() {
        let output = br#"{"reason":"compiler-message","message":{"rendered":"warning: unused\n"}}
{"reason":"compiler-artifact","fresh":true}
{"reason":"compiler-message","message":{"rendered":"warning: unused\n"}}
"#;
        assert_eq!(diagnostics(output).unwrap(), BTreeSet::from(["warning: unused\n".to_owned()]));
    }
}

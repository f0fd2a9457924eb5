//! The checks that need no build of the tests, and the files that each of them reads.

use super::Gate;
use super::build::WITH_DOC_TESTS;
use crate::failure::Failure;
use crate::{Outcome, catalog, program};
use std::collections::BTreeSet;

/// A stage of `cargo verify`.
pub(super) struct Check {
    pub(super) name: &'static str,
    /// How to fix a failure.
    pub(super) advice: &'static str,
    /// Whether a change of this file can change the result.
    reads: fn(&str) -> bool,
    pub(super) run: fn(&Gate) -> Outcome,
}

pub(super) const CHECKS: [Check; 6] = [
    Check {
        name: "format",
        advice: "run `cargo fmt --all`",
        reads: |file| file.ends_with(".rs") || file == "rustfmt.toml",
        run: |gate| program::run(&mut gate.cargo("fmt --all --check")),
    },
    Check {
        name: "features",
        advice: "name the missing features in tests/features/Cargo.toml",
        reads: |file| file.ends_with("Cargo.toml") || file == "Cargo.lock",
        run: features,
    },
    Check {
        name: "catalog",
        advice: "run `cargo catalog CHECKOUT...` and commit what it writes",
        reads: |file| file.starts_with("crates/model/catalog/") || file.starts_with("crates/dev/xtask/"),
        run: |_| catalog::verify(),
    },
    Check {
        name: "lint",
        advice: "run `.ci/lint`",
        // Scripts need not have a suffix.
        reads: |file| !file.ends_with(".rs") && !file.ends_with(".md"),
        run: |gate| script(gate, ".ci/lint", "linters"),
    },
    Check {
        name: "manual",
        advice: "run `.ci/manual`",
        reads: |file| file.ends_with(".md") || file.starts_with("docs/") || file.starts_with(".ci/"),
        run: |gate| script(gate, ".ci/manual", "manual"),
    },
    Check {
        name: "converters",
        advice: "run `tests/external-data/self_test.py`",
        reads: |file| file.starts_with("tests/external-data/") || file.starts_with(".ci/"),
        run: |gate| script(gate, "tests/external-data/self_test.py", "external-data"),
    },
];

impl Check {
    pub(super) fn reads_one_of(&self, files: &[String]) -> bool {
        files.iter().any(|file| (self.reads)(file))
    }
}

/// Runs a script whose programs `.ci/tools` installs in the directory `tools`.
fn script(gate: &Gate, path: &str, tools: &str) -> Outcome {
    if !pintle_skip::repository().join(pintle_skip::TOOLS).join(tools).exists() {
        return Err(Failure::Missing(format!("the programs of {path}; run .ci/tools")));
    }
    program::run(&mut gate.command(path))
}

/// Checks that `cargo dev` and the doc tests select the same features as all tests. Otherwise each would compile the
/// packages again.
fn features(gate: &Gate) -> Outcome {
    let of_tests = packages_with_features(gate, "--workspace", "normal,build,dev")?;
    let mut of_others = packages_with_features(gate, "--workspace", "normal,build")?;
    of_others.extend(packages_with_features(gate, WITH_DOC_TESTS, "normal,build,dev")?);

    let different: Vec<_> = of_others.difference(&of_tests).cloned().collect();
    if different.is_empty() {
        return Ok(());
    }
    Err(Failure::Found(format!("the tests select more features than these:\n{}", different.join("\n"))))
}

fn packages_with_features(gate: &Gate, packages: &str, edges: &str) -> Result<BTreeSet<String>, Failure> {
    let mut command = gate.cargo(&format!("tree --no-default-features --prefix none {packages}"));
    let text = program::printed(command.args(["--format", "{p} {f}", "--edges", edges]))?;
    // The mark follows a package that was printed before.
    Ok(text.replace(" (*)", "").lines().map(|line| line.trim_end().to_owned()).collect())
}

//! The long suites: what takes too long for every change. `table` leads from paths to them.
//!
//! CI compiles all of them, and runs the one that the commit chooses. `cargo xtask long` has their full length.

pub(crate) mod benchmarks;
pub(crate) mod chaos;
pub(crate) mod cluster;
pub(crate) mod shapes;
mod simulation;
pub(crate) mod soak;
mod table;

use crate::Outcome;
use crate::verify::Gate;
use std::time::Duration;

pub(crate) use table::SUITES;

/// Time for one suite on two cores.
pub(crate) const BUDGET: Duration = Duration::from_mins(4);

/// Tests and tools that run together.
pub(crate) struct Suite {
    pub(crate) name: &'static str,
    /// What it runs, for `--help`.
    about: &'static str,
    /// A change needs the suite if a changed path begins with one of these.
    paths: &'static [&'static str],
    pub(crate) steps: &'static [Step],
}

/// A part of a suite.
pub(crate) enum Step {
    /// The tests that this filter of nextest matches. They are in no tier.
    Tests(&'static str),
    /// Tests of the tiers once more, with this value of `PINTLE_TEST_SHAPE`.
    Shape(&'static str),
    /// A tool.
    Program(fn(&Gate) -> Outcome),
}

/// The suite that a seed chooses, of at least one.
pub(crate) fn choose(suites: &[&'static Suite], seed: u64) -> &'static Suite {
    suites[(seed % suites.len() as u64) as usize]
}

/// The filter of nextest that matches the tests of all suites.
pub(crate) fn all_tests() -> String {
    let filters = SUITES.iter().flat_map(|suite| suite.steps).filter_map(|step| match step {
        Step::Tests(filter) => Some(format!("({filter})")),
        Step::Shape(_) | Step::Program(_) => None,
    });
    Vec::from_iter(filters).join(" | ")
}

/// What the local command says last: the suites that these changed files need.
pub(crate) fn advice(files: &[String]) -> String {
    let is_needed =
        |suite: &&Suite| suite.paths.iter().any(|path| files.iter().any(|file| file.starts_with(path)));
    let names = Vec::from_iter(SUITES.iter().filter(is_needed).map(|suite| suite.name));

    if names.is_empty() {
        return "This change needs no long suite.".to_owned();
    }
    format!("This change also needs these long suites:\n    cargo verify --suite {}", names.join(" "))
}

/// The list of suites in `--help`.
pub(crate) fn help() -> String {
    let rows = SUITES.iter().map(|suite| format!("\n  {:14} {}", suite.name, suite.about));
    format!("Long suites:{}", String::from_iter(rows))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_suite_has_paths_and_all_of_them_exist() {
        for suite in SUITES {
            assert!(!suite.paths.is_empty() && !suite.steps.is_empty(), "{}", suite.name);
            for path in suite.paths {
                assert!(pintle_skip::repository().join(path).exists(), "{path} of the suite {}", suite.name);
            }
        }
    }

    #[test]
    fn seeds_choose_each_suite() {
        let all = Vec::from_iter(SUITES);
        for (seed, suite) in (all.len() as u64 * 1000..).zip(&all) {
            assert_eq!(choose(&all, seed).name, suite.name);
        }
    }

    #[test]
    fn advice_names_the_suites_of_the_changed_paths() {
        let advice = |file: &str| advice(&[file.to_owned()]);

        assert!(advice("tests/cluster/main.rs").ends_with("cargo verify --suite cluster"));
        assert!(advice("crates/storage/raftstore/src/node/mod.rs").contains(" simulation"));
        assert_eq!(advice("LICENSE"), "This change needs no long suite.");
    }
}

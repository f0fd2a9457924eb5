//! Which tests belong to the first tier, and which to the second.
//!
//! The first tier covers every feature of Pintle. The second tier has the slow tests of the packages and of the chart,
//! and those that run Pintle with other people's programs. A test is in the first tier unless this file names it.

use super::test_program::TestProgram;
use crate::Outcome;
use crate::failure::Failure;

/// Test programs, each with the beginnings of the names of its tests in the second tier. A program without any is in
/// the second tier as a whole.
const SECOND_TIER: [(&str, &[&str]); 4] = [
    ("crates/model/catalog/tests/growth/main.rs", &[]),
    ("crates/storage/storage/tests/main.rs", &["etcd::"]),
    (
        "tests/clients/main.rs",
        &["charts::", "drill::", "languages::", "manual::pages::", "manual::programs::"],
    ),
    ("tests/operations/main.rs", &["deployment::", "etcdctl::", "helm::", "monitoring::", "peers::"]),
];

/// Modules below those of [`SECOND_TIER`] that stay in the first tier, because no other test covers their features.
const FIRST_TIER: [&str; 4] =
    ["deployment::notifications::", "etcd::tls::", "etcdctl::certificates::", "manual::pages::readme"];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Tier {
    First,
    Second,
}

impl Tier {
    /// Whether a program has tests in this tier.
    pub(super) fn has_tests_of(self, program: &TestProgram) -> bool {
        match second_tier_prefixes(program) {
            None => self == Tier::First,
            Some([]) => self == Tier::Second,
            Some(_) => true,
        }
    }

    /// Arguments that make a program run only its tests in this tier.
    pub(super) fn arguments(self, program: &TestProgram) -> Result<Vec<String>, Failure> {
        let prefixes = second_tier_prefixes(program).unwrap_or_default();
        if prefixes.is_empty() {
            return Ok(Vec::new());
        }

        // The filters of the test harness would also match in the middle of a name.
        let mut arguments = vec!["--exact".to_owned()];
        arguments.extend(self.select(program.list()?, prefixes)?);
        Ok(arguments)
    }

    fn select(self, mut names: Vec<String>, second_tier: &[&str]) -> Result<Vec<String>, Failure> {
        for prefix in second_tier {
            // Other systems lack some of the modules.
            if cfg!(target_os = "linux") && !names.iter().any(|name| name.starts_with(prefix)) {
                return Err(outdated(prefix));
            }
        }

        names.retain(|name| {
            let is_in = |prefixes: &[&str]| prefixes.iter().any(|prefix| name.starts_with(prefix));
            let is_second = is_in(second_tier) && !is_in(&FIRST_TIER);
            is_second == (self == Tier::Second)
        });
        Ok(names)
    }
}

/// Fails if the second tier names a program that is gone, whose tests would silently move to the first tier.
pub(super) fn check_programs_exist(programs: &[TestProgram]) -> Outcome {
    for (source, _) in SECOND_TIER {
        if !programs.iter().any(|program| program.source == source) {
            return Err(outdated(source));
        }
    }
    Ok(())
}

fn second_tier_prefixes(program: &TestProgram) -> Option<&'static [&'static str]> {
    let (_, prefixes) = SECOND_TIER.iter().find(|(source, _)| *source == program.source)?;
    Some(prefixes)
}

fn outdated(entry: &str) -> Failure {
    Failure::Found(format!("no test matches {entry:?}; update the list in {}", file!()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_test_is_in_exactly_one_tier() {
        let all = ["etcd::puts", "etcd::tls::files", "memory::puts", "peers::etcd::puts"];
        let select = |tier: Tier| tier.select(all.map(String::from).to_vec(), &["etcd::"]).unwrap();

        assert_eq!(select(Tier::First), all[1..]);
        assert_eq!(select(Tier::Second), ["etcd::puts"]);
    }

    #[test]
    #[cfg(target_os = "linux")]
    fn module_without_tests_is_reported() {
        let error = Tier::First.select(vec!["etcd::puts".to_owned()], &["renamed::"]).unwrap_err();
        assert!(error.to_string().starts_with("no test matches \"renamed::\""), "{error}");
    }
}

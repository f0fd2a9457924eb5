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
    ("crates/catalog/tests/growth/main.rs", &[]),
    ("crates/storage/tests/main.rs", &["etcd::"]),
    ("tests/clients/main.rs", &["called_servers::", "charts::", "languages::"]),
    ("tests/operations/main.rs", &["deployment::", "etcdctl::", "helm::", "monitoring::", "peers::"]),
];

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
            if !names.iter().any(|name| name.starts_with(prefix)) {
                return Err(outdated(prefix));
            }
        }

        names.retain(|name| {
            let is_second = second_tier.iter().any(|prefix| name.starts_with(prefix));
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
        let names = || ["etcd::puts", "memory::puts", "peers::etcd::puts"].map(String::from).to_vec();

        assert_eq!(Tier::First.select(names(), &["etcd::"]).unwrap(), ["memory::puts", "peers::etcd::puts"]);
        assert_eq!(Tier::Second.select(names(), &["etcd::"]).unwrap(), ["etcd::puts"]);

        let error = Tier::First.select(names(), &["renamed::"]).unwrap_err().to_string();
        assert!(error.starts_with("no test matches \"renamed::\""), "{error}");
    }
}
